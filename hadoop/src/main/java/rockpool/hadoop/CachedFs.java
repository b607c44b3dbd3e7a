package rockpool.hadoop;

import java.io.IOException;
import java.net.URI;
import java.net.URISyntaxException;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.DelegateToFileSystem;

/** {@link CachedFileSystem} for Hadoop's FileContext. Name this class in fs.AbstractFileSystem.SCHEME.impl. */
public class CachedFs extends DelegateToFileSystem {
  public CachedFs(URI uri, Configuration configuration) throws IOException, URISyntaxException {
    super(uri, new CachedFileSystem(), configuration, uri.getScheme(), false);
  }

  /** A FileContext cannot be closed. */
  @Override
  @SuppressWarnings("deprecation")
  protected void finalize() throws IOException {
    fsImpl.close();
  }
}
