/**
 * A worker that starts on the directory of an Alluxio worker, in a cluster that began with Alluxio's
 * backup. Promise under test: files that were only in Alluxio's cache are whole.
 * @module
 */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { after, before, describe, test } from "node:test";
import { FileSystem } from "../../src/client/file_system.ts";
import { nodeDir } from "../../src/tools/local/cluster_files.ts";
import { LocalCluster } from "./local_cluster.ts";

/** See src/master/backup/alluxio/import.test.ts. */
const BACKUP = resolve("test/fixtures/alluxio-backup-2.9.gz");
/** Files of the backup that no under store has, with the ids of their first blocks. */
const CACHED = { path: "/plain/cached only", firstBlock: 3n << 24n, blockBytes: 1024 ** 2 };
const WAITING = { path: "/later/async", firstBlock: 11n << 24n };

describe("a worker on the directory of an Alluxio worker", () => {
  let cluster: LocalCluster;
  let files: FileSystem;
  let folder: string;
  const cached = randomBytes(CACHED.blockBytes + 1);
  const waiting = randomBytes(5000);

  before(async () => {
    cluster = await LocalCluster.start({
      masters: 1,
      workers: 1,
      definitions: [`alluxio.master.journal.init.from.backup=${BACKUP}`],
    });
    files = await FileSystem.connect({ masters: cluster.masters });
    folder = join(nodeDir(cluster.dir, cluster.node("worker", 1)), "cache", "alluxioworker");
    cluster.kill("worker", 1, "SIGTERM");
    await cluster.until("the worker ended", () => !cluster.isRunning("worker", 1));
    assert.ok(existsSync(join(folder, "checksums")));
    rmSync(folder, { recursive: true });
    mkdirSync(join(folder, ".tmp_blocks"), { recursive: true });
    const put = (id: bigint, bytes: Uint8Array) => writeFileSync(join(folder, `${id}`), bytes);
    put(CACHED.firstBlock, cached.subarray(0, CACHED.blockBytes));
    put(CACHED.firstBlock + 1n, cached.subarray(CACHED.blockBytes));
    put(WAITING.firstBlock, waiting);
    put(999n << 24n, randomBytes(10));
    await cluster.startProcess("worker", 1);
  });
  after(async () => {
    await files?.close();
    await cluster?.stop();
  });

  test("files that were only in Alluxio's cache are read, and those on their way are persisted", async () => {
    await cluster.until("the blocks are known", async () => {
      const { blocks } = await files.getStatus(CACHED.path);
      return blocks.every(({ locations }) => locations.length === 1);
    });
    assert.ok(Buffer.from(await files.readFile(CACHED.path)).equals(cached));
    await cluster.until("the file that waited is persisted", async () => {
      const { persistence } = await files.getStatus(WAITING.path);
      return persistence === "PERSISTED";
    });
    assert.ok(Buffer.from(await files.readFile(WAITING.path)).equals(waiting));
  });

  test("a block of no file is set aside and named in the log", async () => {
    const path = `${folder}.set-aside/${999n << 24n}`;
    await cluster.until("the file is set aside", () => existsSync(path));
    assert.equal(readFileSync(path).length, 10);
    assert.match(cluster.log("worker", 1), new RegExp(`foundBlockSetAside.*${999n << 24n}`));
  });
});
