/**
 * Alluxio 2.9.4's own shell for files, unmodified: it sees what others change in the under store
 * when it asks for it, and runs load jobs.
 * @module
 */
import assert from "node:assert/strict";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { FileSystem } from "../../src/client/file_system.ts";
import { LocalCluster } from "../process/local_cluster.ts";
import { AlluxioShells, javaToolchain } from "./java_client.ts";

const java = javaToolchain();

describe("Alluxio's shell for files", {
  skip: java.kind === "missing",
}, () => {
  let cluster: LocalCluster;
  let shells: AlluxioShells;
  before(async () => {
    cluster = await LocalCluster.start({ masters: 3, workers: 1 });
    shells = new AlluxioShells(cluster.masters, cluster.dir);
  });
  after(async () => {
    await shells?.close();
    await cluster?.stop();
  });

  async function shell(...words: readonly string[]): Promise<string> {
    const { exit, stdout } = await shells.run("fs", ...words);
    assert.equal(exit, 0, `${words.join(" ")}: ${stdout}`);
    return stdout;
  }

  test("changes in the under store are seen by a listing, by the interval, by ls -f and by loadMetadata -F", async () => {
    const folder = join(cluster.dir, "underFSStorage", "d");
    const put = (name: string, text: string) => writeFileSync(join(folder, name), text);
    mkdirSync(folder);
    for (const name of ["f", "g"]) put(name, "first");
    assert.equal(await shell("cat", "/d/f"), "first");
    assert.match(await shell("ls", "/d"), /\/d\/f[\s\S]*\/d\/g/);
    put("f", "second");
    const now = ["-Dalluxio.user.file.metadata.sync.interval=0"];
    const impatient = new AlluxioShells(cluster.masters, cluster.dir, now);
    assert.equal((await impatient.run("fs", "cat", "/d/f")).stdout, "second");
    await impatient.close();
    put("f", "second, grown");
    rmSync(join(folder, "g"));
    assert.match(await shell("ls", "/d"), /^[^\n]* 13 [^\n]*\/d\/f \n$/);
    put("h", "new");
    const listing = await shell("ls", "-f", "/d");
    assert.match(listing, /\/d\/f[\s\S]*\/d\/h/);
    assert.doesNotMatch(listing, /\/d\/g/);
    put("f", "third, longer");
    await shell("loadMetadata", "-F", "/d");
    assert.match(await shell("ls", "/d/f"), / 13 /);
    assert.equal(await shell("cat", "/d/f"), "third, longer");
  });

  test("appended and patched files are read from the cache, the store, and both", async (t) => {
    const defaults = { persistWaitMs: 3_600_000 };
    const files = await FileSystem.connect({ masters: cluster.masters, defaults });
    t.after(() => files.close());
    const free = async () => {
      await files.getStatus("/log", { awaitsPersist: true });
      await files.free("/log");
      while ((await files.getStatus("/log")).inAlluxioPercentage > 0) await setTimeout(100);
    };
    await files.writeFile("/log", "aaaabbbbc", { writeType: "THROUGH", blockSizeBytes: 4 });
    for (const text of ["c", "ccd", "d"]) await files.appendFile("/log", text);
    assert.equal(await shell("cat", "/log"), "aaaabbbbccccdd");
    await free();
    assert.equal(await shell("cat", "/log"), "aaaabbbbccccdd");
    await free();
    await files.patchFile("/log", { writes: [{ offsetBytes: 5, content: "XY" }] });
    assert.equal(await shell("cat", "/log"), "aaaabXYbccccdd");
  });

  test("load jobs are submitted, asked for and stopped", async () => {
    const folder = join(cluster.dir, "underFSStorage", "load");
    mkdirSync(folder);
    for (const name of ["a", "b"]) writeFileSync(join(folder, name), "x".repeat(10_000));
    const submitted = await shell("load", "/load", "--submit", "--verify");
    assert.match(submitted, /^Load '\/load' is successfully submitted. JobId: \S{36}\n$/);
    let report = "";
    await cluster.until("the job has ended", async () => {
      report = await shell("load", "/load", "--progress");
      return report.includes("SUCCEEDED");
    });
    assert.match(
      report,
      /^Progress for loading path '\/load':\n\tSettings:\tbandwidth: unlimited\tverify: true\n/,
    );
    assert.match(report, /\tFiles Processed: 2\n\tBytes Loaded: 19.53KB out of 19.53KB\n/);
    const json = await shell("load", "/load", "--progress", "--format", "JSON", "--verbose");
    assert.match(json, /\{"mVerbose":true,"mJobState":"SUCCEEDED",/);
    assert.match(await shell("load", "/load", "--stop"), /^Cannot find load job for path \/load/);
    assert.match(await shell("ls", "/load"), / 100% \/load\/a/);
  });

  test("a quota refuses a file at once, and the shell shows why", async () => {
    await shell("mkdir", "/q");
    assert.equal((await cluster.cli("fs", "quota", "set", "/q", "--bytes", "10")).exit, 0);
    const local = join(cluster.dir, "twenty bytes.txt");
    writeFileSync(local, "x".repeat(20));
    const tooLong = await shells.run("fs", "copyFromLocal", local, "/q/long");
    assert.notEqual(tooLong.exit, 0);
    assert.match(
      tooLong.stdout,
      /Quota exceeded: Folder \/q may have 10B, and has 0B; 20B do not fit/,
    );
    writeFileSync(local, "x".repeat(10));
    await shell("copyFromLocal", local, "/q/right");
    const full = await shells.run("fs", "touch", "/q/more");
    assert.match(full.stdout, /Quota exceeded: Folder \/q may have 10B, and has 10B/);
  });
});
