import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { pathToFileURL } from "node:url";
import { build } from "esbuild";
import { blockIdOf } from "../../common/ids.ts";
import { SLOT_BYTES } from "../../common/limits.ts";
import { PREFACE } from "../../h2/frame.ts";
import { BlockWorker } from "../../proto/gen/block_worker.ts";
import { WorkerControl } from "../../proto/gen/rockpool_internal.ts";
import { type Credentials, openChannel, type RpcChannel } from "../../rpc/channel.ts";
import { TestCertificates } from "../../tls/certificate_fixture.ts";
import { readBlock, writeBlock } from "../streams/block_calls_fixture.ts";
import { type Fixture, until, withWorker } from "../worker_fixture.ts";
import { defaultReaderCount } from "./reader_pool.ts";
import { decodePreamble, encodePreamble } from "./reader_protocol.ts";

const content = randomBytes(9 * SLOT_BYTES + 17);
const blockId = blockIdOf(1n, 0);
const whole = { blockId, length: content.length };
const USER = { kind: "simple", user: "tester" } as const;

const store = ({ channel }: Fixture) => writeBlock(channel, { id: blockId }, content);
const countersOf = ({ worker }: Fixture) => worker.status().counters;
const pidsOf = ({ events }: Fixture) =>
  events.flatMap((event) => (event.kind === "readerStarted" ? [event.pid] : []));
/** Bytes that a process has written to files and sockets. */
const writtenBy = (pid: number) =>
  Number(/wchar: (\d+)/.exec(readFileSync(`/proc/${pid}/io`, "utf8"))?.[1]);

/** A worker whose readers have failed would pass most tests by itself. */
const withReaders: typeof withWorker = (work, settings) =>
  withWorker(async (fixture) => {
    assert.equal(pidsOf(fixture).length, settings?.readers?.count);
    await work(fixture);
    for (const event of fixture.events)
      if (event.kind === "readerEnded") assert.equal(event.reason, "SIGKILL");
  }, settings);

async function connected<T>(
  { port }: Fixture,
  auth: Credentials,
  work: (channel: RpcChannel) => Promise<T>,
): Promise<T> {
  const channel = openChannel({ host: "127.0.0.1", port, auth, connectTimeoutMs: 60_000 });
  return work(channel).finally(() => channel.close());
}

async function beginRead({ channel }: Fixture) {
  const call = await channel.bidi(BlockWorker.methods.ReadBlock);
  call.send(whole);
  await call.responses.next();
  return call;
}

