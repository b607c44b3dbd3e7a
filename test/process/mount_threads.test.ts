/**
 * Large reads through a mount: its data threads, the kernel's queue, and the option `stream`.
 * @module
 */
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { createHash, randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, readdirSync, readFileSync, truncateSync, writeFileSync } from "node:fs";
import { readFile, statfs, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { before, describe, test } from "node:test";
import { promisify } from "node:util";
import { hang } from "./hanging_folder.ts";
import { useMount } from "./mounted_cluster.ts";
import { reasonNotToMount } from "./this_host.ts";

const MiB = 1024 * 1024;
const STALLED = 500;
const CONTENT = randomBytes(72 * MiB + 5);
const DIGEST = createHash("sha256").update(CONTENT).digest("hex");

/** Opens a file, and reads it at many places at once when its input ends. */
const READERS = `import os, sys, threading
file = os.open(sys.argv[1], os.O_RDONLY); print(flush=True); sys.stdin.read()
for at in range(1, ${STALLED + 1}): threading.Thread(target=os.pread, args=(file, 1, at << 24)).start()`;
const MAPPER = `import hashlib, mmap, sys
file = open(sys.argv[1], "rb")
print(hashlib.sha256(mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_COPY)).hexdigest(), end="")`;

/** Writes the same MiB, each time with its number, until its input ends. */
const WRITER = `import select, sys
file, count = open(sys.argv[1], "wb", buffering=0), 0
while count < int(sys.argv[2]) or not select.select([sys.stdin], [], [], 0.02)[0]:
  file.write(bytes([count % 256]) * ${MiB}); count += 1
  if count == 8: print(flush=True)
file.close(); print(count, end="")`;

const ofThreads = (pid: number, name: string) =>
  readdirSync(`/proc/${pid}/task`).map((id) =>
    readFileSync(`/proc/${pid}/task/${id}/${name}`, "utf8"),
  );

describe("a mount with data threads", { skip: reasonNotToMount() }, () => {
  const mounted = useMount(["-Drockpool.data.threads=3", "-Dalluxio.locality.node=elsewhere"]);
  const { at } = mounted;
  const read = async () => assert.ok(CONTENT.equals(await readFile(at("/large"))));
  const map = async () =>
    assert.equal(
      (await promisify(execFile)("python3", ["-c", MAPPER, at("/large")])).stdout,
      DIGEST,
    );

  /** The shares of the file that each thread has written or read. The main thread is first. */
  async function sharesDuring(work: () => Promise<unknown>, counter = /wchar: (\d+)/) {
    const pid = await mounted.pid(0);
    const written = () => ofThreads(pid, "io").map((text) => Number(counter.exec(text)?.[1]));
    const earlier = written();
    await work();
    return written().map((bytes, thread) => (bytes - (earlier[thread] ?? 0)) / CONTENT.length);
  }

  before(() => writeFile(at("/large"), CONTENT));

  for (const [name, work] of Object.entries({ read, map }))
    test(`all threads serve one ${name} of one file, and the main thread moves none of it`, async () => {
      await mounted.mountAgain(0);
      const [main = 1, ...others] = await sharesDuring(work);
      assert.ok(main < 0.1, `${main}`);
      assert.equal(others.filter((share) => share > 0.1).length, 3, `${others}`);
    });

  /** Writes a file in long pieces, at least so many and until `meanwhile` has ended. */
  async function writeLong(path: string, countMin: number, meanwhile = async () => {}) {
    const writer = spawn("python3", ["-c", WRITER, at(path), `${countMin}`]);
    const [output, errors] = [text(writer.stdout), text(writer.stderr)];
    await Promise.race([once(writer.stdout, "readable"), errors]);
    await meanwhile().finally(() => writer.stdin.end());
    assert.equal(await errors, "");
    const pieces = Array.from({ length: Number(await output) }, (_, n) =>
      Buffer.alloc(MiB, n % 256),
    );
    assert.ok(Buffer.concat(pieces).equals(await mounted.files.readFile(path)));
  }

  test("a data thread reads long writes from the kernel, and the main thread other requests", async () => {
    const [main = 1] = await sharesDuring(() => writeLong("/long", 72), /rchar: (\d+)/);
    assert.ok(main < 0.1, `${main}`);
    const count = 200;
    const [calls = 0] = await sharesDuring(async () => {
      for (let done = 0; done < count; done++) await statfs(at("/"));
    }, /syscr: (\d+)/);
    assert.ok(calls * CONTENT.length > count - 10);
  });

  test("long writes go on through `fuse restart`", async () => {
    await mounted.unmount(0);
    await mounted.mount(0, "-o", "recover");
    await writeLong("/restarted", 16, async () => {
      const logs = `-Dalluxio.logs.dir=${join(mounted.cluster.dir, "mount-logs")}`;
      const { exit, stderr } = await mounted.cluster.cli("fuse", "restart", logs, at("/"));
      assert.equal(exit, 0, stderr);
    });
  });

  test(`a cached file is read while ${STALLED} reads wait for their store`, async (t) => {
    const { cluster, files } = mounted;
    const folder = join(cluster.dir, "slow");
    mkdirSync(folder);
    writeFileSync(join(folder, "file"), "");
    truncateSync(join(folder, "file"), (STALLED + 1) * 16 * MiB);
    await files.mount("/slow", folder);
    await mounted.mountAgain(0);
    const readers = spawn("python3", ["-c", READERS, at("/slow/file")]);
    await once(readers.stdout, "data");
    t.after(await hang(folder));
    t.after(() => readers.kill("SIGKILL"));
    readers.stdin.end();
    const waitingCount = () =>
      ofThreads(readers.pid ?? 0, "stat").filter((text) => /\) D /.test(text)).length;
    await cluster.until("all reads wait", () => waitingCount() === STALLED);
    await read();
    assert.equal(waitingCount(), STALLED);
    readers.kill("SIGKILL");
    await once(readers, "exit");
  });

  test("with the option stream, a large file bypasses the page cache, and can be mapped", async () => {
    await mounted.unmount(0, "--lazy");
    await mounted.mount(0, "-o", "stream");
    await read();
    const shares = await sharesDuring(read);
    assert.ok(
      shares.reduce((sum, share) => sum + share) >= 1,
      "the kernel asks for all of it again",
    );
    await map();
  });

  test("readers and a writer that want more than the memory budget all finish", async () => {
    await mounted.unmount(0);
    await mounted.mount(0, "-o", "stream", "-Drockpool.data.memory=40MB");
    await Promise.all([writeFile(at("/copy"), CONTENT), ...Array.from({ length: 4 }, read)]);
    assert.ok(CONTENT.equals(await mounted.files.readFile("/copy")));
  });

  test("a file of a web server is read", async (t) => {
    const folder = join(mounted.cluster.dir, "site");
    const content = CONTENT.subarray(0, 12 * MiB);
    mkdirSync(folder);
    writeFileSync(join(folder, "file"), content);
    const server = spawn("python3", ["-um", "http.server", "-b", "127.0.0.1", "-d", folder, "0"]);
    t.after(() => server.kill());
    const [url] = /http:[^)]+/.exec(`${await once(server.stdout, "data")}`) ?? assert.fail();
    await mounted.files.mount("/site", url, { isReadOnly: true });
    assert.ok(content.equals(await readFile(at("/site/file"))));
  });
});
