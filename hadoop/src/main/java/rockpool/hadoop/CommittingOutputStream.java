package rockpool.hadoop;

import java.io.IOException;
import java.io.OutputStream;
import org.apache.hadoop.fs.FSExceptionMessages;

/** A stream whose close is another action, which runs once. It throws Hadoop's exceptions. */
class CommittingOutputStream extends OutputStream {
  private final OutputStream out;
  private final Call<?> commit;
  private boolean isClosed;

  CommittingOutputStream(OutputStream out, Call<?> commit) {
    this.out = out;
    this.commit = commit;
  }

  @Override
  public void write(int value) throws IOException {
    requireOpen();
    try {
      out.write(value);
    } catch (IOException failure) {
      throw Call.translate(failure);
    }
  }

  @Override
  public void write(byte[] bytes, int offset, int length) throws IOException {
    requireOpen();
    try {
      out.write(bytes, offset, length);
    } catch (IOException failure) {
      throw Call.translate(failure);
    }
  }

  @Override
  public void flush() throws IOException {
    if (!isClosed) {
      out.flush();
    }
  }

  @Override
  public synchronized void close() throws IOException {
    if (!isClosed) {
      isClosed = true;
      Call.translated(commit);
    }
  }

  private void requireOpen() throws IOException {
    if (isClosed) {
      throw new IOException(FSExceptionMessages.STREAM_IS_CLOSED);
    }
  }
}
