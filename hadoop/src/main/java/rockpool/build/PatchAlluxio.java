package rockpool.build;

import java.nio.file.Files;
import java.nio.file.Paths;
import javassist.CannotCompileException;
import javassist.ClassPool;
import javassist.CtClass;
import javassist.LoaderClassPath;
import javassist.expr.ExprEditor;
import javassist.expr.MethodCall;

/**
 * A step of the client jar's build. Alluxio's file system calls Subject.getSubject, which throws since Java 23, from a private
 * method that no subclass can replace. This redirects that one call to rockpool.hadoop.Subjects.
 */
public final class PatchAlluxio extends ExprEditor {
  private static final String PATCHED = "alluxio.hadoop.AbstractFileSystem";

  private int patchedCount;

  /** Takes the folder of compiled classes. */
  public static void main(String[] words) throws Exception {
    // The result of an earlier build would hide the original.
    Files.deleteIfExists(Paths.get(words[0], PATCHED.replace('.', '/') + ".class"));
    ClassPool pool = new ClassPool(true);
    pool.appendClassPath(new LoaderClassPath(PatchAlluxio.class.getClassLoader()));
    CtClass type = pool.get(PATCHED);
    PatchAlluxio editor = new PatchAlluxio();
    type.instrument(editor);
    if (editor.patchedCount != 1) {
      throw new IllegalStateException(PATCHED + " has " + editor.patchedCount + " calls of Subject.getSubject instead of one");
    }
    type.writeFile(words[0]);
  }

  @Override
  public void edit(MethodCall call) throws CannotCompileException {
    if (call.getClassName().equals("javax.security.auth.Subject") && call.getMethodName().equals("getSubject")) {
      call.replace("$_ = rockpool.hadoop.Subjects.current();");
      patchedCount++;
    }
  }
}
