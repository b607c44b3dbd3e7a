/**
 * With the settings of `client setup`, calls and jobs give the same results as with S3A.
 * @module
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, beforeEach, describe, test } from "node:test";
import {
  type CachedBucket,
  canRunS3a,
  type HadoopCalls,
  startCachedBucket,
  startCalls,
} from "./cached_bucket.ts";

describe("Rockpool's Hadoop class and S3A", { skip: !canRunS3a() }, () => {
  let bucket: CachedBucket;
  let hadoop: HadoopCalls;

  const rename = (key: string, to: string) => hadoop.run("rename", key, { to: `s3a://lake/${to}` });

  async function assertFiles(directory: string, expected: readonly string[]): Promise<void> {
    assert.deepEqual(await bucket.stored(directory), expected);
    assert.deepEqual(await hadoop.run("list", directory), expected);
  }

  before(async () => {
    bucket = await startCachedBucket();
    hadoop = await startCalls(bucket);
  });
  beforeEach(() => hadoop.configure());
  after(async () => {
    await hadoop?.close();
    await bucket?.stop();
  });

  test("Hadoop's contract tests differ only as the manual lists", async (t) => {
    type Outcomes = Record<string, string>;
    const ours = (await hadoop.run("contracts", "data/contracts")) as Outcomes;
    await hadoop.configureS3a();
    const theirs = (await hadoop.run("contracts", "direct/contracts")) as Outcomes;
    const names = Object.keys(theirs);
    assert.deepEqual(Object.keys(ours), names);
    const others = names.filter((name) => ours[name] !== "passed" || theirs[name] !== "passed");
    for (const name of others) t.diagnostic(`${name}: S3A ${theirs[name]}; ours ${ours[name]}`);
    t.diagnostic(`Both pass ${names.length - others.length} of ${names.length}`);
    assert.ok(names.length - others.length > 130);
    const verdict = (outcome = "") => outcome.split(":")[0];
    const differences = others
      .filter((name) => verdict(ours[name]) !== verdict(theirs[name]))
      .map((name) => [name.replace(/\[.*/, ""), verdict(theirs[name]), verdict(ours[name])].join());
    const manual = readFileSync("docs/reference/s3a.md", "utf8");
    const listed = [...manual.matchAll(/^\| `(\w+\.test\w+)` \| (\w+) \| (\w+) \|/gm)];
    assert.deepEqual(
      [...new Set(differences)],
      listed.map((row) => row.slice(1).join()),
    );
  });

  test("renames have S3A's outcomes", async () => {
    async function outcomes(top: string) {
      for (const name of ["a", "b", "c", "full/c", "tree/d"])
        await hadoop.run("write", `${top}/${name}`);
      await hadoop.run("mkdirs", `${top}/empty`);
      const results = [];
      for (const pair of [
        "a a",
        "a b",
        "a b/x",
        "a new/x/a",
        "a z",
        "c full",
        "tree tree",
        "tree tree/x",
        "tree b",
        "tree full",
        "tree empty",
      ]) {
        const [from, to] = pair.split(" ");
        const renamed = rename(`${top}/${from}`, `${top}/${to}`);
        results.push([
          pair,
          await renamed.catch((error) => /[\w.]+Exception/.exec(String(error))?.[0]),
        ]);
      }
      return [results, await hadoop.run("list", top), await bucket.stored(top)];
    }
    const ours = await outcomes("data/renames");
    await hadoop.configureS3a();
    assert.deepEqual(ours, await outcomes("direct/renames"));
  });

  for (const top of ["data", "unmounted"])
    test(`the partitioned committer replaces a partition in ${top}/`, async () => {
      await hadoop.configure({
        "mapreduce.outputcommitter.factory.class": "", // as `client setup hadoop` leaves it
        "fs.s3a.committer.name": "partitioned",
        "fs.s3a.committer.staging.conflict-mode": "replace",
      });
      const first = await hadoop.run("job", `${top}/replaced`, { tasks: 1, partitions: 2 });
      await assertFiles(`${top}/replaced`, [
        "_SUCCESS",
        `k=0/part-${first}-1`,
        `k=1/part-${first}-1`,
      ]);
      const second = await hadoop.run("job", `${top}/replaced`, { tasks: 1, partitions: 1 });
      await assertFiles(`${top}/replaced`, [
        "_SUCCESS",
        `k=0/part-${second}-1`,
        `k=1/part-${first}-1`,
      ]);
    });

  for (const isUncached of [false, true])
    test(`a job that names S3A's factory gets the magic committer, disable.cache=${isUncached}`, async () => {
      const table = `data/magic-${isUncached}`;
      await hadoop.configure({
        "mapreduce.outputcommitter.factory.scheme.s3a":
          "org.apache.hadoop.fs.s3a.commit.S3ACommitterFactory",
        "fs.s3a.committer.name": "magic",
        "fs.s3a.impl.disable.cache": isUncached,
      });
      await assert.rejects(hadoop.run("list", table), /FileNotFound/);
      const job = await hadoop.run("job", table, { tasks: 2, partitions: 1 });
      await assertFiles(table, ["_SUCCESS", `k=0/part-${job}-1`, `k=0/part-${job}-2`]);
      assert.match(String(await hadoop.run("read", `${table}/_SUCCESS`)), /"committer":"magic"/);
    });

  test("a job's output has the encryption that it chose, and is cached", async () => {
    // Amazon's SDK refuses SSE-KMS without HTTPS.
    await hadoop.configure({ "fs.s3a.bucket.lake.encryption.algorithm": "AES256" });
    const job = await hadoop.run("job", "data/secret", { tasks: 2, partitions: 1 });
    const names = ["_SUCCESS", `k=0/part-${job}-1`, `k=0/part-${job}-2`];
    await assertFiles("data/secret", names);
    for (const name of names)
      assert.equal((await bucket.head(`data/secret/${name}`)).ServerSideEncryption, "AES256");
    await bucket.cluster.until("a read needs no request", async () => {
      bucket.minio.requests.length = 0;
      assert.equal(await hadoop.run("read", `data/secret/${names[1]}`), "rows");
      return bucket.minio.requests.length === 0;
    });
  });

  test("with a customer's key, reads go to the driver too", async () => {
    await hadoop.configure({
      "fs.s3a.encryption.algorithm": "SSE-C",
      "fs.s3a.encryption.key": Buffer.alloc(32).toString("base64"),
    });
    await assert.rejects(hadoop.run("read", "data/first"), /HTTPS must be used/);
  });

  test("the site's own driver gets the writes", async () => {
    await hadoop.run("write", "s3://lake/data/vendor/f");
    assert.equal((await bucket.head("data/vendor/f")).ServerSideEncryption, "AES256");
    await assertFiles("data/vendor", ["f"]);
  });

  test("options of a new file reach the driver", async () => {
    await hadoop.run("write", "data/options/f", { options: { "fs.s3a.create.header.team": "a" } });
    assert.deepEqual((await bucket.head("data/options/f")).Metadata, { team: "a" });
    await assertFiles("data/options", ["f"]);
  });

  test("a writer that loses to a direct one gets Hadoop's exception, and sees the winner", async () => {
    await hadoop.run("write", "data/log/0");
    for (const key of ["data/log/1", "data/log/2"]) await bucket.put(key);
    await assert.rejects(hadoop.run("write", "data/log/1"), /hadoop.fs.FileAlreadyExistsException/);
    await assertFiles("data/log", ["0", "1", "2"]);
    assert.equal(await hadoop.run("read", "data/log/1"), "data/log/1");
  });

  test("an overwrite replaces an object that the cluster has not seen", async () => {
    await hadoop.run("write", "data/hint/other");
    await bucket.put("data/hint/version");
    await hadoop.run("write", "data/hint/version", { overwrite: true });
    assert.equal((await bucket.head("data/hint/version")).ContentLength, "rows".length);
  });

  test("a staged file is stored when its rename out of staging returns", async () => {
    const task = "data/staged/_temporary/task";
    for (const name of ["a", "tree/b", "tree/deep/c", "d"])
      await hadoop.run("write", `${task}-attempt/${name}`, { text: name.slice(1) });
    await hadoop.run("mkdirs", `${task}-attempt/tree/empty`);
    await rename(`${task}-attempt`, task);
    assert.deepEqual(await bucket.stored("data/staged"), []);
    await rename(`${task}/a`, "data/staged");
    assert.deepEqual(await bucket.stored("data/staged"), ["a"]);
    await rename(`${task}/tree`, "data/staged/tree");
    assert.deepEqual(await bucket.stored("data/staged"), ["a", "tree/b", "tree/deep/c"]);
    await bucket.head("data/staged/tree/empty/");
    await rename(`${task}/d`, "unmounted/staged/d");
    await assertFiles("unmounted/staged", ["d"]);
  });

  test("that rename fails if the store rejects the file", async () => {
    await hadoop.run("mkdirs", "data/rejected/_temporary");
    await hadoop.run("write", "data/rejected/_temporary/f");
    await bucket.put("data/rejected/f");
    await assert.rejects(
      rename("data/rejected/_temporary/f", "data/rejected/f"),
      /FileAlreadyExistsException/,
    );
    assert.equal(await hadoop.run("read", "data/rejected/f"), "data/rejected/f");
    assert.equal((await bucket.head("data/rejected/f")).ContentLength, "data/rejected/f".length);
    await hadoop.run("delete", "data/rejected");
  });

  test("a chosen write type also applies to staging", async () => {
    await hadoop.configure({ "rockpool.fs.writetype": "CACHE_THROUGH" });
    await hadoop.run("write", "data/through/_temporary/f");
    await assertFiles("data/through", ["_temporary/f"]);
  });

  test("with write-back, neither a close nor a rename out of staging waits for the store", async (t) => {
    await hadoop.run("write", "data/back/first");
    await hadoop.configure({ "rockpool.fs.writetype": "ASYNC_THROUGH" });
    await hadoop.run("write", "data/back/_temporary/staged");
    await hadoop.run("list", "data/back");
    for (const name of ["direct", "moved"])
      await assert.rejects(hadoop.run("read", `data/back/${name}`), /FileNotFound/);
    const resume = bucket.minio.silence();
    t.after(resume);
    await hadoop.run("write", "data/back/direct");
    await rename("data/back/_temporary/staged", "data/back/moved");
    assert.deepEqual(await bucket.stored("data/back"), ["first"]);
    resume();
    await bucket.cluster.until(
      "both are stored",
      async () => (await bucket.stored("data/back")).join() === "direct,first,moved",
    );
  });

  test("with commit algorithm 2, too, a file takes at most three requests", async () => {
    await hadoop.configure({ "mapreduce.fileoutputcommitter.algorithm.version": 2 });
    bucket.minio.requests.length = 0;
    await hadoop.run("job", "data/v2", { tasks: 4, partitions: 5 });
    assert.equal((await bucket.stored("data/v2")).length, 21);
    assert.ok(bucket.minio.requests.length <= 60, bucket.minio.requests.join("\n"));
  });
});
