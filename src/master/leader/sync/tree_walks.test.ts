/** The requests that lookups, listings and walks cost in a bucket, and that their answers hold. */
import assert from "node:assert/strict";
import { after, before, beforeEach, test } from "node:test";
import { SMALL_FILE_BYTES, WALK_STEP_MS } from "../../../base/common/limits.ts";
import { deferred, yieldToEvents } from "../../../base/world/waiting.ts";
import { FakeS3 } from "../../../ufs/s3/s3_fixture.ts";
import { S3UnderFileSystem } from "../../../ufs/s3/s3_ufs.ts";
import type { Call, ListOptions } from "../../model/api.ts";
import type { DirectoryInode } from "../../model/inode.ts";
import {
  at,
  createMasterFixture,
  LIST,
  type MasterFixture,
  STATUS,
} from "../../namespace/master_fixture.ts";
import { ended, REMOVE, root } from "../ufs_fixture.ts";
import { WINDOW_TTL_MS } from "./tree_walks.ts";

const s3 = new FakeS3();
before(() => s3.start());
after(() => s3.stop());
beforeEach(() => s3.reset());

const range = (count: number) => Array.from({ length: count }, (_, index) => index);

const newClient = (): Call => ({ ...root, client: { leftMs: null } });
const walker = newClient();

async function list(
  { fileSystem }: MasterFixture,
  path: string,
  options: Partial<ListOptions> = {},
  call = walker,
) {
  const paths: string[] = [];
  for await (const batch of fileSystem.listStatus(call, at(path), { ...LIST, ...options }))
    paths.push(...batch.map((info) => info.path));
  return paths;
}

/** A master of a bucket with the files /t/dN/fM. */
function createMaster(folderCount: number, fileCount: number) {
  s3.pageKeysMax = 1000;
  for (const folder of range(folderCount))
    for (const file of range(fileCount)) s3.put(`t/d${folder}/f${file}`, "x");
  const ufs = new S3UnderFileSystem("/", { ...s3.options, attemptsMax: 1 });
  return createMasterFixture({ ufs, rootUfsUri: "s3://bucket" });
}

/** A master in the middle of a walk: it has listed ahead up to /t/d19. */
async function walkingMaster() {
  const master = createMaster(20, 1);
  for (const path of ["/t", "/t/d0", "/t/d1", "/t/d10", "/t/d11"]) await list(master, path);
  s3.asked = [];
  assert.deepEqual(await list(master, "/t/d12"), ["/t/d12/f0"]);
  assert.deepEqual(s3.asked, []);
  return master;
}

test("a recursive listing of 300 folders with 3,000 files takes at most 10 requests", async () => {
  const master = createMaster(300, 10);
  for (const loadMetadata of ["once", "always"] as const) {
    s3.asked = [];
    assert.equal((await list(master, "/t", { isRecursive: true, loadMetadata })).length, 3300);
    assert.ok(s3.asked.length <= 10, `${loadMetadata}: ${s3.asked.length}`);
  }
});

test("a client that walks 300 folders one by one causes at most 40 requests", async () => {
  const master = createMaster(300, 10);
  for (const path of await list(master, "/t")) assert.equal((await list(master, path)).length, 10);
  assert.ok(s3.asked.length <= 40, String(s3.asked.length));
});

test("the lookup of a cold file takes one request, and none after a listing", async () => {
  const master = createMaster(2, 1);
  await list(master, "/t");
  await list(master, "/t/d1");
  s3.asked = [];
  for (const path of ["/t/d0/f0", "/t/d1/f0"])
    await master.fileSystem.getStatus(root, at(path), { ...STATUS, accessBits: 4 });
  assert.deepEqual(s3.asked, ["HEAD t/d0/f0"]);
});

test("a forced recursive listing shows what others have added and removed", async () => {
  const master = createMaster(2, 1);
  await list(master, "/t", { isRecursive: true });
  s3.objects.delete("t/d0/f0");
  s3.put("t/d1/new/f", "x");
  const found = await list(master, "/t", { isRecursive: true, loadMetadata: "always" });
  assert.deepEqual(found, ["/t/d1", "/t/d1/f0", "/t/d1/new", "/t/d1/new/f"]);
});

test("a window does not bring back a file that was removed since", async () => {
  const master = await walkingMaster();
  s3.put("t/d13/", "");
  await master.fileSystem.remove(root, at("/t/d13/f0"), REMOVE);
  assert.deepEqual(await list(master, "/t/d13"), []);
});

