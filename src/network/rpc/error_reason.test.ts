import assert from "node:assert/strict";
import { test } from "node:test";
import { openRpcServer, RPC_TRANSPORTS } from "../../../test/rpc/open_server.ts";
import { ERROR_REASONS, RockpoolError } from "../../base/common/errors.ts";
import { FileSystemMasterClientService } from "../proto/gen/file_system_master.ts";
import { openChannel } from "./channel.ts";
import { reasonFromWire } from "./error_reason.ts";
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
    const port = await server.listen("127.0.0.1", 0);
    const channel = openChannel({ host: "127.0.0.1", port, auth: { kind: "none" } });
    t.after(() => {
      channel.close();
      return server.close(0);
    });
    for (const reason of [...ERROR_REASONS, null])
      await assert.rejects(channel.unary(methods.SetAttribute, { path: reason ?? "" }), { reason });
  });

test("a reason that only a newer server knows counts as none", () => {
  assert.equal(reasonFromWire("OF_A_NEWER_SERVER"), null);
});
