import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.ContentSummary;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.fs.contract.AbstractContractContentSummaryTest;
import org.apache.hadoop.fs.contract.AbstractContractCopyFromLocalTest;
import org.apache.hadoop.fs.contract.AbstractContractCreateTest;
import org.apache.hadoop.fs.contract.AbstractContractDeleteTest;
import org.apache.hadoop.fs.contract.AbstractContractEtagTest;
import org.apache.hadoop.fs.contract.AbstractContractGetFileStatusTest;
import org.apache.hadoop.fs.contract.AbstractContractMkdirTest;
import org.apache.hadoop.fs.contract.AbstractContractOpenTest;
import org.apache.hadoop.fs.contract.AbstractContractRenameTest;
import org.apache.hadoop.fs.contract.AbstractContractSeekTest;
import org.apache.hadoop.fs.contract.AbstractContractUnbufferTest;
import org.apache.hadoop.fs.contract.AbstractContractVectoredReadTest;
import org.apache.hadoop.fs.contract.AbstractFSContract;
import org.junit.runner.Description;
import org.junit.runner.JUnitCore;
import org.junit.runner.notification.Failure;
import org.junit.runner.notification.RunListener;

/** Runs Hadoop's contract tests, with the options that describe S3A. */
public final class Contracts {
  private static final List<String> OPTIONS = List.of("is-blobstore", "is-case-sensitive", "create-visibility-delayed",
      "create-file-under-file-allowed", "rename-creates-dest-dirs", "rename-remove-dest-if-empty-dir", "supports-getfilestatus",
      "supports-seek", "rejects-seek-past-eof", "supports-positioned-readable", "supports-strict-exceptions", "supports-unbuffer");
  private static Configuration settings;
  private static Path base;

  /** Returns "passed", "skipped" or the failure of each test. */
  static Map<String, String> run(Configuration configuration, Path directory) {
    settings = configuration;
    base = directory;
    Map<String, String> outcomes = new TreeMap<>();
    JUnitCore junit = new JUnitCore();
    junit.addListener(new RunListener() {
      @Override
      public void testStarted(Description test) {
        outcomes.put(nameOf(test), "passed");
      }

      @Override
      public void testAssumptionFailure(Failure failure) {
        outcomes.put(nameOf(failure.getDescription()), "skipped");
      }

      @Override
      public void testFailure(Failure failure) {
        outcomes.put(nameOf(failure.getDescription()), "failed: " + failure.getException());
      }
    });
    junit.run(Contracts.class.getClasses());
    return outcomes;
  }

  private static String nameOf(Description test) {
    return test.getTestClass().getSimpleName() + "." + test.getMethodName();
  }

  private static final class Contract extends AbstractFSContract {
    Contract() {
      super(new Configuration(settings));
      OPTIONS.forEach(option -> getConf().setBoolean("fs.contract." + option, true));
      getConf().setInt("fs.contract.test.random-seek-count", 20);
    }

    @Override
    public FileSystem getTestFileSystem() throws IOException {
      return base.getFileSystem(settings);
    }

    @Override
    public String getScheme() {
      return "s3a";
    }

    @Override
    public Path getTestPath() {
      return base;
    }
  }

  public static class ContentSummary extends AbstractContractContentSummaryTest {
    @Override
    protected AbstractFSContract createContract(Configuration any) {
      return new Contract();
    }
  }

  public static class CopyFromLocal extends AbstractContractCopyFromLocalTest {
    @Override
    protected AbstractFSContract createContract(Configuration any) {
      return new Contract();
    }
  }

  public static class Create extends AbstractContractCreateTest {
    @Override
    protected AbstractFSContract createContract(Configuration any) {
      return new Contract();
    }
  }

  public static class Delete extends AbstractContractDeleteTest {
    @Override
    protected AbstractFSContract createContract(Configuration any) {
      return new Contract();
    }
  }

  public static class Etag extends AbstractContractEtagTest {
    @Override
    protected AbstractFSContract createContract(Configuration any) {
      return new Contract();
    }
  }

  public static class GetFileStatus extends AbstractContractGetFileStatusTest {
    @Override
    protected AbstractFSContract createContract(Configuration any) {
      return new Contract();
    }
  }

  public static class Mkdir extends AbstractContractMkdirTest {
    @Override
    protected AbstractFSContract createContract(Configuration any) {
      return new Contract();
    }
  }

  public static class Open extends AbstractContractOpenTest {
    @Override
    protected AbstractFSContract createContract(Configuration any) {
      return new Contract();
    }
  }

  public static class Rename extends AbstractContractRenameTest {
    @Override
    protected AbstractFSContract createContract(Configuration any) {
      return new Contract();
    }
  }

  public static class Seek extends AbstractContractSeekTest {
    @Override
    protected AbstractFSContract createContract(Configuration any) {
      return new Contract();
    }
  }

  public static class Unbuffer extends AbstractContractUnbufferTest {
    @Override
    protected AbstractFSContract createContract(Configuration any) {
      return new Contract();
    }
  }

  public static class VectoredRead extends AbstractContractVectoredReadTest {
    public VectoredRead(String bufferType) {
      super(bufferType);
    }

    @Override
    protected AbstractFSContract createContract(Configuration any) {
      return new Contract();
    }
  }
}
