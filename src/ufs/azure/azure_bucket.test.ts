/** What the emulator of Azure does not have: real directories, empty pages, and slow copies. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";
import { after, before, beforeEach, test } from "node:test";
import { S3UnderFileSystem } from "../s3/s3_ufs.ts";
import { isFinal } from "../store_error.ts";
import { AzureBucket } from "./azure_bucket.ts";

type Blob = {
  readonly bytes: Buffer;
  readonly etag: string;
  readonly notes: Readonly<Record<string, string>>;
  readonly copyStatus: string;
};

const FOLDER = { "x-ms-meta-hdi_isfolder": "true" };
const blobs = new Map<string, Blob>();
let copyStatus = "success";
let count = 0;
/** Whether directories say that they belong to a hierarchical namespace. */
let isHierarchical = false;
let changes = 0;
/** Name of a blob that nobody may write. */
let closed = "";
/** The answer to each removal and copy; null: they are carried out. */
let refusal: readonly [status: number, code: string] | null = null;

function store(name: string, blob: Partial<Blob> = {}): void {
  const bytes = Buffer.from(blob.notes === FOLDER ? "" : name);
  const plain = { bytes, notes: {}, copyStatus: "success" };
  blobs.set(name, { ...plain, ...blob, etag: `e${++count}` });
}

/** A flat listing, whose first page is empty. */
function listing(query: URLSearchParams): string {
  if (!query.has("marker"))
    return "<EnumerationResults><Blobs/><NextMarker>1</NextMarker></EnumerationResults>";
  const names = [...blobs.keys()].filter((name) => name.startsWith(query.get("prefix") ?? ""));
  const rows = names.sort().map((name) => {
    const { bytes, etag, notes, copyStatus: state } = blobs.get(name) as Blob; // a key of the map
    const rows = Object.entries(notes).map(([note, value]) => {
      const key = note.replace("x-ms-meta-", "");
      return `<${key}>${value}</${key}>`;
    });
    return `<Blob><Name>${name.replaceAll("&", "&amp;")}</Name><Properties><Content-Length>${bytes.length}</Content-Length>
      <Etag>${etag}</Etag><CopyStatus>${state}</CopyStatus></Properties>
      <Metadata>${rows.join("")}</Metadata></Blob>`;
  });
  return `<EnumerationResults><Blobs>${rows.join("")}</Blobs><NextMarker/></EnumerationResults>`;
}

/** The Data Lake service's rename. */
function renamePath(headers: IncomingMessage["headers"], to: string): typeof refusal {
  const source = new URL(String(headers["x-ms-rename-source"]), "http://host");
  const from = decodeURIComponent(source.pathname).replace("/box/", "");
  if (source.search !== "?sig=x") return [403, "AuthenticationFailed"];
  if (headers["x-ms-source-if-match"] !== `"${blobs.get(from)?.etag}"`)
    return [412, "SourceConditionNotMet"];
  if (blobs.has(to) && headers["if-none-match"] === "*") return [409, "PathAlreadyExists"];
  if (to.includes("/") && !blobs.has(to.replace(/\/[^/]*$/, "")))
    return [404, "RenameDestinationParentPathNotFound"];
  for (const [name, blob] of [...blobs].filter(([one]) => `${one}/`.startsWith(`${from}/`))) {
    blobs.delete(name);
    blobs.set(to + name.slice(from.length), blob);
  }
  return null;
}

