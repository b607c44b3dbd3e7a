/**
 * What other programs put into a container of Azure stays theirs, against Azurite: blobs that they
 * write after a rename, blobs with the name of a directory, and blobs that they have leased.
 * @module
 */
import assert from "node:assert/strict";
import { text } from "node:stream/consumers";
import { after, before, beforeEach, test } from "node:test";
import type { ContainerClient } from "@azure/storage-blob";
import type { StoreVersion } from "../../src/master/model/store_version.ts";
import { AzureBucket } from "../../src/ufs/azure/azure_bucket.ts";
import { S3UnderFileSystem } from "../../src/ufs/s3/s3_ufs.ts";
import { isVersionOf } from "../../src/ufs/version.ts";
import { ACCOUNT, AzureServer, KEY } from "./azure_server.ts";
import { HeldCalls } from "./held_calls.ts";
import { testSlowChanges } from "./slow_changes.ts";

type Words = Readonly<Record<string, string>>;

const credentials = { kind: "key", key: KEY } as const;
const FOLDER = { hdi_isfolder: "true" };
let server: AzureServer;
let proxy: HeldCalls;
let others: ContainerClient;
let bucket: AzureBucket;
let ufs: S3UnderFileSystem;
let container = "box";
let containers = 0;

before(async () => {
  server = await AzureServer.start();
  proxy = await HeldCalls.start(Number(new URL(server.endpoint).port));
});
after(() => {
  proxy?.stop();
  return server?.stop();
});
beforeEach(async () => {
  const account = { account: ACCOUNT, endpoint: server.endpoint, credentials };
  container = `box${++containers}`;
  others = await server.createContainer(container);
  bucket = new AzureBucket({ ...account, container, uri: `wasb://${container}@${ACCOUNT}` });
  ufs = new S3UnderFileSystem("/", { bucket: container }, { type: "wasb", bucket });
});

testSlowChanges(() => {
  const [uri, endpoint] = [`wasb://${container}@${ACCOUNT}`, `http://${proxy.address}/${ACCOUNT}`];
  const slow = new AzureBucket({ account: ACCOUNT, endpoint, credentials, container, uri });
  const held = new S3UnderFileSystem("/", { bucket: container }, { type: "wasb", bucket: slow });
  return { uri, held, others: ufs, proxy };
}, "byConditionalCopy");

/** A write of another program. */
function put(name: string, bytes: string, metadata: Words = {}) {
  return others.uploadBlockBlob(name, bytes, bytes.length, { metadata });
}

/** Writes a blob anew with the metadata that it has. */
async function rewrite(name: string, bytes: string): Promise<void> {
  await put(name, bytes, (await others.getBlobClient(name).getProperties()).metadata);
}

/** The text of each blob, by its name. Markers of directories have "folder". */
async function blobs(): Promise<Words> {
  const found: Record<string, string> = {};
  for await (const { name } of others.listBlobsFlat()) {
    const { readableStreamBody, metadata } = await others.getBlobClient(name).download();
    assert.ok(readableStreamBody);
    const body = await text(readableStreamBody);
    found[name] = metadata?.["hdi_isfolder"] === "true" ? "folder" : body;
  }
  return found;
}

async function versionAt(path: string): Promise<StoreVersion> {
  const status = await ufs.status(path);
  assert.ok(status !== null);
  return { ufsFingerprint: status.fingerprint, lengthBytes: status.lengthBytes };
}

async function isAt(path: string, known: StoreVersion): Promise<boolean> {
  const reader = await ufs.open(path);
  await reader.close();
  return isVersionOf(known, reader.version);
}

/** Lets another program act once, just after the first note of a directory's rename is written. */
function duringRename(act: () => Promise<unknown>) {
  let acted: Promise<unknown> | null = null;
  let calls = 0;
  const confirm = async () => {
    if (++calls === 1) return;
    acted ??= act();
    await acted;
  };
  return { confirm };
}

test("a moved blob that is written anew with its metadata is another version", async () => {
  await put("c/f", "old");
  const known = await versionAt("/c/f");
  await ufs.rename("/c", "/d");
  await ufs.rename("/d", "/e");
  assert.equal(await isAt("/e/f", known), true);
  await rewrite("e/f", "new");
  assert.equal(await isAt("/e/f", known), false);
  await ufs.rename("/e", "/g");
  assert.equal(await isAt("/g/f", known), false);
});

