/**
 * A cluster of the release before is updated while clients use it, one master after the other.
 * Promises under test: no client sees an error; while masters of two builds run, both come to the
 * same namespace from the same entries; what the older one cannot read is refused until it is gone,
 * and works then; after that, the older one cannot take part again.
 * @module
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { after, before, describe, test } from "node:test";
import { FileSystem } from "../../src/client/file_system.ts";
import { LocalCluster } from "./local_cluster.ts";
import { OwnWriter } from "./own_writer.ts";
import { buildRelease, hasRelease } from "./released_build.ts";
import { listOf } from "./whole_listing.ts";

const RELEASE = "62bc5f7";
/** Files of the writer, which does not stop for a comparison. */
const WRITTEN = /^\/files(\/|$)/;

describe(`an update from ${RELEASE}`, { skip: !hasRelease(RELEASE) }, () => {
  let cluster: LocalCluster;
  let files: FileSystem;
  let writer: OwnWriter;

  before(async () => {
    cluster = await LocalCluster.start({ masters: 3, workers: 1, cli: buildRelease(RELEASE) });
    files = await FileSystem.connect({ masters: cluster.masters, writeType: "CACHE_THROUGH" });
    writer = await OwnWriter.start(cluster, "/files");
    await writer.ready;
  });
  after(async () => {
    await writer?.stop();
    await files?.close();
    await cluster?.stop();
  });

  async function elect(number: number): Promise<void> {
    const address = cluster.journalAddress(number);
    const { exit, stdout, stderr } = await cluster.cli(
      ...["fsadmin", "journal", "quorum", "elect", "-address", address],
    );
    assert.equal(exit, 0, stdout + stderr);
    await cluster.until(`master ${number} leads`, async () => (await cluster.leader()) === number);
  }

  /** Ends one master of the release and starts this build in its place. */
  async function update(number: number): Promise<void> {
    const { exit, stdout, stderr } = await cluster.cli(
      ...["local", "stop", "master", String(number), "--dir", cluster.dir],
    );
    assert.equal(exit, 0, stdout + stderr);
    await cluster.startProcess("master", number);
  }

  /** Changes of every kind that both builds know. */
  async function change(folder: string): Promise<void> {
    await files.createDirectory(`${folder}/a/b/c`, { isRecursive: true });
    await files.writeFile(`${folder}/a/one`, "one");
    await files.writeFile(`${folder}/a/two`, "two".repeat(1000));
    await files.rename(`${folder}/a/one`, `${folder}/a/b/moved`);
    await files.setAttribute(`${folder}/a/two`, { mode: 0o640, isPinned: true });
    await files.writeFile(`${folder}/gone/three`, "three");
    await files.delete(`${folder}/gone`, { isRecursive: true });
  }

  /** The namespace as each master has it, by leading in turn. */
  async function expectSame(numbers: readonly number[]): Promise<void> {
    const lists: string[][] = [];
    for (const number of numbers) {
      if ((await cluster.leader()) !== number) await elect(number);
      lists.push(await listOf(files, WRITTEN));
    }
    for (const list of lists) assert.deepEqual(list, lists[0]);
  }

  test("masters of both builds lead in turn, and come to the same namespace", async () => {
    await change("/before");
    const leader = await cluster.leader();
    const [updated = 0, old = 0] = [1, 2, 3].filter((number) => number !== leader);
    await update(updated);
    await change("/under-the-old-leader");
    await elect(updated);
    await change("/under-the-new-leader");
    await expectSame([updated, old]);
    await elect(updated);
    const newEnd = { ttlMs: 24 * 3_600_000, ttlAction: "DELETE_ALLUXIO" } as const;
    await assert.rejects(
      files.setAttribute("/before/a/two", newEnd),
      /once all masters run the same version/,
    );
    for (const number of [1, 2, 3]) if (number !== updated) await update(number);
    await cluster.until("what is new is taken", () =>
      files.setAttribute("/before/a/two", newEnd).then(
        () => true,
        () => false,
      ),
    );
    await change("/after");
    await expectSame([1, 2, 3]);
    assert.equal((await files.getStatus("/before/a/two")).ttlAction, "DELETE_ALLUXIO");
    assert.deepEqual(writer.failures, []);
  });

  test("a master that goes back after the update ends, also while nothing is written", async () => {
    await writer.stop();
    await files.delete("/before/a/two"); // the release would end at its time to live
    const leader = await cluster.leader();
    const number = (leader % 3) + 1;
    const master = ["master", String(number), "--dir", cluster.dir];
    assert.equal((await cluster.cli("local", "stop", ...master)).exit, 0);
    // The command fails if the master ends before it has been seen running.
    spawnSync(process.execPath, [buildRelease(RELEASE), "local", "start", ...master]);
    await cluster.until("it has ended", () => !cluster.isRunning("master", number));
    // It may read a row of a newer version before it hears from the leader.
    if (!/DecodeError: Inode row of version/.test(cluster.log("master", number))) {
      assert.match(cluster.log("master", number), /could not be applied/);
      assert.match(cluster.log("master", leader), /ERROR rules olderBuild/);
    }
    await cluster.format(number);
    await cluster.startProcess("master", number);
    await change("/after-the-downgrade");
  });
});
