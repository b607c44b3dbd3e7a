package rockpool.hadoop;

import alluxio.client.file.URIStatus;
import alluxio.conf.PropertyKey;
import alluxio.exception.AlluxioException;
import alluxio.exception.FileDoesNotExistException;
import alluxio.grpc.FileSystemMasterCommonPOptions;
import alluxio.grpc.ListStatusPOptions;
import java.io.IOException;
import java.net.URI;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.FSDataOutputStream;
import org.apache.hadoop.fs.FileAlreadyExistsException;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.fs.permission.FsPermission;
import org.apache.hadoop.util.Progressable;

/** Alluxio's file system, set up to stand in for the driver of a store. It takes paths of the cluster. */
final class ClusterFileSystem extends alluxio.hadoop.FileSystem {
  private static final long MOUNTS_TTL_NANOS = TimeUnit.SECONDS.toNanos(5);

  private final URI store;
  private volatile Mounts mounts;
  private volatile long mountsReadNanos;

  ClusterFileSystem(URI store, Configuration shared) throws IOException {
    this.store = store;
    Configuration own = new Configuration(shared);
    // Others read these locations in the store itself.
    own.set(PropertyKey.USER_FILE_WRITE_TYPE_DEFAULT.getName(), shared.getTrimmed("rockpool.fs.writetype", "CACHE_THROUGH"));
    // Like the store's driver, a recursive delete includes files that the cluster has not seen.
    own.setIfUnset(PropertyKey.USER_FILE_DELETE_UNCHECKED.getName(), "true");
    initialize(URI.create("alluxio:///"), own);
  }

  /** For reads. */
  Mounts recentMounts() throws IOException {
    Mounts known = mounts;
    return known != null && System.nanoTime() - mountsReadNanos < MOUNTS_TTL_NANOS ? known : currentMounts();
  }

  /** For changes, which an outdated table would send to another store. */
  Mounts currentMounts() throws IOException {
    try {
      Mounts current = new Mounts(store, mFileSystem.getMountTable(false));
      if (!driverEndpoint().isEmpty()) {
        requireServerOfDriver(current);
      }
      mountsReadNanos = System.nanoTime();
      mounts = current;
      return current;
    } catch (AlluxioException failure) {
      throw new IOException("Cannot read the mount table of the cluster", failure);
    }
  }

  void requireServerOfDriver(Mounts current) throws IOException {
    if (getConf().getBoolean("rockpool.fs.endpoint.check", true)) {
      current.requireServer(driverEndpoint());
    }
  }

  private String driverEndpoint() {
    return getConf().getTrimmed("fs.s3a.bucket." + store.getAuthority() + ".endpoint", getConf().getTrimmed("fs.s3a.endpoint", ""));
  }

  /** Makes a tree show what the store has now. */
  void sync(Path path) throws IOException {
    listTree(path, ListStatusPOptions.newBuilder()
        .setLoadMetadataOnly(true)
        .setCommonOptions(FileSystemMasterCommonPOptions.newBuilder().setSyncIntervalMs(0)));
  }

  void requirePersisted(Path path) throws IOException {
    for (URIStatus status : listTree(path, ListStatusPOptions.newBuilder())) {
      if (!status.isFolder() && !status.isPersisted()) {
        throw new IOException(status.getPath() + " is not in its store yet. Try again after: rockpool fs persist " + path);
      }
    }
  }

  private List<URIStatus> listTree(Path path, ListStatusPOptions.Builder options) throws IOException {
    try {
      return mFileSystem.listStatus(getAlluxioPath(path), options.setRecursive(true).build());
    } catch (FileDoesNotExistException missing) {
      return Collections.emptyList();
    } catch (AlluxioException failure) {
      throw new IOException(failure);
    }
  }

  /** Table formats recognize a lost race for a commit by Hadoop's exception. */
  @Override
  public FSDataOutputStream create(Path path, FsPermission permission, boolean overwrite, int bufferSize, short replication,
      long blockSize, Progressable progress) throws IOException {
    try {
      return super.create(path, permission, overwrite, bufferSize, replication, blockSize, progress);
    } catch (IOException failure) {
      if (failure.getCause() instanceof alluxio.exception.FileAlreadyExistsException) {
        throw new FileAlreadyExistsException(failure.getCause().getMessage()
            + " (if it is not listed, its write is unfinished: delete it if its writer has died)");
      }
      throw failure;
    }
  }
}