test("a moved append blob is another version once it has grown", async () => {
  await others.getAppendBlobClient("d/f").create();
  await others.getAppendBlobClient("d/f").appendBlock("old", 3);
  const known = await versionAt("/d/f");
  await ufs.rename("/d", "/e");
  assert.equal(await isAt("/e/f", known), true);
  await others.getAppendBlobClient("e/f").appendBlock("more", 4);
  assert.equal(await isAt("/e/f", known), false);
});

test("a rename tells the new version of a page blob", async () => {
  await others.getPageBlobClient("d/f").create(512);
  const told: string[] = [];
  await ufs.rename("/d", "/e", { onCopiedBelow: (_, { fingerprint }) => told.push(fingerprint) });
  assert.deepEqual(told, [(await ufs.status("/e/f"))?.fingerprint]);
});

test("a moved page blob that is written in place is another version", async () => {
  await others.getPageBlobClient("d/f").create(512);
  const known = await versionAt("/d/f");
  await ufs.rename("/d", "/e");
  await others.getPageBlobClient("e/f").uploadPages("n".repeat(512), 0, 512);
  assert.equal(await isAt("/e/f", known), false);
});

test("the rename of a page blob goes on after it was cut off behind the copy", async () => {
  await others.getPageBlobClient("f").create(512);
  const object = await bucket.head("f");
  assert.ok(object !== null);
  await bucket.copyWhole("f", "g", object, "nothing");
  await ufs.rename("/f", "/g");
  assert.deepEqual(Object.keys(await blobs()), ["g"]);
});

test("the marker of a directory replaces no file, and accepts another marker", async () => {
  await put("file", "theirs");
  await put("folder", "", FOLDER);
  await assert.rejects(bucket.put("file/", new Uint8Array()), { status: "ALREADY_EXISTS" });
  await bucket.put("folder/", new Uint8Array());
  assert.deepEqual(await blobs(), { file: "theirs", folder: "folder" });
});

test("a file that takes the new name of a subdirectory ends the rename, and stays", async () => {
  await put("d/f", "ours");
  await put("d/sub", "", FOLDER);
  const options = duringRename(() => put("e/sub", "theirs"));
  await assert.rejects(ufs.rename("/d", "/e", options), { status: "ALREADY_EXISTS" });
  assert.deepEqual(await blobs(), { "d/f": "ours", "d/sub": "folder", "e/sub": "theirs" });
});

test("a directory that takes the new name of a file ends the rename, and stays", async () => {
  await put("d/f", "ours");
  const options = duringRename(() => put("e/f", "", FOLDER));
  await assert.rejects(ufs.rename("/d", "/e", options), { status: "ALREADY_EXISTS" });
  assert.deepEqual(await blobs(), { "d/f": "ours", "e/f": "folder" });
});

test("a file moves with its directory although a blob has its name and a slash", async () => {
  await put("d/s", "file");
  await put("d/s/", "bytes");
  await put("d/t/", "");
  await ufs.rename("/d", "/e");
  assert.deepEqual(await blobs(), { "d/s/": "bytes", "d/t/": "", "e/s": "file", "e/t": "folder" });
});

test("a marker is a directory whatever the case of its metadata's name", async () => {
  await put("d/s", "", { Hdi_isfolder: "true" });
  await put("d/s/f", "below");
  const listed = await ufs.list("/d");
  assert.deepEqual(
    listed?.map(({ name, isDirectory }) => [name, isDirectory]),
    [["s", true]],
  );
  await ufs.rename("/d", "/e");
  assert.deepEqual(await blobs(), { "e/s": "folder", "e/s/f": "below" });
});

test("a blob moves with metadata whose names differ in an underscore and a digit", async () => {
  await put("f", "bytes", { col1: "a", col_name: "b" });
  await ufs.rename("/f", "/g");
  assert.deepEqual(await blobs(), { g: "bytes" });
});

test("a leased blob is neither copied over the target of a rename nor removed", async () => {
  await put("f", "source");
  await put("g", "target");
  await others.getBlobClient("f").getBlobLeaseClient().acquireLease(-1);
  const refusals = [];
  for (const call of [
    () => ufs.rename("/f", "/g", { replaces: true }),
    () => ufs.rename("/f", "/h"),
    () => ufs.remove("/f", false),
  ])
    refusals.push(await call().catch(({ status }) => status));
  assert.deepEqual(await blobs(), { f: "source", g: "target" });
  assert.deepEqual(refusals, Array(3).fill("PERMISSION_DENIED"));
});
