import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import { type AddressInfo, createServer as createTcpServer, type Server } from "node:net";
import { test } from "node:test";
import { TestCertificates } from "../tls/certificate_fixture.ts";
import { guard } from "../tls/door.ts";
import { BlockFetcher, type BlockPlace } from "./block_fetch.ts";
import { bodyOf } from "./edge_fixture.ts";
import type { EdgeChunk } from "./ports.ts";

const BLOCK = randomBytes(3_000_001);
const PATH = "/edge/block/7?signature=x";

async function withServer(
  server: Server,
  run: (place: BlockPlace, fetcher: BlockFetcher) => Promise<void>,
  tls?: string,
): Promise<void> {
  const fetcher = new BlockFetcher(tls);
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo; // it listens on TCP
  try {
    await run({ host: "127.0.0.1", port, path: PATH }, fetcher);
  } finally {
    fetcher.close();
    server.close();
    await once(server, "close");
  }
}

/** Answers as a worker does. */
const worker: RequestListener = ({ url, headers }, response) => {
  const [, first, last] = /^bytes=(\d+)-(\d+)$/.exec(headers.range ?? "") ?? [];
  const isAsked = url === `${PATH}&sums=1`;
  const body = bodyOf(BLOCK, Number(first), Number(last) + 1);
  response.writeHead(isAsked ? 206 : 404, { "content-length": body.length });
  response.end(body);
};

async function all(chunks: AsyncIterable<EdgeChunk>): Promise<Buffer> {
  const pieces: Uint8Array[] = [];
  for await (const { bytes } of chunks) pieces.push(bytes);
  return Buffer.concat(pieces);
}

const never = new AbortController().signal;

test("read() gives ranges of a block, one after the other on one connection", async () => {
  const server = createServer(worker);
  let connections = 0;
  server.on("connection", () => connections++);
  await withServer(server, async (place, fetcher) => {
    for (const [start, length] of [
      [0, BLOCK.length],
      [1, 1],
      [299_999, 1_000_000],
      [BLOCK.length - 1, 1],
    ] as const)
      assert.ok(
        BLOCK.subarray(start, start + length).equals(
          await all(fetcher.read(place, start, length, never)),
        ),
      );
    assert.equal(connections, 1);
    // One that the worker has ended meanwhile is not missed.
    server.closeAllConnections();
    assert.equal((await all(fetcher.read(place, 0, 5, never))).length, 5);
    // Two at once need two.
    const both = await Promise.all([0, 9].map((at) => all(fetcher.read(place, at, 9, never))));
    assert.ok(Buffer.concat(both).equals(BLOCK.subarray(0, 18)));
    assert.equal(connections, 3);
  });
});

test("read() works over TLS, also for one who takes their time", async () => {
  const made = await TestCertificates.make();
  const folder = made.folder(await made.issue());
  const server = createServer(worker);
  guard(server, { tls: { folder, isPlainServed: false }, protocols: ["http/1.1"] });
  const read = async (place: BlockPlace, fetcher: BlockFetcher) => {
    assert.ok(BLOCK.equals(await all(fetcher.read(place, 0, BLOCK.length, never))));
    const pieces: Uint8Array[] = [];
    for await (const { bytes } of fetcher.read(place, 0, BLOCK.length, never)) {
      pieces.push(bytes);
      await new Promise(setImmediate);
    }
    assert.ok(BLOCK.equals(Buffer.concat(pieces)));
  };
  await withServer(server, read, made.folder(null));
  made.remove();
});

test("read() by one who takes their time holds back the worker, and gets all", async () => {
  const server = createServer(worker);
  await withServer(server, async (place, fetcher) => {
    const pieces: Uint8Array[] = [];
    for await (const { bytes } of fetcher.read(place, 0, BLOCK.length, never)) {
      pieces.push(bytes);
      await new Promise(setImmediate);
    }
    assert.ok(BLOCK.equals(Buffer.concat(pieces)));
  });
});

test("read() of which only the beginning is wanted leaves no connection behind", async () => {
  const server = createServer(worker);
  await withServer(server, async (place, fetcher) => {
    const connected = once(server, "connection");
    for await (const _ of fetcher.read(place, 0, BLOCK.length, never)) break;
    const [socket] = await connected;
    socket.on("error", () => {});
    if (!socket.closed) await new Promise((resolve) => socket.once("close", resolve));
    const aborter = new AbortController();
    const mute = createTcpServer((one) =>
      one.on("error", () => {}).on("data", () => aborter.abort()),
    );
    await withServer(mute, async (other) => {
      await assert.rejects(all(fetcher.read(other, 0, 5, aborter.signal)), {
        status: "UNAVAILABLE",
      });
      await assert.rejects(all(fetcher.read(other, 0, 5, aborter.signal)), {
        status: "UNAVAILABLE",
      });
    });
  });
});

