/**
 * A proxy that can break a connection for its client, and deliver the request later.
 * @module
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { openChannel, type RpcChannel } from "../../src/rpc/channel.ts";

const FRAME_HEAD_BYTES = 9;

/** @param mark text by which a request to hold is known */
export async function stallingProxy(port: number, mark = "/late") {
  const sockets: Socket[] = [];
  let stall: ((bytes: Buffer, server: Socket) => void) | null = null;
  const proxy = createServer((client) => {
    const server = connect(port, "127.0.0.1");
    sockets.push(client, server);
    for (const socket of [client, server]) socket.on("error", () => {});
    server.on("data", (bytes) => client.write(bytes));
    client.on("data", (bytes: Buffer) => {
      if (stall === null || !bytes.includes(mark)) return void server.write(bytes);
      stall(bytes, server);
      stall = null;
      client.destroy();
    });
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  return {
    port: (proxy.address() as AddressInfo).port, // it listens on TCP
    /**
     * Holds the next request that has the mark, or all but its first frame.
     * @returns a function that delivers it, and resolves when the server reacts
     */
    hold: (passesHeaders: boolean) =>
      new Promise<() => Promise<void>>((resolve) => {
        stall = (bytes, server) => {
          const passed = passesHeaders ? FRAME_HEAD_BYTES + bytes.readUIntBE(0, 3) : 0;
          server.write(bytes.subarray(0, passed));
          resolve(async () => {
            server.write(bytes.subarray(passed));
            await once(server, "data");
          });
        };
      }),
    close() {
      for (const socket of sockets) socket.destroy();
      proxy.close();
    },
  };
}

/**
 * Makes a call that reaches its server only when its client is gone.
 * @param check runs when the server has reacted, while the connection is still open
 */
export async function deliverLate(
  { port, user, mark }: { readonly port: number; readonly user: string; readonly mark?: string },
  call: (channel: RpcChannel) => Promise<unknown>,
  check: () => Promise<unknown>,
): Promise<void> {
  const proxy = await stallingProxy(port, mark);
  const auth = { kind: "simple", user } as const;
  const stalled = openChannel({ host: "127.0.0.1", port: proxy.port, auth });
  try {
    const held = proxy.hold(false);
    await assert.rejects(call(stalled), { status: "UNAVAILABLE" });
    await (await held)();
    await check();
  } finally {
    stalled.close();
    proxy.close();
  }
}
