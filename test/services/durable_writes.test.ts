/**
 * A write that has succeeded is in its bucket, and a refusal or an outage of the bucket loses
 * nothing. The cluster has default settings.
 * @module
 */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { finished } from "node:stream/promises";
import { after, afterEach, before, describe, test } from "node:test";
import { promisify } from "node:util";
import { nodeDir } from "../../src/tools/local/cluster_files.ts";
import { CommandJvm, javaToolchain, spawnJava } from "../interop/java_client.ts";
import { useMount } from "../process/mounted_cluster.ts";
import { reasonNotToMount } from "../process/this_host.ts";
import { canRunMinio, type Minio, mountOptionsFor, startMinio } from "./minio_server.ts";
import { RefusingProxy } from "./refusing_proxy.ts";

const MiB = 1024 * 1024;
const Bucket = "lab";
const WRITE_TYPE = "alluxio.user.file.writetype.default";
/** Mount number N has the type with index N. */
const TYPES = ["default", "CACHE_THROUGH", "THROUGH"] as const;
const BLOCK_BYTES = 4 * MiB;
const textOf = (lengthBytes: number) => Buffer.from(randomBytes(lengthBytes / 2).toString("hex"));
const SMALL = textOf(100);
/** Longer than a part of a multipart upload. */
const LONG = textOf(13 * MiB);
const run = promisify(execFile);
const java = javaToolchain();

