/** Deletes and overwrites that find a version in the store which nobody has seen. */
import assert from "node:assert/strict";
import { existsSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { RockpoolError } from "../../../base/common/errors.ts";
import { READ } from "../../model/permissions.ts";
import { at, CREATE_FILE, LIST, STATUS } from "../../namespace/master_fixture.ts";
import { COMPLETE, createMaster, list, REMOVE, rejects, root } from "../ufs_fixture.ts";

type Master = ReturnType<typeof createMaster>;

const UNSHOWN = /\/d\/f was changed in the under store after it was read or listed here/;
const MINUTE_MS = 60_000;

const stat = ({ fileSystem }: Master) => fileSystem.getStatus(root, at("/d/f"), STATUS);
const read = ({ fileSystem }: Master) =>
  fileSystem.getStatus(root, at("/d/f"), { ...STATUS, accessBits: READ });
const sync = ({ fileSystem }: Master) =>
  fileSystem.getStatus({ ...root, syncIntervalMs: 0 }, at("/d/f"), STATUS);
const stored = (master: Master) => readFileSync(join(master.root, "d/f"), "utf8");

const CHANGES = {
  delete: ({ fileSystem }: Master) => fileSystem.remove(root, at("/d/f"), REMOVE),
  "delete of a tree": ({ fileSystem }: Master) => fileSystem.remove(root, at("/d"), REMOVE),
  overwrite: ({ fileSystem }: Master) =>
    fileSystem.createFile(root, at("/d/f"), {
      ...CREATE_FILE,
      isOverwrite: true,
      placement: "shadow",
    }),
  "rename over it": ({ fileSystem }: Master) =>
    fileSystem.rename(root, at("/other"), at("/d/f"), { isOverwrite: true }),
};

async function replacedAfter(look: (master: Master) => Promise<unknown>, text = "old") {
  const master = createMaster();
  master.put("d/f", text);
  master.put("other", "other");
  await look(master);
  master.put("d/f", "the newer version");
  return master;
}

for (const [name, change] of Object.entries(CHANGES)) {
  for (const [how, look] of Object.entries({ read, listed: (one: Master) => list(one, "/d") }))
    test(`a ${name} fails once for a file that was ${how}, and then replaced in the store`, async () => {
      const master = await replacedAfter(look);
      await rejects(change(master), "FAILED_PRECONDITION", UNSHOWN);
      assert.equal(stored(master), "the newer version");
      await change(master);
    });

  test(`a ${name} also fails if a sync has found the new version before`, async () => {
    const master = await replacedAfter(read);
    await sync(master);
    await rejects(change(master), "FAILED_PRECONDITION", UNSHOWN);
    await change(master);
  });

  test(`a ${name} succeeds at once if nobody has read the old version`, async () => {
    const master = await replacedAfter(stat);
    await sync(master);
    await change(master);
  });

  test(`a ${name} succeeds at once if the old version was read over a minute ago`, async () => {
    const master = await replacedAfter(read);
    master.world.pass(MINUTE_MS);
    await sync(master);
    await change(master);
  });

  test(`a ${name} succeeds at once if the new version was read`, async () => {
    const master = await replacedAfter(read);
    await sync(master);
    await read(master);
    await change(master);
  });
}

test("a listing protects no file that was written after it", async () => {
  const master = await replacedAfter((one) => list(one, "/d"));
  const { fileSystem } = master;
  master.world.pass(1);
  const { id, ufsPath } = await fileSystem.createFile(root, at("/d/new"), {
    ...CREATE_FILE,
    isThrough: true,
  });
  writeFileSync(ufsPath, "ours");
  const stored = { ...COMPLETE, ufsLengthBytes: 4 };
  await fileSystem.completeFile({ ...root, writtenFileId: id }, at("/d/new"), stored);
  master.put("d/new", "of others");
  await fileSystem.remove({ ...root, syncIntervalMs: 0 }, at("/d/new"), REMOVE);
  assert.ok(!existsSync(join(master.root, "d/new")));
});

test("only a listing that returns the new version shows it", async () => {
  const master = await replacedAfter(read);
  master.put("d/a");
  await list(master, "/d", { loadMetadata: "always", isShown: false });
  const page = { ...LIST, offset: { kind: "start" }, batchSize: 1, prefix: "" } as const;
  await master.fileSystem.listStatusPartial(root, at("/d"), page);
  await rejects(CHANGES.delete(master), "FAILED_PRECONDITION", UNSHOWN);
  master.put("d/f", "a third version");
  await list(master, "/d", { loadMetadata: "always" });
  await CHANGES.delete(master);
});

test("a retry of the refused call is refused, too", async () => {
  const { fileSystem } = await replacedAfter(read);
  const remove = (low: bigint) =>
    fileSystem.remove({ ...root, operationId: { high: 1n, low } }, at("/d/f"), REMOVE);
  await rejects(remove(1n), "FAILED_PRECONDITION", UNSHOWN);
  await rejects(remove(1n), "FAILED_PRECONDITION", UNSHOWN);
  await remove(2n);
});

test("a sync between an external delete and create ends no protection", async () => {
  const master = await replacedAfter(read);
  rmSync(join(master.root, "d/f"));
  await rejects(sync(master), "NOT_FOUND");
  master.put("d/f", "made again");
  await sync(master);
  await rejects(CHANGES.overwrite(master), "FAILED_PRECONDITION", UNSHOWN);
});

test("the status of an empty file shows its content", async () => {
  const master = await replacedAfter(stat, "");
  await rejects(CHANGES.overwrite(master), "FAILED_PRECONDITION", UNSHOWN);
});

test("a new leader takes the files of the one before as shown", async () => {
  const master = await replacedAfter(stat);
  master.journal.lose();
  master.journal.gain();
  await rejects(CHANGES.delete(master), "FAILED_PRECONDITION", UNSHOWN);
});

test("an unchecked removal takes whatever is there", async () => {
  const master = await replacedAfter(read);
  await sync(master);
  await master.fileSystem.remove(root, at("/d"), { ...REMOVE, isUnchecked: true });
  assert.ok(!existsSync(join(master.root, "d")));
});

test("a listing for an engine asks the store, and others use the cache", async () => {
  const master = await replacedAfter((one) => list(one, "/d"));
  const lengthAt = async (path: string, listsCurrent: boolean) => {
    const options = { isRecursive: false, loadMetadata: "once" } as const;
    const listing = master.fileSystem.listStatus({ ...root, listsCurrent }, at(path), options);
    return (await Array.fromAsync(listing)).flat()[0]?.lengthBytes;
  };
  assert.equal(await lengthAt("/d", false), 3);
  master.world.pass(1);
  assert.equal(await lengthAt("/d", true), 17);
  master.put("d/f", "third");
  master.world.pass(1);
  assert.equal(await lengthAt("/d/f", true), 5);
});

test("while the store is away, a listing answers for a new name", async () => {
  const master = await replacedAfter((one) => list(one, "/d"));
  master.ufs.before = () => {
    throw new RockpoolError("UNAVAILABLE", "The store is away");
  };
  const call = { ...root, syncIntervalMs: MINUTE_MS };
  await master.fileSystem.createFile(call, at("/d/new"), CREATE_FILE);
  assert.ok(master.ufs.calls.at(-1)?.endsWith("/d/new"), "the store was asked");
});

test("no delete goes through a link of the store, and the link itself can be removed", async () => {
  const master = createMaster();
  master.put("d/f", "weights");
  master.put("d/sub/g");
  symlinkSync("d", join(master.root, "latest"));
  await list(master, "/latest", { isRecursive: true });
  for (const path of ["/latest/f", "/latest/sub"])
    await rejects(master.fileSystem.remove(root, at(path), REMOVE), "PERMISSION_DENIED", /link/);
  await master.fileSystem.remove(root, at("/latest"), REMOVE);
  assert.ok(!existsSync(join(master.root, "latest")));
  assert.equal(stored(master), "weights");
  assert.ok(existsSync(join(master.root, "d/sub/g")));
});

test("a program that falls back on another change fails there, too", async () => {
  const master = await replacedAfter(read);
  const open = { ...STATUS, isOverwrite: true };
  const overwrite = () =>
    master.fileSystem.getStatus({ ...root, syncIntervalMs: 0 }, at("/d/f"), open);
  await rejects(overwrite(), "FAILED_PRECONDITION", UNSHOWN);
  await rejects(CHANGES.delete(master), "FAILED_PRECONDITION", UNSHOWN);
  await rejects(CHANGES["rename over it"](master), "FAILED_PRECONDITION", UNSHOWN);
  await overwrite();
});

test("a rename ends no protection", async () => {
  const master = await replacedAfter(read);
  await master.fileSystem.rename(root, at("/d/f"), at("/backup"), { isOverwrite: false });
  const remove = () => master.fileSystem.remove(root, at("/backup"), REMOVE);
  await rejects(remove(), "FAILED_PRECONDITION", /backup was changed in the under store/);
  await remove();
});

for (const [passedMs, isRefused] of [
  [2 * MINUTE_MS - 1000, true],
  [2 * MINUTE_MS + 1000, false],
] as const)
  test(`a lease may be read until it ends, so ${passedMs} ms later a delete ${isRefused ? "fails" : "succeeds"}`, async () => {
    const watch = { sessionId: 1n, durationMs: MINUTE_MS };
    const master = await replacedAfter(({ fileSystem }) =>
      fileSystem.leaseDirectory(root, at("/d"), { watch, startAfter: "", purpose: "listing" }),
    );
    master.world.pass(passedMs);
    await sync(master);
    if (isRefused) await rejects(CHANGES.delete(master), "FAILED_PRECONDITION", UNSHOWN);
    await CHANGES.delete(master);
    assert.ok(!existsSync(join(master.root, "d/f")));
  });
