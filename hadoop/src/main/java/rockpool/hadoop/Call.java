package rockpool.hadoop;

import alluxio.exception.AlluxioException;
import alluxio.exception.FileDoesNotExistException;
import alluxio.exception.status.AlreadyExistsException;
import alluxio.exception.status.PermissionDeniedException;
import alluxio.exception.status.UnauthenticatedException;
import java.io.FileNotFoundException;
import java.io.IOException;
import org.apache.hadoop.fs.FileAlreadyExistsException;
import org.apache.hadoop.security.AccessControlException;

/** A call of the cluster or of a driver. */
interface Call<T> {
  T run() throws IOException, AlluxioException;

  /** Runs a call, and throws Hadoop's exceptions. Table formats recognize a lost race for a commit by them. */
  static <T> T translated(Call<T> call) throws IOException {
    try {
      return call.run();
    } catch (IOException | AlluxioException failure) {
      throw translate(failure);
    }
  }

  static IOException translate(Throwable failure) {
    Throwable cause = failure.getClass() == IOException.class && failure.getCause() != null ? failure.getCause() : failure;
    IOException translated;
    if (cause instanceof FileDoesNotExistException) {
      translated = new FileNotFoundException(cause.getMessage());
    } else if (cause instanceof alluxio.exception.FileAlreadyExistsException || cause instanceof AlreadyExistsException) {
      translated = new FileAlreadyExistsException(cause.getMessage());
    } else if (cause instanceof alluxio.exception.AccessControlException || cause instanceof PermissionDeniedException
        || cause instanceof UnauthenticatedException) {
      translated = new AccessControlException(cause.getMessage());
    } else {
      return failure instanceof IOException ? (IOException) failure : new IOException(failure);
    }
    translated.initCause(cause);
    return translated;
  }
}
