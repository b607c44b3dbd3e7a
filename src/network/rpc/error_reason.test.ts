import assert from "node:assert/strict";
import { test } from "node:test";
import { openRpcServer, RPC_TRANSPORTS } from "../../../test/rpc/open_server.ts";
import { ERROR_REASONS, RockpoolError } from "../../base/common/errors.ts";
import { FileSystemMasterClientService } from "../proto/gen/file_system_master.ts";
import { reasonFromWire } from "./error_reason.ts";
import { MasterChannel } from "./master_channel.ts";
import { trustingAuthenticator } from "./sasl.ts";
import { unary } from "./service.ts";

const { name, methods } = FileSystemMasterClientService;

for (const transport of RPC_TRANSPORTS)
  test(`a client gets the reason of an error, whatever its message (${transport})`, async (t) => {
    const authenticator = trustingAuthenticator("ann");
    const server = await openRpcServer(transport, { authenticator, messageBytesMax: 10_000 });
    const change = unary(methods.SetAttribute, ({ path = "" }) => {
      const reason = ERROR_REASONS.find((one) => one === path) ?? null;
      throw new RockpoolError("INVALID_ARGUMENT", "/it is a cross mount operation", "", { reason });
    });
    server.addService({ name, isAuthenticated: true, methods: [change] });
    const addresses = [{ host: "127.0.0.1", port: await server.listen("127.0.0.1", 0) }];
    const channel = new MasterChannel({ addresses, auth: { kind: "none" } });
    t.after(() => {
      channel.close();
      return server.close(0);
    });
    for (const reason of [...ERROR_REASONS, null])
      await assert.rejects(channel.unary(methods.SetAttribute, { path: reason ?? "" }), { reason });
  });

test("the messages of 46ce0a8 stand in for the trailer", () => {
  const traversal = "Traversal failed for path /f/g. Component 1(f) is a file, not a directory.";
  for (const [reason, status, message] of [
    ["QUOTA_EXCEEDED", "RESOURCE_EXHAUSTED", "Quota exceeded: Folder /q may have 10B, and has 10B"],
    ["STORE_FULL", "RESOURCE_EXHAUSTED", "The under store has no room: Quota exceeded: /q"],
    ["STORE_DAMAGED", "DATA_LOSS", "Damaged in the under store: /f"],
    ["CROSS_MOUNT", "INVALID_ARGUMENT", "Renaming /m/f to /f is a cross mount operation"],
    ["PARENT_IS_FILE", "INVALID_ARGUMENT", traversal],
    ["DIRECTORY_REPLACED", "UNAVAILABLE", "/d was replaced while it was listed"],
    ["NO_LEADER", "UNAVAILABLE", "This master is a standby and does not serve"],
  ] as const) {
    assert.equal(reasonFromWire(null, status, message), reason);
    assert.equal(reasonFromWire(null, "NOT_FOUND", message), null);
    assert.equal(reasonFromWire("OF_A_NEWER_SERVER", status, message), null);
  }
});

test("a reworded error keeps its reason, unless its status changes", () => {
  const cause = new RockpoolError("DATA_LOSS", "", "", { reason: "STORE_DAMAGED" });
  assert.equal(new RockpoolError("DATA_LOSS", "", "", { cause }).reason, "STORE_DAMAGED");
  assert.equal(new RockpoolError("UNAVAILABLE", "", "", { cause }).reason, null);
});
