package rockpool.hadoop;

import alluxio.client.file.FileInStream;
import alluxio.client.file.URIStatus;
import java.io.IOException;
import org.apache.hadoop.fs.FSExceptionMessages;

/** Reads one version of a file from the workers. Its close waits for a read that was abandoned. */
final class BlockReader {
  enum Access { SEQUENTIAL, POSITIONED }

  private final ClusterFileSystem cluster;
  private final URIStatus file;
  private FileInStream in;
  private boolean isClosed;

  BlockReader(ClusterFileSystem cluster, URIStatus file) {
    this.cluster = cluster;
    this.file = file;
  }

  /** Fills the start of an array, and returns it. */
  synchronized byte[] read(Access access, long position, byte[] bytes, int length) throws IOException {
    if (isClosed) {
      throw new IOException(FSExceptionMessages.STREAM_IS_CLOSED);
    }
    if (in == null) {
      in = cluster.open(file);
    }
    if (access == Access.SEQUENTIAL) {
      in.seek(position);
    }
    for (int done = 0; done < length; ) {
      int count = access == Access.SEQUENTIAL
          ? in.read(bytes, done, length - done)
          : in.positionedRead(position + done, bytes, done, length - done);
      if (count <= 0) {
        throw new IOException("The workers sent no data of " + file.getPath() + " at " + (position + done));
      }
      done += count;
    }
    return bytes;
  }

  synchronized Void close() throws IOException {
    isClosed = true;
    if (in != null) {
      in.close();
    }
    return null;
  }
}
