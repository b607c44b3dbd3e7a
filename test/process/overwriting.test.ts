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
import type { EffectiveWriteType } from "../../src/client/file_status.ts";
import { FileSystem } from "../../src/client/file_system.ts";
import { ufsFileCommand } from "../../src/client/write/worker_write.ts";
import { openChannel } from "../../src/network/rpc/channel.ts";
import { writeBlockShape } from "../../src/network/rpc/write_messages.ts";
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

  async function overwrite(
    client: FileSystem,
    path: string,
    letter: string,
    type: EffectiveWriteType,
  ) {
    const chosen = type === "DEFAULT" ? {} : { writeType: type };
    const out = await client.createFile(path, { isOverwrite: true, ...chosen });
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

  for (const writeType of [
    "DEFAULT",
    "MUST_CACHE",
    "CACHE_THROUGH",
    "THROUGH",
    "ASYNC_THROUGH",
  ] as const)
    test(`${writeType}: the file is one whole version`, async () => {
      const [reader] = clients;
      assert.ok(reader !== undefined);
      for (let round = 0; round < ROUNDS; round++) {
        const path = `/${writeType}-${round}`;
        const ends = await Promise.allSettled(
          clients.map((client, at) => overwrite(client, path, CLIENTS[at] ?? "", writeType)),
        );
        const isDone = ends.some(({ status }) => status === "fulfilled");
        const stored = join(cluster.dir, "underFSStorage", path);
        assert.ok(isDone, "the last one to open the file wins");
        const content = await reader.readFile(path);
        const letter = letterOf(content, path);
        if (writeType === "MUST_CACHE") continue;
        await cluster.until("the file is persisted", async () => {
          return (await reader.getStatus(path)).persistence === "PERSISTED";
        });
        assert.ok(existsSync(stored), stored);
        assert.equal(letterOf(readFileSync(stored), stored), letter);
      }
    });

  test("a file is persisted although the writer before it closes later", async () => {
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
      await finished(late);
      await cluster.until("the file is persisted", async () => {
        return (await second.getStatus(`${top}/a/f`)).persistence === "PERSISTED";
      });
      assert.equal(readFileSync(join(cluster.dir, "underFSStorage", top, "a/f"), "utf8"), "newer");
      assert.equal((await second.readFile(`${top}/b/f`)).length, lengthBytes);
    });

  for (const lengthBytes of [4, 8 * BLOCK_BYTES])
    test(`a file that others delete after ${lengthBytes} bytes leaves nothing in the store`, async () => {
      const [first, second] = clients;
      assert.ok(first !== undefined && second !== undefined);
      const late = await first.createFile("/taken/f", { writeType: "THROUGH" });
      await new Promise((resolve) => late.write(Buffer.alloc(lengthBytes), resolve));
      await second.delete("/taken/f");
      await assert.rejects(finished(late.end()), { status: "NOT_FOUND" });
      assert.equal(late.fate, "removed");
      const stored = join(cluster.dir, "underFSStorage/taken");
      await cluster.until("its staged bytes are gone", () => readdirSync(stored).length === 0);
    });

  test("a staged file takes the defaults of its target", async () => {
    const defaults = new Map([["alluxio.user.file.writetype.default", "THROUGH"]]);
    await clients[0]?.setPathDefaults("/durable", defaults);
    const client = await FileSystem.connect({ masters: cluster.masters });
    try {
      for (const text of ["old", "new"])
        await client.writeFile("/durable", text, { isOverwrite: true, isStaged: true });
      assert.equal(readFileSync(join(cluster.dir, "underFSStorage/durable"), "utf8"), "new");
      assert.equal((await client.getStatus("/durable")).inAlluxioPercentage, 0);
    } finally {
      await client.close();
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
