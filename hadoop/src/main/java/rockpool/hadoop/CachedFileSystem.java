package rockpool.hadoop;

import alluxio.client.file.URIStatus;
import java.io.FileNotFoundException;
import java.io.IOException;
import java.net.URI;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.Predicate;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.BlockLocation;
import org.apache.hadoop.fs.ContentSummary;
import org.apache.hadoop.fs.CreateFlag;
import org.apache.hadoop.fs.FSDataInputStream;
import org.apache.hadoop.fs.FSDataOutputStream;
import org.apache.hadoop.fs.FSDataOutputStreamBuilder;
import org.apache.hadoop.fs.FileAlreadyExistsException;
import org.apache.hadoop.fs.FileChecksum;
import org.apache.hadoop.fs.FileStatus;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.FutureDataInputStreamBuilder;
import org.apache.hadoop.fs.LocatedFileStatus;
import org.apache.hadoop.fs.ParentNotDirectoryException;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.fs.PathIsNotEmptyDirectoryException;
import org.apache.hadoop.fs.RemoteIterator;
import org.apache.hadoop.fs.impl.OpenFileParameters;
import org.apache.hadoop.fs.permission.FsPermission;
import org.apache.hadoop.security.Credentials;
import org.apache.hadoop.security.token.Token;
import org.apache.hadoop.util.Progressable;

/**
 * Serves a store's own URIs, such as s3a://bucket/key, from the cluster that has them mounted. Callers see only the
 * original URIs, so tables that hold absolute locations need no change.
 *
 * <p>Name this class in fs.SCHEME.impl. {@link Router} decides which calls go to the store's own driver.
 */
public class CachedFileSystem extends FileSystem {
  private URI uri;
  private Path workingDirectory;
  private ClusterFileSystem cluster;
  private Router router;
  private ClusterWrites writes;

  @Override
  public void initialize(URI name, Configuration configuration) throws IOException {
    if (name.getAuthority() == null) {
      throw new IOException(name + " names no bucket or host");
    }
    super.initialize(name, configuration);
    setConf(configuration);
    uri = URI.create(name.getScheme() + "://" + name.getRawAuthority());
    workingDirectory = new Path(uri + "/user/" + System.getProperty("user.name"));
    router = new Router(uri, configuration);
    cluster = router.cluster;
    writes = new ClusterWrites(cluster, configuration, router.driver.settings);
  }

  Router router() {
    return router;
  }

  private FileSystem driver() throws IOException {
    return router.driver.get();
  }

  @Override
  public FileStatus getFileStatus(Path given) throws IOException {
    Path location = makeQualified(given);
    return router.read(location, path -> {
      FileStatus status = cluster.getFileStatus(path);
      if (!ClusterStatus.isVisible(status)) {
        throw new FileNotFoundException(location + " is still being written");
      }
      return new ClusterStatus(status, location);
    }, driver -> driver.getFileStatus(location));
  }

  @Override
  public FileStatus[] listStatus(Path given) throws IOException {
    Path location = makeQualified(given);
    return router.read(location, path -> listMounted(location, path, ClusterStatus::isVisible), driver -> driver.listStatus(location));
  }

  private FileStatus[] listMounted(Path location, Path path, Predicate<FileStatus> isWanted) throws IOException {
    Mounts mounts = router.table.recent();
    List<FileStatus> shown = new ArrayList<>();
    for (FileStatus status : cluster.listStatus(path)) {
      Path child = Path.getPathWithoutSchemeAndAuthority(status.getPath());
      if (isWanted.test(status) && !mounts.isMountPoint(child)) {
        shown.add(new ClusterStatus(status, child.equals(path) ? location : ClusterWrites.childOf(location, child)));
      }
    }
    return shown.toArray(new FileStatus[0]);
  }

