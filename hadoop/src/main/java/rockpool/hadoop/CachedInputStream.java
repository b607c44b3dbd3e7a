package rockpool.hadoop;

import alluxio.client.file.URIStatus;
import java.io.EOFException;
import java.io.IOException;
import java.nio.ByteBuffer;
import org.apache.hadoop.fs.ByteBufferReadable;
import org.apache.hadoop.fs.CanUnbuffer;
import org.apache.hadoop.fs.FSExceptionMessages;
import org.apache.hadoop.fs.FSInputStream;
import org.apache.hadoop.fs.StreamCapabilities;
import org.apache.hadoop.io.IOUtils;

/** Hadoop's stream over a {@link VersionReader}. It buffers, since each read of that may change threads. */
class CachedInputStream extends FSInputStream implements ByteBufferReadable, CanUnbuffer, StreamCapabilities {
  private static final int BUFFER_BYTES_MIN = 16 << 10;
  /** The size of a worker's messages. */
  private static final int BUFFER_BYTES_MAX = 1 << 20;
  /** Each positioned read is a call of a worker, which must end within the timeout. */
  private static final int POSITIONED_BYTES_MAX = 8 << 20;
  private static final byte[] EMPTY = {};

  private final VersionReader reader;
  private final long fileLength;
  private final long blockSize;
  private byte[] buffer = EMPTY;
  private long bufferStart;
  private int bufferLength;
  private long position;
  private boolean isClosed;

  CachedInputStream(VersionReader reader, URIStatus file) {
    this.reader = reader;
    fileLength = file.getLength();
    blockSize = file.getBlockSizeBytes();
  }

  /** Returns how many of the wanted bytes the buffer then has at the position, or -1 at the end of the file. */
  private int fill(int wanted) throws IOException {
    requireOpen();
    if (wanted == 0 || position >= fileLength) {
      return wanted == 0 ? 0 : -1;
    }
    if (position < bufferStart || position >= bufferStart + bufferLength) {
      int ahead = Math.max(BUFFER_BYTES_MIN, position == bufferStart + bufferLength ? 2 * bufferLength : 0);
      long inBlock = Math.min(fileLength - position, blockSize - position % blockSize);
      int length = (int) Math.min(Math.min(Math.max(wanted, ahead), BUFFER_BYTES_MAX), inBlock);
      byte[] spare = buffer.length < length ? new byte[length] : buffer;
      dropBuffer();
      buffer = reader.read(BlockReader.Access.SEQUENTIAL, position, spare, length);
      bufferStart = position;
      bufferLength = length;
    }
    return (int) Math.min(wanted, bufferStart + bufferLength - position);
  }

  private void dropBuffer() {
    buffer = EMPTY;
    bufferLength = 0;
  }

  @Override
  public synchronized int read() throws IOException {
    return fill(1) < 0 ? -1 : buffer[(int) (position++ - bufferStart)] & 0xff;
  }

  @Override
  public int read(byte[] bytes, int offset, int length) throws IOException {
    validatePositionedReadArgs(0, bytes, offset, length);
    return read(ByteBuffer.wrap(bytes, offset, length));
  }

  @Override
  public synchronized int read(ByteBuffer target) throws IOException {
    long start = position;
    int count;
    while ((count = fill(target.remaining())) > 0) {
      target.put(buffer, (int) (position - bufferStart), count);
      position += count;
    }
    return position == start ? count : (int) (position - start);
  }

  @Override
  public int read(long from, byte[] bytes, int offset, int length) throws IOException {
    validatePositionedReadArgs(from, bytes, offset, length);
    return read(from, ByteBuffer.wrap(bytes, offset, length));
  }

  public synchronized int read(long from, ByteBuffer target) throws IOException {
    requireOpen();
    validatePositionedReadArgs(from, EMPTY, 0, 0);
    int length = target.remaining();
    if (length == 0 || from >= fileLength) {
      return length == 0 ? 0 : -1;
    }
    int total = (int) Math.min(length, fileLength - from);
    byte[] part = new byte[Math.min(total, POSITIONED_BYTES_MAX)];
    for (int done = 0; done < total; ) {
      int count = Math.min(part.length, total - done);
      part = reader.read(BlockReader.Access.POSITIONED, from + done, part, count);
      target.put(part, 0, count);
      done += count;
    }
    return total;
  }

  @Override
  public synchronized void seek(long target) throws IOException {
    requireOpen();
    if (target < 0) {
      throw new EOFException(FSExceptionMessages.NEGATIVE_SEEK + " " + target);
    }
    position = target;
  }

  @Override
  public synchronized long skip(long count) throws IOException {
    long skipped = Math.max(0, Math.min(count, fileLength - position));
    seek(position + skipped);
    return skipped;
  }

  @Override
  public synchronized long getPos() {
    return position;
  }

  @Override
  public synchronized int available() throws IOException {
    requireOpen();
    return (int) Math.max(0, Math.min(Integer.MAX_VALUE, fileLength - position));
  }

  @Override
  public boolean seekToNewSource(long target) {
    return false;
  }

  @Override
  public boolean hasCapability(String capability) {
    return capability.equalsIgnoreCase(UNBUFFER) || capability.equalsIgnoreCase(READBYTEBUFFER);
  }

  @Override
  public synchronized void unbuffer() {
    dropBuffer();
    IOUtils.closeStream(reader::release);
  }

  @Override
  public synchronized void close() {
    isClosed = true;
    dropBuffer();
    IOUtils.closeStream(reader);
  }

  private void requireOpen() throws IOException {
    if (isClosed) {
      throw new IOException(FSExceptionMessages.STREAM_IS_CLOSED);
    }
  }
}
