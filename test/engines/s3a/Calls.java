import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.ObjectOutputStream;
import java.io.OutputStream;
import java.io.StringWriter;
import java.security.PrivilegedExceptionAction;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.FSDataInputStream;
import org.apache.hadoop.fs.FSDataOutputStreamBuilder;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.mapreduce.TaskAttemptContext;
import org.apache.hadoop.mapreduce.TaskAttemptID;
import org.apache.hadoop.mapreduce.lib.output.PathOutputCommitterFactory;
import org.apache.hadoop.mapreduce.task.TaskAttemptContextImpl;
import org.apache.hadoop.security.UserGroupInformation;
import org.apache.log4j.LogManager;
import org.apache.log4j.SimpleLayout;
import org.apache.log4j.WriterAppender;

/** Makes calls of Hadoop's API. Each line of input is {"job", "args"}, and each line of output {"result"} or {"error"}. */
public final class Calls {
  private final StringWriter warnings = new StringWriter();
  private final Map<Path, FSDataInputStream> streams = new HashMap<>();
  private Configuration configuration;
  private int jobCount;

  public static void main(String[] words) throws IOException {
    var answers = System.out;
    System.setOut(System.err);
    var json = new ObjectMapper();
    var calls = new Calls();
    LogManager.getLogger("rockpool.hadoop").addAppender(new WriterAppender(new SimpleLayout(), calls.warnings));
    var input = new BufferedReader(new InputStreamReader(System.in, "UTF-8"));
    for (String line; (line = input.readLine()) != null; ) {
      JsonNode asked = json.readTree(line);
      try {
        answers.println(json.writeValueAsString(Map.of("result", calls.run(asked.get("job").asText(), asked.get("args")))));
      } catch (Exception failure) {
        answers.println(json.writeValueAsString(Map.of("error", failure.toString())));
      }
    }
    System.exit(0);
  }

  private Object run(String job, JsonNode args) throws Exception {
    if (job.equals("configure")) {
      FileSystem.closeAll();
      warnings.getBuffer().setLength(0);
      configuration = new Configuration();
      args.fields().forEachRemaining(setting -> configuration.set(setting.getKey(), setting.getValue().asText()));
      return true;
    }
    if (job.equals("warnings")) {
      return warnings.toString().lines().toList();
    }
    Path path = new Path(args.get("path").asText());
    UserGroupInformation user =
        args.has("user") ? UserGroupInformation.createRemoteUser(args.get("user").asText()) : UserGroupInformation.getCurrentUser();
    return user.doAs((PrivilegedExceptionAction<Object>) () -> runOn(path.getFileSystem(configuration), job, path, args));
  }

  private Object runOn(FileSystem files, String job, Path path, JsonNode args) throws IOException {
    return switch (job) {
      case "contracts" -> Contracts.run(configuration, path);
      case "mkdirs" -> files.mkdirs(path);
      case "delete" -> files.delete(path, true);
      case "rename" -> files.rename(path, new Path(args.get("to").asText()));
      case "list" -> list(files, path);
      case "write" -> write(files, path, args);
      case "read" -> read(files, path);
      case "readOn" -> readOn(files, path, args);
      case "job" -> commit(path, args.get("tasks").asInt(), args.get("partitions").asInt());
      default -> throw new IllegalArgumentException(job);
    };
  }

  /** The files of a tree. Engines send their statuses to other hosts. */
  private static List<String> list(FileSystem files, Path top) throws IOException {
    new ObjectOutputStream(OutputStream.nullOutputStream()).writeObject(files.listStatus(top));
    List<String> names = new ArrayList<>();
    for (var found = files.listFiles(top, true); found.hasNext(); ) {
      names.add(top.toUri().relativize(found.next().getPath().toUri()).getPath());
    }
    Collections.sort(names);
    return names;
  }

  private static boolean write(FileSystem files, Path path, JsonNode args) throws IOException {
    FSDataOutputStreamBuilder<?, ?> builder = files.createFile(path).overwrite(args.path("overwrite").asBoolean());
    args.path("options").fields().forEachRemaining(option -> builder.must(option.getKey(), option.getValue().asText()));
    try (var out = builder.build()) {
      out.writeBytes(args.path("text").asText("rows"));
    }
    return true;
  }

  private static String read(FileSystem files, Path path) throws IOException {
    try (var in = files.open(path)) {
      return new String(in.readAllBytes());
    }
  }

  /** Reads from a stream that stays open: its next bytes, or those at a position. */
  private byte[] readOn(FileSystem files, Path path, JsonNode args) throws IOException {
    if (!streams.containsKey(path)) {
      streams.put(path, files.open(path));
    }
    byte[] bytes = new byte[args.get("length").asInt()];
    if (args.has("position")) {
      streams.get(path).readFully(args.get("position").asLong(), bytes);
    } else {
      streams.get(path).readFully(bytes);
    }
    return bytes;
  }

  /** Each task writes a file to each partition. Returns the number of the job, which is in their names. */
  private int commit(Path table, int tasks, int partitions) throws IOException {
    jobCount++;
    var job = attempt(0);
    var ofJob = PathOutputCommitterFactory.createCommitter(table, job);
    ofJob.setupJob(job);
    for (int number = 1; number <= tasks; number++) {
      var task = attempt(number);
      var committer = PathOutputCommitterFactory.createCommitter(table, task);
      committer.setupTask(task);
      for (int partition = 0; partition < partitions; partition++) {
        Path file = new Path(committer.getWorkPath(), "k=" + partition + "/part-" + jobCount + "-" + number);
        try (var out = file.getFileSystem(configuration).create(file, false)) {
          out.writeBytes("rows");
        }
      }
      committer.commitTask(task);
    }
    ofJob.commitJob(job);
    return jobCount;
  }

  private TaskAttemptContext attempt(int task) {
    return new TaskAttemptContextImpl(configuration, TaskAttemptID.forName("attempt_1_" + jobCount + "_m_" + task + "_0"));
  }
}