describe("a worker with reader processes", () => {
  const folder = mkdtempSync(join(tmpdir(), "rockpool-readers-"));
  const outfile = join(folder, "reader.mjs");
  const readers = { count: 1, script: pathToFileURL(outfile) };
  before(async () => {
    await build({
      entryPoints: ["src/reader_main.ts"],
      outfile,
      bundle: true,
      format: "esm",
      platform: "node",
      target: "node20",
      loader: { ".wasm": "binary" },
    });
  });
  after(() => rmSync(folder, { recursive: true }));

  test("a reader sends a packed block from its place in the pack", () =>
    withReaders(
      async (fixture) => {
        const length = 500_000;
        const read = async (n: number) => {
          const ufsPath = `file://${fixture.ufsFolder}/f`;
          const openUfsBlockOptions = { ufsPath, mountId: 1n, offsetInFile: n, blockSize: length };
          const request = { blockId: blockIdOf(BigInt(n), 0), length, openUfsBlockOptions };
          const bytes = await readBlock(fixture.channel, request);
          assert.ok(content.subarray(n, n + length).equals(bytes));
        };
        mkdirSync(fixture.ufsFolder, { recursive: true });
        writeFileSync(join(fixture.ufsFolder, "f"), content);
        for (const n of [1, 2]) await read(n);
        const earlier = writtenBy(process.pid);
        await read(2);
        assert.ok(writtenBy(process.pid) - earlier < length);
      },
      { readers },
    ));

  test("divides connections among them, sends no cached byte itself, and counts all", () =>
    withReaders(
      async (fixture) => {
        await store(fixture);
        const pids = [process.pid, ...pidsOf(fixture)];
        const earlier = pids.map(writtenBy);
        for (let client = 0; client < 4; client++)
          assert.ok(content.equals(await connected(fixture, USER, (one) => readBlock(one, whole))));
        const blocks = pids.map(
          (pid, at) => (writtenBy(pid) - (earlier[at] ?? 0)) / content.length,
        );
        assert.deepEqual(blocks.map(Math.round), [0, 2, 2]);
        await until(() => countersOf(fixture).readsActive === 0);
        assert.equal(countersOf(fixture).bytesReadLocal, 4 * content.length);
        assert.equal(countersOf(fixture).readsCached, 4);
      },
      { readers: { ...readers, count: 2 } },
    ));

  test("serves ranges, refuses what the worker refuses, and forgets a removed block", () =>
    withReaders(
      async (fixture) => {
        const { channel } = fixture;
        await store(fixture);
        for (const [offset, length] of [
          [0, 9],
          [65_535, 200_000],
          [content.length - 3, 9],
          [content.length, 1],
        ] as const) {
          const bytes = await readBlock(channel, { blockId, offset, length, chunkSize: 1000 });
          assert.ok(bytes.equals(content.subarray(offset, offset + length)));
        }
        await assert.rejects(readBlock(channel, { blockId, length: 0 }), {
          status: "INVALID_ARGUMENT",
        });
        await assert.rejects(
          connected(fixture, { kind: "none" }, (one) => readBlock(one, whole)),
          { status: "UNAUTHENTICATED" },
        );
        await readBlock(channel, { blockId, offset: 1, length: 1 });
        await channel.unary(BlockWorker.methods.RemoveBlock, { blockId });
        await assert.rejects(readBlock(channel, whole), { status: "NOT_FOUND" });
      },
      { readers },
    ));

  test("goes on from the under store after a damaged page, or reports the loss", () =>
    withReaders(
      async (fixture) => {
        const storeDamaged = async () => {
          await store(fixture);
          const damaged = Buffer.from(content).fill(0, 3 * SLOT_BYTES, 3 * SLOT_BYTES + 64);
          writeFileSync(join(fixture.blocksFolder, `${blockId}`), damaged);
        };
        await storeDamaged();
        await assert.rejects(readBlock(fixture.channel, whole), { status: "DATA_LOSS" });
        assert.equal(countersOf(fixture).blocksQuarantined, 1);

        await storeDamaged();
        const ufsPath = join(fixture.ufsFolder, "file");
        mkdirSync(fixture.ufsFolder, { recursive: true });
        writeFileSync(ufsPath, content);
        const openUfsBlockOptions = { ufsPath, mountId: 1n, blockSize: content.length };
        assert.ok(
          content.equals(await readBlock(fixture.channel, { openUfsBlockOptions, ...whole })),
        );
      },
      { readers },
    ));

  test("releases a block when its client cancels or its reader dies, and starts another", () =>
    withReaders(
      async (fixture) => {
        await store(fixture);
        (await beginRead(fixture)).cancel();
        await until(() => countersOf(fixture).readsActive === 0);

        const { responses } = await beginRead(fixture);
        assert.equal(countersOf(fixture).readsActive, 1);
        for (const pid of pidsOf(fixture)) process.kill(pid, "SIGKILL");
        await assert.rejects(
          async () => {
            for await (const _ of responses);
          },
          { status: "UNAVAILABLE" },
        );
        await until(() => countersOf(fixture).readsActive === 0 && pidsOf(fixture).length === 2);
        assert.ok(content.equals(await readBlock(fixture.channel, whole)));
      },
      { readers },
    ));

  test("serves around a reader that hangs, and closes what that had not taken", () =>
    withReaders(
      async (fixture) => {
        await store(fixture);
        const signal = (name: string) => pidsOf(fixture).map((pid) => process.kill(pid, name));
        const sockets: Socket[] = [];
        signal("SIGSTOP");
        try {
          // The worker greets once it serves a connection by itself.
          await until(() => {
            if (sockets.at(-1)?.connecting !== true)
              sockets.push(
                connect(fixture.port, "127.0.0.1")
                  .on("error", () => {})
                  .end(PREFACE)
                  .resume(),
              );
            return sockets.some(({ bytesRead }) => bytesRead > 0);
          });
          assert.ok(content.equals(await connected(fixture, USER, (one) => readBlock(one, whole))));
        } finally {
          signal("SIGKILL");
        }
        await until(() => sockets.every(({ closed }) => closed));
      },
      { readers },
    ));

  test("tells members, other clients with TLS and plain ones apart", async (t) => {
    const certificates = await TestCertificates.make();
    t.after(() => certificates.remove());
    const tls = { folder: certificates.folder(await certificates.issue()), isPlainServed: false };
    const control = (channel: RpcChannel) =>
      channel.unary(WorkerControl.methods.SetStanding, { isDecommissioned: false, isKept: false });
    await withReaders(
      async (fixture) => {
        await store(fixture);
        await control(fixture.channel);
        await connected(fixture, { tls: certificates.folder(null), ...USER }, async (channel) => {
          assert.ok(content.equals(await readBlock(channel, whole)));
          await assert.rejects(control(channel), { status: "PERMISSION_DENIED" });
        });
        await assert.rejects(
          connected(fixture, USER, (one) => readBlock(one, whole)),
          /encrypted connections only/,
        );
      },
      { readers, tls },
    );
  });
});

test("a preamble counts only with the worker's secret", () => {
  const remote = { peer: "[::1]:5", standing: "member" } as const;
  const [secret, other] = ["ab".repeat(32), "cd".repeat(32)];
  assert.deepEqual(decodePreamble(secret, encodePreamble(secret, remote)), remote);
  assert.equal(decodePreamble(secret, encodePreamble(other, remote)), null);
  assert.equal(decodePreamble(secret, Buffer.alloc(3)), null);
});

test("small hosts and containers get no reader processes", () => {
  assert.deepEqual(
    [2, 7, 8, 9, 64].map((cores) => defaultReaderCount(cores, 2 ** 36)),
    [0, 0, 4, 4, 8],
  );
  assert.equal(defaultReaderCount(64, 2 ** 30), 0);
});
