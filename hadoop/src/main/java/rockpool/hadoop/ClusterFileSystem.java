package rockpool.hadoop;

import alluxio.AlluxioURI;
import alluxio.client.WriteType;
import alluxio.client.file.DelegatingFileSystem;
import alluxio.client.file.FileInStream;
import alluxio.client.file.URIStatus;
import alluxio.conf.PropertyKey;
import alluxio.exception.AlluxioException;
import alluxio.grpc.Bits;
import alluxio.grpc.CreateDirectoryPOptions;
import alluxio.grpc.CreateFilePOptions;
import alluxio.grpc.FileSystemMasterCommonPOptions;
import alluxio.grpc.GetStatusPOptions;
import alluxio.grpc.ListStatusPOptions;
import alluxio.grpc.LoadMetadataPType;
import alluxio.grpc.OpenFilePOptions;
import alluxio.grpc.RenamePOptions;
import alluxio.grpc.WritePType;
import alluxio.wire.MountPointInfo;
import com.google.protobuf.UnknownFieldSet;
import java.io.FileNotFoundException;
import java.io.IOException;
import java.io.OutputStream;
import java.net.URI;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.FileStatus;
import org.apache.hadoop.fs.Path;

/** Alluxio's file system, set up to stand in for the driver of a store. It takes paths of the cluster. */
final class ClusterFileSystem extends alluxio.hadoop.FileSystem {
  /** Sets Rockpool's field awaits_persist, which Alluxio's classes pass on without knowing it. */
  private static final GetStatusPOptions AWAITS_PERSIST = GetStatusPOptions.newBuilder()
      .setUnknownFields(flag(1000))
      .setLoadMetadataType(LoadMetadataPType.NEVER)
      .setCommonOptions(syncInterval(-1))
      .build();
  /** Sets the field is_write_back. Without it, the masters answer only when the store has the call's files. */
  private static final FileSystemMasterCommonPOptions WRITE_BACK =
      FileSystemMasterCommonPOptions.newBuilder().setUnknownFields(flag(1032)).build();

  final Availability availability;

  ClusterFileSystem(Configuration shared) throws IOException {
    long timeoutMs = shared.getTimeDuration("rockpool.fs.fallback.timeout", 5000, TimeUnit.MILLISECONDS);
    if (timeoutMs < 1000) {
      throw new IOException("Set rockpool.fs.fallback.timeout to 1s or more");
    }
    Configuration own = new Configuration(shared);
    // Others read these locations in the store itself.
    own.set(PropertyKey.USER_FILE_WRITE_TYPE_DEFAULT.getName(), shared.getTrimmed("rockpool.fs.writetype", "CACHE_THROUGH"));
    // Like the store's driver, a recursive delete includes files that the cluster has not seen.
    own.setIfUnset(PropertyKey.USER_FILE_DELETE_UNCHECKED.getName(), "true");
    initialize(URI.create("alluxio:///"), own);
    // ClusterWrites waits after a rename where it must, also if the masters have write-back.
    mFileSystem = new DelegatingFileSystem(mFileSystem) {
      @Override
      public void rename(AlluxioURI source, AlluxioURI target, RenamePOptions options) throws IOException, AlluxioException {
        super.rename(source, target, options.toBuilder().mergeCommonOptions(WRITE_BACK).build());
      }
    };
    availability = Availability.of(mAlluxioConf, timeoutMs);
  }

  private static UnknownFieldSet flag(int number) {
    return UnknownFieldSet.newBuilder().addField(number, UnknownFieldSet.Field.newBuilder().addVarint(1).build()).build();
  }

  @Override
  public void close() throws IOException {
    availability.closeWhenUp(super::close);
  }

  boolean writesThrough() {
    return writeType().isThrough();
  }

  private WriteType writeType() {
    return mAlluxioConf.getEnum(PropertyKey.USER_FILE_WRITE_TYPE_DEFAULT, WriteType.class);
  }

  Map<String, MountPointInfo> mountTable() throws IOException {
    return Call.translated(() -> mFileSystem.getMountTable(false));
  }

  /** Null if the path is missing. */
  FileStatus find(Path path) throws IOException {
    try {
      return Call.translated(() -> getFileStatus(path));
    } catch (FileNotFoundException missing) {
      return null;
    }
  }

  /** Checks that a file may be read. By these options the masters recognize an open. */
  URIStatus readable(Path path) throws IOException {
    URIStatus status = Call.translated(() ->
        mFileSystem.getStatus(getAlluxioPath(path),
            GetStatusPOptions.newBuilder().setAccessMode(Bits.READ).setUpdateTimestamps(true).build()));
    if (status.isFolder() || !status.isCompleted()) {
      throw new FileNotFoundException(path + (status.isFolder() ? " is a directory" : " is still being written"));
    }
    return status;
  }

