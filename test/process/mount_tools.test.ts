/**
 * What ordinary tools rely on besides names and bytes: lengths, times, inode numbers and flags.
 * @module
 */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { constants } from "node:fs";
import { appendFile, mkdir, readFile, stat, writeFile } from "node:fs/promises";
import { constants as system } from "node:os";
import { join } from "node:path";
import { describe, test } from "node:test";
import { promisify } from "node:util";
import { useMount } from "./mounted_cluster.ts";
import { reasonNotToMount } from "./this_host.ts";

const { O_APPEND, O_CREAT, O_DSYNC, O_SYNC, O_WRONLY } = constants;
const run = async (program: string, ...words: readonly string[]) =>
  (await promisify(execFile)(program, words, { maxBuffer: 2 ** 26 })).stdout;

/** Prints a file without asking for its length, also after opening it again through /proc. */
const SENDFILE = `
import os, sys, tempfile
path = sys.argv[1]
if len(sys.argv) > 2: path = f"/proc/self/fd/{os.open(path, os.O_PATH)}"
source = os.open(path, os.O_RDONLY)
with tempfile.TemporaryFile() as copy:
    while os.sendfile(copy.fileno(), source, None, 1 << 24): pass
    os.write(1, os.pread(copy.fileno(), 1 << 26, 0))`;

