package rockpool.hadoop;

import alluxio.exception.DirectoryNotEmptyException;
import alluxio.exception.InvalidPathException;
import alluxio.exception.status.UnavailableException;
import alluxio.grpc.CreateDirectoryPOptions;
import alluxio.grpc.CreateFilePOptions;
import alluxio.grpc.RenamePOptions;
import alluxio.grpc.S3SyntaxOptions;
import alluxio.grpc.WritePType;
import alluxio.security.authorization.Mode;
import java.io.FileNotFoundException;
import java.io.IOException;
import java.io.OutputStream;
import java.util.Collections;
import java.util.Map;
import java.util.regex.Pattern;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.FileAlreadyExistsException;
import org.apache.hadoop.fs.FileStatus;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.fs.PathIsNotEmptyDirectoryException;
import org.apache.hadoop.fs.permission.FsPermission;

/**
 * Changes mounted locations through the cluster, with the results that the store's driver would give.
 *
 * <p>Invariant: with write-through, a closed file outside staging directories is in the store when the call that has put
 * it there returns.
 */
final class ClusterWrites {
  private static final Pattern STAGING = Pattern.compile("/(_temporary(/|$)|\\.spark-staging-|\\.hive-staging)");
  private static final RenamePOptions EXCLUSIVE = RenamePOptions.getDefaultInstance();
  private static final RenamePOptions REPLACING =
      RenamePOptions.newBuilder().setS3SyntaxOptions(S3SyntaxOptions.newBuilder().setOverwrite(true)).build();

  private final ClusterFileSystem cluster;
  private final Configuration configuration;
  private final boolean isS3a;
  private final boolean stages;

  ClusterWrites(ClusterFileSystem cluster, Configuration configuration, DriverSettings driver) {
    this.cluster = cluster;
    this.configuration = configuration;
    isS3a = driver.isS3a();
    stages = configuration.getBoolean("rockpool.fs.staging", false) && configuration.get("rockpool.fs.writetype") == null;
  }

  static boolean isStaging(Path location) {
    return STAGING.matcher(location.toUri().getPath()).find();
  }

  private boolean isStaged(Path location, Path path) {
    return stages && isStaging(location) && isStaging(path);
  }

  OutputStream create(Path location, Path path, FsPermission permission, boolean overwrite, long blockSize) throws IOException {
    CreateFilePOptions.Builder options = CreateFilePOptions.newBuilder()
        .setMode(new Mode(permission.toShort()).toProto())
        .setOverwrite(overwrite)
        .setBlockSizeBytes(blockSize);
    if (!path.isRoot() && !location.isRoot() && isStaged(location.getParent(), path.getParent())) {
      options.setWriteType(WritePType.ASYNC_THROUGH).setPersistenceWaitTime(0);
    } else if (overwrite && cluster.writesThrough()) {
      options.setCommonOptions(ClusterFileSystem.syncInterval(0)); // the cluster replaces only an object that it knows
    }
    try {
      OutputStream out = belowDirectory(path, () -> cluster.create(path, options));
      return new CommittingOutputStream(out, () -> taking(path, () -> {
        out.close();
        return null;
      }));
    } catch (FileAlreadyExistsException taken) {
      throw overwrite ? taken : new FileAlreadyExistsException(taken.getMessage()
          + " (if it is not listed, its write is unfinished: delete it if its writer has died)");
    }
  }

  /** If another writer has taken the name in the store, the caller's retry must see that file, and any later ones. */
  private <T> T taking(Path path, Call<T> call) throws IOException {
    try {
      return Call.translated(call);
    } catch (FileAlreadyExistsException taken) {
      try {
        cluster.syncChildren(path.getParent());
      } catch (IOException failure) {
        taken.addSuppressed(failure);
      }
      throw taken;
    }
  }

  private <T> T belowDirectory(Path path, Call<T> call) throws IOException {
    try {
      return Call.translated(call);
    } catch (IOException failure) {
      if (isAboutPath(failure) && isBelowFile(path)) {
        throw new FileAlreadyExistsException("Cannot create " + path + " below a file");
      }
      throw failure;
    }
  }

  private static boolean isAboutPath(IOException failure) {
    return failure instanceof FileNotFoundException || failure instanceof FileAlreadyExistsException
        || failure.getCause() instanceof InvalidPathException;
  }

  private boolean isBelowFile(Path path) throws IOException {
    if (path.isRoot()) {
      return false;
    }
    FileStatus parent = cluster.find(path.getParent());
    return parent == null ? isBelowFile(path.getParent()) : parent.isFile();
  }

