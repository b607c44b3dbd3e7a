/**
 * Files that the kernel reads from a worker's blocks, without the mount's process.
 * @module
 */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { constants, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { appendFile, type FileHandle, readFile, unlink, writeFile } from "node:fs/promises";
import { release } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { promisify } from "node:util";
import { useMount } from "./mounted_cluster.ts";
import { reasonNotToMount } from "./this_host.ts";

const MiB = 1024 * 1024;
const CONTENT = randomBytes(4 * MiB + 5);
const [major = 0, minor = 0] = release().split(".").map(Number);
const isOffered = process.geteuid?.() === 0 && major * 100 + minor >= 609;
const skip = reasonNotToMount() || (isOffered ? false : "needs root and Linux 6.9");
const [PLAIN, FOR_ALL] = [0, 1];
const LOCK = `import fcntl, sys
file, writer = open(sys.argv[1]), open(sys.argv[1], "ab", 0)
writer.write(b"x"); writer.close()
try: fcntl.flock(file, fcntl.LOCK_SH)
except OSError as error: print(error.strerror, end="")
fcntl.flock(open(sys.argv[1], "ab"), fcntl.LOCK_EX | fcntl.LOCK_NB)`;

async function bytesOf(file: FileHandle): Promise<Buffer> {
  const { buffer, bytesRead } = await file.read(Buffer.alloc(2 * CONTENT.length), { position: 0 });
  return buffer.subarray(0, bytesRead);
}

describe("passthrough from a RAM disk", { skip }, () => {
  const ramDisk = skip ? "" : mkdtempSync("/dev/shm/rockpool-test-");
  const mounted = useMount(["-o", "recover"], 2, {
    workerBytes: 64 * MiB,
    definitions: [`alluxio.worker.tieredstore.level0.dirs.path=${ramDisk}`],
  });
  const { at, open } = mounted;
  const usedBytes = async () => (await mounted.files.workers())[0]?.usedBytes;

  before(async () => {
    const folder = join(mounted.cluster.dir, "models");
    mkdirSync(folder);
    writeFileSync(join(folder, "model"), CONTENT);
    await mounted.files.mount("/models", folder, { isReadOnly: true });
    await mounted.unmount(FOR_ALL);
    await mounted.mount(FOR_ALL, "-o", "recover,passthrough");
  });
  after(() => rmSync(ramDisk, { recursive: true }));

  /** Reads a file. @returns whether its bytes have passed through the mount's process */
  async function isServed(file: FileHandle, host: number): Promise<boolean> {
    const pid = await mounted.pid(host);
    const written = () => Number(/wchar: (\d+)/.exec(readFileSync(`/proc/${pid}/io`, "utf8"))?.[1]);
    const before = written();
    assert.ok(CONTENT.equals(await bytesOf(file)));
    return written() - before > MiB;
  }

  async function cached(path: string): Promise<string> {
    await mounted.files.writeFile(path, CONTENT);
    await mounted.cluster.until("the leader knows its block", async () => {
      return (await mounted.files.getStatus(path)).inAlluxioPercentage === 100;
    });
    return path;
  }

  async function emptyCache(): Promise<void> {
    await mounted.cluster.until("the cache is empty", async () => {
      await mounted.files.free("/");
      return (await usedBytes()) === 0;
    });
  }

  test("by default, a cached file of a read-only store is read directly, also by several", async () => {
    const cold = await open(at("/models/model", PLAIN));
    assert.equal(await isServed(cold, PLAIN), true);
    await mounted.files.load("/models/model");
    const beside = await open(at("/models/model", PLAIN));
    assert.ok(CONTENT.equals(await bytesOf(beside)));
    await Promise.all([cold.close(), beside.close()]);
    await mounted.mountAgain(PLAIN);
    const files = await Promise.all([1, 2, 3].map(() => open(at("/models/model", PLAIN))));
    for (const file of files) assert.equal(await isServed(file, PLAIN), false);
    await Promise.all(files.map((file) => file.close()));
  });

  test("by default, open files that fill the cache leave space for a write", async () => {
    const folder = join(mounted.cluster.dir, "dataset");
    const names = Array.from({ length: 15 }, (_, at) => `shard-${at}`);
    mkdirSync(folder);
    for (const name of names) writeFileSync(join(folder, name), CONTENT);
    await mounted.files.mount("/dataset", folder, { isReadOnly: true });
    for (const name of names) await mounted.files.load(`/dataset/${name}`);
    await mounted.cluster.until("the leader knows their blocks", async () => {
      const all = await Promise.all(
        names.map((name) => mounted.files.getStatus(`/dataset/${name}`)),
      );
      return all.every(({ inAlluxioPercentage }) => inAlluxioPercentage === 100);
    });
    await using stack = new AsyncDisposableStack();
    const files: FileHandle[] = [];
    for (const name of names) files.push(stack.use(await open(at(`/dataset/${name}`, PLAIN))));
    await mounted.files.writeFile("/output", Buffer.alloc(20 * MiB), {
      writeType: "MUST_CACHE",
      blockSizeBytes: 4 * MiB,
    });
    await mounted.files.delete("/output");
    const served: boolean[] = [];
    for (const file of files) served.push(await isServed(file, PLAIN));
    assert.deepEqual([served[0], served.at(-1)], [false, true]);
  });

  test("by default, a reader of a writable store follows an append", async () => {
    await using file = await open(at(await cached("/log"), PLAIN));
    assert.equal(await isServed(file, PLAIN), true);
    await appendFile(at("/log", PLAIN), "more");
    assert.equal(String((await bytesOf(file)).subarray(CONTENT.length)), "more");
  });

  test("an open file keeps its bytes through changes of this host and others", async () => {
    const appended = Buffer.concat([CONTENT, Buffer.from("more")]);
    for (const host of [FOR_ALL, PLAIN]) {
      const path = await cached(`/changed-${host}`);
      await using file = await open(at(path, FOR_ALL));
      assert.equal(await isServed(file, FOR_ALL), false);
      await appendFile(at(path, host), "more");
      assert.ok(appended.equals(await readFile(at(path, FOR_ALL))));
      await writeFile(at(path, host), "new");
      assert.equal(await readFile(at(path, FOR_ALL), "utf8"), "new");
      await unlink(at(path, host));
      assert.ok(CONTENT.equals(await bytesOf(file)));
      assert.equal((await file.stat()).size, CONTENT.length);
    }
  });

  test("a path's larger block size makes a stored file one block", async () => {
    const folder = join(mounted.cluster.dir, "shards");
    const sizes = { large: "1GB", small: "1KB" };
    for (const [name, size] of Object.entries(sizes)) {
      mkdirSync(join(folder, name), { recursive: true });
      writeFileSync(join(folder, name, "shard"), "bytes");
      const property = `alluxio.user.block.size.bytes.default=${size}`;
      await mounted.cluster.cli(
        "fsadmin",
        "pathConf",
        "add",
        "--property",
        property,
        `/shards/${name}`,
      );
    }
    await mounted.files.mount("/shards", folder);
    const sizeOf = async (name: string) =>
      (await mounted.files.getStatus(`/shards/${name}/shard`)).blockSizeBytes;
    assert.deepEqual([await sizeOf("large"), await sizeOf("small")], [1024 * MiB, 64 * MiB]);
  });

  test("an open for direct I/O is served, also beside a descriptor that is not", async () => {
    const path = at(await cached("/direct"), FOR_ALL);
    await using plain = await open(path);
    await using direct = await open(path, constants.O_RDONLY | constants.O_DIRECT);
    assert.deepEqual(
      [await isServed(plain, FOR_ALL), await isServed(direct, FOR_ALL)],
      [false, true],
    );
  });

  test("a lock fails where it would have to show a newer version, and is not held", async () => {
    const run = promisify(execFile)("python3", ["-c", LOCK, at(await cached("/db"), FOR_ALL)]);
    assert.equal((await run).stdout, "Stale file handle");
  });

  test("readers and writers that open a file at the same time all succeed", async () => {
    const path = at(await cached("/busy"), FOR_ALL);
    const repeat = async (flags: string) => {
      for (let count = 0; count < 50; count++) {
        await using file = await open(path, flags);
        assert.equal((await file.read(Buffer.alloc(1), { position: 0 })).buffer[0], CONTENT[0]);
      }
    };
    await Promise.all(["r", "r", "r", "r+"].map(repeat));
  });

  test("an open file keeps its bytes and its space through restarts, until it is closed", async () => {
    await emptyCache();
    const file = await open(at(await cached("/held"), FOR_ALL));
    const restarted = await mounted.cluster.cli(
      "fuse",
      "restart",
      `-Dalluxio.logs.dir=${join(mounted.cluster.dir, "mount-logs")}`,
      at("", FOR_ALL),
    );
    assert.equal(restarted.exit, 0, restarted.stderr);
    const { cluster } = mounted;
    cluster.kill("worker", 1, "SIGKILL");
    await cluster.until("it has ended", () => !cluster.isRunning("worker", 1));
    await cluster.startProcess("worker", 1);
    const second = await open(at("/held", FOR_ALL));
    for (const one of [file, second]) assert.equal(await isServed(one, FOR_ALL), false);
    for (let count = 0; count < 24; count++)
      await mounted.files.writeFile(`/other-${count}`, randomBytes(4 * MiB));
    await mounted.files.delete("/held");
    assert.ok(CONTENT.equals(await bytesOf(file)));
    await Promise.all([file.close(), second.close()]);
    await emptyCache();
  });
});
