/**
 * Alluxio 2.9.4's own client, unmodified, mounts a folder, works below it, and unmounts it.
 * @module
 */
import assert from "node:assert/strict";
import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { after, before, describe, test } from "node:test";
import { FakeS3 } from "../../src/ufs/s3/s3_fixture.ts";
import { LocalCluster } from "../process/local_cluster.ts";
import { javaToolchain, spawnJava } from "./java_client.ts";

const java = javaToolchain();
const KEYS = ["s3a.accessKeyId=own", "s3a.secretKey=hush"];

describe("mounts by Alluxio's client", { skip: java.kind === "missing" }, () => {
  let cluster: LocalCluster;
  let jvm: ChildProcess;
  let answers: AsyncIterator<string>;
  let other = "";
  before(async () => {
    assert.ok(java.kind === "ready");
    cluster = await LocalCluster.start({ masters: 3, workers: 1 });
    other = join(cluster.dir, "other");
    mkdirSync(other);
    writeFileSync(join(other, "found"), "was there");
    const masters = `alluxio.master.rpc.addresses=${cluster.masters.join(",")}`;
    jvm = spawnJava(java.classpath, ["mounts", masters], { heap: "512m", isLongRunning: false });
    assert.ok(jvm.stdout !== null);
    answers = createInterface({ input: jvm.stdout })[Symbol.asyncIterator]();
  });
  after(async () => {
    if (jvm !== undefined && jvm.exitCode === null) {
      const ended = once(jvm, "exit");
      jvm.stdin?.end();
      await ended;
    }
    await cluster?.stop();
  });

  async function ask(words: readonly string[]): Promise<string> {
    jvm.stdin?.write(`${words.join("\t")}\n`);
    const { done, value } = await answers.next();
    assert.ok(done !== true, `the JVM ended during ${words.join(" ")}`);
    return value;
  }

  async function call(...words: readonly string[]): Promise<string> {
    const [outcome, text = ""] = (await ask(words)).split("\t");
    assert.equal(outcome, "ok", `${words.join(" ")}: ${text}`);
    return text;
  }

  async function refused(message: RegExp, ...words: readonly string[]): Promise<void> {
    assert.match(await ask(words), message);
  }

  test("a folder is mounted, listed in the table, read and written", async () => {
    await call("mount", "/m", other, "shared", "alluxio.underfs.s3.region=r", ...KEYS);
    const root = join(cluster.dir, "underFSStorage");
    assert.equal(
      await call("table"),
      `/ ${root} local shared {}; /m ${other} local shared {alluxio.underfs.s3.region=r, s3a.accessKeyId=******, s3a.secretKey=******}`,
    );
    assert.equal(await call("status", "/m"), `${other} is a mount point`);
    assert.equal(await call("status", "/m/found"), `${other}/found is inside`);
    assert.notEqual(await call("hosts", "/m/found"), "", "an uncached block has the store's host");
    assert.equal(await call("read", "/m/found"), "was there");
    for (const type of ["THROUGH", "CACHE_THROUGH", "ASYNC_THROUGH"]) {
      await call("write", `/m/new/${type}`, type, `by ${type}`);
      assert.equal(await call("read", `/m/new/${type}`), `by ${type}`);
    }
    await call("rename", "/m/new/THROUGH", "/m/moved");
    assert.equal(readFileSync(join(other, "moved"), "utf8"), "by THROUGH");
  });

  test("what is refused comes as the exceptions that programs expect", async () => {
    await refused(
      /InvalidPathException: .*is a cross mount operation/,
      "rename",
      "/m/found",
      "/found",
    );
    await refused(/Exception: Mount point \/m already exists/, "mount", "/m", other);
    await refused(/InvalidPathException: .*is a prefix of/, "mount", "/n", join(other, "new"));
    await refused(/InvalidPathException: Failed to unmount \/n/, "unmount", "/n");
    await call("updateMount", "/m", "readonly");
    await refused(
      /AccessControlException: .*readonly mount point/,
      "write",
      "/m/x",
      "THROUGH",
      "x",
    );
    assert.equal(await call("read", "/m/found"), "was there");
    await call("mount", "/m", other, "remount");
    await call("write", "/m/x", "THROUGH", "x");
  });

  test("an archived object is refused at once, with what to do", async () => {
    const s3 = new FakeS3();
    await s3.start();
    after(() => s3.stop());
    s3.put("cold", "bytes");
    s3.archived.add("cold");
    const { endpoint, region } = s3.options;
    await call(
      "mount",
      "/s3",
      "s3://bucket/",
      ...KEYS,
      ...[
        `alluxio.underfs.s3.endpoint=${endpoint}`,
        `alluxio.underfs.s3.endpoint.region=${region}`,
        "alluxio.underfs.s3.disable.dns.buckets=true",
      ],
    );
    await refused(/InvalidObjectState.*restore it in the store/, "read", "/s3/cold");
    await call("unmount", "/s3");
  });

  test("it is unmounted with all that was on its way, and the folder stays", async () => {
    await call("write", "/m/late", "ASYNC_THROUGH", "late");
    await call("unmount", "/m");
    assert.equal(await call("list", "/"), "");
    assert.equal(readFileSync(join(other, "late"), "utf8"), "late");
    assert.equal(readFileSync(join(other, "new/ASYNC_THROUGH"), "utf8"), "by ASYNC_THROUGH");
    assert.ok(existsSync(join(other, "found")));
  });
});
