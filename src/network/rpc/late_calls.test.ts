import assert from "node:assert/strict";
import { performance } from "node:perf_hooks";
import { test } from "node:test";
import { stallingProxy } from "../../../test/fakes/stalling_proxy.ts";
import { asMaster, openRpcServer, RPC_TRANSPORTS } from "../../../test/rpc/open_server.ts";
import { STATUS_CODES } from "../../base/common/errors.ts";
import type { Remote } from "../h2/socket.ts";
import { FileSystemMasterClientService } from "../proto/gen/file_system_master.ts";
import { admitAs } from "./admission_fixture.ts";
import { PROMPT_TRIP_MS } from "./call_runner.ts";
import { openChannel } from "./channel.ts";
import { MasterChannel } from "./master_channel.ts";
import { SaslAuthentication, trustingAuthenticator } from "./sasl.ts";
import { serverStream, unary } from "./service.ts";

const { ListStatus, SetAttribute } = FileSystemMasterClientService.methods;
/** The head of a PING frame with the flag ACK. */
const PING_ANSWER = "\0\0\x08\x06\x01";
const markOf = (part: string) => (part === "round trip" ? PING_ANSWER : "/late");

for (const transport of RPC_TRANSPORTS)
  for (const part of ["request", "message", "round trip"])
    test(`a ${part} that arrives after its client has logged in again is refused (${transport})`, async (t) => {
      const sasl = new SaslAuthentication({
        admission: admitAs("owner"),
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
      const change = unary(SetAttribute, async ({ path }, context) => {
        if (part === "round trip") await context.requireAwaited();
        changed.push(path);
        return {};
      });
      const { name } = FileSystemMasterClientService;
      server.addService(sasl.table());
      server.addService({ name, isAuthenticated: true, methods: [change] });
      const proxy = await stallingProxy(await server.listen("127.0.0.1", 0), markOf(part));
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
      await (await held)();
      assert.equal(await ended, STATUS_CODES.UNAUTHENTICATED);
      assert.deepEqual(changed, ["/first", "/late", "/newer"]);
    });

for (const transport of RPC_TRANSPORTS)
  for (const part of ["request", "round trip"])
    test(`without logins, a call with a late ${part} is told from those that are awaited (${transport})`, async (t) => {
      let onEnd = (_status: number) => {};
      const server = await openRpcServer(transport, {
        authenticator: trustingAuthenticator("ann"),
        messageBytesMax: 1000,
        onCallEnd: (_path, status) => onEnd(status),
      });
      const changed: unknown[] = [];
      const change = unary(SetAttribute, async ({ path }, context) => {
        await context.requireAwaited();
        changed.push(path);
        return {};
      });
      const { name } = FileSystemMasterClientService;
      server.addService({ name, isAuthenticated: true, methods: [change] });
      asMaster(server);
      const proxy = await stallingProxy(await server.listen("127.0.0.1", 0), markOf(part));
      const addresses = [{ host: "127.0.0.1", port: proxy.port }];
      const channel = new MasterChannel({ addresses, auth: { kind: "none" } });
      t.after(() => {
        channel.close();
        proxy.close();
        return server.close(0);
      });
      const set = (path: string) => channel.unary(SetAttribute, { path });

      const held = proxy.hold(false);
      await set("/late");
      // More than Node allows PINGs at once.
      const newer = Array.from({ length: 50 }, () => "/newer");
      await Promise.all(newer.map(set));
      const ended = new Promise<number>((resolve) => {
        onEnd = resolve;
      });
      const now = performance.now.bind(performance);
      t.mock.method(performance, "now", () => now() + PROMPT_TRIP_MS);
      await (await held)();
      proxy.close();
      assert.equal(await ended, STATUS_CODES.CANCELLED);
      assert.deepEqual(changed, ["/late", ...newer]);
    });

for (const transport of RPC_TRANSPORTS)
  test(`a listing whose login has ended on its way is repeated with a new one (${transport})`, async (t) => {
    const sasl = new SaslAuthentication({
      admission: admitAs("owner"),
      ...{ impersonation: new Map(), groupsOf: async () => [] },
      ...{ staleMs: 1000, nowMs: () => 0 },
    });
    let first: string | undefined;
    const callerOf = (id: string | undefined, from: Remote) => {
      first ??= id;
      return sasl.callerOf(id === first ? "ended" : id, from);
    };
    const options = { authenticator: { callerOf }, messageBytesMax: 1000 };
    const server = await openRpcServer(transport, options);
    const list = serverStream(ListStatus, async (_, out) => void out.send({}));
    const { name } = FileSystemMasterClientService;
    server.addService(sasl.table());
    server.addService({ name, isAuthenticated: true, methods: [list] });
    const port = await server.listen("127.0.0.1", 0);
    const channel = openChannel({ host: "127.0.0.1", port, auth: { kind: "simple", user: "ann" } });
    t.after(() => {
      channel.close();
      return server.close(0);
    });
    const pages: unknown[] = [];
    for await (const page of channel.serverStream(ListStatus, {})) pages.push(page);
    assert.equal(pages.length, 1);
  });
