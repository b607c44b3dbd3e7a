import assert from "node:assert/strict";
import { promises as dns } from "node:dns";
import { mock, test } from "node:test";
import { openRpcServer, RPC_TRANSPORTS } from "../../../test/rpc/open_server.ts";
import { FileSystemMasterWorkerService } from "../proto/gen/file_system_master.ts";
import { ServiceVersionClientService } from "../proto/gen/version.ts";
import { TestCertificates } from "../tls/certificate_fixture.ts";
import { openChannel } from "./channel.ts";
import { trustingAuthenticator } from "./sasl.ts";
import { unary } from "./service.ts";

const { name, methods } = ServiceVersionClientService;

for (const transport of RPC_TRANSPORTS)
  test(`${transport}: listen() uses all addresses of a name that this machine has`, async () => {
    const server = await openRpcServer(transport, {
      authenticator: trustingAuthenticator("daemon"),
      messageBytesMax: 1000,
    });
    server.addService({
      name,
      isAuthenticated: false,
      methods: [unary(methods.getServiceVersion, () => ({ version: 2 }))],
    });
    // A hosts file may name an address twice, and no machine has one of 203.0.113.0/24.
    const addresses = ["203.0.113.1", "127.0.0.1", "127.0.0.2", "127.0.0.1"];
    const found = addresses.map((address) => ({ address, family: 4 }));
    const lookup = mock.method(dns, "lookup", async () => found);
    let port: number;
    try {
      port = await server.listen("both.example", 0);
    } finally {
      lookup.mock.restore();
    }
    for (const host of addresses.slice(1)) {
      const channel = openChannel({ host, port, auth: { kind: "none" } });
      assert.deepEqual(await channel.unary(methods.getServiceVersion, {}), { version: 2 });
      channel.close();
    }
    await server.close(0);
  });

for (const transport of RPC_TRANSPORTS)
  test(`${transport}: serves TLS, and tells plain clients and strangers why they are refused`, async () => {
    const made = await TestCertificates.make();
    const folder = made.folder(await made.issue());
    const server = await openRpcServer(transport, {
      authenticator: trustingAuthenticator("daemon"),
      messageBytesMax: 1000,
      tls: { folder, isPlainServed: false },
    });
    const table = { isAuthenticated: false };
    server.addService({
      ...table,
      name,
      methods: [unary(methods.getServiceVersion, () => ({ version: 2 }))],
    });
    const { GetPinnedFileIds } = FileSystemMasterWorkerService.methods;
    server.addService({
      ...table,
      name: FileSystemMasterWorkerService.name,
      isForMembers: true,
      methods: [unary(GetPinnedFileIds, () => ({ pinnedFileIds: [7n] }))],
    });
    const port = await server.listen("127.0.0.1", 0);
    const open = (tls: string | undefined) =>
      openChannel({ host: "127.0.0.1", port, auth: { kind: "none", tls } });
    const [member, client, plain] = [open(folder), open(made.folder(null)), open(undefined)];
    assert.deepEqual(await member.unary(methods.getServiceVersion, {}), { version: 2 });
    assert.deepEqual((await member.unary(GetPinnedFileIds, {})).pinnedFileIds, [7n]);
    assert.deepEqual(await client.unary(methods.getServiceVersion, {}), { version: 2 });
    await assert.rejects(client.unary(GetPinnedFileIds, {}), {
      status: "PERMISSION_DENIED",
      message: /no key or certificate of this cluster/,
    });
    await assert.rejects(plain.unary(methods.getServiceVersion, {}), {
      status: "UNAUTHENTICATED",
      message: /encrypted connections only/,
    });
    const others = await TestCertificates.make();
    const deceived = open(others.folder(null));
    await assert.rejects(deceived.unary(methods.getServiceVersion, {}), {
      status: "UNAVAILABLE",
      message: /its certificate is of another CA/,
    });
    for (const channel of [member, client, plain, deceived]) channel.close();
    await server.close(0);
    made.remove();
    others.remove();
  });

test("A channel over TLS says when the server speaks without it", async () => {
  const server = await openRpcServer("h2", {
    authenticator: trustingAuthenticator("daemon"),
    messageBytesMax: 1000,
  });
  const port = await server.listen("127.0.0.1", 0);
  const made = await TestCertificates.make();
  const auth = { kind: "none", tls: made.folder(null) } as const;
  const channel = openChannel({ host: "127.0.0.1", port, auth });
  await assert.rejects(channel.unary(methods.getServiceVersion, {}), {
    status: "UNAVAILABLE",
    message: /speaks without TLS/,
  });
  channel.close();
  await server.close(0);
  made.remove();
});