async function take(request: IncomingMessage, response: ServerResponse): Promise<void> {
  const { method, headers } = request;
  const { pathname, searchParams } = new URL(request.url ?? "", "http://host");
  const name = decodeURIComponent(pathname).replace(/^\/box\/?/, "");
  const body = await buffer(request);
  const found = blobs.get(name);
  const refuse = (status: number, code: string) =>
    response.writeHead(status, { "x-ms-error-code": code }).end();
  response.setHeader("x-ms-request-id", "1");
  if (isHierarchical && found?.notes["x-ms-meta-hdi_isfolder"])
    response.setHeader("x-ms-resource-type", "directory");
  if (method === "PUT" || method === "DELETE") changes += 1;
  if (searchParams.get("sig") !== "x") return void refuse(403, "AuthenticationFailed");
  if (name === "") response.setHeader("content-type", "application/xml").end(listing(searchParams));
  else if (refusal !== null && method !== "GET" && method !== "HEAD") refuse(...refusal);
  else if (method === "PUT" && name === closed) refuse(403, "AuthorizationPermissionMismatch");
  else if (headers["x-ms-rename-source"] !== undefined) {
    const refused = renamePath(headers, name);
    if (refused === null) response.writeHead(201).end();
    else refuse(...refused);
  } else if (method === "PUT") {
    if (found !== undefined && headers["if-none-match"] === "*")
      return void refuse(409, "BlobAlreadyExists");
    const notes = Object.entries(headers).filter(([key]) => key.startsWith("x-ms-meta-"));
    const source = headers["x-ms-copy-source"]?.toString();
    const from = source && blobs.get(new URL(source).pathname.replace("/box/", ""));
    const isCopied = from && copyStatus === "success";
    const bytes = from ? (isCopied ? from.bytes : Buffer.alloc(0)) : body;
    store(name, { bytes, notes: Object.fromEntries(notes) as Blob["notes"], copyStatus });
    const status = isCopied ? "success" : "pending";
    response
      .writeHead(from ? 202 : 201, from ? { "x-ms-copy-id": "c", "x-ms-copy-status": status } : {})
      .end();
  } else if (found === undefined) refuse(404, "BlobNotFound");
  else if (method === "DELETE") {
    if ([...blobs.keys()].some((other) => other.startsWith(`${name}/`)))
      return void refuse(409, "DirectoryIsNotEmpty");
    blobs.delete(name);
    response.writeHead(202).end();
  } else {
    const { bytes, etag, notes } = found;
    const copy = { "x-ms-copy-id": "c", "x-ms-copy-status": found.copyStatus };
    response.writeHead(200, { etag, "content-length": bytes.length, ...notes, ...copy });
    response.end(method === "HEAD" ? undefined : bytes);
  }
}

const server = createServer((request, response) => void take(request, response));
before(async () => {
  await once(server.listen(0, "127.0.0.1"), "listening");
});
beforeEach(() => {
  blobs.clear();
  copyStatus = "success";
  closed = "";
  refusal = null;
  isHierarchical = false;
  changes = 0;
  for (const name of ["d", "d/sub", "d/sub/deep"]) store(name, { notes: FOLDER });
  for (const name of ["d/a", "d/sub/b", "d/sub/deep/c"]) store(name);
});
after(() => {
  server.closeAllConnections();
  server.close();
});

function open(): AzureBucket {
  const { port } = server.address() as AddressInfo; // it listens on TCP
  return new AzureBucket({
    ...{ uri: "abfs://box@pond", container: "box", account: "pond" },
    endpoint: `http://127.0.0.1:${port}`,
    credentials: { kind: "sas", token: "sig=x" },
  });
}
const ufs = () => new S3UnderFileSystem("/", { bucket: "box" }, { type: "abfs", bucket: open() });

test("real directories are renamed and removed with all that is in them", async () => {
  await ufs().rename("/d", "/e");
  const moved = ["e", "e/a", "e/sub", "e/sub/b", "e/sub/deep", "e/sub/deep/c"];
  assert.deepEqual([...blobs.keys()].sort(), moved);
  assert.equal(blobs.get("e/sub/deep/c")?.bytes.toString(), "d/sub/deep/c");
  assert.equal(await ufs().remove("/e", true), true);
  assert.deepEqual([...blobs.keys()], []);
});

test("a directory whose rename is refused midway keeps its name, and nothing has the new one", async () => {
  const before = [...blobs.keys()].sort();
  closed = "e/sub/deep/c";
  await assert.rejects(ufs().rename("/d", "/e"), { status: "PERMISSION_DENIED" });
  assert.deepEqual([...blobs.keys()].sort(), before);
});

test("a blob that a policy, a lock or the archive holds is refused for good, and others are not", async () => {
  const failures = async () => {
    const calls = [ufs().remove("/d/a", false), ufs().rename("/d/a", "/d/z")];
    const ended = await Promise.allSettled(calls);
    return ended.map((one) => one.status === "rejected" && isFinal(one.reason));
  };
  for (const code of ["BlobImmutableDueToPolicy", "BlobImmutableDueToLegalHold", "BlobArchived"]) {
    refusal = [409, code];
    assert.deepEqual(await failures(), [true, true], code);
  }
  refusal = [412, "LeaseIdMissing"];
  assert.deepEqual(await failures(), [true, true]);
  refusal = [409, "PendingCopyOperation"];
  assert.deepEqual(await failures(), [false, false]);
  assert.ok(blobs.has("d/a"));
});

