/**
 * Azure Blob Storage as an under store, against Azurite: the contract of all under stores, files in
 * blocks, directories as Hadoop marks them, and refusals.
 * @module
 */
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import type { ContainerClient } from "@azure/storage-blob";
import { loadConfiguration } from "../../src/base/conf/load.ts";
import { UnderStores } from "../../src/ufs/configured/under_stores.ts";
import type { UnderFileSystem } from "../../src/ufs/under_file_system.ts";
import { testUnderFileSystem } from "../../src/ufs/under_file_system_contract.ts";
import { ACCOUNT, AzureServer, KEY } from "./azure_server.ts";

const OWNER = { owner: "", group: "", mode: 0o640 };
const HOST = `${ACCOUNT}.blob.core.windows.net`;
const URI = `wasbs://box@${HOST}`;
let server: AzureServer;
let others: ContainerClient;

function storesWith(key: string): UnderStores {
  const { configuration } = loadConfiguration({
    kind: "master",
    definitions: [
      `fs.azure.account.key.${HOST}=${key}`,
      `rockpool.underfs.azure.endpoint=${server.endpoint}`,
    ],
    variables: {},
    home: "/nowhere",
  });
  return UnderStores.of(configuration);
}

async function put(ufs: UnderFileSystem, path: string, bytes: Uint8Array): Promise<void> {
  const writer = await ufs.create(path, OWNER);
  await writer.write(bytes);
  await writer.commit();
}

before(async () => {
  server = await AzureServer.start();
  others = await server.createContainer("box");
});
after(() => server?.stop());

let folders = 0;
const create = async () => {
  folders += 1;
  return { ufs: storesWith(KEY).at(URI), root: `/contract-${folders}` };
};
testUnderFileSystem("azure", create, { refused: ["a\\b"] });

test("a large file goes up in blocks, and keeps its former version when it is moved", async () => {
  const ufs = storesWith(KEY).at(URI);
  const bytes = Buffer.alloc(9_000_000, "0123456789");
  await put(ufs, "/large/file", bytes);
  const before = await ufs.status("/large/file");
  await ufs.rename("/large/file", "/large/moved");
  const reader = await ufs.open("/large/moved");
  const back = Buffer.alloc(bytes.length);
  assert.equal(await reader.read(back, 0), bytes.length);
  assert.equal(back.equals(bytes), true);
  assert.equal(reader.version.formerFingerprints.at(-1), before?.fingerprint);
  await reader.close();
});

test("directories that Hadoop has marked are directories", async () => {
  for (const name of ["hadoop", "hadoop/empty"])
    await others.uploadBlockBlob(name, "", 0, { metadata: { hdi_isfolder: "true" } });
  const ufs = storesWith(KEY).at(URI);
  await put(ufs, "/hadoop/empty-not", Buffer.from("x"));
  const children = await ufs.list("/hadoop");
  assert.deepEqual(
    children?.map(({ name, isDirectory }) => [name, isDirectory]),
    [
      ["empty", true],
      ["empty-not", false],
    ],
  );
  assert.equal((await ufs.status("/hadoop/empty"))?.isDirectory, true);
  await assert.rejects(ufs.create("/hadoop/empty", OWNER), { status: "ALREADY_EXISTS" });
  await ufs.rename("/hadoop", "/moved");
  assert.equal((await ufs.status("/moved/empty"))?.isDirectory, true);
  assert.equal(await ufs.remove("/moved", true), true);
  assert.equal(await ufs.status("/moved"), null);
});

test("a wrong key, a missing container and missing credentials are refused with what to do", async () => {
  const wrong = storesWith(Buffer.from("another key").toString("base64")).at(URI);
  await assert.rejects(wrong.list("/"), { status: "PERMISSION_DENIED", remedy: /account\.key/ });
  const missing = storesWith(KEY).at(`wasb://nobox@${HOST}/x`);
  await assert.rejects(missing.list("/x"), { message: /NoSuchBucket/ });
  assert.throws(() => storesWith(KEY).at("wasb://box@other.blob.core.windows.net/"), {
    status: "INVALID_ARGUMENT",
    remedy: /fs\.azure\.account\.key\.other\.blob\.core\.windows\.net/,
  });
});
