/** TTLs, persists and dropped renames that meet another state in the store than the known one. */
import assert from "node:assert/strict";
import { renameSync, rmSync } from "node:fs";
import { after, before, beforeEach, test } from "node:test";
import { RockpoolError } from "../../../base/common/errors.ts";
import { FakeS3 } from "../../../ufs/s3/s3_fixture.ts";
import { S3UnderFileSystem } from "../../../ufs/s3/s3_ufs.ts";
import { pathWithinStore } from "../../../ufs/ufs_uri.ts";
import {
  at,
  CREATE_FILE,
  createMasterFixture,
  type MasterFixture,
  NO_CHANGE,
  STATUS,
  until,
} from "../../namespace/master_fixture.ts";
import {
  COMPLETE,
  createMaster,
  ended,
  list,
  movesAside,
  newFolder,
  rejects,
  root,
  type WatchedUfs,
  writeAsync,
} from "../ufs_fixture.ts";

const s3 = new FakeS3();
before(() => s3.start());
after(() => s3.stop());
beforeEach(() => s3.reset());

const TTL_MS = 180_000;
const ONE_FILE = { isRecursive: false, isAlluxioOnly: false };
const BUSY = { status: 503, code: "SlowDown" };
const DENIED = { status: 403, code: "AccessDenied" };
const TO_FREE = { isOverwrite: false };
const tree = (master: MasterFixture) => list(master, "/", { isRecursive: true });
const storedFiles = () => Object.keys(s3.texts).filter((key) => !/^\.|\/$/.test(key));

async function onBucket(...keys: string[]) {
  const ufs = new S3UnderFileSystem("/", { ...s3.options, attemptsMax: 1 });
  const master = createMasterFixture({ ufs, rootUfsUri: "s3://bucket" });
  s3.nowMs = master.world.clock.wallMs();
  for (const key of keys) s3.put(key, "same");
  await tree(master);
  const persist = async () => {
    const [{ fileId, tempUfsPath } = assert.fail()] = master.persistQueue.pending(1, null);
    const writer = await ufs.create(pathWithinStore(tempUfsPath), {
      owner: "",
      group: "",
      mode: 0,
    });
    await writer.write(Buffer.from("same"));
    const ufsFingerprint = (await writer.commit()).fingerprint;
    await master.persistQueue.persisted(fileId, { lengthBytes: 4, ufsFingerprint, tempUfsPath });
  };
  const pass = (ms: number) => {
    s3.nowMs += ms;
    master.world.pass(ms);
  };
  const passMinute = () => pass(60_000);
  const setTtl = (path: string) =>
    master.fileSystem.setAttribute(root, at(path), {
      ...NO_CHANGE,
      ttlMs: TTL_MS,
      ttlAction: "DELETE",
    });
  const expire = async () => {
    pass(TTL_MS);
    await until(() => {
      if (master.storeChanges.pendingCount === 0) pass(1000);
      return master.events.some(({ kind }) => kind === "ttlExpired");
    });
  };
  return { ...master, persist, passMinute, setTtl, expire };
}

for (const origin of ["loaded", "persisted", "renamed", "in a renamed directory"])
  for (const path of ["/d/f", "/d"])
    for (const isRewritten of [true, false])
      test(`the TTL of ${path} ${isRewritten ? "spares an equal rewrite of" : "deletes"} an object that was ${origin}`, async () => {
        const master = await onBucket("d/g", ...(origin === "persisted" ? [] : ["d/f"]));
        if (origin === "persisted") await writeAsync(master, "/d/f", [4]);
        await master.setTtl(path);
        master.passMinute();
        if (origin === "persisted") await master.persist();
        else if (origin !== "loaded") {
          const moved = at(origin === "renamed" ? "/d/f" : "/d");
          await master.fileSystem.rename(root, moved, at("/e"), TO_FREE);
          await master.fileSystem.rename(root, at("/e"), moved, TO_FREE);
        }
        master.passMinute();
        if (isRewritten) s3.put("d/f", "same");
        await master.expire();
        assert.equal(s3.objects.has("d/f"), isRewritten);
        assert.equal(s3.objects.has("d/g"), path !== "/d");
        assert.equal((await tree(master)).includes("/d/f"), isRewritten);
      });

for (const path of ["/d/f", "/d"])
  for (const loadMetadata of ["once", "always"] as const)
    test(`a TTL that ${path} gets after an equal rewrite deletes it (loaded ${loadMetadata})`, async () => {
      const master = await onBucket("d/f");
      master.passMinute();
      s3.put("d/f", "same");
      await list(master, "/d", { loadMetadata });
      await master.setTtl(path);
      await master.expire();
      assert.deepEqual(storedFiles(), []);
    });

