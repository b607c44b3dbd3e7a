import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { type IncomingMessage, request } from "node:http";
import { connect } from "node:net";
import { test } from "node:test";
import type { BlockId } from "../../base/common/ids.ts";
import { nodeWorld } from "../../base/world/node_world.ts";
import { id, inFolder, open, write } from "../../worker/store/store_fixture.ts";
import { startWebServer } from "../web/server.ts";
import { blockRoute } from "./block_route.ts";
import { blockUrlPath } from "./block_url.ts";
import { ClusterReader, type LocalBlocks } from "./cluster_reader.ts";
import { bodyOf } from "./edge_fixture.ts";
import { CONNECTION_BYTES, MemoryBudget } from "./memory_budget.ts";

const SECRET = "s".repeat(40);
const BLOCK = randomBytes(2_500_001);
const READS_MAX = 64;

type Blocks = {
  /** @returns a URL whose signature is valid for a minute */
  readonly url: (block: BlockId, more?: string) => string;
  /** Number of blocks that are being read. */
  readonly openCount: () => number;
  /** Blocks are opened only after this has resolved. */
  gate: Promise<void>;
};

/** A worker's block store with one block, and a web server for it. */
async function withBlocks(
  run: (blocks: Blocks) => Promise<void>,
  memory = new MemoryBudget(1 << 29),
): Promise<void> {
  await inFolder(async (folder) => {
    const store = await open(folder);
    await write(store, id(1), BLOCK);
    let openCount = 0;
    const blocks: Blocks = { url: () => "", openCount: () => openCount, gate: Promise.resolve() };
    const local: LocalBlocks = {
      async openBlock(block) {
        const opened = await store.openReader(block);
        if (opened === null) return null;
        openCount++;
        await blocks.gate;
        let isOpen = true;
        const close = async () => {
          if (isOpen) openCount--;
          isOpen = false;
          await opened.close();
        };
        return { lengthBytes: opened.lengthBytes, read: opened.read.bind(opened), close };
      },
    };
    const { clock } = nodeWorld();
    const reader = new ClusterReader({ client: () => assert.fail("it fetches nothing"), clock });
    const secret = () => Buffer.from(SECRET);
    const handle = blockRoute({ local, reader, memory, secret, origins: ["http://a"], clock });
    const onError = (_: string, error: unknown) => assert.fail(String(error));
    const web = await startWebServer({ bindHost: "127.0.0.1", port: 0, handle, onError });
    const url = (block: BlockId, more = "") =>
      `http://127.0.0.1:${web.port}${blockUrlPath(block, Date.now() + 60_000, Buffer.from(SECRET))}${more}`;
    try {
      await run(Object.assign(blocks, { url }));
    } finally {
      await web.close();
      await store.close();
    }
  });
}

const bytesOf = async (reply: Response) => Buffer.from(await reply.arrayBuffer());

test("a signed URL returns the block and ranges of it, with or without checksums", async () => {
  await withBlocks(async ({ url, openCount }) => {
    const whole = await fetch(url(id(1)));
    assert.equal(whole.status, 200);
    assert.ok(BLOCK.equals(await bytesOf(whole)));
    for (const [start, end] of [
      [0, 1],
      [100_000, 1_700_001],
      [262_144, 524_288],
      [2_499_999, BLOCK.length],
    ] as const)
      for (const sums of ["", "&sums=1"]) {
        const headers = { range: `bytes=${start}-${end - 1}`, origin: "http://a" };
        const reply = await fetch(url(id(1), sums), { headers });
        assert.equal(reply.status, 206);
        assert.equal(reply.headers.get("access-control-allow-origin"), "http://a");
        assert.equal(
          reply.headers.get("content-range"),
          `bytes ${start}-${end - 1}/${BLOCK.length}`,
        );
        const wanted = sums === "" ? BLOCK.subarray(start, end) : bodyOf(BLOCK, start, end);
        assert.ok(wanted.equals(await bytesOf(reply)), `${start} to ${end}${sums}`);
      }
    const head = await fetch(url(id(1)), { method: "HEAD" });
    assert.equal(head.headers.get("content-length"), String(BLOCK.length));
    assert.equal(openCount(), 0);
  });
});

test("invalid requests are refused, and leave no block open", async () => {
  await withBlocks(async ({ url, openCount }) => {
    const status = async (of: string, init: RequestInit = {}) => {
      const reply = await fetch(of, init);
      await reply.arrayBuffer();
      return reply.status;
    };
    assert.equal(await status(url(id(1)).replace("signature=", "signature=x")), 403);
    assert.equal(await status(url(id(2))), 404);
    assert.equal(await status(url(id(1)), { method: "POST", body: "x" }), 405);
    const beyond = await fetch(url(id(1)), { headers: { range: `bytes=${BLOCK.length}-` } });
    assert.equal(beyond.status, 416);
    assert.equal(beyond.headers.get("content-range"), `bytes */${BLOCK.length}`);
    await beyond.arrayBuffer();
    assert.equal(openCount(), 0);
  });
});

test("readers count until they have the whole block, or disconnect", async () => {
  const memory = new MemoryBudget(8 * READS_MAX * CONNECTION_BYTES);
  await withBlocks(async (blocks) => {
    const { url, openCount } = blocks;
    const ask = () => request(url(id(1)), { agent: false }).on("error", () => {});
    let openGate = () => {};
    blocks.gate = new Promise((resolve) => {
      openGate = resolve;
    });
    const readers = Array.from({ length: READS_MAX }, ask);
    const replies = readers.map((reader) => once(reader.end(), "response").catch(() => []));
    while (openCount() < READS_MAX) await new Promise(setImmediate);
    const others = Array.from({ length: 7 * READS_MAX }, () => memory.forConnection());
    const refused = await fetch(url(id(1)));
    assert.deepEqual([refused.status, /32 MiB/.test(await refused.text())], [503, true]);
    for (const release of others) release();
    // Half of the readers disconnect before the first answer.
    for (const reader of readers.slice(READS_MAX / 2)) reader.destroy();
    openGate();
    for (const [at, reply] of replies.slice(0, READS_MAX / 2).entries()) {
      const [response] = (await reply) as [IncomingMessage];
      assert.equal(response.statusCode, 200);
      // Some readers disconnect in the middle.
      if (at % 2 === 0) response.destroy();
      else await once(response.resume(), "end");
    }
    while (openCount() > 0 || memory.usedBytes > 0) await new Promise(setImmediate);
    assert.ok(BLOCK.equals(await bytesOf(await fetch(url(id(1))))));
  }, memory);
});

test("pipelined readers on one connection end with it", async () => {
  await withBlocks(async ({ url, openCount }) => {
    const { host, hostname, port, pathname, search } = new URL(url(id(1)));
    const socket = connect(Number(port), hostname);
    socket.on("error", () => {});
    socket.write(`GET ${pathname}${search} HTTP/1.1\r\nHost: ${host}\r\n\r\n`.repeat(20));
    while (openCount() === 0) await new Promise(setImmediate);
    socket.destroy();
    while (openCount() > 0) await new Promise(setImmediate);
  });
});
