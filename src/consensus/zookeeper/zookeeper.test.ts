import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import { after, test } from "node:test";
import { nodeWorld } from "../../base/world/node_world.ts";
import { JuteReader, JuteWriter } from "./jute.ts";
import { isZooKeeperError, XID } from "./protocol.ts";
import type { WatchEvent } from "./watches.ts";
import { ZooKeeper } from "./zookeeper.ts";

const servers: Server[] = [];
after(() => {
  for (const server of servers) server.close();
});

function packet(...parts: readonly ((writer: JuteWriter) => void)[]): Uint8Array {
  const writer = new JuteWriter();
  for (const part of parts) part(writer);
  return writer.packet();
}

const greeting = (timeoutMs: number) =>
  packet((writer) => {
    writer.int(0);
    writer.int(timeoutMs);
    writer.long(7n);
    writer.buffer(new Uint8Array(16));
  });

function answer(xid: number, error: number, body: (writer: JuteWriter) => void): Uint8Array {
  return packet((writer) => {
    writer.int(xid);
    writer.long(1n);
    writer.int(error);
    body(writer);
  });
}

/** A server's notification. Kinds: 1 created, 4 children changed. */
function fired(kind: number, path: string): Uint8Array {
  return answer(XID.watch, 0, (writer) => {
    writer.int(kind);
    writer.int(3);
    writer.text(path);
  });
}

function stat(writer: JuteWriter): void {
  for (let at = 0; at < 4; at++) writer.long(0n);
  for (let at = 0; at < 3; at++) writer.int(0);
  writer.long(0n);
  for (let at = 0; at < 2; at++) writer.int(0);
  writer.long(0n);
}

/** A server that answers the first request with what it is given, in one piece. */
async function serverThatSays(reply: (xid: number) => readonly Uint8Array[]): Promise<number> {
  const server = createServer((socket: Socket) => {
    let isGreeted = false;
    socket.on("error", () => {}); // the client goes when the test is over
    socket.on("data", (chunk: Buffer) => {
      if (!isGreeted) {
        isGreeted = true;
        socket.write(greeting(30_000));
        return;
      }
      const xid = new JuteReader(chunk.subarray(4)).int();
      if (xid > 0) socket.write(Buffer.concat(reply(xid)));
    });
  });
  servers.push(server);
  await once(server.listen(0, "127.0.0.1"), "listening");
  return (server.address() as AddressInfo).port; // it listens on TCP
}

async function watched(
  reply: (xid: number) => readonly Uint8Array[],
  ask: (keeper: ZooKeeper, watcher: (event: WatchEvent) => void) => Promise<unknown>,
): Promise<readonly WatchEvent[]> {
  const port = await serverThatSays(reply);
  const keeper = new ZooKeeper({
    connect: `127.0.0.1:${port}`,
    sessionTimeoutMs: 30_000,
    world: nodeWorld(),
  });
  const events: WatchEvent[] = [];
  await ask(keeper, (event) => events.push(event));
  // All events of one packet are handled in one turn, so they are known already.
  const seen = [...events];
  void keeper.close(); // the server of this test answers nothing more
  return seen;
}

test("a change that comes in one piece with the answer to which its watch belongs is told", async () => {
  const children = await watched(
    (xid) => [
      answer(xid, 0, (writer) => {
        writer.texts(["a"]);
        stat(writer);
      }),
      fired(4, "/d"),
    ],
    (keeper, watcher) => keeper.getChildren("/d", watcher),
  );
  assert.deepEqual(children, [{ kind: "childrenChanged", path: "/d" }]);
  const created = await watched(
    (xid) => [answer(xid, -101, () => {}), fired(1, "/n")],
    (keeper, watcher) => keeper.exists("/n", watcher),
  );
  assert.deepEqual(created, [{ kind: "created", path: "/n" }]);
});

test("a server that answers pings only is left after one timeout", async () => {
  let connections = 0;
  const server = createServer((socket: Socket) => {
    const isFirst = connections === 0;
    connections += 1;
    let isGreeted = false;
    socket.on("error", () => {}); // the client goes when the test is over
    socket.on("data", (chunk: Buffer) => {
      if (!isGreeted) {
        isGreeted = true;
        socket.write(greeting(400));
        return;
      }
      const xid = new JuteReader(chunk.subarray(4)).int();
      if (xid < 0 || !isFirst) socket.write(answer(xid, 0, stat));
    });
  });
  servers.push(server);
  await once(server.listen(0, "127.0.0.1"), "listening");
  const keeper = new ZooKeeper({
    connect: `127.0.0.1:${(server.address() as AddressInfo).port}`, // it listens on TCP
    sessionTimeoutMs: 400,
    world: nodeWorld(),
  });
  await assert.rejects(
    keeper.exists("/n"),
    (error) =>
      isZooKeeperError(error, "CONNECTIONLOSS") &&
      /left "exists \/n" unanswered/.test(error.message),
  );
  assert.equal((await keeper.exists("/n"))?.version, 0);
  void keeper.close();
});

test("a client that was busy itself does not take its server for silent", async () => {
  const real = nodeWorld();
  const { clock, timers } = real;
  let aheadMs = 0;
  const port = await serverThatSays((xid) => {
    // Client and server share this thread. It is busy while the second answer is on its way, so
    // the session's next look at its clock is due before the answer can be read.
    if (xid === 2) {
      aheadMs = 21_000;
      for (const untilMs = performance.now() + 5; performance.now() < untilMs;);
    }
    return [answer(xid, 0, stat)];
  });
  const states: string[] = [];
  const keeper = new ZooKeeper({
    connect: `127.0.0.1:${port}`,
    sessionTimeoutMs: 30_000,
    world: {
      ...real,
      clock: {
        monotonicMs: () => clock.monotonicMs() + aheadMs,
        wallMs: () => clock.wallMs() + aheadMs,
      },
      timers: {
        ...timers,
        soon: (act) => timers.soon(act),
        after(delayMs, act) {
          // The session looks at its clock every 500 ms.
          return timers.after(delayMs === 500 ? 1 : delayMs, act);
        },
      },
    },
    onState: (state, reason) => states.push(`${state} ${reason}`),
  });
  await keeper.exists("/n");
  await keeper.exists("/n");
  assert.equal(states.length, 1, states.join());
  void keeper.close();
});
