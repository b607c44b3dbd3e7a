/** Renames in stores of objects, which copy and may give copies other etags. */
import assert from "node:assert/strict";
import { after, before, beforeEach, test } from "node:test";
import { RockpoolError } from "../../../base/common/errors.ts";
import { FakeS3 } from "../../../ufs/s3/s3_fixture.ts";
import { S3UnderFileSystem } from "../../../ufs/s3/s3_ufs.ts";
import { decodeEntry } from "../../model/command.ts";
import {
  at,
  CREATE_FILE,
  createMasterFixture,
  NO_CHANGE,
  STATUS,
  until,
} from "../../namespace/master_fixture.ts";
import { COMPLETE, list, movesAside, root, writeAsync } from "../ufs_fixture.ts";

const s3 = new FakeS3();
before(() => s3.start());
after(() => s3.stop());
beforeEach(() => s3.reset());

function createMaster() {
  const ufs = new S3UnderFileSystem("/", { ...s3.options, attemptsMax: 1 });
  return createMasterFixture({ ufs, rootUfsUri: "s3://bucket" });
}

test("files in a renamed directory stay the same ones when they have other etags there", async () => {
  s3.hasEtagsByKey = true;
  const names = ["/d/f", "/d/sub/g"];
  for (const name of names) s3.put(name.slice(1), `bytes of ${name}`);
  const master = createMaster();
  const { fileSystem } = master;
  await list(master, "/", { isRecursive: true });
  const before = new Map<string, bigint>();
  for (const name of names) {
    await fileSystem.setAttribute(root, at(name), { ...NO_CHANGE, ttlMs: 1e9 });
    before.set(name, (await fileSystem.getStatus(root, at(name), STATUS)).id);
  }
  await fileSystem.rename(root, at("/d"), at("/e"), { isOverwrite: false });
  const always = { isRecursive: true, loadMetadata: "always" } as const;
  for (const round of [1, 2]) {
    s3.asked = [];
    assert.deepEqual(await list(master, "/e", always), ["/e/f", "/e/sub", "/e/sub/g"]);
    const looks = s3.asked.filter((asked) => asked === "HEAD e/f").length;
    assert.equal(looks, 0, `the new etag is known in round ${round}`);
  }
  for (const name of names) {
    const moved = at(name.replace("/d/", "/e/"));
    const file = await fileSystem.getStatus(root, moved, { ...STATUS, loadMetadata: "always" });
    assert.deepEqual([file.id, file.ttlMs], [before.get(name), 1e9]);
  }
  // One that was written since is another file, even if it has the same length.
  s3.put("e/f", "BYTES OF /d/f");
  await list(master, "/e", always);
  assert.equal((await fileSystem.getStatus(root, at("/e/f"), STATUS)).ttlMs, -1);
});

/** The file /d/f, which has a TTL, and gets another etag from each move. */
async function withMovable() {
  s3.hasEtagsByKey = true;
  s3.put("d/f", "bytes");
  const { fileSystem, journal, world, events } = createMaster();
  await fileSystem.setAttribute(root, at("/d/f"), { ...NO_CHANGE, ttlMs: 1e9 });
  const move = (from: string, to: string) =>
    fileSystem.rename(root, at(from), at(to), { isOverwrite: false });
  const isKept = async (path: string) =>
    (await fileSystem.getStatus(root, at(path), { ...STATUS, loadMetadata: "always" })).ttlMs > 0;
  const idOf = async (path: string) => (await fileSystem.getStatus(root, at(path), STATUS)).id;
  return { journal, world, events, move, isKept, idOf };
}

test("a rewrite right after a directory's move is noticed, though it keeps length and metadata", async () => {
  const { move, isKept } = await withMovable();
  await move("/d", "/e");
  s3.objects.set("e/f", {
    ...(s3.objects.get("e/f") ?? assert.fail()),
    bytes: Buffer.from("BYTES"),
  });
  assert.equal(await isKept("/e/f"), false);
});

test("a file keeps its attributes through many moves whose copies tell no former etags", async () => {
  const { move, isKept } = await withMovable();
  s3.keepsMetadata = false;
  for (let n = 0; n < 9; n++) await move(n === 0 ? "/d" : `/d${n}`, `/d${n + 1}`);
  assert.equal(await isKept("/d9/f"), true);
});

test("a copy whose etag has missed the journal keeps its attributes, and is fetched once more", async () => {
  const { journal, world, move, isKept, idOf } = await withMovable();
  const formerId = await idOf("/d/f");
  const propose = journal.propose.bind(journal);
  let isLost = false;
  journal.propose = async (payload) => {
    if (decodeEntry(payload).command.kind !== "filesCopied") return propose(payload);
    isLost = true;
    throw new RockpoolError("RESOURCE_EXHAUSTED", "The journal is busy");
  };
  const moved = move("/d", "/e");
  await until(() => isLost);
  world.pass(1000);
  await moved;
  assert.equal(await isKept("/e/f"), true);
  const id = await idOf("/e/f");
  assert.notEqual(id, formerId);
  await isKept("/e/f");
  assert.equal(await idOf("/e/f"), id);
});