  FileInStream open(URIStatus file) throws IOException {
    return Call.translated(() -> mFileSystem.openFile(file, OpenFilePOptions.getDefaultInstance()));
  }

  OutputStream create(Path path, CreateFilePOptions.Builder options) throws IOException {
    if (writeType().isAsync()) {
      options.mergeCommonOptions(WRITE_BACK);
    }
    return Call.translated(() -> mFileSystem.createFile(getAlluxioPath(path), options.setRecursive(true).build()));
  }

  boolean mkdirs(Path path, CreateDirectoryPOptions.Builder options) throws IOException {
    return Call.translated(() -> {
      mFileSystem.createDirectory(getAlluxioPath(path), options.setRecursive(true).setAllowExists(true).build());
      return true;
    });
  }

  /** Unlike Hadoop's rename, it takes the target literally, and says why it fails. Returns the target. */
  Path move(Path source, Path target, RenamePOptions options) throws IOException {
    return Call.translated(() -> {
      mFileSystem.rename(getAlluxioPath(source), getAlluxioPath(target), options);
      return target;
    });
  }

  /** Makes a tree show what the store has now. */
  void sync(Path path) throws IOException {
    list(path, syncing().setRecursive(true));
  }

  void syncChildren(Path directory) throws IOException {
    list(directory, syncing());
  }

  /** Waits until the store has the closed files and the empty directories of a tree. */
  void persist(Path top) throws IOException {
    List<URIStatus> tree = knownTree(top);
    Set<Path> parents = tree.stream().map(status -> new Path(status.getPath()).getParent()).collect(Collectors.toSet());
    if (tree.isEmpty()) {
      persistLeaf(top);
    }
    for (URIStatus status : tree) {
      Path path = new Path(status.getPath());
      if (!isStored(status) && !parents.contains(path)) {
        persistLeaf(path);
      }
    }
  }

  private void persistLeaf(Path path) throws IOException {
    URIStatus status;
    try {
      status = Call.translated(() -> mFileSystem.getStatus(getAlluxioPath(path), AWAITS_PERSIST));
    } catch (FileNotFoundException removed) {
      return;
    }
    if (!isStored(status) && status.isFolder()) {
      mkdirs(path, CreateDirectoryPOptions.newBuilder().setWriteType(WritePType.CACHE_THROUGH));
    } else if (!isStored(status) && status.isCompleted()) {
      throw notPersisted(status, path);
    }
  }

  /** The ids of a tree's closed files, by the part of their path below it. */
  Map<String, Long> fileIds(Path top) throws IOException {
    return knownTree(top).stream()
        .filter(status -> !status.isFolder() && status.isCompleted())
        .collect(Collectors.toMap(status -> status.getPath().substring(top.toUri().getPath().length()), URIStatus::getFileId));
  }

  /** Also fails for files that are being written. */
  void requirePersisted(Path top) throws IOException {
    for (URIStatus status : knownTree(top)) {
      if (!status.isFolder() && !isStored(status)) {
        throw notPersisted(status, top);
      }
    }
  }

  static boolean isStored(URIStatus status) {
    return status.getPersistenceState().equals("PERSISTED");
  }

  private static IOException notPersisted(URIStatus file, Path top) {
    return new IOException(file.getPath() + " is not in its store yet. Try again after: rockpool fs persist " + top);
  }

  private List<URIStatus> knownTree(Path top) throws IOException {
    return list(top, ListStatusPOptions.newBuilder()
        .setRecursive(true)
        .setLoadMetadataType(LoadMetadataPType.NEVER)
        .setCommonOptions(syncInterval(-1)));
  }

  private List<URIStatus> list(Path path, ListStatusPOptions.Builder options) throws IOException {
    try {
      return Call.translated(() -> mFileSystem.listStatus(getAlluxioPath(path), options.build()));
    } catch (FileNotFoundException missing) {
      return Collections.emptyList();
    }
  }

  private static ListStatusPOptions.Builder syncing() {
    return ListStatusPOptions.newBuilder().setLoadMetadataOnly(true).setCommonOptions(syncInterval(0));
  }

  static FileSystemMasterCommonPOptions syncInterval(long intervalMs) {
    return FileSystemMasterCommonPOptions.newBuilder().setSyncIntervalMs(intervalMs).build();
  }
}