test("a TTL deletes a persisted object although the store's clock is ahead", async (t) => {
  const master = await onBucket();
  t.mock.method(Date, "now", master.world.clock.wallMs);
  s3.nowMs += 120_000;
  s3.tellsTime = true;
  await writeAsync(master, "/d/f", [4]);
  await master.persist();
  await master.setTtl("/d");
  await master.expire();
  assert.deepEqual(s3.texts, {});
});

test("a persist does not adopt an equal object that appears during its copy", async () => {
  const master = await onBucket();
  await writeAsync(master, "/f", [4]);
  s3.onAsk = (asked) => (asked === "PUT f" ? s3.put("f", "same") : undefined);
  await master.fileSystem.remove(root, await movesAside(master, "/f", master.persist), ONE_FILE);
  assert.deepEqual(storedFiles(), ["f"]);
});

async function assertNoWriteBelowFile(master: MasterFixture): Promise<void> {
  const synced = { ...root, syncIntervalMs: 0 };
  await assert.rejects(master.fileSystem.createFile(synced, at("/d/e/new"), CREATE_FILE), /a file/);
  assert.deepEqual(await tree(master), ["/d"]);
  assert.equal((await master.fileSystem.getStatus(root, at("/d"), STATUS)).lengthBytes, 6);
}

test("with a sync interval of 0, nothing is written below a folder that a file has replaced", async () => {
  const master = createMaster();
  master.put("d/e/old");
  await tree(master);
  rmSync(`${master.root}/d`, { recursive: true });
  master.put("d", "theirs");
  await assertNoWriteBelowFile(master);
});

test("nor below a bucket's directory that an object has replaced", async () => {
  const master = await onBucket("d/e/old");
  s3.objects.clear();
  s3.put("d", "theirs");
  await assertNoWriteBelowFile(master);
});

/** @returns the number of changes that remain */
async function dropFailing({ storeChanges }: MasterFixture): Promise<number> {
  await until(() => storeChanges.list().length > 0);
  return (
    await storeChanges.settle(
      storeChanges.list().map(({ id }) => id),
      false,
    )
  ).length;
}

test("dropping a half-moved directory completes its rename", async () => {
  const master = await onBucket("d/a", "d/b");
  s3.kept.add("d/a");
  const renamed = master.fileSystem.rename(root, at("/d"), at("/e"), TO_FREE);
  await Promise.all([dropFailing(master), renamed]);
  assert.deepEqual((await tree(master)).sort(), ["/d", "/d/a", "/e", "/e/a", "/e/b"]);
});

test("dropping a half-copied directory leaves nothing at the new name", async () => {
  const master = await onBucket("d/a", "d/b");
  s3.onAsk = (asked) => {
    s3.fates = [asked === "PUT e/b" ? "busy" : "done"];
  };
  const renamed = master.fileSystem.rename(root, at("/d"), at("/e"), TO_FREE);
  await Promise.all([dropFailing(master), assert.rejects(renamed, /dropped/)]);
  assert.deepEqual(storedFiles(), ["d/a", "d/b"]);
});

test("dropping a half-copied directory keeps and shows an equal external object", async () => {
  const master = await onBucket("d/a", "d/b", "d/c");
  s3.gate = ({ method }, { pathname }) =>
    method === "PUT" && /e\/[bc]$/.test(pathname) ? BUSY : null;
  const failed = assert.rejects(master.fileSystem.rename(root, at("/d"), at("/e"), TO_FREE));
  await until(() => master.storeChanges.list().length > 0);
  s3.put("e/b", "same");
  await Promise.all([dropFailing(master), failed]);
  assert.deepEqual(storedFiles(), ["d/a", "d/b", "d/c", "e/b"]);
  assert.ok((await tree(master)).includes("/e/b"));
});

/** Begins to persist /f. The store fails from `request` on, or with `isMade` after it. */
async function persistUntil(request: string, failure: typeof BUSY, isMade = false) {
  const master = await onBucket();
  await writeAsync(master, "/f", [4]);
  s3.gate = () => (s3.asked.slice(0, isMade ? -1 : undefined).includes(request) ? failure : null);
  const persisted = master.persist().catch(() => {});
  await until(() => master.storeChanges.list().length > 0);
  const recover = async () => {
    s3.gate = () => null;
    for (const { id, isRefused } of master.storeChanges.list())
      if (!isRefused) await master.storeChanges.settle([id], true);
    await persisted;
  };
  return { ...master, recover };
}

