package rockpool.hadoop;

import java.io.IOException;
import org.apache.hadoop.fs.FSDataOutputStream;
import org.apache.hadoop.fs.StreamCapabilities;
import org.apache.hadoop.fs.Syncable;

/** Keeps a driver's hflush and hsync. Hadoop turns them into flush for a stream that is not Syncable. */
final class DriverOutputStream extends CommittingOutputStream implements Syncable, StreamCapabilities {
  private final FSDataOutputStream out;

  DriverOutputStream(FSDataOutputStream out, Call<?> commit) {
    super(out, commit);
    this.out = out;
  }

  @Override
  public void hflush() throws IOException {
    out.hflush();
  }

  @Override
  public void hsync() throws IOException {
    out.hsync();
  }

  @Override
  public boolean hasCapability(String capability) {
    return capability.matches("(?i)hflush|hsync") && out.hasCapability(capability);
  }
}
