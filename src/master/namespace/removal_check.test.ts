import assert from "node:assert/strict";
import { readFileSync, rmdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { RockpoolError } from "../../base/common/errors.ts";
import {
  beginAppend,
  COMPLETE,
  createMaster,
  list,
  newFolder,
  rejects,
  root,
} from "../leader/ufs_fixture.ts";
import { SILENT_MS } from "../leader/writes/lease_keeper.ts";
import { at, CREATE_DIRECTORY, CREATE_FILE, NO_CHANGE, STATUS, until } from "./master_fixture.ts";

const HOUR_MS = 3_600_000;

type Fixture = ReturnType<typeof createMaster>;

/** Begins `work`, whose next journal entry waits. @returns lets the entry through */
async function delayedIn({ journal }: Fixture, work: () => void): Promise<() => void> {
  const { propose } = journal;
  return new Promise((resolve) => {
    journal.propose = async (payload) => {
      journal.propose = propose;
      await new Promise<void>((release) => resolve(release));
      return journal.propose(payload);
    };
    work();
  });
}

/** Lets all work run that waits for neither a disk nor a timer. */
const settled = () => new Promise(setImmediate);

async function beginFile({ fileSystem, blockNamespace }: Fixture, ttlMs = -1): Promise<void> {
  const options = { ...CREATE_FILE, ttlMs, ttlAction: "DELETE_ALLUXIO" } as const;
  await fileSystem.createFile(root, at("/d/f"), options);
  await blockNamespace.commitBlock(await fileSystem.newBlockId(root, at("/d/f")), 5);
}

for (const path of ["/d", "/d/f"])
  test(`a file is not completed while ${path} is removed from the cluster alone`, async () => {
    const fixture = createMaster();
    const { fileSystem } = fixture;
    await beginFile(fixture);
    let removal: Promise<void> = Promise.resolve();
    const release = await delayedIn(fixture, () => {
      removal = fileSystem.remove(root, at(path), { isRecursive: true, isAlluxioOnly: true });
    });
    const options = { ...COMPLETE, isAsyncPersist: true };
    const refused = rejects(fileSystem.completeFile(root, at("/d/f"), options), "NOT_FOUND");
    await settled();
    release();
    await Promise.all([removal, refused]);
  });

for (const path of ["/d", "/d/f"])
  for (const winner of ["append", "eviction"])
    test(`of an append and a racing eviction of ${path}, only the earlier ${winner} succeeds`, async () => {
      const fixture = createMaster();
      const { fileSystem, edits } = fixture;
      fixture.put("d/f");
      const { id } = await fileSystem.getStatus(root, at("/d/f"), STATUS);
      const edit = await beginAppend(fixture, id);
      const commit = () => edits.commit(root, edit);
      const evict = () =>
        fileSystem.remove(root, at(path), { isRecursive: true, isAlluxioOnly: true });
      let first: Promise<unknown> = Promise.resolve();
      const release = await delayedIn(fixture, () => {
        first = winner === "append" ? commit() : evict();
      });
      const refused =
        winner === "append"
          ? rejects(evict(), "FAILED_PRECONDITION", /on its way/)
          : rejects(commit(), "NOT_FOUND");
      await settled();
      release();
      await Promise.all([first, refused]);
    });

test("a file with a persist delay is not completed while DELETE_ALLUXIO removes it", async () => {
  const fixture = createMaster();
  await beginFile(fixture, HOUR_MS);
  // It waits until the writer counts as gone.
  const release = await delayedIn(fixture, () => fixture.world.pass(SILENT_MS + HOUR_MS));
  const options = { ...COMPLETE, isAsyncPersist: true, persistWaitMs: HOUR_MS };
  const refused = rejects(fixture.fileSystem.completeFile(root, at("/d/f"), options), "NOT_FOUND");
  await settled();
  release();
  await refused;
});

test("a file that waits for its mount to be writable leaves the cluster only unchecked", async () => {
  const fixture = createMaster();
  const { fileSystem } = fixture;
  const mount = { isReadOnly: false, isShared: false, properties: new Map<string, string>() };
  await fileSystem.mount(root, at("/d"), { ...mount, isRemount: false, ufsUri: newFolder() });
  await beginFile(fixture);
  await fileSystem.completeFile(root, at("/d/f"), { ...COMPLETE, isAsyncPersist: true });
  await fileSystem.updateMount(root, at("/d"), { ...mount, isReadOnly: true });
  const remove = (isUnchecked: boolean) =>
    fileSystem.remove(root, at("/d/f"), { isRecursive: false, isAlluxioOnly: true, isUnchecked });
  await rejects(remove(false), "FAILED_PRECONDITION", /on its way to the under store/);
  assert.deepEqual(await list(fixture, "/d"), ["/d/f"]);
  await remove(true);
  assert.deepEqual(await list(fixture, "/d"), []);
});

test("a file that others put in the place of an empty directory stays when that is removed", async () => {
  const fixture = createMaster();
  const { fileSystem, put, root: folder, events } = fixture;
  for (const name of ["removed", "expired"]) {
    await fileSystem.createDirectory(root, at(`/${name}`), {
      ...CREATE_DIRECTORY,
      isPersisted: true,
    });
    rmdirSync(join(folder, name));
    put(name, "theirs");
  }
  const removal = fileSystem.remove(root, at("/removed"), {
    isRecursive: false,
    isAlluxioOnly: false,
  });
  await rejects(removal, "FAILED_PRECONDITION", /stays in the under store/);
  const ttl = { ttlMs: HOUR_MS, ttlAction: "DELETE" } as const;
  await fileSystem.setAttribute(root, at("/expired"), { ...NO_CHANGE, ...ttl });
  fixture.world.pass(2 * HOUR_MS);
  await until(() => events.some(({ kind }) => kind === "ttlExpired"));
  await until(() => fixture.state.view.intents(0, 10).every(({ row }) => row.refusal !== null));
  assert.deepEqual(await list(fixture, "/"), ["/expired", "/removed"]);
  for (const name of ["removed", "expired"])
    assert.equal(readFileSync(join(folder, name), "utf8"), "theirs");
});

for (const unmounts of [false, true])
  test(`only a master that still leads refuses a tree for unknown files; unmounts: ${unmounts}`, async (t) => {
    const { fileSystem, journal, put } = createMaster();
    await fileSystem.createDirectory(root, at("/d"), { ...CREATE_DIRECTORY, isPersisted: true });
    put("d/f", "of another leader, or external");
    const remove = () =>
      fileSystem.remove(root, at("/d"), { isRecursive: true, isAlluxioOnly: false, unmounts });
    await rejects(remove(), "FAILED_PRECONDITION", /never listed/);
    const deposed = new RockpoolError("UNAVAILABLE", "Another master leads");
    t.mock.method(journal, "readBarrier", () => Promise.reject(deposed));
    await rejects(remove(), "UNAVAILABLE", /Another master leads/);
  });
