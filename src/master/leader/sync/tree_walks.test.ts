/** The requests that lookups, listings and walks cost in a bucket, and that their answers hold. */
import assert from "node:assert/strict";
import { after, before, beforeEach, test } from "node:test";
import { FakeS3 } from "../../../ufs/s3/s3_fixture.ts";
import { S3UnderFileSystem } from "../../../ufs/s3/s3_ufs.ts";
import type { Call, ListOptions } from "../../model/api.ts";
import {
  at,
  createMasterFixture,
  LIST,
  type MasterFixture,
  STATUS,
} from "../../namespace/master_fixture.ts";
import { REMOVE, root } from "../ufs_fixture.ts";
import { STEP_MAX_MS, WINDOW_TTL_MS } from "./tree_walks.ts";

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
  master.world.pass(STEP_MAX_MS + 1);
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
    assert.equal(flatCount, trouble === "refused" ? 2 : 1); // the SDK repeats a lean request
  });
