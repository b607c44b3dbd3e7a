package rockpool.hadoop;

import alluxio.client.file.URIStatus;
import alluxio.exception.status.UnavailableException;
import java.io.Closeable;
import java.io.IOException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import org.apache.hadoop.fs.FSDataInputStream;
import org.apache.hadoop.fs.FileStatus;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.io.IOUtils;
import org.apache.hadoop.security.AccessControlException;

/**
 * Reads a file from the workers, and from the store's driver once they stall.
 *
 * <p>Invariant: all bytes are of one version. If the store does not provably have it, reads wait for the cluster.
 */
final class VersionReader implements Closeable {
  private final Router router;
  private final Availability availability;
  private final Path location;
  private final URIStatus file;
  private final FileSystem.Statistics statistics;
  private boolean mayFallBack;
  private boolean hasRead;
  private BlockReader blocks;
  private FSDataInputStream direct;

  VersionReader(Router router, Path location, URIStatus file, FileSystem.Statistics statistics) {
    this.router = router;
    this.location = location;
    this.file = file;
    this.statistics = statistics;
    availability = router.cluster.availability;
    mayFallBack = router.mayFallBack(location) && ClusterFileSystem.isStored(file);
  }

  /**
   * Returns an array that starts with these bytes of the file. The caller gives up `spare` unless it is returned: an
   * abandoned read may still write to it.
   */
  byte[] read(BlockReader.Access access, long position, byte[] spare, int length) throws IOException {
    byte[] bytes = spare;
    if (direct == null && (availability.servesData() || !fallsBack())) {
      if (readsFromWorkers(access, position, bytes, length)) {
        statistics.incrementBytesRead(length); // the driver counts its own
        hasRead = true;
        return bytes;
      }
      bytes = new byte[length];
    }
    direct.seek(position);
    direct.readFully(bytes, 0, length);
    hasRead = true;
    return bytes;
  }

  /** False if the driver has taken over. */
  private boolean readsFromWorkers(BlockReader.Access access, long position, byte[] bytes, int length) throws IOException {
    if (blocks == null) {
      blocks = new BlockReader(router.cluster, file);
    }
    BlockReader reader = blocks;
    Call<byte[]> call = () -> reader.read(access, position, bytes, length);
    if (!mayFallBack) {
      Call.translated(call);
      return true;
    }
    Future<byte[]> read = Background.start(call);
    if (!availability.endsInTime(read) && fallsBack()) {
      availability.noteStalled(read);
      return false;
    }
    try {
      Background.resultOf(read);
      return true;
    } catch (UnavailableException retriesUsedUp) {
      if (fallsBack()) {
        return false;
      }
      throw retriesUsedUp;
    }
  }

  private boolean fallsBack() throws IOException {
    if (!mayFallBack) {
      return false;
    }
    try {
      requirePermission();
      direct = openSameVersion();
    } catch (AccessControlException refused) {
      throw refused;
    } catch (IOException | NoClassDefFoundError failure) {
      router.noteFailedFallback(location, failure);
      mayFallBack = false;
      return false;
    }
    closeBlocks();
    return true;
  }

  /** Alluxio's client retries a worker's refusal, which so looks like a stall. */
  private void requirePermission() throws IOException {
    try {
      availability.unlessDown(() -> router.cluster.readable(new Path(file.getPath())));
    } catch (Availability.OutageException outage) {
      // The check at open stands.
    }
  }

  /** Drivers with ETags keep a stream to the version that it was opened with, so the comparison follows the open. */
  private FSDataInputStream openSameVersion() throws IOException {
    FSDataInputStream opened = router.driver.get().open(location);
    try {
      FileStatus stored = router.driver.get().getFileStatus(location);
      String etag = etagOf(stored);
      String expected = file.getUfsFingerprint().replace("\"", "");
      boolean isAcceptable = etag.isEmpty() || expected.isEmpty() ? !hasRead : etag.equals(expected);
      if (stored.getLen() != file.getLength() || !isAcceptable) {
        throw new IOException("the store may have another version than the one that is being read");
      }
      return opened;
    } catch (IOException failure) {
      IOUtils.closeStream(opened);
      throw failure;
    }
  }

  /** By reflection, since Hadoop has had EtagSource only since 3.3.2. */
  private static String etagOf(FileStatus status) {
    try {
      Class<?> source = Class.forName("org.apache.hadoop.fs.EtagSource");
      Object etag = source.isInstance(status) ? source.getMethod("getEtag").invoke(status) : null;
      return etag == null ? "" : etag.toString().replace("\"", "");
    } catch (ReflectiveOperationException older) {
      return "";
    }
  }

  /** Closing calls the cluster, too. Its failure loses nothing. */
  private Future<?> closeBlocks() {
    BlockReader closed = blocks;
    blocks = null;
    return closed == null ? CompletableFuture.completedFuture(null) : Background.start(closed::close);
  }

  /** Closes the connections to workers. A stream of the driver stays, since it holds the version. */
  void release() throws IOException {
    availability.endsInTime(closeBlocks());
    if (direct != null) {
      direct.unbuffer();
    }
  }

  @Override
  public void close() throws IOException {
    try (FSDataInputStream closed = direct) {
      availability.endsInTime(closeBlocks());
    }
  }
}
