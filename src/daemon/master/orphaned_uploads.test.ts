import assert from "node:assert/strict";
import { readdirSync, utimesSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { UPLOAD_PREFIX, UPLOAD_TTL_MS } from "../../front_ends/s3/upload_names.ts";
import { createMaster, ended, list, root } from "../../master/leader/ufs_fixture.ts";
import { at, NO_CHANGE, STATUS, until } from "../../master/namespace/master_fixture.ts";
import { OrphanedUploads } from "./orphaned_uploads.ts";

const DAY_MS = 24 * 3_600_000;

/** A master whose store has an upload of this age, and a user's folder of a similar name. */
function scene(ageMs: number) {
  const master = createMaster();
  const { state, fileSystem, world } = master;
  const uploads = new OrphanedUploads({
    view: state.view,
    fileSystem,
    world,
    isServing: () => true,
    onFailure: assert.fail,
  });
  state.onChanges(({ inodes }) => inodes.forEach(uploads.notice));
  const begunMs = world.clock.wallMs() - ageMs;
  const name = `${UPLOAD_PREFIX}${begunMs.toString(16).padStart(12, "0")}-${"a".repeat(24)}`;
  const other = `${UPLOAD_PREFIX}mine`;
  for (const folder of [name, other]) master.put(`bucket/${folder}/00001`);
  utimesSync(join(master.root, "bucket", name), begunMs / 1000, begunMs / 1000);
  const stored = () => readdirSync(join(master.root, "bucket")).sort();
  const load = async () => {
    await list(master, "/bucket");
    await uploads.settled();
  };
  return { ...master, uploads, name, other, stored, load, path: at(`/bucket/${name}`) };
}

test("an upload that is loaded from its store after its end is deleted there", async () => {
  const { load, stored, other } = scene(UPLOAD_TTL_MS + 1);
  await load();
  assert.deepEqual(stored(), [other]);
});

test("an upload that is loaded before its end stays until then, for another cluster's client", async () => {
  const { load, stored, name, other, fileSystem, path, world } = scene(DAY_MS);
  await load();
  assert.deepEqual(stored(), [name, other]);
  const { createdMs, ttlMs } = await fileSystem.getStatus(root, path, STATUS);
  assert.equal(createdMs + ttlMs, world.clock.wallMs() + UPLOAD_TTL_MS - DAY_MS);
  world.pass(UPLOAD_TTL_MS);
  await ended(
    world,
    until(() => stored().length === 1),
  );
  assert.deepEqual(stored(), [other]);
});

test("an upload whose TTL is cleared after its end is deleted, and a longer TTL is kept", async () => {
  const { load, stored, name, other, fileSystem, path, uploads, world } = scene(DAY_MS);
  await load();
  await fileSystem.setAttribute(root, path, { ...NO_CHANGE, ttlMs: 100_000 * DAY_MS });
  world.pass(UPLOAD_TTL_MS);
  await uploads.settled();
  assert.deepEqual(stored(), [name, other]);
  await fileSystem.setAttribute(root, path, { ...NO_CHANGE, ttlMs: -1 });
  await uploads.settled();
  assert.deepEqual(stored(), [other]);
});