test("so is a copy that others rewrite, with its metadata, before its rename is repeated", async () => {
  const { world, events, move, isKept, idOf } = await withMovable();
  const formerId = await idOf("/d/f");
  s3.put("d/g", "moves");
  s3.kept.add("d/f");
  const moved = move("/d", "/e");
  await until(() => events.some(({ kind }) => kind.startsWith("intent")));
  const copy = s3.objects.get("e/f") ?? assert.fail();
  s3.objects.set("e/f", { ...copy, bytes: Buffer.from("BYTES") });
  s3.kept.clear();
  world.pass(1000);
  await moved;
  assert.equal(await isKept("/e/f"), true);
  assert.notEqual(await idOf("/e/f"), formerId);
});

test("a renamed file that others had written in the store counts as changed", async () => {
  const always = { ...STATUS, loadMetadata: "always" } as const;
  for (const hasEtagsByKey of [false, true]) {
    s3.reset();
    s3.hasEtagsByKey = hasEtagsByKey;
    s3.put("latest", "version 1");
    s3.put("same", "version 1");
    const { fileSystem } = createMaster();
    const { id } = await fileSystem.getStatus(root, at("/latest"), STATUS);
    const same = await fileSystem.getStatus(root, at("/same"), STATUS);
    s3.put("latest", "version 2");
    await fileSystem.rename(root, at("/latest"), at("/best"), { isOverwrite: false });
    await fileSystem.rename(root, at("/same"), at("/kept"), { isOverwrite: false });
    assert.notEqual((await fileSystem.getStatus(root, at("/best"), always)).id, id);
    assert.equal((await fileSystem.getStatus(root, at("/kept"), always)).id, same.id);
  }
});

test("a renamed file of which only the time is known stays the same one", async () => {
  const { fileSystem } = createMaster();
  await fileSystem.createFile(root, at("/dated"), CREATE_FILE);
  s3.put("dated", "bytes");
  const known = { ufsLengthBytes: 5, contentHash: "~0-5" };
  await fileSystem.completeFile(root, at("/dated"), { ...COMPLETE, ...known });
  const { id } = await fileSystem.getStatus(root, at("/dated"), STATUS);
  s3.nowMs = 60_000;
  await fileSystem.rename(root, at("/dated"), at("/moved"), { isOverwrite: false });
  const always = { ...STATUS, loadMetadata: "always" } as const;
  assert.equal((await fileSystem.getStatus(root, at("/moved"), always)).id, id);
});

test("a directory that is half moved is not taken back, whatever the store says next", async () => {
  for (const key of ["d/a", "d/b"]) s3.put(key, key);
  const master = createMaster();
  await list(master, "/", { isRecursive: true });
  s3.kept.add("d/a");
  const renamed = master.fileSystem.rename(root, at("/d"), at("/e"), { isOverwrite: false });
  const count = (wanted: string) => master.events.filter(({ kind }) => kind === wanted).length;
  await until(() => count("intentDelayed") + count("intentRefused") === 1);
  s3.put("e", "theirs"); // a file where the directory is to be
  master.world.pass(100);
  await until(() => count("intentDelayed") + count("intentRefused") === 2);
  assert.equal(count("intentRefused"), 0);
  assert.match(master.storeChanges.list()[0]?.reason ?? "", /e exists in the under store/);
  s3.objects.delete("e");
  s3.kept.clear();
  master.world.pass(1000);
  await renamed;
  assert.deepEqual(s3.texts, { "e/a": "d/a", "e/b": "d/b" });
});

test("an object that has grown under the same etag counts as changed", async () => {
  s3.etag = "kept";
  const master = createMaster();
  const { fileSystem } = master;
  s3.put("f", "old");
  await list(master, "/");
  s3.put("f", "grown");
  await list(master, "/", { loadMetadata: "always" });
  assert.equal((await fileSystem.getStatus(root, at("/f"), STATUS)).lengthBytes, 5);
});

test("a file is not persisted as an object of others that has its bytes", async () => {
  const master = createMaster();
  await writeAsync(master, "/f", [4]);
  const [{ fileId, tempUfsPath } = assert.fail()] = master.persistQueue.pending(1, null);
  for (const key of ["f", tempUfsPath.replace("s3://bucket/", "")]) s3.put(key, "same");
  s3.etag = "same";
  const report = { lengthBytes: 4, ufsFingerprint: "same", tempUfsPath };
  const aside = await movesAside(master, "/f", () => master.persistQueue.persisted(fileId, report));
  const { persistence } = await master.fileSystem.getStatus(root, aside, STATUS);
  assert.equal(persistence, "TO_BE_PERSISTED");
});

test("a directory whose files the store has and does not list is not renamed", async () => {
  s3.put("d/f", "bytes");
  const master = createMaster();
  await list(master, "/", { isRecursive: true });
  s3.removedCount = Infinity;
  const renamed = master.fileSystem.rename(root, at("/d"), at("/e"), { isOverwrite: false });
  await assert.rejects(renamed, { status: "FAILED_PRECONDITION", message: /does not list it/ });
  assert.deepEqual(master.state.view.walk(at("/d/f")).missing, []);
});
