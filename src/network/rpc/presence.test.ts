import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { asMaster, openRpcServer, RPC_TRANSPORTS } from "../../../test/rpc/open_server.ts";
import { FileSystemMasterClientService } from "../proto/gen/file_system_master.ts";
import { MasterChannel } from "./master_channel.ts";
import { trustingAuthenticator } from "./sasl.ts";
import { type Presence, unary } from "./service.ts";

const { name, methods } = FileSystemMasterClientService;

for (const transport of RPC_TRANSPORTS)
  test(`callers without logins are told apart by their connections (${transport})`, async (t) => {
    const authenticator = trustingAuthenticator("ann");
    const server = await openRpcServer(transport, { authenticator, messageBytesMax: 1000 });
    const seen: (Presence | undefined)[] = [];
    const change = unary(methods.SetAttribute, (_request, { presence }) => {
      seen.push(presence);
      return {};
    });
    asMaster(server);
    server.addService({ name, isAuthenticated: true, methods: [change] });
    const addresses = [{ host: "127.0.0.1", port: await server.listen("127.0.0.1", 0) }];
    const connect = () => new MasterChannel({ addresses, auth: { kind: "none" } });
    const [leaving, staying] = [connect(), connect()];
    t.after(() => {
      staying.close();
      return server.close(0);
    });
    for (const channel of [leaving, leaving, staying])
      await channel.unary(methods.SetAttribute, { path: "/" });
    assert.equal(seen[0], seen[1]);
    assert.deepEqual(seen[0], { leftMs: null });
    leaving.close();
    while (seen[0]?.leftMs === null) await setImmediate();
    assert.deepEqual(seen[2], { leftMs: null });
  });
