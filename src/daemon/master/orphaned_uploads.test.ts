import assert from "node:assert/strict";
import { mkdirSync, readdirSync, utimesSync } from "node:fs";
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
  const expired = () => {
    world.pass(1000);
    return ended(
      world,
      until(() => stored().length === 1),
    );
  };
  return { ...master, expired, uploads, name, other, stored, load, path: at(`/bucket/${name}`) };
}

test("an upload that is loaded from its store after its end is deleted there, by a TTL", async () => {
  const { load, expired, stored, other, events, path } = scene(UPLOAD_TTL_MS + 1);
  await load();
  await expired();
  assert.deepEqual(stored(), [other]);
  await until(() => events.some((event) => event.kind === "ttlExpired" && event.path === path));
});

for (const [what, child, ageMs] of [
  ["another file", "thesis.txt", UPLOAD_TTL_MS + 1],
  ["a directory with a part's name", "00002/00001", UPLOAD_TTL_MS + 1],
  ["nothing yet", null, 0],
] as const)
  test(`a directory that is renamed like an upload, and holds ${what}, gets no TTL`, async () => {
    const { load, put, name, path, fileSystem, uploads, stored, root: folder } = scene(ageMs);
    const renamed = name.replace(/a$/, "b");
    mkdirSync(join(folder, "bucket/alice"));
    if (child !== null) for (const each of ["00001", child]) put(`bucket/alice/${each}`);
    await load();
    const target = at(path.replace(name, renamed));
    await fileSystem.rename(root, at("/bucket/alice"), target, { isOverwrite: false });
    await uploads.settled();
    assert.equal((await fileSystem.getStatus(root, target, STATUS)).ttlMs, -1);
    assert.ok(stored().includes(renamed));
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
  const { load, stored, name, other, fileSystem, path, uploads, world, expired } = scene(DAY_MS);
  await load();
  await fileSystem.setAttribute(root, path, { ...NO_CHANGE, ttlMs: 100_000 * DAY_MS });
  world.pass(UPLOAD_TTL_MS);
  await uploads.settled();
  assert.deepEqual(stored(), [name, other]);
  await fileSystem.setAttribute(root, path, { ...NO_CHANGE, ttlMs: -1 });
  await uploads.settled();
  await expired();
  assert.deepEqual(stored(), [other]);
});