test("a window does not remove, revert or hide a file that was seen since", async () => {
  const master = await walkingMaster();
  const statusOf = (path: string) => master.fileSystem.getStatus(root, at(path), STATUS);
  for (const key of ["t/d13/new", "t/d14/f0", "t/d15/new"]) s3.put(key, "newer");
  await statusOf("/t/d13/new");
  const { id } = await statusOf("/t/d14/f0");
  await master.fileSystem.remove(root, at("/t/d15/new"), { ...REMOVE, isAlluxioOnly: true });
  assert.deepEqual(await list(master, "/t/d13"), ["/t/d13/f0", "/t/d13/new"]);
  assert.deepEqual(await list(master, "/t/d15"), ["/t/d15/f0", "/t/d15/new"]);
  await list(master, "/t/d14");
  assert.equal((await statusOf("/t/d14/f0")).id, id);
});

test("calls that want current answers, and those after a pause, use no earlier window", async () => {
  const master = await walkingMaster();
  for (const folder of [13, 14, 15, 16]) s3.put(`t/d${folder}/new`, "x");
  assert.equal((await list(master, "/t/d13", { loadMetadata: "always" })).length, 2);
  assert.equal((await list(master, "/t/d14", { isRecursive: true })).length, 2);
  const call = { ...walker, syncIntervalMs: WINDOW_TTL_MS - 1 };
  assert.equal((await list(master, "/t/d15", {}, call)).length, 2);
  master.world.pass(WALK_STEP_MS + 1);
  assert.equal((await list(master, "/t/d16")).length, 2);
});

test("the window of one client does not answer another", async () => {
  const master = await walkingMaster();
  s3.put("t/d13/new", "x");
  assert.deepEqual(await list(master, "/t/d13", {}, newClient()), ["/t/d13/f0", "/t/d13/new"]);
});

for (const trouble of ["refused", "slow"])
  test(`a walk makes no more flat listings after a ${trouble} one`, async () => {
    const master = createMaster(5, 1);
    let flatCount = 0;
    s3.gate = (_, { searchParams }) => {
      if (searchParams.get("max-keys") !== "1000" || searchParams.has("delimiter")) return null;
      flatCount += 1;
      if (trouble === "refused") return { status: 403, code: "AccessDenied" };
      master.world.pass(WINDOW_TTL_MS + 1);
      return null;
    };
    assert.equal((await list(master, "/t", { isRecursive: true })).length, 10);
    assert.equal(flatCount, trouble === "refused" ? 2 : 1); // the SDK repeats a direct request
  });

/** A walk that has leased /t/d13 ahead, which no other request has touched. */
async function leasingMaster() {
  const master = await walkingMaster();
  await master.sessions.open(root, { sessionId: 1n, label: "host", timeoutMs: 600_000 });
  const watch = { sessionId: 1n, durationMs: 600_000 };
  const options = { watch, startAfter: "", purpose: "ahead" } as const;
  const leaseAhead = (path: string, call = walker) =>
    master.fileSystem.leaseDirectory(call, at(path), options);
  const { children, isListed, aheadMs = 0 } = await leaseAhead("/t/d13");
  assert.deepEqual([children.length, isListed, s3.asked], [1, false, []]);
  assert.ok(aheadMs > 0 && aheadMs <= WINDOW_TTL_MS, `${aheadMs} ms`);
  const report = (call = walker) => master.fileSystem.reportListed(call, at("/t/d13"));
  return { master, leaseAhead, report };
}

test("a directory that was leased ahead is listed once the walk reports it", async () => {
  const { master, report } = await leasingMaster();
  await report();
  assert.deepEqual(await list(master, "/t/d13", {}, newClient()), ["/t/d13/f0"]);
  assert.deepEqual(s3.asked, []);
});

for (const report of ["no", "a late", "another client's"])
  test(`after ${report} report, such a directory gets its first listing from the store`, async () => {
    const { master, ...walk } = await leasingMaster();
    if (report === "a late") master.world.pass(WINDOW_TTL_MS + 1);
    if (report !== "no") await walk.report(report === "a late" ? walker : newClient());
    assert.deepEqual(s3.asked, []);
    s3.objects.delete("t/d13/f0");
    s3.put("t/d13/new", "x");
    assert.deepEqual(await list(master, "/t/d13", {}, newClient()), ["/t/d13/new"]);
  });

test("a tree that was only leased ahead is not deleted until it is listed", async () => {
  const { master, report } = await leasingMaster();
  const remove = () => master.fileSystem.remove(root, at("/t/d13"), REMOVE);
  await assert.rejects(ended(master.world, remove()), /not in sync/);
  assert.ok(s3.objects.has("t/d13/f0"));
  await report();
  await remove();
  assert.ok(!s3.objects.has("t/d13/f0"));
});

test("a report hides no file that was unloaded since", async () => {
  const { master, report } = await leasingMaster();
  await master.fileSystem.remove(root, at("/t/d13/f0"), { ...REMOVE, isAlluxioOnly: true });
  await report();
  assert.deepEqual(await list(master, "/t/d13"), ["/t/d13/f0"]);
});

