import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { test } from "node:test";
import { STATUS_CODES } from "../common/errors.ts";
import { FileSystemMasterClientService } from "../proto/gen/file_system_master.ts";
import { MasterChannel } from "./master_channel.ts";
import { openRpcServer, RPC_TRANSPORTS } from "./open_server.ts";
import { SaslAuthentication } from "./sasl.ts";
import { unary } from "./service.ts";

const { SetAttribute } = FileSystemMasterClientService.methods;
const FRAME_HEAD_BYTES = 9;

/** A proxy that can break a connection for its client, and deliver the request later. */
async function stallingProxy(port: number) {
  const sockets: Socket[] = [];
  let stall: ((bytes: Buffer, server: Socket) => void) | null = null;
  const proxy = createServer((client) => {
    const server = connect(port, "127.0.0.1");
    sockets.push(client, server);
    for (const socket of [client, server]) socket.on("error", () => {});
    server.on("data", (bytes) => client.write(bytes));
    client.on("data", (bytes: Buffer) => {
      if (stall === null || !bytes.includes("/late")) return void server.write(bytes);
      stall(bytes, server);
      stall = null;
      client.destroy();
    });
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  return {
    port: (proxy.address() as AddressInfo).port, // it listens on TCP
    /** @returns a function that delivers the next request, or all but its first frame */
    hold: (passesHeaders: boolean) =>
      new Promise<() => void>((resolve) => {
        stall = (bytes, server) => {
          const passed = passesHeaders ? FRAME_HEAD_BYTES + bytes.readUIntBE(0, 3) : 0;
          server.write(bytes.subarray(0, passed));
          resolve(() => server.write(bytes.subarray(passed)));
        };
      }),
    close() {
      for (const socket of sockets) socket.destroy();
      proxy.close();
    },
  };
}

for (const transport of RPC_TRANSPORTS)
  for (const part of ["request", "message"])
    test(`a ${part} that arrives after its client has logged in again is refused (${transport})`, async (t) => {
      const sasl = new SaslAuthentication({
        ...{ impersonation: new Map(), groupsOf: async () => [] },
        ...{ staleMs: 1000, nowMs: () => 0 },
      });
      let onEnd = (_status: number) => {};
      const server = await openRpcServer(transport, {
        authenticator: sasl,
        messageBytesMax: 1000,
        onCallEnd: (path, status) => path === SetAttribute.path && onEnd(status),
      });
      const changed: unknown[] = [];
      const change = unary(SetAttribute, ({ path }) => {
        changed.push(path);
        return {};
      });
      const { name } = FileSystemMasterClientService;
      server.addService(sasl.table());
      server.addService({ name, isAuthenticated: true, methods: [change] });
      const proxy = await stallingProxy(await server.listen("127.0.0.1", 0));
      const auth = { kind: "simple", user: "ann" } as const;
      const { port } = proxy;
      const channel = new MasterChannel({ addresses: [{ host: "127.0.0.1", port }], auth });
      t.after(() => {
        channel.close();
        proxy.close();
        return server.close(0);
      });
      const set = (path: string) => channel.unary(SetAttribute, { path });

      await set("/first");
      const held = proxy.hold(part === "message");
      await set("/late");
      await set("/newer");
      const ended = new Promise<number>((resolve) => {
        onEnd = resolve;
      });
      (await held)();
      assert.equal(await ended, STATUS_CODES.UNAUTHENTICATED);
      assert.deepEqual(changed, ["/first", "/late", "/newer"]);
    });