  /** Drivers of buckets list a whole tree with few requests. */
  @Override
  public RemoteIterator<LocatedFileStatus> listFiles(Path given, boolean isRecursive) throws IOException {
    Path location = makeQualified(given);
    return router.isCached(location) ? super.listFiles(location, isRecursive) : driver().listFiles(location, isRecursive);
  }

  @Override
  public RemoteIterator<LocatedFileStatus> listLocatedStatus(Path given) throws IOException {
    Path location = makeQualified(given);
    return router.isCached(location) ? super.listLocatedStatus(location) : driver().listLocatedStatus(location);
  }

  @Override
  public ContentSummary getContentSummary(Path given) throws IOException {
    Path location = makeQualified(given);
    return router.isCached(location) ? super.getContentSummary(location) : driver().getContentSummary(location);
  }

  @Override
  protected CompletableFuture<FSDataInputStream> openFileWithOptions(Path given, OpenFileParameters parameters) throws IOException {
    Path location = makeQualified(given);
    Set<String> mandatory = parameters.getMandatoryKeys();
    if (router.isCached(location) && mandatory.stream().allMatch(key -> key.startsWith("fs.option."))) {
      return super.openFileWithOptions(location, parameters);
    }
    FutureDataInputStreamBuilder builder = driver().openFile(location);
    parameters.getOptions().forEach(option -> builder.opt(option.getKey(), option.getValue()));
    mandatory.forEach(key -> builder.must(key, parameters.getOptions().get(key)));
    return (parameters.getStatus() == null ? builder : builder.withFileStatus(parameters.getStatus())).build();
  }

  @Override
  public boolean hasPathCapability(Path given, String capability) throws IOException {
    Path location = makeQualified(given);
    return router.isCached(location) ? super.hasPathCapability(location, capability) : driver().hasPathCapability(location, capability);
  }

  @Override
  public FileChecksum getFileChecksum(Path given, long length) throws IOException {
    Path location = makeQualified(given);
    boolean isChosen = Boolean.parseBoolean(router.driver.settings.option("etag.checksum.enabled"));
    return router.isCached(location) && !isChosen ? null : driver().getFileChecksum(location, length);
  }

  /** Spark reads the length of a magic committer's file from an attribute. */
  @Override
  public byte[] getXAttr(Path given, String name) throws IOException {
    Path location = makeQualified(given);
    return router.isCached(location) ? super.getXAttr(location, name) : driver().getXAttr(location, name);
  }

  @Override
  public Map<String, byte[]> getXAttrs(Path given) throws IOException {
    Path location = makeQualified(given);
    return router.isCached(location) ? super.getXAttrs(location) : driver().getXAttrs(location);
  }

  @Override
  public List<String> listXAttrs(Path given) throws IOException {
    Path location = makeQualified(given);
    return router.isCached(location) ? super.listXAttrs(location) : driver().listXAttrs(location);
  }

  @Override
  public BlockLocation[] getFileBlockLocations(FileStatus file, long start, long length) throws IOException {
    if (file == null) {
      return null;
    }
    FileStatus known = file instanceof ClusterStatus ? ((ClusterStatus) file).inCluster : null;
    return router.read(makeQualified(file.getPath()),
        path -> cluster.getFileBlockLocations(known == null ? cluster.getFileStatus(path) : known, start, length),
        driver -> driver.getFileBlockLocations(file, start, length));
  }

  @Override
  public FSDataInputStream open(Path given, int bufferSize) throws IOException {
    Path location = makeQualified(given);
    return router.read(location, path -> {
      URIStatus file = cluster.readable(path);
      VersionReader reader = new VersionReader(router, location, file, statistics);
      boolean isOlder = getConf().getClassByNameOrNull("org.apache.hadoop.fs.ByteBufferPositionedReadable") == null;
      return new FSDataInputStream(isOlder ? new CachedInputStream(reader, file) : VectoredInputStream.of(reader, file));
    }, driver -> driver.open(location, bufferSize));
  }

