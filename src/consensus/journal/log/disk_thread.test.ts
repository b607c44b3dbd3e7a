import assert from "node:assert/strict";
import { closeSync, constants, mkdtempSync, openSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { build } from "esbuild";
import { BATCH_BYTES_MAX } from "../../../base/common/limits.ts";
import { DiskThread, type DiskWorkerData } from "./disk_thread.ts";
import { nodeFileSystem, SyncError, writeDurably } from "./file_system.ts";
import { isNoSpace } from "./wal_failure.ts";

const root = mkdtempSync(join(tmpdir(), "rockpool-disk-"));
after(() => rmSync(root, { recursive: true, force: true }));

/** The disk's thread, started as in production. */
async function diskThread(): Promise<DiskThread> {
  const outfile = join(root, "journal_thread.mjs");
  await build({
    entryPoints: ["src/journal_thread_main.ts"],
    outfile,
    bundle: true,
    format: "esm",
    platform: "node",
    target: "node26",
    loader: { ".wasm": "binary" },
    logLevel: "silent",
  });
  return new DiskThread(pathToFileURL(outfile), (disk) => ({ disk }));
}

test("DiskThread writes each part where it belongs, and tells what failed", async () => {
  const disk = await diskThread();
  const path = join(root, "file");
  const file = await nodeFileSystem(disk).create(path);
  const part = (text: string, positionBytes: number) => ({
    bytes: new TextEncoder().encode(text),
    positionBytes,
  });
  await writeDurably(file, [part("behind", 6), part("before", 0)]);
  assert.equal(readFileSync(path, "utf8"), "beforebehind");
  for (let count = 0; count < 100; count++) await writeDurably(file, [part(`${count} `, 0)]);
  await writeDurably(file, []);
  assert.equal(readFileSync(path, "utf8"), "99 orebehind");

  const large = new Uint8Array(2 * BATCH_BYTES_MAX).fill(7);
  const bytes = large.subarray(0, BATCH_BYTES_MAX);
  await writeDurably(file, [{ bytes, positionBytes: 0 }]);
  assert.ok(readFileSync(path).equals(bytes));
  // Larger writes go through libuv's pool.
  assert.equal(disk.takes([{ bytes: large, positionBytes: 0 }]), false);
  await writeDurably(file, [{ bytes: large, positionBytes: 0 }]);
  assert.ok(readFileSync(path).equals(large));
  file.close();

  const readOnly = openSync(path, constants.O_RDONLY);
  await assert.rejects(disk.write(readOnly, [part("no", 0)]), /EBADF/);
  closeSync(readOnly);
  const full = openSync("/dev/full", constants.O_WRONLY);
  await assert.rejects(disk.write(full, [part("no", 0)]), isNoSpace);
  // Nothing is written to this device, but it cannot be synced.
  await assert.rejects(disk.write(full, []), SyncError);
  closeSync(full);
});

/** A disk thread that runs the given script. */
function faultyThread(script: string): DiskThread {
  const head = 'import { workerData } from "node:worker_threads"; const { control } = workerData;';
  const url = new URL(`data:text/javascript,${encodeURIComponent(`${head}${script}`)}`);
  return new DiskThread(url, (shared) => shared);
}

const WAIT = "Atomics.wait(control, 0, 0);";

for (const [what, script] of [
  ["ended", `${WAIT}`],
  ["failed", `${WAIT} throw new Error("no more");`],
  ["never began", "throw new Error('no more');"],
] as const)
  test(`DiskThread.write() fails when the thread ${what}, and so does every later one`, async () => {
    const disk = faultyThread(script);
    const part = { bytes: Uint8Array.of(1), positionBytes: 0 };
    await assert.rejects(disk.write(0, [part]), /The disk's thread is gone: (it ended|no more)/);
    await assert.rejects(disk.write(0, [part]), /The disk's thread is gone/);
  });

/** A disk whose one job runs until the test counts it as done. */
function steeredThread() {
  const shared: DiskWorkerData[] = [];
  const url = new URL("data:text/javascript,setInterval(() => {}, 1e6)");
  const disk = new DiskThread(url, (memory) => void shared.push(memory));
  const control = shared[0]?.control ?? assert.fail("no memory is shared");
  /** @returns how many were woken */
  const notify = () => Atomics.notify(control, 1);
  const finish = () => {
    Atomics.store(control, 4, 1500);
    Atomics.add(control, 1, 1);
    return notify();
  };
  return { disk, notify, finish };
}

test("DiskThread.write() ends only when the thread has counted the job", async () => {
  const { disk, notify, finish } = steeredThread();
  const write = disk.write(0, []);
  assert.equal(notify(), 1);
  while (notify() === 0) await setImmediate();
  assert.equal(await Promise.race([write, "pending"]), "pending");
  finish();
  assert.equal(await write, 1.5);
});

test("a write that nothing waits for wakes nobody, and ends once it is awaited", async () => {
  const { disk, finish } = steeredThread();
  disk.setAwaited(false);
  const write = disk.write(0, []);
  assert.equal(finish(), 0);
  disk.setAwaited(true);
  assert.equal(await write, 1.5);
});

test("a write that comes to be awaited while it runs wakes its caller", async () => {
  const { disk, finish } = steeredThread();
  disk.setAwaited(false);
  const write = disk.write(0, []);
  disk.setAwaited(true);
  disk.setAwaited(true);
  assert.equal(await Promise.race([write, "pending"]), "pending");
  assert.equal(finish(), 1);
  assert.equal(await write, 1.5);
});