describe("writes to a bucket", { skip: reasonNotToMount() || !canRunMinio() }, () => {
  const mounted = useMount(
    [`-Dalluxio.user.block.size.bytes.default=${BLOCK_BYTES}`],
    TYPES.length,
  );
  let minio: Minio;
  let proxy: RefusingProxy;

  before(async () => {
    minio = await startMinio(Bucket);
    proxy = await RefusingProxy.start(minio.port);
    const options = mountOptionsFor(proxy.endpoint);
    const { exit, stderr } = await mounted.cluster.cli(
      "fs",
      "mount",
      ...options,
      "/b",
      "s3://lab/",
    );
    assert.equal(exit, 0, stderr);
    for (const [host, type] of TYPES.entries()) {
      if (type === "default") continue;
      await mounted.unmount(host);
      await mounted.mount(host, `-D${WRITE_TYPE}=${type}`);
    }
    await mounted.files.writeFile("/b/first", SMALL);
  });
  afterEach(() => {
    Object.assign(proxy, { refusal: null, refused: [], passes: async () => true });
  });
  after(async () => {
    proxy?.stop();
    await minio?.stop();
  });

  async function stored(Key: string): Promise<Buffer | null> {
    const found = await minio.client.getObject({ Bucket, Key }).catch((error: Error) => {
      if (error.name !== "NoSuchKey") throw error;
    });
    return found?.Body ? Buffer.from(await found.Body.transformToByteArray()) : null;
  }
  const has = async (key: string, bytes: Buffer) => (await stored(key))?.equals(bytes) === true;
  const uploadsOf = async (Prefix: string) =>
    (await minio.client.listMultipartUploads({ Bucket, Prefix })).Uploads ?? [];
  const untilUploads = (key: string, count: number) =>
    mounted.cluster.until(
      `${key} has ${count} open uploads`,
      async () => (await uploadsOf(key)).length === count,
    );

  /** Holds the bucket's requests. @returns the function that lets them pass */
  function silence(): () => void {
    let resume = () => {};
    const resumed = new Promise<boolean>((resolve) => {
      resume = () => resolve(true);
    });
    proxy.passes = ({ method }) => (method === "PUT" ? resumed : Promise.resolve(true));
    return resume;
  }

  /** Kills the worker, and starts it with an empty cache. */
  async function rebootWorker(): Promise<void> {
    const { cluster } = mounted;
    cluster.kill("worker", 1, "SIGKILL");
    await cluster.until("it has ended", () => !cluster.isRunning("worker", 1));
    await rm(join(nodeDir(cluster.dir, cluster.node("worker", 1)), "cache"), { recursive: true });
    await cluster.startProcess("worker", 1);
  }

  describe("that denies them", () => {
    test("a copy fails, and leaves no file", async () => {
      const source = join(mounted.cluster.dir, "source");
      proxy.refusal = "AccessDenied";
      for (const bytes of [Buffer.alloc(0), SMALL, LONG]) {
        await writeFile(source, bytes);
        const copied = await mounted.cluster.cli("fs", "copyFromLocal", source, "/b/denied");
        assert.notEqual(copied.exit, 0);
        assert.match(copied.stderr, /AccessDenied/);
        assert.equal(await mounted.files.exists("/b/denied"), false);
      }
    });

    test("an overwrite fails, and leaves the old version", async () => {
      proxy.refusal = "AccessDenied";
      const written = mounted.files.writeFile("/b/first", "new", { isOverwrite: true });
      await assert.rejects(written, /AccessDenied/);
      assert.ok(SMALL.equals(await mounted.files.readFile("/b/first")));
    });

    const REDIRECTS = { small: SMALL, long: LONG, rewritten: SMALL };
    for (const [host, type] of TYPES.entries())
      for (const [kind, bytes] of Object.entries(REDIRECTS))
        test(`a shell's redirect to a ${kind} file fails, or is stored later: ${type}`, async () => {
          const key = `redirected-${kind}-${type}`;
          const source = join(mounted.cluster.dir, "source");
          await writeFile(source, bytes);
          if (kind === "rewritten") await mounted.files.writeFile(`/b/${key}`, "old");
          proxy.refusal = "AccessDenied";
          // With a built-in command, the shell itself closes the file.
          const script = 'printf %s "$(<"$1")" >"$2"';
          const words = ["-c", script, "-", source, mounted.at(`/b/${key}`, host)];
          const failure = await run("bash", words).then(() => "", String);
          assert.notDeepEqual(proxy.refused, []);
          proxy.refusal = null;
          assert.equal(failure, "");
          await mounted.cluster.until("it is stored", () => has(key, bytes));
          assert.ok(bytes.equals(await mounted.files.readFile(`/b/${key}`)));
        });

    for (const [host, type] of TYPES.entries())
      test(`the close of a kept file reports the refusal: ${type}`, async () => {
        const key = `reported-${type}`;
        const file = await mounted.open(mounted.at(`/b/${key}`, host), "w");
        await file.write(SMALL);
        proxy.refusal = "AccessDenied";
        await assert.rejects(file.close(), { code: /^(EACCES|EIO)$/ });
        const { stdout } = await mounted.cluster.cli("fsadmin", "report", "changes");
        assert.match(stdout, new RegExp(key));
        proxy.refusal = null;
        await mounted.cluster.until("it is stored", () => has(key, SMALL));
      });
  });

  describe("that is away", () => {
    for (const type of ["default", "CACHE_THROUGH"] as const)
      test(`each writer's close of a log waits: ${type}`, async (t) => {
        const key = `log-${type}`;
        const path = mounted.at(`/b/${key}`, TYPES.indexOf(type));
        await writeFile(path, "start\n");
        const lines = ["first\n", "second\n"];
        const logs = await Promise.all(lines.map(() => mounted.open(path, "a")));
        const resume = silence();
        t.after(resume);
        for (const [at, log] of logs.entries()) await log.write(lines[at] ?? "");
        await mounted.cluster.until("other hosts see both lines", async () =>
          (await mounted.text(`/b/${key}`)).endsWith("second\n"),
        );
        let isSilent = true;
        const closes = [];
        for (const log of logs) {
          closes.push(log.close().then(() => isSilent));
          // A close that did not wait would end during these calls. A child process would inherit
          // the descriptor, and so wait, too.
          for (let count = 0; count < 10; count++)
            await mounted.cluster.cli("fs", "ls", `/b/${key}`);
        }
        isSilent = false;
        resume();
        assert.deepEqual(await Promise.all(closes), [false, false]);
        assert.equal(String(await stored(key)), "start\nfirst\nsecond\n");
      });

    for (const type of ["default", "THROUGH"] as const)
      test(`a long write outlasts an outage: ${type}`, async () => {
        const key = `outage-${type}`;
        // A client keeps 64 MiB of a stream, and can send these again.
        const head = Buffer.alloc(70 * MiB, LONG);
        const file = await mounted.open(mounted.at(`/b/${key}`, TYPES.indexOf(type)), "w");
        await file.writeFile(head);
        proxy.refusal = "InternalError";
        const written = file.writeFile(LONG).finally(() => file.close());
        const retried = mounted.cluster.until("a request has failed five times", () =>
          proxy.refused.some((one) => proxy.refused.filter((same) => same === one).length >= 5),
        );
        await Promise.race([retried, written.then(() => assert.fail("the close has not waited"))]);
        proxy.refusal = null;
        await written;
        assert.ok(await has(key, Buffer.concat([head, LONG])));
        await untilUploads(key, 0);
      });
  });

  describe("that do not succeed leave no multipart upload", () => {
    async function begin(key: string) {
      const out = await mounted.files.createFile(`/b/${key}`, { blockSizeBytes: BLOCK_BYTES });
      out.write(LONG);
      await untilUploads(key, 1);
      return out;
    }

    test("after an abort", async () => {
      const out = await begin("aborted");
      await assert.rejects(finished(out.destroy()), /Premature close/);
      await untilUploads("aborted", 0);
      assert.equal(await stored("aborted"), null);
    });

    test("after an external writer has taken the name", async () => {
      const out = await begin("taken");
      await minio.client.putObject({ Bucket, Key: "taken", Body: SMALL });
      await assert.rejects(finished(out.end()), { status: "ALREADY_EXISTS" });
      await untilUploads("taken", 0);
      assert.ok(await has("taken", SMALL));
      assert.ok(SMALL.equals(await readFile(mounted.at("/b/taken"))));
    });

    test("after the loss of the worker and its cache", async () => {
      const out = await begin("lost");
      const failed = assert.rejects(finished(out));
      await rebootWorker();
      out.end();
      await failed;
      await untilUploads("lost", 0);
      assert.equal(await mounted.files.exists("/b/lost"), false);
    });

    test("after the loss of the worker while the uploads begin, and those of others stay", async () => {
      const types = ["DEFAULT", "THROUGH", "ASYNC_THROUGH"] as const;
      const keys = types.map((type) => `beginning-${type}`);
      const theirs = await Promise.all(
        keys.map((Key) => minio.client.createMultipartUpload({ Bucket, Key })),
      );
      const { promise: rebooted, resolve } = Promise.withResolvers<boolean>();
      const [begun, aborted] = [new Set<string>(), new Set<string>()];
      proxy.passes = async ({ method, url = "" }) => {
        const key = keys.find((one) => url.includes(one)) ?? "";
        if (method === "DELETE" && url.includes("uploadId")) aborted.add(key);
        return method === "POST" && url.includes("?uploads") ? begun.add(key) && rebooted : true;
      };
      const outs = await Promise.all(
        types.map((type, at) =>
          mounted.files.createFile(`/b/${keys[at]}`, {
            blockSizeBytes: BLOCK_BYTES,
            ...(type !== "DEFAULT" && { writeType: type }),
          }),
        ),
      );
      for (const out of outs) out.on("error", () => {}).write(LONG);
      await finished(outs[2]?.end() ?? assert.fail());
      await mounted.cluster.until("all uploads begin", () => begun.size === keys.length);
      await rebootWorker();
      resolve(true);
      for (const out of outs) out.destroy();
      await mounted.files.delete(`/b/${keys[2]}`);
      await mounted.cluster.until("all are aborted", () => aborted.size === keys.length);
      for (const [at, key] of keys.entries()) {
        await untilUploads(key, 1);
        assert.equal((await uploadsOf(key))[0]?.UploadId, theirs[at]?.UploadId);
      }
    });
  });

  test("a small stream is stored by its worker, and is sent again if that is lost", async () => {
    let putCount = 0;
    proxy.passes = ({ method }) =>
      method === "PUT" && ++putCount === 1 ? new Promise(() => {}) : Promise.resolve(true);
    const written = mounted.files.writeFile("/b/streamed", SMALL, { writeType: "THROUGH" });
    await mounted.cluster.until("it is sent", () => putCount === 1);
    await rebootWorker();
    await written;
    assert.ok(await has("streamed", SMALL));
    assert.equal(putCount, 2);
  });

  describe("by Alluxio's client", { skip: java.kind === "missing" }, () => {
    let jvm: CommandJvm;

    before(async () => {
      assert.ok(java.kind === "ready");
      const settings = [
        `alluxio.master.rpc.addresses=${mounted.cluster.masters.join()}`,
        `alluxio.user.block.size.bytes.default=${BLOCK_BYTES}`,
      ];
      const options = { heap: "512m", isLongRunning: false };
      jvm = new CommandJvm(spawnJava(java.classpath, ["calls", ...settings], options));
      await mounted.files.createDirectory("/b/back", { writeType: "CACHE_THROUGH" });
      await mounted.files.setPathDefaults("/b/back", new Map([[WRITE_TYPE, "ASYNC_THROUGH"]]));
    });
    after(() => jvm?.close());

    const write = (key: string, bytes: Buffer) =>
      jvm.ask(["writeByDefault", `/b/${key}`, bytes.toString("base64")]);
    async function succeeds(call: ReturnType<typeof write>): Promise<void> {
      const { exit, stderr } = await call;
      assert.equal(exit, 0, stderr);
    }

    test("a default write survives the loss of its worker and cache", async () => {
      const files = Object.entries({ empty: Buffer.alloc(0), small: SMALL, long: LONG });
      for (const [name, bytes] of files) {
        await succeeds(write(`java-${name}`, bytes));
        assert.ok(await has(`java-${name}`, bytes), name);
      }
      await rebootWorker();
      for (const [name, bytes] of files)
        assert.ok(bytes.equals(await mounted.files.readFile(`/b/java-${name}`)), name);
    });

    test("a default write that the bucket denies fails, and can be repeated", async () => {
      proxy.refusal = "AccessDenied";
      assert.match((await write("java-denied", SMALL)).stderr, /AccessDenied/);
      proxy.refusal = null;
      await succeeds(write("java-denied", SMALL));
      assert.ok(await has("java-denied", SMALL));
    });

    test("the masters' ASYNC_THROUGH for a path gives write-back", async (t) => {
      const resume = silence();
      t.after(resume);
      await succeeds(write("back/early", SMALL));
      assert.equal(await stored("back/early"), null);
      resume();
      await mounted.cluster.until("it is stored", () => has("back/early", SMALL));
    });

    test("setPersisted succeeds only when the bucket has a queued file", async () => {
      proxy.refusal = "AccessDenied";
      await succeeds(write("back/marked", SMALL));
      const mark = () => jvm.ask(["setPersisted", "/b/back/marked"]);
      assert.match((await mark()).stderr, /AccessDenied/);
      assert.equal((await mounted.files.getStatus("/b/back/marked")).isPersisted, false);
      proxy.refusal = null;
      await succeeds(mark());
      assert.ok(await has("back/marked", SMALL));
    });

    test("setPersisted refuses a file that is only cached", async () => {
      await mounted.files.writeFile("/b/cached", SMALL, { writeType: "MUST_CACHE" });
      assert.match((await jvm.ask(["setPersisted", "/b/cached"])).stderr, /fs persist/);
      assert.equal((await mounted.files.getStatus("/b/cached")).isPersisted, false);
    });
  });
});
