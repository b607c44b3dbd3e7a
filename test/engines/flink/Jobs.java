import java.util.HashMap;
import java.util.Map;
import org.apache.flink.api.common.RuntimeExecutionMode;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.api.java.tuple.Tuple2;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.file.src.FileSource;
import org.apache.flink.connector.file.src.reader.TextLineInputFormat;
import org.apache.flink.core.fs.FileSystem;
import org.apache.flink.core.fs.Path;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.streaming.api.legacy.io.TextOutputFormat;
import org.apache.flink.util.CloseableIterator;

/** Flink jobs in a small cluster of their own: `Jobs NAME BASE … KEY=VALUE …`, with Flink's settings at the end. The last line of output is the result. */
public final class Jobs {
  private Jobs() {}

  public static void main(String[] words) throws Exception {
    Configuration settings = new Configuration();
    for (String word : words) {
      int at = word.indexOf('=');
      if (at > 0) settings.setString(word.substring(0, at), word.substring(at + 1));
    }
    // As Flink's own daemons do when they start: from here on it knows how to reach alluxio://.
    FileSystem.initialize(settings, null);
    StreamExecutionEnvironment flink = StreamExecutionEnvironment.createLocalEnvironment(2, settings);
    if (words[0].equals("batch")) batch(flink, words[1], Long.parseLong(words[2]));
    else stream(flink, words[1], Integer.parseInt(words[2]));
    System.exit(0); // threads of the small cluster would go on
  }

  /** Writes numbers as lines of text, and reads them: count and sum. */
  private static void batch(StreamExecutionEnvironment flink, String base, long rows) throws Exception {
    flink.setRuntimeMode(RuntimeExecutionMode.BATCH);
    TextOutputFormat<String> text = new TextOutputFormat<>(new Path(base + "/numbers"));
    text.setWriteMode(FileSystem.WriteMode.OVERWRITE);
    flink.fromSequence(0, rows - 1).map(number -> "row " + number).returns(Types.STRING).writeUsingOutputFormat(text);
    flink.execute();
    FileSource<String> lines = FileSource.forRecordStreamFormat(new TextLineInputFormat(), new Path(base + "/numbers")).build();
    long count = 0;
    long sum = 0;
    try (CloseableIterator<String> found = flink.fromSource(lines, WatermarkStrategy.noWatermarks(), "lines").executeAndCollect()) {
      while (found.hasNext()) {
        sum += Long.parseLong(found.next().substring("row ".length()));
        count++;
      }
    }
    System.out.println("[" + count + "," + sum + "]");
  }

  /** Counts numbers by their last digit over interruptions; says how many came, how many of them were counted wrongly, and how often it began again. */
  private static void stream(StreamExecutionEnvironment flink, String folder, int interruptions) throws Exception {
    Map<Long, Long> counts = new HashMap<>();
    long expected = 0;
    long wrong = 0;
    try (CloseableIterator<Tuple2<Long, Long>> found =
        flink.addSource(new InterruptedNumbers(folder, interruptions)).returns(Types.LONG)
            .keyBy(number -> number % 10).map(new CountByKey()).executeAndCollect()) {
      while (found.hasNext()) {
        Tuple2<Long, Long> next = found.next();
        if (counts.merge(next.f0 % 10, 1L, Long::sum).longValue() != next.f1) wrong++;
        expected++;
      }
    }
    for (long digit = 0; digit < 10; digit++) if (counts.get(digit) != (expected + 9 - digit) / 10) wrong++;
    System.out.println("[" + expected + "," + wrong + "," + InterruptedNumbers.starts() + "]");
  }
}
