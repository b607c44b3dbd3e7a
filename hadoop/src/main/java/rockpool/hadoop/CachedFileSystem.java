package rockpool.hadoop;

import alluxio.hadoop.AlluxioFileStatus;
import java.io.FileNotFoundException;
import java.io.IOException;
import java.net.URI;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.function.Predicate;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.BlockLocation;
import org.apache.hadoop.fs.CreateFlag;
import org.apache.hadoop.fs.FSDataInputStream;
import org.apache.hadoop.fs.FSDataOutputStream;
import org.apache.hadoop.fs.FileChecksum;
import org.apache.hadoop.fs.FileStatus;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.LocatedFileStatus;
import org.apache.hadoop.fs.ParentNotDirectoryException;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.fs.PathIsNotEmptyDirectoryException;
import org.apache.hadoop.fs.RemoteIterator;
import org.apache.hadoop.fs.permission.FsPermission;
import org.apache.hadoop.util.Progressable;
import org.apache.hadoop.util.ReflectionUtils;

/**
 * Serves a store's own URIs, such as s3a://bucket/key, from the cluster that has them mounted. Callers see only the
 * original URIs, so tables that hold absolute locations need no change.
 *
 * <p>Name this class in fs.SCHEME.impl, and the store's driver in rockpool.fs.SCHEME.impl. The driver gets all locations
 * that are not mounted, and is loaded for the first of them.
 */
public class CachedFileSystem extends FileSystem {
  private URI uri;
  private Path workingDirectory;
  private ClusterFileSystem cluster;
  private FileSystem driver;

  private interface Call<T> {
    T on(FileSystem target, Path path) throws IOException;
  }

  @Override
  public void initialize(URI name, Configuration configuration) throws IOException {
    if (name.getAuthority() == null) {
      throw new IOException(name + " names no bucket or host");
    }
    super.initialize(name, configuration);
    setConf(configuration);
    uri = URI.create(name.getScheme() + "://" + name.getRawAuthority());
    workingDirectory = new Path(uri + "/user/" + System.getProperty("user.name"));
    cluster = new ClusterFileSystem(uri, configuration);
  }

  private synchronized FileSystem driver() throws IOException {
    if (driver == null) {
      cluster.requireServerOfDriver(cluster.recentMounts());
      String key = "rockpool.fs." + getScheme() + ".impl";
      Class<?> type = getConf().getClassByNameOrNull(getConf().getTrimmed(key, ""));
      if (type == null || type == getClass()) {
        throw new IOException("Locations of " + uri + " that are not mounted need the store's own driver, but " + key + " is "
            + getConf().get(key, "not set") + ". Name the driver there, and put it on the class path");
      }
      FileSystem created = ReflectionUtils.newInstance(type.asSubclass(FileSystem.class), getConf());
      created.initialize(uri, getConf());
      driver = created;
    }
    return driver;
  }

  private <T> T route(Mounts mounts, Path given, Call<T> call) throws IOException {
    Path location = makeQualified(given);
    Path path = mounts.resolve(location);
    return path == null ? call.on(driver(), location) : call.on(cluster, path);
  }

  private <T> T read(Path location, Call<T> call) throws IOException {
    return route(cluster.recentMounts(), location, call);
  }

  private <T> T change(Path location, Call<T> call) throws IOException {
    Mounts mounts = cluster.currentMounts();
    Path qualified = makeQualified(location);
    if (mounts.resolve(qualified) == null && mounts.nearest(qualified) != null) {
      // The cluster would not list what the driver writes there.
      throw new IOException("Cannot write " + location + ": Alluxio's client cannot name it, or another mount hides it. Choose a name without ? and \\");
    }
    return route(mounts, qualified, call);
  }

  /** As in a bucket, a file appears when it is complete. Commits of Delta Lake depend on that. */
  private static boolean isVisible(FileStatus status) {
    return status.isDirectory() || ((AlluxioFileStatus) status).getUriStatus().isCompleted();
  }

  @Override
  public FileStatus getFileStatus(Path location) throws IOException {
    return read(location, (target, path) -> {
      FileStatus status = target.getFileStatus(path);
      if (target == cluster && !isVisible(status)) {
        throw new FileNotFoundException(location + " is still being written");
      }
      status.setPath(makeQualified(location));
      return status;
    });
  }

  @Override
  public FileStatus[] listStatus(Path location) throws IOException {
    return read(location, (target, path) -> target == cluster
        ? listMounted(makeQualified(location), path, CachedFileSystem::isVisible)
        : target.listStatus(path));
  }

  private FileStatus[] listMounted(Path location, Path path, Predicate<FileStatus> isWanted) throws IOException {
    Mounts mounts = cluster.recentMounts();
    List<FileStatus> shown = new ArrayList<>();
    for (FileStatus status : cluster.listStatus(path)) {
      Path child = Path.getPathWithoutSchemeAndAuthority(status.getPath());
      if (isWanted.test(status) && !mounts.isMountPoint(child)) {
        // Without "./", a colon in the name would end a scheme.
        status.setPath(child.equals(path) ? location : new Path(location, "./" + child.getName()));
        shown.add(status);
      }
    }
    return shown.toArray(new FileStatus[0]);
  }

