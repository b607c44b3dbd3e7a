import assert from "node:assert/strict";
import { test } from "node:test";
import { asMaster, openRpcServer, RPC_TRANSPORTS } from "../../../test/rpc/open_server.ts";
import { RockpoolError } from "../../base/common/errors.ts";
import { StoreError } from "../../ufs/store_error.ts";
import { FileSystemMasterClientService } from "../proto/gen/file_system_master.ts";
import { MasterChannel } from "./master_channel.ts";
import { trustingAuthenticator } from "./sasl.ts";
import { unary } from "./service.ts";

const { name, methods } = FileSystemMasterClientService;

for (const transport of RPC_TRANSPORTS)
  test(`a client gets the remedy of a store's error if the trailers have room (${transport})`, async (t) => {
    const authenticator = trustingAuthenticator("ann");
    const server = await openRpcServer(transport, { authenticator, messageBytesMax: 10_000 });
    const change = unary(methods.SetAttribute, ({ path = "" }) => {
      const cause = path === "/own" ? null : new StoreError("FAILED_PRECONDITION", "", "", false);
      throw new RockpoolError("FAILED_PRECONDITION", path, `Restore ${path}`, { cause });
    });
    asMaster(server);
    server.addService({ name, isAuthenticated: true, methods: [change] });
    const addresses = [{ host: "127.0.0.1", port: await server.listen("127.0.0.1", 0) }];
    const channel = new MasterChannel({ addresses, auth: { kind: "none" } });
    t.after(() => {
      channel.close();
      return server.close(0);
    });
    const ask = (path: string) => channel.unary(methods.SetAttribute, { path });
    await assert.rejects(ask("/größe 100%25"), { remedy: "Restore /größe 100%25" });
    await assert.rejects(ask("/own"), { remedy: "" });
    const long = "ö".repeat(1000);
    await assert.rejects(ask(long), { message: long, remedy: "" });
  });