test("a blob under a legal hold or a policy is not copied over the target of a rename", async () => {
  const until = (year: number) => ({
    "x-ms-immutability-policy-until-date": new Date(Date.UTC(year, 0)).toUTCString(),
  });
  const rename = () => ufs().rename("/d/a", "/d/sub/b", { replaces: true });
  for (const notes of [{ "x-ms-legal-hold": "true" }, until(2999)]) {
    store("d/a", { notes });
    await assert.rejects(rename(), { status: "PERMISSION_DENIED", message: /is held by/ });
    assert.equal(blobs.get("d/sub/b")?.bytes.toString(), "d/sub/b");
  }
  store("d/a", { notes: { "x-ms-legal-hold": "false", ...until(2001) } });
  await rename();
  assert.equal(blobs.get("d/sub/b")?.bytes.toString(), "d/a");
});

test("a real directory that is not empty stays", async () => {
  await open().remove("d/sub/");
  await open().removeMany(["d/", "d/a", "d/sub/"].map((key) => ({ key, etag: null })));
  assert.deepEqual([...blobs.keys()].sort(), [
    "d",
    "d/sub",
    "d/sub/b",
    "d/sub/deep",
    "d/sub/deep/c",
  ]);
});

test("a copy that fails leaves nothing, and one under way is not taken for a file", async () => {
  copyStatus = "failed";
  await assert.rejects(ufs().rename("/d/a", "/copy"), { message: /copy .*: failed/ });
  assert.equal(blobs.has("copy"), false);
  assert.equal(blobs.has("d/a"), true);
  store("copy", { copyStatus: "pending" });
  await assert.rejects(ufs().rename("/d/a", "/copy"), { status: "UNAVAILABLE" });
  assert.equal(blobs.has("d/a"), true);
});

test("a listing leaves out copies without bytes, and removes what is left of those that failed", async () => {
  const ours = { "x-ms-meta-rockpool_former_etags": "e1" };
  const empty = Buffer.alloc(0);
  store("x/pending", { bytes: empty, notes: ours, copyStatus: "pending" });
  store("x/failed", { bytes: empty, notes: ours, copyStatus: "failed" });
  store("x/of-others", { bytes: empty, copyStatus: "failed" });
  store("x/whole", { notes: ours });
  const names = async () => (await ufs().list("/x"))?.map(({ name }) => name);
  assert.deepEqual(await names(), ["of-others", "whole"]);
  assert.deepEqual(
    [...blobs.keys()].filter((name) => name.startsWith("x/")),
    ["x/pending", "x/of-others", "x/whole"],
  );
});

test("a file stays when its copy vanishes before it is whole", async () => {
  copyStatus = "pending";
  const rename = assert.rejects(ufs().rename("/d/a", "/copy"), { status: "UNAVAILABLE" });
  while (!blobs.has("copy")) await new Promise((resolve) => setImmediate(resolve));
  blobs.delete("copy");
  await rename;
  assert.equal(blobs.has("d/a"), true);
});

test("a hierarchical namespace renames a directory by one request, and recreates nothing", async () => {
  isHierarchical = true;
  const [directory, file] = [blobs.get("d/sub"), blobs.get("d/a")];
  const odd = "é ?#%41+'";
  await ufs().rename("/d", `/${odd}`);
  assert.equal(changes, 1);
  await ufs().rename(`/${odd}`, "/new/e");
  assert.equal(blobs.get("new/e/sub"), directory);
  assert.equal(blobs.get("new/e/a"), file);
});

test("an atomic rename neither replaces nor moves a directory that others have just made", async () => {
  isHierarchical = true;
  const rename = (made: string) =>
    open().renameDirectory("d", "e", () => store(made, { notes: FOLDER }));
  await assert.rejects(rename("d"), { status: "UNAVAILABLE" });
  await assert.rejects(rename("e"), { status: "ALREADY_EXISTS" });
  assert.ok(blobs.has("d/a"));
});

test("the SDK retries no write: a creation is sent once, and each other attempt is confirmed", async () => {
  refusal = [500, "InternalError"];
  await assert.rejects(open().putNew("f", Buffer.from("x"), "maker"), { status: "UNAVAILABLE" });
  assert.equal(changes, 1);
  let confirmations = 0;
  const put = open().put("f", Buffer.from("x"), () => void confirmations++);
  await assert.rejects(put, { status: "UNAVAILABLE" });
  assert.deepEqual([changes - 1, confirmations], [4, 4]);
});

test("a listing keeps names that look like numbers, end in spaces or are full of entities", async () => {
  const names = ["007", "1e3 ", ...Array.from({ length: 998 }, (_, at) => `a&b&c&${at}`)].sort();
  blobs.clear();
  for (const name of names) store(name);
  assert.deepEqual(
    (await ufs().list("/"))?.map(({ name }) => name),
    names,
  );
});
