import assert from "node:assert/strict";
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, test } from "node:test";
import type { Path } from "../../common/path.ts";
import { INITIALIZE, mountCommand, Replica } from "../../master/commands/state_fixture.ts";
import { KnownDisks } from "../../ufs/known_disks.ts";
import { FakeTime } from "../../world/time_fixture.ts";
import { MountDisks, REST_MS, storeNotes } from "./mount_disks.ts";

let home = "";
beforeEach(() => {
  home = mkdtempSync(join(tmpdir(), "mount-disks-"));
});
afterEach(() => rmSync(home, { recursive: true }));

/** The state of a master that never leads, with its notes. */
function createStandby(disks: Pick<KnownDisks, "note">) {
  const { state, run } = bound(new Replica());
  const time = new FakeTime();
  run({ ...INITIALIZE, rootUfsUri: "s3://bucket" });
  const notes = { note: (root: string) => disks.note(root), noteFolder: async () => {} };
  const note = storeNotes(notes, () => assert.fail("no store is opened"));
  return { run, time, watch: new MountDisks(note, () => state.view.mounts(), time.clock) };
}
const bound = (replica: Replica) => ({
  state: replica.state,
  run: (command: Parameters<Replica["run"]>[0]) => assert.ok(replica.run(command).isOk),
});

async function until(condition: () => boolean): Promise<void> {
  while (!condition()) await new Promise((resolve) => setImmediate(resolve));
}

test("a master that never used a mounted store misses its disk", async () => {
  const disk = join(home, "disk");
  const root = join(disk, "logs");
  let isMounted = true;
  const look = {
    mountPointOf: async () => (isMounted ? disk : "/"),
    deviceOf: async () => (isMounted ? 7 : 1),
  };
  const file = join(home, "disks.json");
  const disks = new KnownDisks(file, look);
  const { run, time, watch } = createStandby(disks);
  watch.look();
  run(mountCommand("/logs", `file://${root}`));
  mkdirSync(root, { recursive: true });
  watch.look();
  assert.equal(await disks.missingFor(root), null);
  // The store was empty when it was mounted.
  writeFileSync(join(root, "f"), "x");
  await time.pass(REST_MS);
  watch.look();
  await until(() => existsSync(file));
  isMounted = false;
  renameSync(disk, `${disk}.away`);
  mkdirSync(root, { recursive: true });
  assert.equal(await new KnownDisks(file, look).missingFor(root), disk);
});

test("stores that hang hold few threads, and are not asked again", async () => {
  const asked: string[] = [];
  const { run, time, watch } = createStandby({
    note(root) {
      asked.push(root);
      return root === "/hangs" ? new Promise(() => {}) : Promise.resolve(root !== "/empty");
    },
  });
  for (const name of ["hangs", "empty", "a", "b"]) run(mountCommand(`/${name}`, `/${name}`));
  watch.look();
  await time.pass(0);
  assert.deepEqual(asked.sort(), ["/a", "/b", "/empty", "/hangs"]);
  asked.length = 0;
  for (let i = 0; i < 3; i++) {
    await time.pass(REST_MS);
    watch.look();
  }
  await time.pass(0);
  assert.deepEqual(asked, ["/empty", "/empty", "/empty"]);
  run({ kind: "unmount", path: "/empty" as Path });
  asked.length = 0;
  watch.look();
  await time.pass(0);
  assert.deepEqual(asked.sort(), ["/a", "/b"]);
});

test("stores that hang keep no others from being looked at", async () => {
  const asked: string[] = [];
  const { run, time, watch } = createStandby({
    note(root) {
      asked.push(root);
      return root.startsWith("/hangs") ? new Promise(() => {}) : Promise.resolve(true);
    },
  });
  const names = ["hangs1", "hangs2", "hangs3", "well"];
  for (const name of names) run(mountCommand(`/${name}`, `/${name}`));
  for (let i = 0; i < 2; i++) {
    watch.look();
    await time.pass(REST_MS);
  }
  assert.deepEqual(asked, ["/hangs1", "/hangs2", "/hangs3", "/well"]);
});