  private Mounts mountsToWrite(Path location) throws IOException {
    Mounts mounts = router.table.forChange(location);
    if (mounts.resolve(location) == null && mounts.nearest(location) != null) {
      // The cluster would not list what the driver writes there.
      throw new IOException("Cannot write " + location + ": Alluxio's client cannot name it, or another mount hides it. Choose a name without ? and \\");
    }
    return mounts;
  }

  private FSDataOutputStream write(Path location, Router.On<Path, FSDataOutputStream> cached, Router.On<FileSystem, FSDataOutputStream> direct)
      throws IOException {
    if (router.needsDriverToWrite(location)) {
      return writeWithDriver(location, direct);
    }
    Path path = mountsToWrite(location).resolve(location);
    return path == null ? direct.call(driver()) : Call.translated(() -> cached.call(path));
  }

  FSDataOutputStream writeWithDriver(Path location, Router.On<FileSystem, FSDataOutputStream> open) throws IOException {
    Mounts mounts = mountsToWrite(location);
    if (mounts.resolve(location) == null) {
      return open.call(driver());
    }
    router.prepare(mounts, location);
    FSDataOutputStream out;
    try {
      out = open.call(driver());
    } catch (FileAlreadyExistsException taken) {
      router.sync(mounts, location); // for the caller's retry
      throw taken;
    }
    return new FSDataOutputStream(new DriverOutputStream(out, () -> router.thenSync(mounts, () -> {
      out.close();
      return null;
    }, location)), null, out.getPos());
  }

  @Override
  public FSDataOutputStream create(Path given, FsPermission permission, boolean overwrite, int bufferSize, short replication,
      long blockSize, Progressable progress) throws IOException {
    Path location = makeQualified(given);
    FsPermission mode = masked(permission == null ? FsPermission.getFileDefault() : permission);
    return write(location,
        path -> new FSDataOutputStream(writes.create(location, path, mode, overwrite, blockSize), statistics),
        driver -> driver.create(location, mode, overwrite, bufferSize, replication, blockSize, progress));
  }

  @Override
  public FSDataOutputStreamBuilder<?, ?> createFile(Path location) {
    return new CreateBuilder(this, makeQualified(location)).create().overwrite(true);
  }

  @Override
  public FSDataOutputStream createNonRecursive(Path given, FsPermission permission, EnumSet<CreateFlag> flags, int bufferSize,
      short replication, long blockSize, Progressable progress) throws IOException {
    Path location = makeQualified(given);
    // S3A needs no parent.
    if (!location.isRoot() && !router.driver.settings.isS3a() && !getFileStatus(location.getParent()).isDirectory()) {
      throw new ParentNotDirectoryException(location.getParent() + " is a file");
    }
    return create(location, permission, flags.contains(CreateFlag.OVERWRITE), bufferSize, replication, blockSize, progress);
  }

  @Override
  public FSDataOutputStream append(Path given, int bufferSize, Progressable progress) throws IOException {
    Path location = makeQualified(given);
    return write(location, path -> cluster.append(path, bufferSize, progress), driver -> driver.append(location, bufferSize, progress));
  }

  @Override
  public boolean mkdirs(Path given, FsPermission permission) throws IOException {
    Path location = makeQualified(given);
    FsPermission mode = masked(permission == null ? FsPermission.getDirDefault() : permission);
    Mounts mounts = mountsToWrite(location);
    Path path = mounts.resolve(location);
    if (path == null) {
      return driver().mkdirs(location, mode);
    }
    if (!router.needsDriverToWrite(location)) {
      return writes.mkdirs(location, path, mode);
    }
    mounts.requireWritable(location);
    boolean isMade = driver().mkdirs(location, mode);
    if (cluster.find(path) == null) { // an existing tree may be large
      router.sync(mounts, location);
    }
    return isMade;
  }

  private FsPermission masked(FsPermission permission) {
    return permission.applyUMask(FsPermission.getUMask(getConf()));
  }