  boolean mkdirs(Path location, Path path, FsPermission permission) throws IOException {
    CreateDirectoryPOptions.Builder options = CreateDirectoryPOptions.newBuilder().setMode(new Mode(permission.toShort()).toProto());
    if (isStaged(location, path)) {
      mkdirsAbove(location, path); // the job's output directory is stored
      options.setWriteType(WritePType.ASYNC_THROUGH);
    }
    return belowDirectory(path, () -> cluster.mkdirs(path, options));
  }

  private void mkdirsAbove(Path location, Path path) throws IOException {
    mkdirs(location.getParent(), path.getParent(), FsPermission.getDirDefault().applyUMask(FsPermission.getUMask(configuration)));
  }

  boolean delete(Path path, boolean isRecursive) throws IOException {
    try {
      return Call.translated(() -> cluster.delete(path, isRecursive));
    } catch (IOException failure) {
      // Alluxio's client has this exception for every failed precondition.
      if (!isRecursive && failure.getCause() instanceof DirectoryNotEmptyException && hasChildren(path)) {
        throw new PathIsNotEmptyDirectoryException(path.toString());
      }
      throw failure;
    }
  }

  private boolean hasChildren(Path path) throws IOException {
    return cluster.getFileStatus(path).isDirectory() && cluster.listStatus(path).length > 0;
  }

  /** Renames within one mount. */
  boolean rename(Mounts mounts, Path source, Path target) throws IOException {
    Path from = mounts.resolve(source);
    Path to = mounts.resolve(target);
    boolean leavesStaging = cluster.writesThrough() && isStaging(source) && !isStaged(target, to);
    Map<String, Long> staged = leavesStaging && stages ? cluster.fileIds(from) : Collections.emptyMap();
    Path moved = Call.translated(() -> isS3a ? renameAsS3a(from, to, target) : renameAsHdfs(from, to));
    if (moved != null && leavesStaging) {
      persistRenamed(moved, staged);
    }
    return moved != null;
  }

  private void persistRenamed(Path top, Map<String, Long> staged) throws IOException {
    try {
      cluster.persist(top);
    } catch (IOException failure) {
      if (!(failure instanceof UnavailableException)) {
        requireSameFiles(top, staged);
      }
      throw failure;
    }
    requireSameFiles(top, staged);
  }

  /** After a name conflict, the masters can move a file aside. Its path then shows the other writer's, as persisted. */
  private void requireSameFiles(Path top, Map<String, Long> staged) throws IOException {
    Map<String, Long> found = cluster.fileIds(top);
    for (Map.Entry<String, Long> file : staged.entrySet()) {
      if (!file.getValue().equals(found.get(file.getKey()))) {
        throw new FileAlreadyExistsException("Another writer has taken " + top + file.getKey() + ". See: rockpool fsadmin report changes");
      }
    }
  }

  /** Returns the new path, or null if nothing was renamed. */
  private Path renameAsHdfs(Path from, Path to) throws IOException {
    FileStatus existing = cluster.find(to);
    return !cluster.rename(from, to) ? null : existing != null && existing.isDirectory() ? childOf(to, from) : to;
  }

  private Path renameAsS3a(Path from, Path to, Path target) throws IOException {
    if (from.isRoot() || (to + "/").startsWith(from + "/")) {
      return cluster.getFileStatus(from).isFile() && from.equals(to) ? to : null;
    }
    try {
      return cluster.move(from, to, EXCLUSIVE);
    } catch (IOException failure) {
      if (!isAboutPath(failure)) {
        throw failure;
      }
    }
    FileStatus moved = cluster.getFileStatus(from);
    FileStatus existing = cluster.find(to);
    if (existing == null) {
      if (isBelowFile(to)) {
        return null;
      }
      mkdirsAbove(target, to);
    } else if (existing.isDirectory() && moved.isFile()) {
      return from.getParent().equals(to) ? from : cluster.move(from, childOf(to, from), REPLACING);
    } else if (existing.isDirectory()) {
      if (hasChildren(to)) {
        return null;
      }
      delete(to, false);
    }
    return taking(to, () -> cluster.move(from, to, EXCLUSIVE));
  }

  /** Without "./", a colon in the name would end a scheme. */
  static Path childOf(Path directory, Path named) {
    return new Path(directory, "./" + named.getName());
  }
}
