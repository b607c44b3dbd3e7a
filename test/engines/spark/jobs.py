"""
Jobs for one Spark session, as users write them: `jobs.py 'JSON of Spark settings'`. Each line of standard input is {"job": name, "args": {...}}, each
line of standard output {"result": ...} or {"error": text}. Sums and counts go back, since they show a row that is missing, doubled or changed.
"""

import json
import os
import sys
import time
import traceback

from pyspark import TaskContext
from pyspark.sql import SparkSession, functions as F

ROWS_PER_PART = 5000


def told(frame):
    """Count, sum of the ids and a checksum over all columns of every row, which no order of rows changes."""
    checksum = F.sum(F.crc32(F.concat_ws("|", *sorted(frame.columns))))
    row = frame.agg(F.count("*"), F.sum("id"), checksum).first()
    return [int(value or 0) for value in row]


def numbered(spark, rows):
    text = F.concat(F.lit("row ü "), F.col("id").cast("string"))
    return spark.range(rows).select("id", (F.col("id") % 7).alias("k"), text.alias("v"))


def formats(spark, base, rows, names):
    """Files of several formats, written and read back: [written, read] of each."""
    frame = numbered(spark, rows)
    answer = {}
    for name in names:
        frame.write.format(name).option("header", True).save(f"{base}/{name}")
        back = spark.read.format(name).option("header", True).schema(frame.schema).load(f"{base}/{name}")
        answer[name] = [told(frame), told(back)]
    frame.select("v").write.text(f"{base}/text")
    lines = spark.read.text(f"{base}/text").withColumn("id", F.element_at(F.split("value", " "), -1).cast("long"))
    answer["text"] = [told(frame.select("id", F.col("v").alias("value"))), told(lines)]
    return answer


def committers(spark, base, rows, algorithm):
    """What renames a lot: partitions, appending, overwriting all, overwriting single partitions."""
    spark.conf.set("mapreduce.fileoutputcommitter.algorithm.version", algorithm)
    frame = numbered(spark, rows)
    path = f"{base}/table"
    answer = {}

    def step(name, expected):
        answer[name] = [told(expected), told(spark.read.schema(frame.schema).parquet(path))]

    frame.write.partitionBy("k").parquet(path)
    step("partitioned", frame)
    frame.write.mode("append").partitionBy("k").parquet(path)
    step("appended", frame.union(frame))
    frame.write.mode("overwrite").partitionBy("k").parquet(path)
    step("overwritten", frame)
    replaced = frame.where("k = 3").withColumn("v", F.lit("new"))
    replaced.write.mode("overwrite").option("partitionOverwriteMode", "dynamic").partitionBy("k").parquet(path)
    step("one partition overwritten", frame.where("k <> 3").union(replaced))
    return answer


def table(spark, base, rows):
    """SQL with the table's data on the path."""
    spark.sql("DROP TABLE IF EXISTS numbers")
    spark.sql(f"CREATE TABLE numbers (id BIGINT, k BIGINT) USING parquet PARTITIONED BY (k) LOCATION '{base}/numbers'")
    spark.sql(f"INSERT INTO numbers SELECT id, id % 3 FROM range({rows})")
    spark.sql(f"INSERT OVERWRITE numbers PARTITION (k = 1) SELECT id FROM range({rows}) WHERE id % 3 = 1 AND id < 100")
    found = spark.sql("SELECT k, count(*), sum(id) FROM numbers GROUP BY k ORDER BY k").collect()
    return [[int(value) for value in row] for row in found]


def words(spark, base):
    """The RDD interface of Hadoop's old and new formats."""
    context = spark.sparkContext
    context.parallelize(range(1000), 4).map(lambda n: f"{n % 10} {n}").saveAsTextFile(f"{base}/words")
    pairs = context.textFile(f"{base}/words").map(lambda line: (line.split()[0], 1))
    return dict(pairs.reduceByKey(lambda one, other: one + other).collect())


def meet(folder, part):
    """Says that a task has come this far, and goes on when it is told to."""
    open(os.path.join(folder, f"reached-{part}"), "w").close()
    while not os.path.exists(os.path.join(folder, f"go-on-{part}")):
        time.sleep(0.02)


def interrupted(spark, base, parts, meetings, folder):
    """Tasks that write one file each; those of `meetings` wait in the middle of theirs until something has been done to the cluster."""

    def rows(part, _):
        for row in range(ROWS_PER_PART):
            if row == ROWS_PER_PART // 2 and part in meetings:
                meet(folder, part)
            yield (part * ROWS_PER_PART + row, part % 5, f"row {row} of part {part} " * 20)

    written = spark.sparkContext.parallelize(range(parts), parts).mapPartitionsWithIndex(rows)
    written.toDF("id long, k int, v string").write.partitionBy("k").parquet(f"{base}/interrupted")
    return told(spark.read.parquet(f"{base}/interrupted"))


def interrupted_query(spark, path, folder):
    """Reads a table, and waits at the first row of its second task until something has been done to the cluster."""

    def passed(value):
        if TaskContext.get().partitionId() == 1 and not os.path.exists(os.path.join(folder, "go-on-1")):
            meet(folder, 1)
        return value

    return told(spark.read.parquet(path).withColumn("id", F.udf(passed, "long")("id")))


def stream(spark, base, files, meetings, folder, settings):
    """A structured stream, one file of its source after the other, whose checkpoints and results are on the path."""
    for key, value in settings.items():
        spark.conf.set(key, value)

    def each(batch, number):
        if number in meetings:
            meet(folder, number)
        batch.write.mode("overwrite").parquet(f"{base}/batches/{number}")

    for number in range(files):
        numbered(spark, 1000).coalesce(1).write.mode("append").parquet(f"{base}/source")
    source = spark.readStream.schema("id long, k long, v string").option("maxFilesPerTrigger", 1).parquet(f"{base}/source")
    options = {"checkpointLocation": f"{base}/checkpoints"}
    source.writeStream.options(**options).trigger(availableNow=True).foreachBatch(each).start().awaitTermination()
    direct = source.writeStream.options(checkpointLocation=f"{base}/checkpoints-2", path=f"{base}/sink")
    direct.format("parquet").trigger(availableNow=True).start().awaitTermination()
    return [told(spark.read.parquet(f"{base}/batches/*")), told(spark.read.parquet(f"{base}/sink"))]


def partitioned(spark, path, tasks, settings):
    """Each task writes ten Parquet files of 110 kB, one to each partition."""
    session = spark.newSession()
    for key, value in settings.items():
        session.conf.set(key, value)
    key, text = F.col("id") % 10, F.md5(F.col("id").cast("string"))
    frame = session.range(0, 30_000 * tasks, 1, tasks).select("id", key.alias("k"), text.alias("v"))
    frame.write.mode("overwrite").partitionBy("k").parquet(path)


def sql(spark, statement):
    return [list(row) for row in spark.sql(statement).collect()]


JOBS = {job.__name__: job for job in [formats, committers, table, words, interrupted, interrupted_query, stream, partitioned, sql]}


def main():
    builder = SparkSession.builder
    for key, value in json.loads(sys.argv[1]).items():
        builder = builder.config(key, value)
    spark = builder.getOrCreate()
    for line in sys.stdin:
        asked = json.loads(line)
        try:
            answer = {"result": JOBS[asked["job"]](spark, **asked["args"])}
        except Exception:  # whatever a job died of is its answer
            answer = {"error": traceback.format_exc()}
        print(json.dumps(answer), flush=True)
    spark.stop()


main()
