import assert from "node:assert/strict";
import { utimesSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { LIST_BATCH } from "../../../common/limits.ts";
import { at, CREATE_FILE, LIST, NO_CHANGE, STATUS, until } from "../../namespace/master_fixture.ts";
import { COMPLETE, createMaster, newFolder, root } from "../ufs_fixture.ts";
import { RunningListings } from "./running_listings.ts";

const ENDED = { ttlMs: 1, ttlAction: "DELETE_ALLUXIO" } as const;
const FIRST = Array.from({ length: LIST_BATCH }, (_, n) => `/d/a${String(n).padStart(5, "0")}`);

/** Begins a recursive listing of /d, and stops before the path whose time to live then ends. */
async function stoppedBefore(ending: string, { isBeingReplaced = false } = {}) {
  const master = createMaster();
  const { fileSystem, world, events } = master;
  for (const path of [...FIRST, "/d/sub/f", "/d/z", "/other"]) master.put(path);
  for (const path of [ending, "/other"]) utimesSync(join(master.root, path), 1, 1);
  await fileSystem.createFile(root, at("/d/zz-cached"), { ...CREATE_FILE, ...ENDED });
  await fileSystem.completeFile(root, at("/d/zz-cached"), COMPLETE);
  const batches = fileSystem.listStatus(root, at("/d"), { ...LIST, isRecursive: true });
  const listing = batches[Symbol.asyncIterator]();
  const paths = ((await listing.next()).value ?? []).map(({ path }: { path: string }) => path);
  if (isBeingReplaced) {
    const options = { ...CREATE_FILE, isOverwrite: true, isAsyncPersist: true };
    await fileSystem.createFile(root, at(ending), options);
  }
  for (const path of [ending, "/other"])
    await fileSystem.setAttribute(root, at(path), { ...NO_CHANGE, ...ENDED });
  const expired = () => events.flatMap((one) => (one.kind === "ttlExpired" ? one.path : []));
  const untilExpired = (path: string) =>
    until(() => {
      world.pass(1000);
      return expired().includes(at(path));
    });
  await untilExpired("/other");
  return { listing, paths, expired, untilExpired };
}

for (const ending of ["/d/z", "/d/sub"])
  test(`DELETE_ALLUXIO of ${ending} waits for a listing of its directory`, async () => {
    const { listing, paths, expired, untilExpired } = await stoppedBefore(ending);
    for await (const batch of { [Symbol.asyncIterator]: () => listing })
      paths.push(...batch.map(({ path }) => path));
    assert.deepEqual(paths.slice(LIST_BATCH), ["/d/sub", "/d/sub/f", "/d/z"]);
    assert.deepEqual(expired().toSorted(), ["/d/zz-cached", "/other"]);
    await untilExpired(ending);
  });

test("DELETE_ALLUXIO of an unfinished new version waits for a listing, too", async () => {
  const stopped = await stoppedBefore("/d/z", { isBeingReplaced: true });
  const { listing, paths, untilExpired } = stopped;
  for await (const batch of { [Symbol.asyncIterator]: () => listing })
    paths.push(...batch.map(({ path }) => path));
  assert.deepEqual(paths.slice(LIST_BATCH), ["/d/sub", "/d/sub/f", "/d/z"]);
  await untilExpired("/d/z");
});

test("a listing that is given up holds nothing back", async () => {
  const { listing, expired, untilExpired } = await stoppedBefore("/d/z");
  assert.equal(expired().includes(at("/d/z")), false);
  await listing.return?.(undefined);
  await untilExpired("/d/z");
});

test("a time to live that waits for a listing is refused once", async () => {
  const master = createMaster();
  const { fileSystem, world, events } = master;
  for (const path of [...FIRST, "/d/sub/f"]) master.put(path);
  utimesSync(join(master.root, "d/sub"), 1, 1);
  const mount = { isRemount: false, isReadOnly: false, isShared: false, properties: new Map() };
  await fileSystem.mount(root, at("/d/sub/mounted"), { ...mount, ufsUri: newFolder() });
  const listing = fileSystem.listStatus(root, at("/d"), LIST)[Symbol.asyncIterator]();
  await listing.next();
  await fileSystem.setAttribute(root, at("/d/sub"), { ...NO_CHANGE, ...ENDED });
  const passRounds = async () => {
    for (let round = 0; round < 20; round++) {
      world.pass(1000);
      await new Promise(setImmediate);
    }
  };
  await passRounds();
  await listing.return?.(undefined);
  await passRounds();
  assert.equal(events.filter(({ kind }) => kind === "ttlRefused").length, 1);
});

test("a listing waits for a removal that is on its way, until it leaves the directory", async () => {
  const master = createMaster();
  master.put("d/f");
  await master.fileSystem.getStatus(root, at("/d/f"), STATUS);
  const [, directory, inode] = master.state.view.walk(at("/d/f")).inodes;
  assert.ok(directory !== undefined && inode !== undefined);
  const listings = new RunningListings();
  const steps: string[] = [];
  const remove = () =>
    listings.spare([{ path: at("/d/f"), inode }], async () => {
      await new Promise(setImmediate);
      steps.push("removed");
    });
  const listing = listings.begin();
  await Promise.all([remove(), listing.enter(directory.id, () => void steps.push("prepared"))]);
  await remove();
  assert.deepEqual(steps, ["removed", "prepared"]);
  listing.leave(directory.id);
  await remove();
  assert.equal(steps.length, 3);
});

test("a recursive page goes on in a directory that is not loaded", async () => {
  const master = createMaster();
  for (const path of ["a/b/c/1", "a/b/c/2", "a/b/d", "a/e", "f"]) master.put(path);
  const offset = { kind: "afterName", name: "a/b/c/1" } as const;
  const options = { ...LIST, isRecursive: true, offset, batchSize: 10, prefix: "" };
  const { fileInfos } = await master.fileSystem.listStatusPartial(root, at("/"), options);
  assert.deepEqual(
    fileInfos.map(({ path }) => path),
    ["/a/b/c/2", "/a/b/d", "/a/e", "/f"],
  );
});
