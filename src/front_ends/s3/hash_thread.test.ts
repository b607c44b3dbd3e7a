import assert from "node:assert/strict";
import { createHash, randomBytes } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { pathToFileURL } from "node:url";
import { build } from "esbuild";
import { Body } from "./body.ts";
import { HashThread } from "./hash_thread.ts";

const root = mkdtempSync(join(tmpdir(), "rockpool-hashes-"));
after(() => rmSync(root, { recursive: true, force: true }));

/** The thread, started as in production. */
async function hashThread(): Promise<HashThread> {
  const outfile = join(root, "hash_thread.mjs");
  await build({
    entryPoints: ["src/hash_thread_main.ts"],
    outfile,
    bundle: true,
    format: "esm",
    platform: "node",
    target: "node20",
    logLevel: "silent",
  });
  return new HashThread(pathToFileURL(outfile));
}

const hex = (name: string, bytes: Uint8Array) => createHash(name).update(bytes).digest("hex");

/** Pieces with memory of their own, and such that share it. */
function* piecesOf(bytes: Buffer): Generator<Buffer> {
  for (let at = 0; at < bytes.length; at += 65_536) {
    const piece = bytes.subarray(at, at + 65_536);
    yield at % 3 === 0 ? piece : Buffer.from(new Uint8Array(piece).buffer);
  }
}

test("HashThread computes the hashes of bodies that come at the same time", async () => {
  const thread = await hashThread();
  const bodies = [12_000_001, 2_000_000].map((lengthBytes) => randomBytes(lengthBytes));
  const given = bodies.map(async (bytes) => {
    const sha1 = createHash("sha1").update(bytes).digest("base64");
    const headers = new Map([
      ["content-length", `${bytes.length}`],
      ["x-amz-content-sha256", hex("sha256", bytes)],
      ["x-amz-checksum-sha1", sha1],
    ]);
    async function* source() {
      yield* piecesOf(bytes);
    }
    const body = new Body(headers, null, source(), (names) => thread.open(names));
    const received = createHash("md5");
    for await (const piece of body.chunks()) received.update(piece);
    assert.equal(body.facts.md5, hex("md5", bytes));
    assert.equal(body.facts.md5, received.digest("hex"));
    assert.equal(body.facts.checksum.value, sha1);
  });
  await Promise.all(given);
  await thread.close();
});

test("HashThread takes only the bytes of chunks, not their heads", async () => {
  const thread = await hashThread();
  const bytes = randomBytes(1_500_000);
  const encoded = Buffer.concat([
    ...[0, 1, 2].flatMap((at) => [
      Buffer.from(`${(500_000).toString(16)}\r\n`),
      bytes.subarray(at * 500_000, (at + 1) * 500_000),
      Buffer.from("\r\n"),
    ]),
    Buffer.from("0\r\n\r\n"),
  ]);
  const headers = new Map([
    ["x-amz-content-sha256", "STREAMING-UNSIGNED-PAYLOAD-TRAILER"],
    ["x-amz-decoded-content-length", `${bytes.length}`],
  ]);
  async function* source() {
    yield* piecesOf(encoded);
  }
  const body = new Body(headers, null, source(), (names) => thread.open(names));
  for await (const _ of body.chunks());
  assert.equal(body.facts.md5, hex("md5", bytes));
  await thread.close();
});

test("a body fails when the thread ends, and the next one gets a new thread", async () => {
  const thread = await hashThread();
  const hash = async () => {
    const hashes = thread.open(new Set(["md5"]));
    const finished = hashes.finish();
    return { hashes, finished };
  };
  const cut = await hash();
  await Promise.all([assert.rejects(cut.finished, /thread that computes hashes/), thread.close()]);
  cut.hashes.close();
  const { finished } = await hash();
  assert.equal((await finished).get("md5")?.toString("hex"), hex("md5", Buffer.alloc(0)));
  await thread.close();
});
