/** Renames over persisted files that are made late or repeated, while others use the store. */
import assert from "node:assert/strict";
import { chmodSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { RockpoolError } from "../../../common/errors.ts";
import { FakeHdfs } from "../../../ufs/hdfs/hdfs_fixture.ts";
import { HdfsUnderFileSystem } from "../../../ufs/hdfs/hdfs_ufs.ts";
import { FakeS3 } from "../../../ufs/s3/s3_fixture.ts";
import { S3UnderFileSystem } from "../../../ufs/s3/s3_ufs.ts";
import { pathWithinStore } from "../../../ufs/ufs_uri.ts";
import type { UnderFileSystem } from "../../../ufs/under_file_system.ts";
import { checkRows } from "../../commands/state_fixture.ts";
import { type Command, encodeEntry } from "../../model/command.ts";
import { lastOf } from "../../model/inode_tree.ts";
import {
  at,
  CREATE_FILE,
  createMasterFixture,
  ROOT_USER,
  STATUS,
  until,
} from "../../namespace/master_fixture.ts";
import {
  createMaster,
  list,
  newFolder,
  persistNext,
  rejects,
  root,
  WatchedUfs,
  writeAsync,
} from "../ufs_fixture.ts";

const s3 = new FakeS3();
before(() => s3.start());
after(() => s3.stop());

type Store = { readonly ufs: UnderFileSystem; readonly rootUfsUri: string };

async function bucket(): Promise<Store> {
  s3.reset();
  s3.hasEtagsByKey = true;
  const ufs = new S3UnderFileSystem("/", { ...s3.options, attemptsMax: 1 });
  return { ufs, rootUfsUri: "s3://bucket" };
}

async function folder(): Promise<Store> {
  const rootUfsUri = newFolder();
  return { ufs: new WatchedUfs(rootUfsUri), rootUfsUri };
}

async function hdfs(): Promise<Store> {
  const server = new FakeHdfs();
  after(() => server.stop());
  const options = { nameNodes: [await server.start()], user: "u", uri: "hdfs://fake" };
  return { ufs: new HdfsUnderFileSystem("/", options), rootUfsUri: "hdfs://fake" };
}

/** Files are told apart by their lengths. */
const [OURS, OLD, THIRD, THEIRS] = [1, 2, 3, 4];

/** A master that knows the files `from`, `to` and `third`. */
async function setUp(open: () => Promise<Store>) {
  const { ufs, rootUfsUri } = await open();
  const placeOf = (name: string) => pathWithinStore(`${rootUfsUri}/${name}`);
  const put = async (name: string, lengthBytes: number) => {
    const options = { owner: "", group: "", mode: 0o644, replaces: true };
    const writer = await ufs.create(placeOf(name), options);
    await writer.write(Buffer.alloc(lengthBytes, "x"));
    await writer.commit();
  };
  await put("from", OURS);
  await put("to", OLD);
  await put("third", THIRD);
  const master = createMasterFixture({ ufs, rootUfsUri });
  for (const path of ["/from", "/to", "/third"])
    await master.fileSystem.getStatus(root, at(path), STATUS);
  const { journal } = master;
  return {
    ...{ master, ufs, put, placeOf },
    /** The lengths of `from` and `to` in the store. */
    stored: () =>
      Promise.all(["from", "to"].map(async (n) => (await ufs.status(placeOf(n)))?.lengthBytes)),
    rename: () => master.fileSystem.rename(root, at("/from"), at("/to"), { isOverwrite: true }),
    /** Journals a rename, without the looks and waits of a call. */
    journalRename(path: string, dstPath: string) {
      const names = { path: at(path), dstPath: at(dstPath) };
      const command = { kind: "rename", ...names, isOverwrite: true } as const;
      const entry = { timeMs: 1, operationId: null, principal: ROOT_USER, command };
      return journal.propose(encodeEntry(entry));
    },
    /** Runs `work` before the store's next rename. */
    beforeRename(work: () => Promise<void>) {
      const rename = ufs.rename.bind(ufs);
      ufs.rename = async (...words) => {
        ufs.rename = rename;
        await work();
        return rename(...words);
      };
    },
    /** @returns the number of refused changes */
    async settled({ state } = master) {
      await until(() => state.view.intents(0, 10).every(({ row }) => row.refusal !== null));
      checkRows({ state, store: state.store });
      return state.view.intents(0, 10).length;
    },
  };
}

type Scene = Awaited<ReturnType<typeof setUp>>;

/** Journals the rename, and lets the next leader begin after `meanwhile`. */
async function renameByNextLeader(scene: Scene, meanwhile: () => Promise<unknown>) {
  const { master, ufs } = scene;
  const rename = ufs.rename;
  ufs.rename = () => new Promise(() => {});
  await scene.journalRename("/from", "/to");
  master.journal.lose();
  await meanwhile();
  ufs.rename = rename;
  return master.takeOver();
}

async function checkBothStay({ stored }: Scene, { fileSystem }: Scene["master"]) {
  assert.deepEqual(await stored(), [OURS, THEIRS]);
  const shown = (path: string) => fileSystem.getStatus(root, at(path), STATUS);
  const lengths = [(await shown("/from")).lengthBytes, (await shown("/to")).lengthBytes];
  assert.deepEqual(lengths, [OURS, THEIRS]);
}

for (const [where, open] of Object.entries({ folder, bucket, HDFS: hdfs })) {
  test(`${where}: the next leader renames nothing over what others have written`, async () => {
    const scene = await setUp(open);
    const next = await renameByNextLeader(scene, () => scene.put("to", THEIRS));
    assert.equal(await scene.settled(next), 1);
    await checkBothStay(scene, next);
  });

  test(`${where}: a file that others have removed replaces nothing`, async () => {
    const { ufs, placeOf, rename, settled, stored, master } = await setUp(open);
    await ufs.remove(placeOf("from"), false);
    await rejects(rename(), "FAILED_PRECONDITION", /from is gone from the under store/);
    assert.equal(await settled(), 1);
    assert.deepEqual(await stored(), [undefined, OLD]);
    assert.equal((await master.fileSystem.getStatus(root, at("/to"), STATUS)).lengthBytes, OLD);
  });

  test(`${where}: a rename that waited for its store spares what others have written`, async () => {
    for (const isHanging of [false, true]) {
      const scene = await setUp(open);
      const { world, storeChanges } = scene.master;
      scene.beforeRename(async () => {
        await scene.put("to", THEIRS);
        if (!isHanging) throw new RockpoolError("UNAVAILABLE", "The store is away");
        world.pass(2000);
      });
      const refused = rejects(scene.rename(), "ALREADY_EXISTS");
      if (!isHanging) {
        await until(() => storeChanges.list().length > 0);
        world.pass(100);
      }
      await refused;
      await checkBothStay(scene, scene.master);
      await scene.rename();
      assert.deepEqual(await scene.stored(), [undefined, OURS]);
    }
  });

  test(`${where}: the next leader finishes a rename whose target is as known, gone or ours`, async () => {
    for (const target of ["known", "gone", "ours", "theirs"]) {
      const scene = await setUp(open);
      const { ufs, placeOf } = scene;
      const rename = ufs.rename.bind(ufs);
      const next = await renameByNextLeader(scene, async () => {
        if (target === "gone") await ufs.remove(placeOf("to"), false);
        else if (target !== "known")
          await rename(placeOf("from"), placeOf("to"), { replaces: true });
        if (target === "theirs") await scene.put("to", THEIRS);
      });
      assert.equal(await scene.settled(next), 0, target);
      assert.deepEqual(await scene.stored(), [undefined, target === "theirs" ? THEIRS : OURS]);
    }
  });

  test(`${where}: a late rename replaces the file that an earlier one has moved there`, async () => {
    const scene = await setUp(open);
    scene.beforeRename(async () => {
      await scene.journalRename("/from", "/to");
      scene.master.world.pass(2000);
    });
    await scene.master.fileSystem.rename(root, at("/third"), at("/to"), { isOverwrite: true });
    assert.equal(await scene.settled(), 0);
    assert.deepEqual(await scene.stored(), [undefined, OURS]);
  });

  test(`${where}: a rename that becomes late takes a name that others have freed`, async () => {
    const scene = await setUp(open);
    scene.beforeRename(async () => {
      await scene.ufs.remove(scene.placeOf("to"), false);
      scene.master.world.pass(2000);
    });
    await scene.rename();
    assert.deepEqual(await scene.stored(), [undefined, OURS]);
  });

  test(`${where}: a prompt rename replaces a file that others had rewritten before`, async () => {
    const scene = await setUp(open);
    await scene.put("to", THEIRS);
    await scene.rename();
    assert.deepEqual(await scene.stored(), [undefined, OURS]);
  });
}

test("a repeated rename takes its own copy for done, and spares what others wrote over it", async () => {
  for (const isOverwritten of [false, true]) {
    const scene = await setUp(bucket);
    const { world, storeChanges } = scene.master;
    s3.fates = ["doneAndLost"];
    const renamed = scene.rename();
    await until(() => storeChanges.list().length > 0);
    assert.deepEqual(await scene.stored(), [OURS, OURS]);
    if (isOverwritten) await scene.put("to", THEIRS);
    world.pass(100);
    await (isOverwritten ? rejects(renamed, "ALREADY_EXISTS") : renamed);
    assert.deepEqual(await scene.stored(), isOverwritten ? [OURS, THEIRS] : [undefined, OURS]);
  }
});

test("a rename whose copy has arrived is done, though its answer and its source are lost", async () => {
  const scene = await setUp(async () => {
    const { rootUfsUri } = await bucket();
    return { ufs: new S3UnderFileSystem("/", { ...s3.options, attemptsMax: 2 }), rootUfsUri };
  });
  s3.fates = ["doneAndLost"];
  s3.onAsk = (asked) => {
    if (asked === "PUT to" && s3.fates.length === 0) s3.objects.delete("from");
  };
  await scene.rename();
  assert.deepEqual(await scene.stored(), [undefined, OURS]);
});

test("a rename whose source is gone does not take an old file of its length for its copy", async () => {
  const { fileSystem } = createMasterFixture(await bucket());
  s3.put("from", "new");
  s3.put("to", "old");
  await list({ fileSystem }, "/");
  s3.objects.delete("from");
  const renamed = fileSystem.rename(root, at("/from"), at("/to"), { isOverwrite: true });
  await rejects(renamed, "FAILED_PRECONDITION");
});

test("the copy of a rename replaces nothing that others write while it is on its way", async () => {
  const scene = await setUp(bucket);
  s3.hasEtagsByKey = false; // one copy
  s3.onAsk = (asked) => {
    if (asked === "PUT to") s3.put("to", "y".repeat(THEIRS));
  };
  await rejects(scene.rename(), "ALREADY_EXISTS");
  await checkBothStay(scene, scene.master);
});

test("a repeated rename replaces a file whose mode has changed", async () => {
  const scene = await setUp(folder);
  const next = await renameByNextLeader(scene, async () => chmodSync(scene.placeOf("to"), 0o600));
  assert.equal(await scene.settled(next), 0);
  assert.deepEqual(await scene.stored(), [undefined, OURS]);
});

test("a refused rename that an administrator retries spares what others have written", async () => {
  const scene = await setUp(folder);
  const { journal, storeChanges } = scene.master;
  scene.beforeRename(async () => {
    // With its old name taken, the file keeps the new one.
    const command = { kind: "createFile", path: at("/from"), ...CREATE_FILE } as const;
    await journal.propose(
      encodeEntry({ timeMs: 1, operationId: null, principal: ROOT_USER, command }),
    );
    throw new RockpoolError("PERMISSION_DENIED", "It is read-only");
  });
  await rejects(scene.rename(), "PERMISSION_DENIED");
  await scene.put("to", THEIRS);
  const ids = storeChanges.list().map(({ id }) => id);
  await rejects(storeChanges.settle(ids, true), "ALREADY_EXISTS");
  assert.deepEqual(await scene.stored(), [OURS, THEIRS]);
});

test("a prompt rename over a file asks a folder nothing else", async () => {
  const { put, ufs, root: path, fileSystem } = createMaster();
  for (const name of ["from", "to"]) put(name);
  await list({ fileSystem }, "/");
  ufs.calls.length = 0;
  await fileSystem.rename(root, at("/from"), at("/to"), { isOverwrite: true });
  assert.deepEqual(ufs.calls, [`rename ${path}/from ${path}/to`]);
});

/** Renames `from` over `to` while the store is giving `to` its name. */
async function renameOverArriving(
  fixture: ReturnType<typeof createMaster>,
  meanwhile: () => Promise<void> | void,
) {
  const { ufs, journal, state } = fixture;
  await writeAsync(fixture, "/to", [6]);
  const { id } = lastOf(state.view.walk(at("/to")));
  const { before } = ufs;
  ufs.before = async (call) => {
    if (!call.startsWith("rename")) return;
    ufs.before = before;
    await meanwhile();
    const names = { path: at("/from"), dstPath: at("/to") };
    const command = { kind: "rename", ...names, isOverwrite: true } as const;
    await journal.propose(
      encodeEntry({ timeMs: 1, operationId: null, principal: ROOT_USER, command }),
    );
  };
  await persistNext(fixture, "cached").catch(() => {}); // the tests look at the result
  await until(() => state.view.intents(0, 10).every(({ row }) => row.refusal !== null));
  checkRows({ state, store: state.store });
  return { id, stored: () => readFileSync(join(fixture.root, "to"), "utf8") };
}

async function withSource() {
  const fixture = createMaster();
  fixture.put("from", "ours");
  await list(fixture, "/");
  return fixture;
}

test("a rename replaces a file that is just being persisted", async () => {
  const fixture = await withSource();
  const { id, stored } = await renameOverArriving(fixture, () => {});
  assert.deepEqual([stored(), fixture.state.view.inode(id)], ["ours", null]);
});

test("a refused rename keeps a file that was just being persisted, and lost its name to others", async () => {
  const fixture = await withSource();
  const { id, stored } = await renameOverArriving(fixture, () => fixture.put("to", "of others"));
  assert.deepEqual([stored(), fixture.state.view.pathOf(id)], ["of others", "/to"]);
  assert.deepEqual(await list(fixture, "/"), ["/from", "/to"]);
  assert.equal(fixture.persistQueue.pending(1, null)[0]?.fileId, id);
});

test("a file that got its name just before a rename over it was refused is persisted", async () => {
  const fixture = await withSource();
  fixture.ufs.before = (call) => {
    if (call.includes("/from ")) throw new RockpoolError("PERMISSION_DENIED", "It is held");
  };
  const { id, stored } = await renameOverArriving(fixture, () => {});
  await persistNext(fixture, "cached");
  assert.deepEqual([stored(), fixture.state.view.inode(id)?.persistence], ["cached", "PERSISTED"]);
});

test("a renamed file that the store refused is persisted in place of one that was on its way", async () => {
  const fixture = createMaster();
  let release = () => {};
  const hang = new Promise<void>((resolve) => {
    release = resolve;
  });
  await writeAsync(fixture, "/from", [4]);
  let isHanging = false;
  fixture.ufs.before = async (call) => {
    if (!call.startsWith("rename") || !call.endsWith("/from")) return;
    isHanging = true;
    await hang;
    throw new RockpoolError("RESOURCE_EXHAUSTED", "The quota is exceeded");
  };
  const refused = rejects(persistNext(fixture, "ours"), "RESOURCE_EXHAUSTED");
  await until(() => isHanging);
  const renamed = renameOverArriving(fixture, () => {});
  await until(() => fixture.state.view.walk(at("/from")).missing.length > 0);
  release();
  const [{ stored }] = await Promise.all([renamed, refused]);
  await persistNext(fixture, "ours");
  assert.equal(stored(), "ours");
});

test("a rename takes a file that is persisted while it looks there for none of others", async () => {
  const fixture = await withSource();
  await writeAsync(fixture, "/to", [6]);
  fixture.ufs.before = async (call) => {
    if (!call.endsWith("/to")) return;
    fixture.ufs.before = () => {};
    await persistNext(fixture, "cached");
  };
  await fixture.fileSystem.rename(root, at("/from"), at("/to"), { isOverwrite: true });
  assert.equal(readFileSync(join(fixture.root, "to"), "utf8"), "ours");
});

/** Renames `from` over a cached `to`, which the store refuses after these further changes. */
async function refusedAfter(...commands: readonly Command[]) {
  const fixture = await withSource();
  const { ufs, journal, state } = fixture;
  await writeAsync(fixture, "/to", [6]);
  const { id } = lastOf(state.view.walk(at("/to")));
  ufs.before = async (call) => {
    if (!call.startsWith("rename")) return;
    ufs.before = () => {};
    for (const command of commands)
      await journal.propose(
        encodeEntry({ timeMs: 1, operationId: null, principal: ROOT_USER, command }),
      );
    throw new RockpoolError("PERMISSION_DENIED", "It is held");
  };
  const renamed = fixture.fileSystem.rename(root, at("/from"), at("/to"), { isOverwrite: true });
  await rejects(renamed, "PERMISSION_DENIED");
  await until(() => state.view.intents(0, 10).every(({ row }) => row.refusal !== null));
  checkRows({ state, store: state.store });
  return { fixture, path: state.view.pathOf(id) };
}

const moveOnTo = (dstPath: string) =>
  ({ kind: "rename", path: at("/to"), dstPath: at(dstPath), isOverwrite: false }) as const;
const removalOf = (path: string) =>
  ({ kind: "remove", path: at(path), isRecursive: false, isAlluxioOnly: false }) as const;

test("a refused rename gives a cached file its name back when the renamed one has moved on", async () => {
  for (const name of ["next", "from"]) {
    const { fixture, path } = await refusedAfter(moveOnTo(`/${name}`));
    assert.equal(path, "/to");
    await persistNext(fixture, "cached");
    const stored = [name, "to"].map((one) => readFileSync(join(fixture.root, one), "utf8"));
    assert.deepEqual(stored, ["ours", "cached"]);
  }
  assert.equal((await refusedAfter(moveOnTo("/next"), removalOf("/next"))).path, "/to");
});

test("a refused rename brings no cached file back to a name that was removed or taken since", async () => {
  assert.equal((await refusedAfter(removalOf("/to"))).path, null);
  const creation = { kind: "createFile", path: at("/to"), ...CREATE_FILE } as const;
  assert.equal((await refusedAfter(moveOnTo("/next"), creation)).path, null);
});

test("two files are renamed over a third while the first is getting its name", async () => {
  const master = createMaster();
  const { fileSystem, state } = master;
  master.put("name", "old");
  master.put("second", "second");
  await list(master, "/");
  await writeAsync(master, "/first", [5]);
  const commit = { isHeld: false, isReleased: false };
  master.ufs.before = async (call) => {
    if (!call.startsWith("rename")) return;
    commit.isHeld = true;
    await until(() => commit.isReleased);
  };
  const persisted = persistNext(master, "first");
  await until(() => commit.isHeld);
  const isPending = (count: number) => state.view.intents(0, 9).length === count;
  const first = fileSystem.rename(root, at("/first"), at("/name"), { isOverwrite: true });
  const second = fileSystem.rename(root, at("/second"), at("/name"), { isOverwrite: true });
  await until(() => isPending(3));
  commit.isReleased = true;
  await Promise.all([persisted, first, second]);
  assert.deepEqual(readdirSync(master.root), ["name"]);
  assert.equal(readFileSync(join(master.root, "name"), "utf8"), "second");
});
