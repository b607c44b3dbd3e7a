/**
 * An edge client that reads from workers, with real processes, while others move its file.
 * @module
 */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { finished } from "node:stream/promises";
import { after, before, describe, test } from "node:test";
import { pathToFileURL } from "node:url";
import { FileSystem } from "../../src/client/file_system.ts";
import { LocalCluster } from "./local_cluster.ts";

type EdgeClient = { close(): void; list(path: string): AsyncIterable<{ name: string }> };
/** The built edge package. Its sources need the types of browsers. */
const {
  connect,
  readDirect,
  respond,
  PageCache,
}: {
  connect(options: { masters: readonly string[]; token: string }): EdgeClient;
  readDirect(client: EdgeClient, path: string): AsyncIterable<Uint8Array>;
  respond(client: EdgeClient, request: Request, path: string): Promise<Response>;
  PageCache: new (options: {
    freshMs: number;
  }) => { read(client: EdgeClient, path: string, range?: object): Promise<Uint8Array> };
} = await import(pathToFileURL(resolve("workers-runtime/dist/index.js")).href);

const TOKEN = "the-token-of-ann";
const BLOCK_BYTES = 1 << 20;
const BYTES = randomBytes(2 * BLOCK_BYTES);

describe("reads of edge clients", () => {
  const folder = mkdtempSync(join(tmpdir(), "rockpool-edge-reads-"));
  let cluster: LocalCluster;
  let files: FileSystem;
  let edge: EdgeClient;

  before(async () => {
    writeFileSync(join(folder, "tokens"), `ann read ${TOKEN}\n`);
    writeFileSync(join(folder, "secret"), randomBytes(32).toString("hex"));
    cluster = await LocalCluster.start({
      masters: 1,
      workers: 1,
      definitions: [
        `rockpool.edge.tokens.path=${join(folder, "tokens")}`,
        `rockpool.edge.secret.path=${join(folder, "secret")}`,
      ],
    });
    files = await FileSystem.connect({ masters: cluster.masters });
    edge = connect({
      masters: [`http://localhost:${cluster.node("master", 1).webPort}`],
      token: TOKEN,
    });
  });
  after(async () => {
    edge?.close();
    await files?.close();
    await cluster?.stop();
    rmSync(folder, { recursive: true, force: true });
  });

  /** Reads a new file whose blocks are on no worker. It is changed after the first piece. */
  async function readWhile(path: string, change: () => Promise<unknown>): Promise<Buffer> {
    await files.writeFile(path, BYTES, { writeType: "THROUGH", blockSizeBytes: BLOCK_BYTES });
    const pieces: Uint8Array[] = [];
    for await (const piece of readDirect(edge, path)) if (pieces.push(piece) === 1) await change();
    return Buffer.concat(pieces);
  }

  test("readDirect() gives all of a file that is moved meanwhile", async () => {
    assert.ok(BYTES.equals(await readWhile("/a", () => files.rename("/a", "/b"))));
  });

  test("readDirect() gives all of a file whose name another one has taken", async () => {
    const change = async () => {
      await files.rename("/c", "/d");
      await files.writeFile("/c", randomBytes(BYTES.length));
    };
    assert.ok(BYTES.equals(await readWhile("/c", change)));
  });

  for (const [what, take] of [
    ["a file that is being written", (path: string) => files.createFile(path)],
    ["a private file", (path: string) => files.writeFile(path, BYTES, { mode: 0o600 })],
  ] as const)
    test(`readDirect() gives all of a file whose name ${what} has taken`, async () => {
      const path = `/${what}`;
      const change = async () => {
        await files.rename(path, `${path}.1`);
        await take(path);
      };
      assert.ok(BYTES.equals(await readWhile(path, change)));
    });

  test("readDirect() does not follow a file to where the user may not look", async () => {
    await files.createDirectory("/closed", { mode: 0o700 });
    const read = readWhile("/e", () => files.rename("/e", "/closed/e"));
    await assert.rejects(read, { message: /^(?!.*closed).*"?\/e"? does not exist/ });
  });

  test("a file that is being written, or a directory, is not taken for an empty file", async () => {
    const cache = new PageCache({ freshMs: 60_000 });
    const out = await files.createFile("/growing");
    for (const path of ["/growing", "/"])
      await assert.rejects(cache.read(edge, path), { status: "FAILED_PRECONDITION" });
    for (const init of [{ method: "HEAD" }, { headers: { range: "bytes=0-" } }]) {
      const response = await respond(edge, new Request("http://localhost/", init), "/growing");
      assert.equal(response.status, 404);
    }
    await finished(out.end("whole"));
    assert.equal(Buffer.from(await cache.read(edge, "/growing")).toString(), "whole");
  });

  /** A file that no worker holds, and that others have rewritten in the under store. */
  async function rewritten(path: string, old = "old"): Promise<string> {
    await files.writeFile(path, old, { writeType: "THROUGH" });
    writeFileSync((await files.getStatus(path)).ufsPath, "new and longer");
    return path;
  }

  test("a read of a file that was changed in its under store fails with ABORTED", async () => {
    const pieces = readDirect(edge, await rewritten("/direct"))[Symbol.asyncIterator]();
    await assert.rejects(pieces.next(), { status: "ABORTED" });
  });

  test("PageCache gives the new version of a file that was changed in its under store", async () => {
    const bytes = await new PageCache({ freshMs: 60_000 }).read(edge, await rewritten("/paged"));
    assert.equal(Buffer.from(bytes).toString(), "new and longer");
  });

  test("an empty file that has grown in its under store is not taken for empty", async () => {
    const bytes = await new PageCache({ freshMs: 0 }).read(edge, await rewritten("/grown", ""));
    assert.equal(Buffer.from(bytes).toString(), "new and longer");
    const request = new Request("http://localhost/", { headers: { range: "bytes=0-2" } });
    const response = await respond(edge, request, await rewritten("/ranged", ""));
    assert.equal(await response.text(), "new");
  });

  test("HEAD of an empty file needs no right to read it", async () => {
    await files.writeFile("/private", "", { writeType: "THROUGH", mode: 0o600 });
    const request = new Request("http://localhost/", { method: "HEAD" });
    assert.equal((await respond(edge, request, "/private")).status, 200);
  });

  test("list() fails when something else takes the name of its directory", async () => {
    const stored = join((await files.getStatus("/")).ufsPath, "many");
    mkdirSync(stored);
    for (let at = 0; at < 1001; at++) writeFileSync(join(stored, `m${at}`), "");
    const countWhile = async (change: () => Promise<unknown>) => {
      let count = 0;
      for await (const _ of edge.list("/many")) if (++count === 1) await change();
      return count;
    };
    assert.equal(await countWhile(() => files.writeFile("/many/z", "")), 1002);
    for (const written of ["/many/a", "/many"]) {
      const replace = async () => {
        await files.rename("/many", "/former");
        await files.writeFile(written, "", { writeType: "MUST_CACHE" });
      };
      await assert.rejects(countWhile(replace), { status: "ABORTED" });
      await files.delete("/many", { isRecursive: true });
      await files.rename("/former", "/many");
    }
  });

  test("PageCache does not read a range that is none as another one", async () => {
    const cache = new PageCache({ freshMs: 0 });
    await files.writeFile("/digits", "0123456789");
    for (const value of [-3, Number.NaN, 1.5, "2"])
      for (const range of [{ offset: value }, { length: value }])
        await assert.rejects(cache.read(edge, "/digits", range), { status: "INVALID_ARGUMENT" });
    assert.equal((await cache.read(edge, "/digits", { offset: 2, length: Infinity })).length, 8);
  });
});
