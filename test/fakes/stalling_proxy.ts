/**
 * A proxy that can break a connection for its client, and deliver the request later.
 * @module
 */

import assert from "node:assert/strict";
import { once } from "node:events";
import { openChannel, type RpcChannel } from "../../src/network/rpc/channel.ts";
import { TcpProxy } from "./proxy.ts";

const FRAME_HEAD_BYTES = 9;

/** @param mark text by which a request to hold is known */
export async function stallingProxy(port: number, mark = "/late") {
  const proxy = await TcpProxy.start(port);
  proxy.passesClose = false;
  return {
    port: proxy.port,
    /**
     * Holds the next request that has the mark, or all but its first frame.
     * @returns a function that delivers it, and resolves when the server reacts
     */
    hold: (passesHeaders: boolean) =>
      new Promise<() => Promise<void>>((resolve) => {
        proxy.passes = ({ bytes, isAnswer, client, server }) => {
          if (isAnswer || !bytes.includes(mark)) return true;
          proxy.passes = () => true;
          const passed = passesHeaders ? FRAME_HEAD_BYTES + bytes.readUIntBE(0, 3) : 0;
          server.write(bytes.subarray(0, passed));
          resolve(async () => {
            server.write(bytes.subarray(passed));
            await once(server, "data");
          });
          client.destroy();
          return false;
        };
      }),
    close: () => proxy.stop(),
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
