/**
 * Clients that overwrite one path at the same time: whoever wins, the file is one whole version, in
 * the cache and in the under store.
 * @module
 */
import assert from "node:assert/strict";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { finished } from "node:stream/promises";
import { after, before, describe, test } from "node:test";
import type { WriteType } from "../../src/client/file_status.ts";
import { FileSystem } from "../../src/client/file_system.ts";
import type { FileOutStream } from "../../src/client/write/file_out_stream.ts";
import { ufsFileCommand } from "../../src/client/write/worker_write.ts";
import { isRockpoolError } from "../../src/common/errors.ts";
import { TRUSTED_MS } from "../../src/common/limits.ts";
import { BlockWorker } from "../../src/proto/gen/block_worker.ts";
import { openChannel } from "../../src/rpc/channel.ts";
import { writeBlockShape } from "../../src/rpc/write_messages.ts";
import { LANES } from "../../src/ufs/local/store_lanes.ts";
import { LocalCluster } from "./local_cluster.ts";

const BLOCK_BYTES = 256 * 1024;
const FILE_BYTES = 4 * BLOCK_BYTES + 1;
const PIECE_BYTES = 100_000;
const CLIENTS = ["a", "b", "c", "d"];
const ROUNDS = 10;

describe("clients that overwrite one path", () => {
  let cluster: LocalCluster;
  let clients: readonly FileSystem[] = [];
  before(async () => {
    cluster = await LocalCluster.start({ masters: 1, workers: 2 });
    const options = { masters: cluster.masters, blockSizeBytes: BLOCK_BYTES };
    clients = await Promise.all(CLIENTS.map(() => FileSystem.connect(options)));
  });
  after(async () => {
    for (const client of clients) await client.close();
    await cluster?.stop();
  });

  async function overwrite(client: FileSystem, path: string, letter: string, writeType: WriteType) {
    const out = await client.createFile(path, { isOverwrite: true, writeType });
    const ended = finished(out);
    ended.catch(() => undefined); // thrown below
    for (let left = FILE_BYTES; left > 0 && !out.destroyed; left -= PIECE_BYTES) {
      const piece = Buffer.alloc(Math.min(left, PIECE_BYTES), letter);
      await new Promise((resolve) => out.write(piece, resolve));
    }
    if (!out.destroyed) out.end();
    await ended;
  }

  /** The letter of a file that one client has written; fails for a mixture. */
  function letterOf(bytes: Uint8Array, where: string): string {
    const letter = String.fromCharCode(bytes[0] ?? 0);
    assert.ok(CLIENTS.includes(letter), where);
    assert.ok(Buffer.alloc(FILE_BYTES, letter).equals(bytes), `${where}: a mixture`);
    return letter;
  }

  for (const writeType of ["MUST_CACHE", "CACHE_THROUGH", "THROUGH", "ASYNC_THROUGH"] as const)
    test(`${writeType}: the file is one whole version`, async () => {
      const [reader] = clients;
      assert.ok(reader !== undefined);
      let wins = 0;
      for (let round = 0; round < ROUNDS; round++) {
        const path = `/${writeType}-${round}`;
        const ends = await Promise.allSettled(
          clients.map((client, at) => overwrite(client, path, CLIENTS[at] ?? "", writeType)),
        );
        const isDone = ends.some(({ status }) => status === "fulfilled");
        const stored = join(cluster.dir, "underFSStorage", path);
        const content = await reader.readFile(path).catch((error: unknown) => {
          // If all were overwritten by others, nothing may be left.
          if (isDone || !isRockpoolError(error, "NOT_FOUND")) throw error;
          return null;
        });
        if (content === null) continue;
        wins += 1;
        const letter = letterOf(content, path);
        if (writeType === "MUST_CACHE") continue;
        await cluster.until("the file is persisted", async () => {
          return (await reader.getStatus(path)).persistence === "PERSISTED";
        });
        assert.ok(existsSync(stored), stored);
        assert.equal(letterOf(readFileSync(stored), stored), letter);
      }
      assert.ok(wins > 0);
    });

  test("a file is persisted although the writer before it has then put another one there", async () => {
    const [first, second] = clients;
    assert.ok(first !== undefined && second !== undefined);
    const late = await first.createFile("/late", { writeType: "THROUGH" });
    await new Promise((resolve) => late.write("late", resolve));
    const options = { writeType: "ASYNC_THROUGH", isOverwrite: true, persistWaitMs: 300 } as const;
    await second.writeFile("/late", "newer", options);
    late.end();
    await assert.rejects(finished(late), { status: "NOT_FOUND" });
    await cluster.until("the file is persisted", async () => {
      return (await second.getStatus("/late")).persistence === "PERSISTED";
    });
    const stored = join(cluster.dir, "underFSStorage", "late");
    assert.equal(readFileSync(stored, "utf8"), "newer");
  });

  for (const lengthBytes of [4, 8 * BLOCK_BYTES])
    test(`a file is persisted at a path from which ${lengthBytes} bytes in writing were moved`, async () => {
      const [first, second] = clients;
      assert.ok(first !== undefined && second !== undefined);
      const top = `/moved-${lengthBytes}`;
      const late = await first.createFile(`${top}/a/f`, { writeType: "THROUGH" });
      await new Promise((resolve) => late.write(Buffer.alloc(lengthBytes), resolve));
      await second.rename(`${top}/a`, `${top}/b`);
      const options = { writeType: "ASYNC_THROUGH", persistWaitMs: 300 } as const;
      await second.writeFile(`${top}/a/f`, "newer", options);
      late.end();
      await assert.rejects(finished(late));
      await cluster.until("the file is persisted", async () => {
        return (await second.getStatus(`${top}/a/f`)).persistence === "PERSISTED";
      });
      assert.equal(readFileSync(join(cluster.dir, "underFSStorage", top, "a/f"), "utf8"), "newer");
      assert.ok(!(await second.exists(`${top}/b/f`)), "no incomplete file stays");
    });

  test("a large file that others remove or move while it is written leaves nothing in the store", async () => {
    const [first, second] = clients;
    assert.ok(first !== undefined && second !== undefined);
    const deeds = [() => second.delete("/taken/f"), () => second.rename("/taken/f", "/taken/g")];
    for (const deed of deeds) {
      const late = await first.createFile("/taken/f", { writeType: "THROUGH" });
      await new Promise((resolve) => late.write(Buffer.alloc(8 * BLOCK_BYTES), resolve));
      await deed();
      late.end();
      await assert.rejects(finished(late), { status: "NOT_FOUND" });
      assert.equal(late.fate, "removed");
      for (const path of ["/taken/f", "/taken/g"]) {
        assert.ok(!existsSync(join(cluster.dir, "underFSStorage", path)), path);
        assert.ok(!(await second.exists(path)), path);
      }
    }
  });

  test("a removed or replaced file that an Alluxio client closes stays out of the store", async () => {
    const [client] = clients;
    assert.ok(client !== undefined);
    const { rpcPort: port } = cluster.node("worker", 1);
    const auth = { kind: "simple", user: cluster.user } as const;
    const channel = openChannel({ host: "localhost", port, auth });
    const writeAsAlluxio = async ({ status }: FileOutStream) => {
      const call = await channel.bidi(BlockWorker.methods.WriteBlock);
      call.send({ command: ufsFileCommand(status) });
      call.send({ chunk: { data: Buffer.from("late") } });
      call.end();
      for await (const _ of call.responses);
    };
    const create = (path: string) => client.createFile(path, { writeType: "MUST_CACHE" });
    const [kept, late] = [await create("/job/kept"), await create("/job/late")];
    const replaced = await create("/job/replaced");
    try {
      await client.delete("/job/late");
      await client.writeFile("/job/replaced", "new", {
        writeType: "MUST_CACHE",
        isOverwrite: true,
      });
      await assert.rejects(writeAsAlluxio(replaced), { status: "NOT_FOUND" });
      assert.ok(!existsSync(join(cluster.dir, "underFSStorage/job/replaced")));
      await writeAsAlluxio(kept);
      await assert.rejects(writeAsAlluxio(late), { status: "NOT_FOUND" });
      assert.equal(readFileSync(join(cluster.dir, "underFSStorage/job/kept"), "utf8"), "late");
      assert.ok(!existsSync(join(cluster.dir, "underFSStorage/job/late")));
      await client.delete("/job", { isRecursive: true });
    } finally {
      await Promise.allSettled([kept, late, replaced].map((out) => finished(out.destroy())));
      channel.close();
    }
  });

  test("files that wait for the leader's word do not hold up their store", async () => {
    const [client] = clients;
    assert.ok(client !== undefined);
    const { rpcPort: port } = cluster.node("worker", 1);
    const auth = { kind: "simple", user: cluster.user } as const;
    const channel = openChannel({ host: "localhost", port, auth });
    const outs = await Promise.all(
      Array.from({ length: LANES + 1 }, (_, at) =>
        client.createFile(`/waiting-${at}`, { writeType: "MUST_CACHE" }),
      ),
    );
    const begin = async ({ status }: FileOutStream) => {
      const call = await channel.bidi(BlockWorker.methods.WriteBlock, { deadlineMs: 30_000 });
      const answers = call.responses[Symbol.asyncIterator]();
      const write = async () => {
        call.send({ chunk: { data: Buffer.from("a") } });
        call.send({ command: { flush: true } });
        await answers.next();
      };
      call.send({ command: ufsFileCommand(status) });
      await write();
      return { call, answers, write };
    };
    try {
      const [open, ...closed] = await Promise.all(outs.map(begin));
      cluster.kill("master", 1, "SIGSTOP");
      try {
        for (const { call } of closed) call.end();
        for (let round = 0; round < ROUNDS; round++) await open?.write();
      } finally {
        cluster.kill("master", 1, "SIGCONT");
      }
      for (const { answers } of closed) assert.equal((await answers.next()).value?.offset, 1);
    } finally {
      channel.close();
      await Promise.allSettled(outs.map((out) => finished(out.destroy())));
    }
  });

  test("a removed file stays out of the store when its worker or client is late", async () => {
    const [client] = clients;
    assert.ok(client !== undefined);
    const { rpcPort: port } = cluster.node("worker", 1);
    const auth = { kind: "simple", user: cluster.user } as const;
    const channel = openChannel({ host: "localhost", port, auth });
    const create = (name: string) => client.createFile(`/old/${name}`, { writeType: "THROUGH" });
    const outs = await Promise.all([create("worker"), create("client"), create("kept")]);
    const [ofWorker, ofClient, kept] = outs;
    const stored = join(cluster.dir, "underFSStorage/old");
    try {
      // As the stream that a client has left with a suspended worker.
      const call = await channel.bidi(writeBlockShape);
      call.send({ command: ufsFileCommand(ofWorker.status), isCommitExplicit: true });
      await cluster.until(
        "it is begun",
        () => existsSync(stored) && readdirSync(stored).length > 0,
      );
      const lateMs = performance.now() + TRUSTED_MS;
      for (const { status } of [ofWorker, ofClient]) await client.delete(status.path);
      await cluster.until("the files are old", () => performance.now() > lateMs);
      call.send({ commitLength: 0 });
      call.end();
      await assert.rejects(call.responses[Symbol.asyncIterator]().next(), { status: "NOT_FOUND" });
      await assert.rejects(finished(ofClient.end("late")), { status: "NOT_FOUND" });
      await finished(kept.end("late"));
      assert.deepEqual(readdirSync(stored), ["kept"]);
    } finally {
      await Promise.allSettled(outs.map((out) => finished(out.destroy())));
      channel.close();
    }
  });

  for (const [what, isWrittenAnew] of [
    ["", false],
    [", while a new one is written", true],
  ] as const)
    test(`a whole write that reaches a worker late brings no removed file back${what}`, async () => {
      const [client] = clients;
      assert.ok(client !== undefined);
      const { rpcPort: port } = cluster.node("worker", 1);
      const auth = { kind: "simple", user: cluster.user } as const;
      const channel = openChannel({ host: "localhost", port, auth });
      try {
        await client.writeFile("/stalled", "", { writeType: "THROUGH" });
        const status = await client.getStatus("/stalled");
        await client.delete("/stalled");
        const anew = isWrittenAnew
          ? await client.createFile("/stalled", { writeType: "THROUGH" })
          : null;
        const call = await channel.bidi(writeBlockShape);
        call.send({ command: ufsFileCommand(status), isCommitExplicit: true });
        call.send({ commitLength: 0 });
        call.end();
        await assert.rejects(call.responses.next(), { status: "NOT_FOUND" });
        assert.ok(!existsSync(join(cluster.dir, "underFSStorage/stalled")));
        if (anew === null) return;
        await finished(anew.end("new"));
        assert.equal(readFileSync(join(cluster.dir, "underFSStorage/stalled"), "utf8"), "new");
      } finally {
        channel.close();
      }
    });
});

test("a file whose new version is lost with its worker can be brought back as it was", async () => {
  const cluster = await LocalCluster.start({ masters: 1, workers: 1 });
  const client = await FileSystem.connect({ masters: cluster.masters });
  try {
    const stored = join(cluster.dir, "underFSStorage", "f");
    await client.writeFile("/f", "old", { writeType: "CACHE_THROUGH" });
    const options = { writeType: "ASYNC_THROUGH", isOverwrite: true, persistWaitMs: 1e9 } as const;
    await client.writeFile("/f", "newer", options);
    assert.deepEqual(await client.readFile("/f"), new Uint8Array(Buffer.from("newer")));
    assert.equal(readFileSync(stored, "utf8"), "old");
    cluster.kill("worker", 1, "SIGKILL");
    const { stdout, exit } = await cluster.cli("fs", "rm", "-U", "--alluxioOnly", "/f");
    assert.deepEqual([stdout, exit], ["/f has been removed only from Alluxio space\n", 0]);
    await cluster.startProcess("worker", 1);
    assert.deepEqual(await client.readFile("/f"), new Uint8Array(Buffer.from("old")));
  } finally {
    await client.close();
    await cluster.stop();
  }
});
