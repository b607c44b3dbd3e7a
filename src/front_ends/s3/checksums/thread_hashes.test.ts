import assert from "node:assert/strict";
import { createHash, randomBytes } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, type TestContext, test } from "node:test";
import { pathToFileURL } from "node:url";
import { build } from "esbuild";
import { allowSpareThread, spareThread } from "../../../data_plane/spare_thread.ts";
import { PING } from "../../../data_plane/thread_protocol.ts";
import { Body } from "../body.ts";
import { hashOnThread } from "./thread_hashes.ts";

const root = mkdtempSync(join(tmpdir(), "rockpool-hashes-"));
after(() => rmSync(root, { recursive: true, force: true }));

/** The spare thread, started as in production. */
async function startThread(t: TestContext) {
  const outfile = join(root, "data_thread.mjs");
  await build({
    stdin: {
      contents: `import { serveMainThread } from "./src/data_plane/thread_host.ts";
        import { DIALS } from "./src/data_plane/thread_dials.ts";
        import { PING } from "./src/data_plane/thread_protocol.ts";
        import { HASHES } from "./src/front_ends/s3/checksums/thread_hashes.ts";
        serveMainThread([PING], [DIALS, HASHES]);`,
      resolveDir: ".",
    },
    outfile,
    bundle: true,
    format: "esm",
    platform: "node",
    target: "node26",
    loader: { ".wasm": "binary" },
    logLevel: "silent",
  });
  // In a daemon, connections keep the process alive.
  const alive = setInterval(() => {}, 60_000);
  t.after(() => clearInterval(alive));
  allowSpareThread({ script: pathToFileURL(outfile), onFailure: assert.ifError });
  return (await spareThread()) ?? assert.fail("the thread has not started");
}

const hex = (name: string, bytes: Uint8Array) => createHash(name).update(bytes).digest("hex");

/** Pieces with memory of their own, and such that share it. */
function* piecesOf(bytes: Buffer): Generator<Buffer> {
  for (let at = 0; at < bytes.length; at += 65_536) {
    const piece = bytes.subarray(at, at + 65_536);
    yield at % 3 === 0 ? piece : Buffer.from(new Uint8Array(piece).buffer);
  }
}

test("a thread computes the hashes of bodies that come at the same time", async (t) => {
  await startThread(t);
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
    const body = new Body(headers, null, source(), hashOnThread);
    const received = createHash("md5");
    for await (const piece of body.chunks()) received.update(piece);
    assert.equal(body.facts.md5, hex("md5", bytes));
    assert.equal(body.facts.md5, received.digest("hex"));
    assert.equal(body.facts.checksum.value, sha1);
  });
  await Promise.all(given);
});

test("a thread takes only the bytes of chunks, not their heads", async (t) => {
  await startThread(t);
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
  const body = new Body(headers, null, source(), hashOnThread);
  for await (const _ of body.chunks());
  assert.equal(body.facts.md5, hex("md5", bytes));
});

test("memory moves to the thread, and a body that is given up leaves no endpoint", async (t) => {
  const thread = await startThread(t);
  const hashes = await hashOnThread(new Set(["md5"]));
  assert.equal(thread.endpointCount, 1);
  const piece = new Uint8Array(1024 * 1024);
  hashes.add(piece);
  await hashes.release(piece);
  hashes.close();
  await thread.run(PING);
  assert.deepEqual([piece.length, thread.endpointCount], [0, 0]);
});

test("the main thread computes the hashes when no thread can start", async () => {
  const failures: unknown[] = [];
  allowSpareThread({
    script: new URL("data:text/javascript,throw new Error('no more')"),
    onFailure: assert.ifError,
    onCannotGrow: (error) => failures.push(error),
  });
  const hashes = await hashOnThread(new Set(["md5"]));
  hashes.add(Buffer.from("bytes"));
  assert.equal(
    (await hashes.finish()).get("md5")?.toString("hex"),
    hex("md5", Buffer.from("bytes")),
  );
  assert.equal(failures.length, 1);
});
