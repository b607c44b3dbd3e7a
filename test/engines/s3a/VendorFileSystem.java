import java.io.IOException;
import java.net.URI;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.s3a.S3AFileSystem;

/** A driver that encrypts by settings of its own, as EMR's does. */
public class VendorFileSystem extends S3AFileSystem {
  @Override
  public void initialize(URI name, Configuration shared) throws IOException {
    Configuration own = new Configuration(shared);
    own.set("fs.s3a.encryption.algorithm", "AES256");
    super.initialize(name, own);
  }
}
