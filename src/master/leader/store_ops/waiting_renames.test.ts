import assert from "node:assert/strict";
import { test } from "node:test";
import { RockpoolError } from "../../../common/errors.ts";
import { blockIdsOf } from "../../model/file_blocks.ts";
import { SetAsideError } from "../../model/set_aside_error.ts";
import { at, NO_CHANGE, STATUS, until } from "../../namespace/master_fixture.ts";
import { createMaster, list, rejects, root, writeAsync } from "../ufs_fixture.ts";

const HOUR_MS = 3_600_000;

/** A file is renamed over `/d/old`, which only workers have. The store has not answered yet. */
async function waitingRename(from = "d/new") {
  const fixture = createMaster();
  const { fileSystem, put, ufs } = fixture;
  put("d/kept");
  put(from);
  put("other", "");
  await list(fixture, "/", { isRecursive: true });
  await writeAsync(fixture, "/d/old", [5]);
  const oldId = async () => (await fileSystem.getStatus(root, at("/d/old"), STATUS)).id;
  const cachedId = await oldId();
  const answer = { resolve: () => {}, reject: (_: Error) => {} };
  const answered = new Promise<void>((resolve, reject) => {
    Object.assign(answer, { resolve, reject });
  });
  ufs.before = (call) => (call.startsWith("rename") ? answered : undefined);
  const renamed = fileSystem.rename(root, at(`/${from}`), at("/d/old"), { isOverwrite: true });
  await until(() => ufs.calls.some((call) => call.startsWith("rename")));
  const refuseAll = () => {
    answer.reject(new RockpoolError("PERMISSION_DENIED", "No right"));
    return rejects(renamed, "PERMISSION_DENIED");
  };
  return {
    fixture,
    cachedId,
    refuseAll,
    async refuse() {
      await refuseAll();
      assert.deepEqual(fixture.removedBlocks, []);
      assert.equal(await oldId(), cachedId);
    },
    async allow() {
      answer.resolve();
      await renamed;
    },
  };
}

type Fixture = ReturnType<typeof createMaster>;

/** Lets the times to live of a path and of `/other` end, and waits for the end of that check. */
async function expire(fixture: Fixture, path: string, ttlAction: "DELETE" | "DELETE_ALLUXIO") {
  const { fileSystem, world, state } = fixture;
  const end = (one: string, action: typeof ttlAction | "FREE") =>
    fileSystem.setAttribute(root, at(one), { ...NO_CHANGE, ttlMs: 1, ttlAction: action });
  await end(path, ttlAction);
  // FREE is the last action of a check.
  await end("/other", "FREE");
  const { id } = await fileSystem.getStatus(root, at("/other"), STATUS);
  const { createdMs } = state.view.existing(id);
  world.pass(Math.max(0, createdMs - world.clock.wallMs()) + HOUR_MS);
  await until(() => state.view.existing(id).ttlMs < 0);
}

for (const [path, action] of [
  ["/d/old", "DELETE"],
  ["/d/old", "DELETE_ALLUXIO"],
  ["/d", "DELETE_ALLUXIO"],
] as const)
  test(`${action} of ${path} does not cost the file that a refused rename was to replace`, async () => {
    const { fixture, refuse } = await waitingRename();
    await expire(fixture, path, action);
    await refuse();
  });

for (const action of ["DELETE", "DELETE_ALLUXIO"] as const)
  test(`${action} of the directory that a renamed file has left waits for the store`, async () => {
    const { fixture, refuse } = await waitingRename("stage/job/new");
    await expire(fixture, "/stage", action);
    await refuse();
  });

test("DELETE of the directory of both names does not wait for the store", async () => {
  const { fixture, allow } = await waitingRename();
  await expire(fixture, "/d", "DELETE");
  assert.ok(fixture.events.some((event) => event.kind === "ttlExpired" && event.path === "/d"));
  await allow();
});

test("a time to live that waited for a rename ends after it", async () => {
  const { fixture, allow } = await waitingRename();
  await expire(fixture, "/d/old", "DELETE_ALLUXIO");
  await allow();
  fixture.world.pass(1000);
  await until(() =>
    fixture.events.some((event) => event.kind === "ttlExpired" && event.path === "/d/old"),
  );
});

test("the blocks of a file that a waiting rename replaces keep their lengths", async () => {
  const { fixture, cachedId, refuse } = await waitingRename();
  const file = fixture.state.view.existing(cachedId);
  assert.ok(file.kind === "file");
  const lengths = blockIdsOf(file).map((id) => fixture.blockNamespace.blockLength(id));
  assert.deepEqual(lengths, [5]);
  await assert.rejects(fixture.fileSystem.getFilePath(root, cachedId), SetAsideError);
  await refuse();
});

for (const path of ["/d", "/d/old", "/stage"])
  test(`${path} does not leave the cluster alone while a rename over a cached file waits`, async () => {
    const { fixture, refuse } = await waitingRename("stage/new");
    const remove = (one: string) =>
      fixture.fileSystem.remove(root, at(one), { isRecursive: true, isAlluxioOnly: true });
    await rejects(remove(path), "FAILED_PRECONDITION", /a rename there waits/);
    await refuse();
    await remove("/other");
  });

for (const how of ["rm", "DELETE", "DELETE_ALLUXIO"] as const)
  test(`the directory that a renamed file has left is kept from ${how} under a new name`, async () => {
    const { fixture, refuse } = await waitingRename("stage/new");
    const { fileSystem, state, ufs } = fixture;
    const moved = fileSystem.rename(root, at("/stage"), at("/done"), { isOverwrite: false });
    await until(() => state.view.walk(at("/done")).missing.length === 0);
    if (how === "rm") {
      const options = { isRecursive: true, isAlluxioOnly: true };
      await rejects(fileSystem.remove(root, at("/done"), options), "FAILED_PRECONDITION");
    } else await expire(fixture, "/done", how);
    ufs.before = () => undefined;
    await refuse();
    await moved;
  });

for (const how of ["rm", "DELETE", "DELETE_ALLUXIO"] as const)
  test(`a second file that is renamed onto the name of the cached one is kept from ${how}`, async () => {
    const { fixture, cachedId, refuseAll } = await waitingRename();
    const { fileSystem, state } = fixture;
    const second = fileSystem.rename(root, at("/d/kept"), at("/d/old"), { isOverwrite: true });
    await until(() => state.view.walk(at("/d/kept")).missing.length > 0);
    if (how === "rm") {
      const options = { isRecursive: false, isAlluxioOnly: true };
      await rejects(fileSystem.remove(root, at("/d/old"), options), "FAILED_PRECONDITION");
    } else await expire(fixture, "/d/old", how);
    await Promise.all([refuseAll(), rejects(second, "PERMISSION_DENIED")]);
    assert.equal(state.view.pathOf(cachedId), "/d/old");
  });