for (const [what, request, failure] of [
  ["dropped", "PUT f", BUSY],
  ["denied at its copy", "PUT f", DENIED],
  ["denied before its copy", "HEAD f", DENIED],
] as const)
  test(`a persist that is ${what} does not claim an equal external object`, async () => {
    const master = await persistUntil(request, failure);
    const { id } = await master.fileSystem.getStatus(root, at("/f"), STATUS);
    if (what === "dropped") await dropFailing(master);
    s3.put("f", "same");
    await master.recover();
    // Only the copy is repeated, meets that object, and moves the file aside.
    const path = what === "denied at its copy" ? `/.f.conflict-${id}` : "/f";
    assert.equal(master.state.view.pathOf(id), path);
    await master.fileSystem.remove(root, at(path), ONE_FILE);
    assert.deepEqual(storedFiles(), ["f"]);
    assert.equal((await master.fileSystem.getStatus(root, at("/f"), STATUS)).lengthBytes, 4);
  });

test("a persist whose reply is lost waits out denied lookups, and finds its copy", async () => {
  s3.onAsk = (asked) => {
    s3.fates = [asked === "PUT f" ? "doneAndLost" : "done"];
  };
  const master = await persistUntil("PUT f", DENIED, true);
  const { fileSystem, storeChanges } = master;
  await storeChanges.settle(
    storeChanges.list().map(({ id }) => id),
    true,
  );
  await until(() => master.events.filter(({ kind }) => kind === "intentDelayed").length === 2);
  await master.recover();
  assert.equal((await fileSystem.getStatus(root, at("/f"), STATUS)).persistence, "PERSISTED");
  assert.deepEqual(s3.texts, { f: "same" });
});

/** The store makes the next rename, and goes away before it replies. */
function loseAfterRename(ufs: WatchedUfs): void {
  const fail = () => Promise.reject(new RockpoolError("UNAVAILABLE", "The store is away"));
  ufs.rename = async (from, to, options) => {
    await options?.confirm?.();
    renameSync(from, to);
    ufs.before = fail;
    await fail();
  };
}

test("a dropped rename that its store has made is not hidden by the file that it replaced", async () => {
  const master = createMaster();
  const { fileSystem, storeChanges, world, ufs } = master;
  master.put("from", "stored");
  await fileSystem.createFile(root, at("/to"), CREATE_FILE);
  await fileSystem.completeFile(root, at("/to"), COMPLETE);
  loseAfterRename(ufs);
  const failed = assert.rejects(
    fileSystem.rename(root, at("/from"), at("/to"), { isOverwrite: true }),
  );
  await until(() => storeChanges.list().length > 0);
  assert.equal(await ended(world, dropFailing(master)), 1);
  await ended(world, failed);
  ufs.before = () => {};
  await ended(
    world,
    until(() => storeChanges.pendingCount === 0),
  );
  assert.deepEqual(await tree(master), ["/to"]);
  assert.equal((await fileSystem.getStatus(root, at("/to"), STATUS)).lengthBytes, 6);
});

test("a second drop releases a rename in doubt, and a sync shows where its files are", async () => {
  const master = createMaster();
  const { fileSystem, world, ufs } = master;
  master.put("d/f");
  await tree(master);
  loseAfterRename(ufs);
  const failed = assert.rejects(fileSystem.rename(root, at("/d"), at("/e"), TO_FREE));
  await until(() => master.storeChanges.list().length > 0);
  assert.equal(await ended(world, dropFailing(master)), 1);
  assert.equal(await ended(world, dropFailing(master)), 0);
  await ended(world, failed);
  ufs.before = () => {};
  const synced = await list(master, "/", { isRecursive: true, loadMetadata: "always" });
  assert.deepEqual(synced, ["/e", "/e/f"]);
});

test("a store that never returns can be unmounted once its rename is dropped twice", async () => {
  const master = createMaster();
  const { fileSystem, storeChanges, world } = master;
  const ufsUri = newFolder();
  master.put("from");
  renameSync(`${master.root}/from`, `${ufsUri}/from`);
  await fileSystem.mount(root, at("/m"), {
    ufsUri,
    isReadOnly: false,
    isShared: false,
    isRemount: false,
    properties: new Map(),
  });
  loseAfterRename(master.stores.get(ufsUri) ?? assert.fail());
  const failed = assert.rejects(fileSystem.rename(root, at("/m/from"), at("/m/to"), TO_FREE));
  await until(() => storeChanges.list().length > 0);
  await rejects(ended(world, fileSystem.unmount(root, at("/m"))), "UNAVAILABLE");
  await ended(world, Promise.all([dropFailing(master), failed]));
  await assert.rejects(ended(world, fileSystem.unmount(root, at("/m"))), /The store is away/);
  assert.equal(storeChanges.pendingCount, 1);
  assert.equal(await ended(world, dropFailing(master)), 0);
  await ended(world, fileSystem.unmount(root, at("/m")));
  assert.equal(storeChanges.pendingCount, 0);
});