  @Override
  public boolean delete(Path given, boolean isRecursive) throws IOException {
    Path location = makeQualified(given);
    Mounts mounts = router.table.forChange(location);
    Path path = mounts.resolve(location);
    if (path != null && !router.needsDriverToRead(location)) {
      return mounts.isMountPoint(path) ? empty(location, path, isRecursive) : writes.delete(path, isRecursive);
    }
    mounts.requireWritable(location);
    if (path != null) {
      router.prepare(mounts, location);
    }
    return router.thenSync(mounts, () -> driver().delete(location, isRecursive), location);
  }

  /** A job that overwrites a mounted directory deletes it first. The mount stays. */
  private boolean empty(Path location, Path path, boolean isRecursive) throws IOException {
    if (location.isRoot()) {
      return false; // drivers refuse to delete a whole bucket, too
    }
    cluster.sync(path);
    for (FileStatus child : listMounted(location, path, any -> true)) {
      if (!isRecursive) {
        throw new PathIsNotEmptyDirectoryException(location.toString());
      }
      delete(child.getPath(), true);
    }
    return true;
  }

  /** The cluster renames within a mount, and the driver into, out of and between mounts. */
  @Override
  public boolean rename(Path givenSource, Path givenTarget) throws IOException {
    Path source = makeQualified(givenSource);
    Path target = makeQualified(givenTarget);
    Mounts mounts = router.table.forChange(source, target);
    Path from = mounts.resolve(source);
    Path to = mounts.resolve(target);
    boolean needsDriver = router.needsDriverToWrite(source) || router.needsDriverToWrite(target);
    if (from != null && to != null && mounts.isSameMount(from, to) && !needsDriver) {
      return writes.rename(mounts, source, target);
    }
    mounts.requireWritable(target);
    router.prepare(mounts, source);
    for (Path tree : mounts.treesShowing(source)) {
      cluster.requirePersisted(tree);
    }
    if (needsDriver || ClusterWrites.isStaging(target)) {
      router.prepare(mounts, target);
    }
    return router.thenSync(mounts, () -> driver().rename(source, target), source, target);
  }

  @Override
  public void setPermission(Path given, FsPermission permission) throws IOException {
    setAttribute(makeQualified(given), (target, path) -> target.setPermission(path, permission));
  }

  @Override
  public void setOwner(Path given, String user, String group) throws IOException {
    setAttribute(makeQualified(given), (target, path) -> target.setOwner(path, user, group));
  }

  private interface Setter {
    void on(FileSystem target, Path path) throws IOException;
  }

  private void setAttribute(Path location, Setter setter) throws IOException {
    Path path = mountsToWrite(location).resolve(location);
    boolean isDirect = path == null || router.needsDriverToRead(location);
    try {
      setter.on(isDirect ? driver() : cluster, isDirect ? location : path);
    } catch (IOException failure) {
      throw Call.translate(failure);
    }
  }

  @Override
  public Token<?>[] addDelegationTokens(String renewer, Credentials credentials) throws IOException {
    boolean isChosen = !router.driver.settings.option("delegation.token.binding").isEmpty();
    return isChosen ? driver().addDelegationTokens(renewer, credentials) : new Token<?>[0];
  }

  @Override
  @SuppressWarnings("deprecation") // the variant with a path calls this one
  public long getDefaultBlockSize() {
    return cluster.getDefaultBlockSize();
  }

  /** The cluster has no delegation tokens. Hadoop would otherwise look the bucket up as a host. */
  @Override
  public String getCanonicalServiceName() {
    return null;
  }

  @Override
  public String getScheme() {
    return uri.getScheme();
  }

  @Override
  public URI getUri() {
    return uri;
  }

  @Override
  public Path getWorkingDirectory() {
    return workingDirectory;
  }

  @Override
  public void setWorkingDirectory(Path directory) {
    workingDirectory = makeQualified(directory);
  }

  @Override
  public synchronized void close() throws IOException {
    try (Router closed = router) {
      super.close();
    }
  }
}