test("a listing that meets a lease ahead does not take that for its own", async () => {
  const { master, leaseAhead } = await leasingMaster();
  s3.put("t/d14/new", "x");
  const [, found] = await Promise.all([leaseAhead("/t/d14"), list(master, "/t/d14", {}, root)]);
  assert.deepEqual(found, ["/t/d14/f0", "/t/d14/new"]);
});

test("without a window, a lease ahead is refused, and asks no store", async () => {
  const { leaseAhead } = await leasingMaster();
  for (const call of [newClient(), { ...walker, syncIntervalMs: WINDOW_TTL_MS - 1 }])
    assert.equal((await leaseAhead("/t/d14", call)).rights, undefined);
  assert.deepEqual(s3.asked, []);
});

test("the lookup of a directory beside another one sends both its requests at once", async () => {
  const { fileSystem } = createMaster(2, 1);
  await fileSystem.getStatus(root, at("/t/d0"), STATUS);
  const { promise, resolve } = deferred();
  s3.gate = ({ method }) => {
    if (method !== "HEAD") resolve();
    return promise.then(() => null);
  };
  assert.equal((await fileSystem.getStatus(root, at("/t/d1"), STATUS)).isDirectory, true);
});

test("each level of a new path takes one round trip, and its file no listing", async () => {
  const { fileSystem } = createMaster(0, 0);
  for (const key of ["x", "a/b/c/f", "a/b/c/g", "z/f"]) s3.put(key, "x");
  for (const path of ["/x", "/z", "/a"]) await fileSystem.getStatus(root, at(path), STATUS);
  // A HEAD of a directory is answered only once its listing has arrived, too.
  const listed = new Map(["a/b/", "a/b/c/"].map((prefix) => [prefix, deferred()]));
  s3.gate = async ({ method }, { pathname, searchParams }) => {
    if (method === "HEAD") await listed.get(`${pathname.replace("/bucket/", "")}/`)?.promise;
    else listed.get(searchParams.get("prefix") ?? "")?.resolve();
    return null;
  };
  s3.asked = [];
  await fileSystem.getStatus(root, at("/a/b/c/f"), STATUS);
  assert.equal(s3.asked.length, 5);
  s3.asked = [];
  await fileSystem.getStatus(root, at("/z/f"), STATUS);
  assert.deepEqual(s3.asked, ["HEAD z/f"]);
});

for (const [kind, lengthBytes, lookupCount] of [
  ["small", 1, 20],
  ["large", SMALL_FILE_BYTES + 1, 6],
] as const)
  test(`of 20 ${kind} files in a directory that was never listed, ${lookupCount} are looked up`, async () => {
    const master = createMaster(0, 0);
    for (const file of range(20)) s3.put(`t/f${file}`, "x".repeat(lengthBytes));
    const call = { ...root, syncIntervalMs: 60_000 };
    const directory = () => master.state.view.walk(at("/t")).inodes.at(-1) as DirectoryInode;
    for (const file of range(20)) {
      await master.fileSystem.getStatus(call, at(`/t/f${file}`), STATUS);
      if (kind === "large" && file === 5) while (!directory().isListed) await yieldToEvents();
    }
    assert.equal(s3.asked.filter((one) => one.startsWith("HEAD t/f")).length, lookupCount);
    assert.equal(directory().isListed, kind === "large");
    // Nobody has been shown the listing that saved the lookups.
    if (kind === "small") return;
    assert.equal(s3.asked.length, 2 + lookupCount + 2); // the directory's lookup, and one listing
    await assert.rejects(
      ended(master.world, master.fileSystem.remove(root, at("/t"), REMOVE)),
      /not in sync/,
    );
    for (const file of range(20))
      await master.fileSystem.getStatus(call, at(`/t/f${file}`), { ...STATUS, accessBits: 4 });
    await master.fileSystem.remove(root, at("/t"), REMOVE);
  });

test("a directory that is larger than its lookups have paid for loads only when it is listed", async () => {
  const master = createMaster(0, 0);
  for (const file of range(1300)) s3.put(`t/f${file}`, "x".repeat(file < 6 ? 2 << 20 : 1));
  const call = { ...root, syncIntervalMs: 60_000 };
  const lookUp = (file: number) => master.fileSystem.getStatus(call, at(`/t/f${file}`), STATUS);
  for (const file of range(5)) await lookUp(file);
  const [begun, released] = [deferred(), deferred()];
  s3.gate = ({ method }) => {
    if (method === "HEAD") return null;
    begun.resolve();
    return released.promise.then(() => null);
  };
  await Promise.all([lookUp(5), begun.promise]);
  const listing = list(master, "/t", {}, call);
  await yieldToEvents();
  released.resolve();
  assert.equal((await listing).length, 1300);
});