  /** Drivers of buckets list a whole tree with few requests. */
  @Override
  public RemoteIterator<LocatedFileStatus> listFiles(Path location, boolean isRecursive) throws IOException {
    return read(location, (target, path) -> target == cluster ? super.listFiles(location, isRecursive) : target.listFiles(path, isRecursive));
  }

  @Override
  public BlockLocation[] getFileBlockLocations(FileStatus file, long start, long length) throws IOException {
    if (file == null || file instanceof AlluxioFileStatus) {
      return cluster.getFileBlockLocations(file, start, length);
    }
    return read(file.getPath(), (target, path) ->
        target.getFileBlockLocations(target == cluster ? cluster.getFileStatus(path) : file, start, length));
  }

  @Override
  public FileChecksum getFileChecksum(Path location, long length) throws IOException {
    return read(location, (target, path) -> target.getFileChecksum(path, length));
  }

  @Override
  public FSDataInputStream open(Path location, int bufferSize) throws IOException {
    return read(location, (target, path) -> target.open(path, bufferSize));
  }

  @Override
  public FSDataOutputStream create(Path location, FsPermission permission, boolean overwrite, int bufferSize, short replication,
      long blockSize, Progressable progress) throws IOException {
    FsPermission mode = masked(permission == null ? FsPermission.getFileDefault() : permission);
    return change(location, (target, path) -> target.create(path, mode, overwrite, bufferSize, replication, blockSize, progress));
  }

  @Override
  public FSDataOutputStream createNonRecursive(Path location, FsPermission permission, EnumSet<CreateFlag> flags, int bufferSize,
      short replication, long blockSize, Progressable progress) throws IOException {
    Path parent = makeQualified(location).getParent();
    if (parent != null && !getFileStatus(parent).isDirectory()) {
      throw new ParentNotDirectoryException(parent + " is a file");
    }
    return create(location, permission, flags.contains(CreateFlag.OVERWRITE), bufferSize, replication, blockSize, progress);
  }

  @Override
  public FSDataOutputStream append(Path location, int bufferSize, Progressable progress) throws IOException {
    return change(location, (target, path) -> target.append(path, bufferSize, progress));
  }

  @Override
  public boolean mkdirs(Path location, FsPermission permission) throws IOException {
    FsPermission mode = masked(permission == null ? FsPermission.getDirDefault() : permission);
    return change(location, (target, path) -> target.mkdirs(path, mode));
  }

  private FsPermission masked(FsPermission permission) {
    return permission.applyUMask(FsPermission.getUMask(getConf()));
  }

  @Override
  public boolean delete(Path given, boolean isRecursive) throws IOException {
    Mounts mounts = cluster.currentMounts();
    Path location = makeQualified(given);
    Path path = mounts.resolve(location);
    if (path != null) {
      return mounts.isMountPoint(path) ? empty(location, path, isRecursive) : cluster.delete(path, isRecursive);
    }
    mounts.requireWritable(location);
    boolean isDeleted = driver().delete(location, isRecursive);
    sync(mounts, location);
    return isDeleted;
  }

  /** A job that overwrites a mounted directory deletes it first. The mount stays. */
  private boolean empty(Path location, Path path, boolean isRecursive) throws IOException {
    if (location.isRoot()) {
      return false; // drivers refuse to delete a whole bucket, too
    }
    sync(cluster.recentMounts(), location);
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
    Mounts mounts = cluster.currentMounts();
    Path source = makeQualified(givenSource);
    Path target = makeQualified(givenTarget);
    Path from = mounts.resolve(source);
    Path to = mounts.resolve(target);
    if (from != null && to != null && mounts.isSameMount(from, to)) {
      return cluster.rename(from, to);
    }
    mounts.requireWritable(source);
    mounts.requireWritable(target);
    for (Path tree : mounts.treesShowing(source)) {
      cluster.requirePersisted(tree);
    }
    boolean isRenamed = driver().rename(source, target);
    sync(mounts, source);
    sync(mounts, target);
    return isRenamed;
  }

  private void sync(Mounts mounts, Path location) throws IOException {
    for (Path tree : mounts.treesShowing(location)) {
      cluster.sync(tree);
    }
  }

  @Override
  public void setPermission(Path location, FsPermission permission) throws IOException {
    change(location, (target, path) -> {
      target.setPermission(path, permission);
      return null;
    });
  }

  @Override
  public void setOwner(Path location, String user, String group) throws IOException {
    change(location, (target, path) -> {
      target.setOwner(path, user, group);
      return null;
    });
  }

  @Override
  @SuppressWarnings("deprecation") // the variant with a path calls this one
  public long getDefaultBlockSize() {
    return cluster.getDefaultBlockSize();
  }

  /** There are no delegation tokens. Hadoop would otherwise look the bucket up as a host. */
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
    try (FileSystem first = cluster; FileSystem second = driver) {
      super.close();
    }
  }
}
