import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { test } from "node:test";
import { BYPASS_GOVERNANCE } from "../../base/common/object_lock.ts";
import { createMaster, list, REMOVE, rejects, root } from "../leader/ufs_fixture.ts";
import type { Call } from "../model/api.ts";
import { at, CREATE_FILE, NO_CHANGE, STATUS, until } from "../namespace/master_fixture.ts";

const [FILE, DIRECTORY] = [at("/b/d/f"), at("/b/d")];
const DAY_MS = 86_400_000;
const refused = (change: Promise<unknown>) =>
  rejects(change, "PERMISSION_DENIED", /\/b\/d\/f is protected by an object lock/);

async function withLock(lockOf: (untilMs: number) => object) {
  const master = createMaster();
  const { fileSystem, world } = master;
  for (const path of ["b/d/f", "b/d/free", "b/other"]) master.put(path);
  await list(master, "/", { isRecursive: true });
  world.pass(Date.now() - world.clock.wallMs()); // the store dates the files
  const describe = (path: string, fields: object, call: Call = root) => {
    const xattr = { "rockpool.s3": Buffer.from(JSON.stringify({ v: 1, ...fields })) };
    const change = { ...NO_CHANGE, xattr: { strategy: "UNION_REPLACE", xattr } } as const;
    return fileSystem.setAttribute(call, at(path), change);
  };
  await fileSystem.setAttribute(root, at("/b"), { ...NO_CHANGE, owner: root.principal.user });
  await describe("/b", { locks: [] });
  await describe(FILE, lockOf(world.clock.wallMs() + DAY_MS));
  const { id } = await fileSystem.getStatus(root, FILE, STATUS);
  const seen = { path: FILE, id, xattr: { [BYPASS_GOVERNANCE]: new Uint8Array() } };
  const isStored = (path: string) => existsSync(master.root + path);
  return { ...master, describe, isStored, bypassing: { ...root, seen } };
}

for (const [name, lockOf] of Object.entries({
  compliance: (untilMs: number) => ({ retain: ["COMPLIANCE", untilMs] }),
  governance: (untilMs: number) => ({ retain: ["GOVERNANCE", untilMs] }),
  "a legal hold": () => ({ hold: true }),
}))
  test(`${name} refuses every delete, move and overwrite, also of a superuser`, async () => {
    const { fileSystem, isStored } = await withLock(lockOf);
    const over = { isOverwrite: true };
    for (const path of [FILE, DIRECTORY, at("/b")]) {
      for (const how of [{}, { isUnchecked: true }, { isUnchecked: true, isAlluxioOnly: true }])
        await refused(fileSystem.remove(root, path, { ...REMOVE, ...how }));
      await refused(fileSystem.rename(root, path, at("/moved"), over));
    }
    await refused(fileSystem.remove(root, FILE, { ...REMOVE, isRecursive: false }));
    await refused(fileSystem.rename(root, at("/b/other"), FILE, over));
    await refused(fileSystem.createFile(root, FILE, { ...CREATE_FILE, ...over }));
    await fileSystem.remove(root, at("/b/d/free"), REMOVE);
    assert.deepEqual([FILE, "/b/d/free"].map(isStored), [true, false]);
  });

test("a retention can only be prolonged, and ends by itself", async () => {
  const master = await withLock((untilMs) => ({ retain: ["COMPLIANCE", untilMs] }));
  const { fileSystem, world, describe, bypassing } = master;
  await refused(describe(FILE, {}, bypassing));
  await refused(fileSystem.remove(bypassing, FILE, { ...REMOVE, isRecursive: false }));
  await describe(FILE, { retain: ["COMPLIANCE", world.clock.wallMs() + 2 * DAY_MS] });
  world.pass(3 * DAY_MS);
  await fileSystem.remove(root, DIRECTORY, REMOVE);
});

test("only the bucket's owner passes over governance, and only on request", async () => {
  const master = await withLock((untilMs) => ({ retain: ["GOVERNANCE", untilMs] }));
  const { fileSystem, bypassing } = master;
  const removal = { ...REMOVE, isRecursive: false };
  await refused(master.describe(FILE, {}));
  const other = { ...bypassing, principal: { ...root.principal, user: "other" } };
  await refused(fileSystem.remove(other, FILE, removal));
  await fileSystem.remove(bypassing, FILE, removal);
});

test("a directory's TTL waits for the lock of an object in it", async () => {
  const { fileSystem, world, describe, isStored } = await withLock(() => ({ hold: true }));
  const expire = (path: string) =>
    fileSystem.setAttribute(root, at(path), { ...NO_CHANGE, ttlMs: 60_000, ttlAction: "DELETE" });
  const gone = (path: string) =>
    until(() => {
      world.pass(10_000);
      return !isStored(path);
    });
  await expire(DIRECTORY);
  await expire("/b/other");
  await gone("/b/other");
  assert.ok(isStored(FILE));
  await describe(FILE, { hold: false });
  await gone(FILE);
});
