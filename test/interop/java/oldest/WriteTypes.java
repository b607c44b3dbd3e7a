import alluxio.AlluxioURI;
import alluxio.client.file.FileSystem;
import alluxio.grpc.CreateFilePOptions;
import alluxio.grpc.WritePType;
import java.util.Arrays;

/** Writes, renames and reads a file of "x" for each argument DIRECTORY/WRITE_TYPE-LENGTH. */
public class WriteTypes {
  public static void main(String[] paths) throws Exception {
    FileSystem files = FileSystem.Factory.create();
    for (String path : paths) {
      AlluxioURI target = new AlluxioURI(path);
      AlluxioURI temporary = new AlluxioURI(path + ".new");
      String[] words = target.getName().split("-");
      byte[] bytes = "x".repeat(Integer.parseInt(words[1])).getBytes();
      var options = CreateFilePOptions.newBuilder().setWriteType(WritePType.valueOf(words[0]));
      try (var out = files.createFile(temporary, options.setRecursive(true).build())) {
        out.write(bytes);
      }
      files.rename(temporary, target);
      try (var in = files.openFile(target)) {
        if (!Arrays.equals(in.readAllBytes(), bytes)) throw new AssertionError(path);
      }
    }
    System.exit(0);
  }
}
