/**
 * Edge clients that replace files, with real processes: a write that is sent again, because its
 * answer was lost, leaves what others have written since, and no temporary file.
 * @module
 */
import assert from "node:assert/strict";
import { on, once } from "node:events";
import { after, before, describe, test } from "node:test";
import { WebSocket } from "ws";
import { crc32c } from "../../src/base/kernels/fallback.ts";
import { FileSystem } from "../../src/client/file_system.ts";
import { decodeFrame, encodeFrame, FRAME, SUBPROTOCOL } from "../../src/front_ends/edge/frame.ts";
import type { EdgeStatus } from "../../src/front_ends/edge/words.ts";
import { LocalCluster } from "./local_cluster.ts";

const USERS = ["ann", "bob"] as const;
const OPERATION = "0123456789abcdef0123456789abcdef";
const utf8 = new TextEncoder();

describe("edge clients that replace files", () => {
  const tokens = new Map<string, string>();
  let cluster: LocalCluster;
  let files: FileSystem;

  before(async () => {
    cluster = await LocalCluster.start({ masters: 1, workers: 1 });
    for (const user of USERS)
      tokens.set(user, (await cluster.cli("token", "add", user)).stdout.trim());
    files = await FileSystem.connect({ masters: cluster.masters });
    await files.setAttribute("/", { mode: 0o777 });
  });
  after(async () => {
    await files?.close();
    await cluster?.stop();
  });

  /** Sends a request on a connection of its own. @throws the document of a refusal */
  async function ask(user: (typeof USERS)[number], request: object, text?: string) {
    const { webPort } = cluster.node("master", 1);
    const socket = new WebSocket(`ws://localhost:${webPort}/edge`, SUBPROTOCOL);
    const send = (type: number, id: number, text: string, isLast = false) =>
      socket.send(encodeFrame({ type, id, isLast }, utf8.encode(text), crc32c));
    try {
      await once(socket, "open");
      send(FRAME.hello, 0, JSON.stringify({ version: 1, token: tokens.get(user) }));
      send(FRAME.request, 1, JSON.stringify(request));
      if (text !== undefined) send(FRAME.data, 1, text, true);
      const messages = on(socket, "message");
      for (;;) {
        const [message] = (await messages.next()).value as [Buffer]; // every message is binary
        const frame = decodeFrame(message, crc32c);
        assert.ok(typeof frame !== "string", String(frame));
        const said = Buffer.from(frame.payload).toString("utf8");
        assert.notEqual(frame.type, FRAME.error, said);
        if (frame.type === FRAME.reply) return JSON.parse(said) as EdgeStatus; // as documented
      }
    } finally {
      socket.terminate();
    }
  }

  const write = (user: (typeof USERS)[number], path: string, text: string, operation?: string) =>
    ask(user, { op: "write", path, length: text.length, overwrite: true, operation }, text);

  const read = async (path: string) => Buffer.from(await files.readFile(path)).toString();

  async function names(): Promise<string[]> {
    const found: string[] = [];
    for await (const { name } of files.listStatus("/")) found.push(name);
    return found;
  }

  test("a repeated write keeps what others wrote, or removed, since its first time", async () => {
    await write("bob", "/f", "old");
    await write("ann", "/f", "ann's", OPERATION);
    assert.equal(await read("/f"), "ann's");
    await write("bob", "/f", "bob's newer one");
    await write("ann", "/f", "ann's", OPERATION);
    assert.equal(await read("/f"), "bob's newer one");
    assert.deepEqual(await names(), ["f"]);

    await files.delete("/f");
    const { path, name, lengthBytes } = await write("ann", "/f", "ann's", OPERATION);
    assert.deepEqual({ path, name, lengthBytes }, { path: "/f", name: "f", lengthBytes: 5 });
    assert.deepEqual(await names(), []);

    // Another user's operation is another one.
    await write("bob", "/f", "bob's", OPERATION);
    assert.equal(await read("/f"), "bob's");
  });

  test("a try that arrives after its repeat was refused leaves the file written since", async () => {
    for (const [op, digit] of [
      ["delete", "a"],
      ["rename", "b"],
    ] as const) {
      const path = `/late-${op}`;
      const request = { op, path, to: "/moved", operation: digit.repeat(32) };
      await assert.rejects(ask("ann", request), /NOT_FOUND/);
      await write("ann", path, "newer");
      await assert.rejects(ask("ann", request), /NOT_FOUND/);
      assert.equal(await read(path), "newer");
    }
  });
});
