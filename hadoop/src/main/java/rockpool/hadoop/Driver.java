package rockpool.hadoop;

import java.io.Closeable;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.net.URI;
import java.security.PrivilegedExceptionAction;
import java.util.ArrayList;
import java.util.List;
import javax.security.auth.Subject;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.security.UserGroupInformation;
import org.apache.hadoop.util.ReflectionUtils;

/** The store's own file system, such as S3A. It is loaded when it is first needed. */
final class Driver implements Closeable {
  final DriverSettings settings;
  private final URI store;
  private final Configuration configuration;
  private final MountTable table;
  private FileSystem instance;
  private final Subject copiedLogin = new Subject();
  private UserGroupInformation alias;

  Driver(URI store, Configuration configuration, MountTable table) {
    this.store = store;
    this.configuration = configuration;
    this.table = table;
    settings = new DriverSettings(store, configuration);
  }

  synchronized FileSystem get() throws IOException {
    if (instance == null) {
      FileSystem created = ReflectionUtils.newInstance(type(), configuration);
      created.initialize(store, configuration);
      instance = created;
    }
    return instance;
  }

  private Class<? extends FileSystem> type() throws IOException {
    table.requireServerOfDriver();
    Class<?> type = configuration.getClassByNameOrNull(settings.className);
    if (type == null) {
      throw new IOException("This call on " + store + " needs the store's own driver, but there is no class \"" + settings.className
          + "\". Put the driver on the class path, or name it in rockpool.fs." + store.getScheme() + ".impl");
    }
    return type.asSubclass(FileSystem.class);
  }

  /**
   * Runs code that looks the store's file system up with a job's configuration, and must find the driver. Hadoop caches one
   * file system for each bucket and login, so the code runs under a copy of the login. Without that cache, every task would
   * leak several drivers.
   */
  <T> T exposedTo(Configuration job, Call<T> call) throws IOException {
    String key = "fs." + store.getScheme() + ".impl";
    if (job.getBoolean(key + ".disable.cache", false)) {
      job.set(key, type().getName());
      try {
        return Call.translated(call);
      } finally {
        job.set(key, CachedFileSystem.class.getName());
      }
    }
    Configuration own = new Configuration(configuration);
    own.set(key, type().getName());
    try {
      return alias().doAs((PrivilegedExceptionAction<T>) () -> {
        FileSystem.get(store, own);
        return Call.translated(call);
      });
    } catch (InterruptedException interrupt) {
      Thread.currentThread().interrupt();
      throw new InterruptedIOException("Interrupted in a committer of " + store);
    }
  }

  /** Copies the credentials each time, since tickets are renewed. */
  private synchronized UserGroupInformation alias() throws IOException, InterruptedException {
    alias = UserGroupInformation.getCurrentUser().doAs((PrivilegedExceptionAction<UserGroupInformation>) () -> {
      Subject login = Subjects.current();
      List<Object> credentials = new ArrayList<>(login.getPrivateCredentials());
      copiedLogin.getPrincipals().addAll(new ArrayList<>(login.getPrincipals()));
      copiedLogin.getPrivateCredentials().addAll(credentials);
      copiedLogin.getPrivateCredentials().retainAll(credentials);
      return Subject.doAs(copiedLogin, (PrivilegedExceptionAction<UserGroupInformation>) UserGroupInformation::getCurrentUser);
    });
    return alias;
  }

  @Override
  public synchronized void close() throws IOException {
    try (FileSystem closed = instance) {
      if (alias != null) {
        FileSystem.closeAllForUGI(alias);
      }
    }
  }
}
