package rockpool.hadoop;

import java.security.AccessController;
import javax.security.auth.Subject;

/** Finds the login of the calling thread on every version of Java. */
public final class Subjects {
  private Subjects() {}

  /** Subject.current exists since Java 18, and Subject.getSubject throws since Java 23. */
  public static Subject current() {
    try {
      return (Subject) Subject.class.getMethod("current").invoke(null);
    } catch (NoSuchMethodException beforeJava18) {
      return Subject.getSubject(AccessController.getContext());
    } catch (ReflectiveOperationException error) {
      throw new IllegalStateException("Cannot call Subject.current", error);
    }
  }
}