test("read() that is given up between two stretches leaves nothing of them to the next one", async () => {
  await withServer(createServer(worker), async (place, fetcher) => {
    for (let turn = 0; turn < 5; turn++) {
      const aborter = new AbortController();
      const reading = fetcher.read(place, 0, 400_000, aborter.signal);
      await reading.next();
      // Time for the second one to arrive, too: both come from this process.
      for (let pause = 0; pause < 20; pause++) await new Promise(setImmediate);
      await reading.return();
      const next = await all(fetcher.read(place, 1_000_000, 1000, never));
      assert.ok(BLOCK.subarray(1_000_000, 1_001_000).equals(next));
    }
  });
});

test("read() takes the second answer on a connection for what it is", async () => {
  const answers = [head(good.length), `GARBAGE! 206 x\r\n${head(good.length)}`];
  const server = createTcpServer((socket) => {
    socket.on("error", () => {});
    socket.on("data", () =>
      socket.write(Buffer.concat([Buffer.from(answers.shift() ?? ""), good])),
    );
  });
  await withServer(server, async (place, fetcher) => {
    assert.equal((await all(fetcher.read(place, 0, 1000, never))).length, 1000);
    // An invalid answer ends the connection, and the worker is asked on another one.
    answers.push(head(good.length));
    assert.equal((await all(fetcher.read(place, 0, 1000, never))).length, 1000);
    assert.equal(answers.length, 0);
  });
});

test("read() waits for a silent worker once, and asks it again later", async (t) => {
  let nowMs = 0;
  t.mock.method(performance, "now", () => nowMs);
  let askedCount = 0;
  const server = createServer((request, response) => {
    if (++askedCount !== 2) worker(request, response);
  });
  await withServer(server, async (place, fetcher) => {
    const read = () => all(fetcher.read(place, 0, 5, never));
    await read();
    for (let turn = 0; turn < 2; turn++)
      await assert.rejects(read(), { status: "UNAVAILABLE", message: /it is silent/ });
    assert.equal(askedCount, 2);
    nowMs += 60_000;
    assert.equal((await read()).length, 5);
  });
});

const good = bodyOf(BLOCK, 0, 1000);
const head = (length: number, status = "206 Partial Content") =>
  `HTTP/1.1 ${status}\r\nContent-Length: ${length}\r\n\r\n`;

for (const [what, answer, says] of [
  ["another status", head(3, "404 Not Found"), /it answers 404/],
  ["an answer without a length", "HTTP/1.1 206 x\r\n\r\n", /how long/],
  ["another protocol", "SSH-2.0-x\r\n\r\n", /does not speak HTTP/],
  ["an endless head", `HTTP/1.1 206 ${"x".repeat(20_000)}`, /nobody asked for/],
  [
    "less than was wanted",
    Buffer.concat([Buffer.from(head(good.length)), good]),
    /ends after 1000/,
  ],
  [
    "the end in the middle",
    Buffer.concat([Buffer.from(head(9999)), good]),
    /closed the connection/,
  ],
  ["more than announced", Buffer.concat([Buffer.from(head(99)), good]), /more than it announced/],
  ["what is no stretch", Buffer.concat([Buffer.from(head(99)), Buffer.alloc(99)]), /stretch of 0/],
] as const)
  test(`read() fails at ${what}`, async () => {
    const server = createTcpServer((socket) => {
      socket.on("error", () => {});
      socket.once("data", () => socket.end(answer));
    });
    await withServer(server, async (place, fetcher) => {
      await assert.rejects(all(fetcher.read(place, 0, 2000, never)), {
        status: "UNAVAILABLE",
        message: says,
      });
    });
  });

test("read() from where nobody listens fails with the address", async () => {
  const fetcher = new BlockFetcher();
  const place = { host: "127.0.0.1", port: 1, path: PATH };
  await assert.rejects(all(fetcher.read(place, 0, 5, never)), {
    message: /127\.0\.0\.1:1.*ECONNREFUSED/,
  });
});
