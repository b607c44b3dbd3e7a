/** Renames over persisted files that are made late or repeated, while others use the store. */
import assert from "node:assert/strict";
import { chmodSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { RockpoolError } from "../../../base/common/errors.ts";
import { FakeHdfs } from "../../../ufs/hdfs/hdfs_fixture.ts";
import { HdfsUnderFileSystem } from "../../../ufs/hdfs/hdfs_ufs.ts";
import { FakeS3 } from "../../../ufs/s3/s3_fixture.ts";
import { S3UnderFileSystem } from "../../../ufs/s3/s3_ufs.ts";
import { pathWithinStore } from "../../../ufs/ufs_uri.ts";
import type { UnderFileSystem } from "../../../ufs/under_file_system.ts";
import { checkRows } from "../../commands/state_fixture.ts";
import { encodeEntry } from "../../model/command.ts";
import {
  at,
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
  const shown = (path: string) =>
    fileSystem.getStatus({ ...root, syncIntervalMs: 0 }, at(path), STATUS);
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
    assert.equal(await settled(), 0);
    assert.deepEqual(await stored(), [undefined, OLD]);
    assert.equal((await master.fileSystem.getStatus(root, at("/to"), STATUS)).lengthBytes, OLD);
  });

  test(`${where}: a rename that waited for its store spares what others have written`, async () => {
    const scene = await setUp(open);
    const { world, storeChanges } = scene.master;
    scene.beforeRename(async () => {
      await scene.put("to", THEIRS);
      throw new RockpoolError("UNAVAILABLE", "The store is away");
    });
    const refused = rejects(scene.rename(), "ALREADY_EXISTS");
    await until(() => storeChanges.list().length > 0);
    world.pass(100);
    await refused;
    await checkBothStay(scene, scene.master);
    await scene.rename();
    assert.deepEqual(await scene.stored(), [undefined, OURS]);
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

test("two files are renamed over a third while the first is getting its name", async () => {
  const master = createMaster();
  const { fileSystem } = master;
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
  const first = fileSystem.rename(root, at("/first"), at("/name"), { isOverwrite: true });
  const second = fileSystem.rename(root, at("/second"), at("/name"), { isOverwrite: true });
  commit.isReleased = true;
  await Promise.all([persisted, first, second]);
  assert.deepEqual(readdirSync(master.root), ["name"]);
  assert.equal(readFileSync(join(master.root, "name"), "utf8"), "second");
});