describe("tools on a mount", { skip: reasonNotToMount() }, () => {
  const mounted = useMount(["-o", "attr_timeout=3600"], 2, { masters: 3 });
  const { at, open } = mounted;
  const inStore = (path: string) => join(mounted.cluster.dir, "underFSStorage", path);

  for (const [how, words] of Object.entries({ "by name": [], "without a name": ["proc"] }))
    test(`sendfile copies a file whose length has changed, opened ${how}`, async () => {
      const path = `/sent${words.length}`;
      await writeFile(at(path, 1), "first");
      for (const lengthBytes of [40_000, 3_000_000, 100, 4096]) {
        await stat(at(path));
        const text = String(lengthBytes % 7).repeat(lengthBytes);
        await writeFile(at(path, 1), text);
        const copy = await run("python3", "-c", SENDFILE, at(path), ...words);
        assert.ok(copy === text, `${copy.length} of ${lengthBytes} bytes`);
      }
    });

  test("sendfile copies all of a version that only its open has found", async () => {
    await mounted.files.writeFile("/replaced", "old", { writeType: "THROUGH" });
    await stat(at("/replaced"));
    await writeFile(inStore("/replaced"), "new and longer");
    assert.equal(await run("python3", "-c", SENDFILE, at("/replaced")), "new and longer");
  });

  test("a read that meets a patch and an append fails, and is whole after a stat", async () => {
    const { files } = mounted;
    const [lengthBytes, through] = [2 ** 22 + 100, { writeType: "THROUGH" } as const];
    await files.writeFile("/edited", Buffer.alloc(lengthBytes, "o"), through);
    const file = await open(at("/edited"));
    const edits = [lengthBytes - 2, lengthBytes].map((offsetBytes) => ({
      offsetBytes,
      content: "NN",
    }));
    await files.patchFile("/edited", { writes: edits }, through);
    const tail = Buffer.alloc(10);
    const read = () => file.read(tail, 0, tail.length, lengthBytes - 3);
    await assert.rejects(read(), { errno: -system.errno.ESTALE });
    await file.stat();
    assert.equal(tail.toString("latin1", 0, (await read()).bytesRead), "oNNNN");
  });

  test("the last close waits for the store, also if only another descriptor has changed the file", async () => {
    const [creator, other] = [await open(at("/twice"), "w"), await open(at("/twice"), "r+")];
    await creator.close();
    await other.close();
    assert.equal(await readFile(inStore("/twice"), "utf8"), "");
  });

  test("a synchronous append is in the store when it returns", async () => {
    for (const flag of [O_SYNC, O_DSYNC]) {
      const journal = await open(at(`/journal${flag}`), O_WRONLY | O_CREAT | O_APPEND | flag);
      for (const count of [1, 2, 3]) {
        await journal.write("record\n");
        assert.equal(await readFile(inStore(`/journal${flag}`), "utf8"), "record\n".repeat(count));
      }
    }
  });

  test("without write-back, fsync of a directory leaves the queued files of others", async () => {
    const delayed = { writeType: "ASYNC_THROUGH", persistWaitMs: 3_600_000 } as const;
    await mounted.files.writeFile("/queued/other", "bytes", delayed);
    await (await open(at("/queued"))).sync();
    await assert.rejects(stat(inStore("/queued/other")), { code: "ENOENT" });
  });

  test("a log that two hosts share never hangs, also while a read waits for the worker", async () => {
    const { cluster, files } = mounted;
    await files.writeFile("/shared", Buffer.alloc(2 ** 23));
    const [writer, reader] = [await open(at("/shared"), "a+"), await open(at("/shared"))];
    await appendFile(at("/shared", 1), "there\n");
    await writer.write("here\n");
    await writer.sync();
    cluster.kill("worker", 1, "SIGSTOP");
    const reading = reader.read(Buffer.alloc(4096), 0, 4096, 0);
    const records = [...Array<number>(100).fill(7), ...Array<number>(8).fill(300_001)];
    const appending = (async () => {
      for (const lengthBytes of records) await writer.write(Buffer.alloc(lengthBytes));
    })();
    try {
      for (let n = 0; n < 50; n++) await mkdir(at(`/meanwhile${n}`));
    } finally {
      cluster.kill("worker", 1, "SIGCONT");
    }
    await Promise.all([reading, appending]);
    await writer.close();
    const lengthBytes = records.reduce((sum, one) => sum + one, 2 ** 23 + 11);
    assert.equal((await files.getStatus("/shared")).lengthBytes, lengthBytes);
  });

  test("emptying an empty file moves its time, and a rewrite leaves that of its directory", async () => {
    await mkdir(at("/stamps"));
    await run("sh", "-ec", 'cd "$0"; : > empty; echo old > full; touch -d @5 . *', at("/stamps"));
    await run("sh", "-ec", 'cd "$0"; : > empty; echo new > full', at("/stamps"));
    const isMoved = async (name: string) => (await stat(at(`/stamps/${name}`, 1))).mtimeMs > 5000;
    assert.deepEqual(await Promise.all(["empty", "full", "."].map(isMoved)), [true, true, false]);
  });

  test("the read type of a path keeps its files out of the cache", async () => {
    const { files, cluster } = mounted;
    const names = Array.from({ length: 40 }, (_, n) => `/scan/${n}`);
    for (const name of [...names, "/cached"])
      await files.writeFile(name, name, { writeType: "THROUGH" });
    const noCache = new Map([["alluxio.user.file.readtype.default", "NO_CACHE"]]);
    await files.setPathDefaults("/scan", noCache);
    await mounted.mountAgain(1);
    for (const name of [...names, "/cached"])
      assert.equal(await readFile(at(name, 1), "utf8"), name);
    const isCached = async (path: string) => (await files.getStatus(path)).inAlluxioPercentage > 0;
    await cluster.until("the other file is cached", () => isCached("/cached"));
    assert.ok(!(await Promise.all(names.map(isCached))).includes(true));
  });

  test("uploads, renames, evictions, syncs and failovers move no time and no inode number", async () => {
    const { cluster, files } = mounted;
    const make = "mkdir -p d/e; echo 1 > d/f; echo 2 >> d/f; cp -p d/f d/e/g; ln d/f d/h; sync d";
    await mkdir(at("/before"));
    await run("sh", "-ec", `cd "$0"; ${make}`, at("/before"));
    const facts = (top: string) => run("find", top, "-printf", "%P %i %T@ %C@\n");
    const before = await facts(at("/before/d", 1));
    await files.rename("/before", "/after");
    await files.free("/after");
    cluster.kill("master", await cluster.leader(), "SIGKILL");
    for await (const _ of files.listStatus("/after", {
      isRecursive: true,
      loadMetadata: "ALWAYS",
    }));
    await mounted.mountAgain(1);
    assert.equal(await readFile(at("/after/d/e/g", 1), "utf8"), "1\n2\n");
    assert.equal(await facts(at("/after/d", 1)), before);
  });
});
