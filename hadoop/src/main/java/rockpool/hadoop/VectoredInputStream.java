package rockpool.hadoop;

import alluxio.client.file.URIStatus;
import java.io.EOFException;
import java.io.IOException;
import java.nio.ByteBuffer;
import org.apache.hadoop.fs.ByteBufferPositionedReadable;
import org.apache.hadoop.fs.FSExceptionMessages;

/**
 * Adds positioned reads into buffers. Without them, the vectored reads of Hadoop 3.3.6 fill direct buffers from the start of
 * the file. Older versions lack the interface, and never load this class.
 */
final class VectoredInputStream extends CachedInputStream implements ByteBufferPositionedReadable {
  private VectoredInputStream(VersionReader reader, URIStatus file) {
    super(reader, file);
  }

  static CachedInputStream of(VersionReader reader, URIStatus file) {
    return new VectoredInputStream(reader, file);
  }

  @Override
  public void readFully(long from, ByteBuffer target) throws IOException {
    read(from, target);
    if (target.hasRemaining()) {
      throw new EOFException(FSExceptionMessages.EOF_IN_READ_FULLY);
    }
  }

  @Override
  public boolean hasCapability(String capability) {
    return capability.equalsIgnoreCase(PREADBYTEBUFFER) || super.hasCapability(capability);
  }
}
