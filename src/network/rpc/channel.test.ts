import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { openRpcServer, RPC_TRANSPORTS, type RpcTransport } from "../../../test/rpc/open_server.ts";
import { FileSystemMasterClientService } from "../proto/gen/file_system_master.ts";
import type { ServerTls } from "../tls/acceptor.ts";
import { TestCertificates } from "../tls/certificate_fixture.ts";
import { openChannel } from "./channel.ts";
import { trustingAuthenticator } from "./sasl.ts";
import { unary } from "./service.ts";

const { Exists } = FileSystemMasterClientService.methods;

let made: TestCertificates;
before(async () => {
  made = await TestCertificates.make();
});
after(() => made.remove());

/** A server that answers whether its caller has a certificate of the cluster. */
async function serve(transport: RpcTransport, tls?: ServerTls) {
  const server = await openRpcServer(transport, {
    authenticator: trustingAuthenticator("daemon"),
    messageBytesMax: 1000,
    onEvent: () => {},
    tls,
  });
  server.addService({
    name: FileSystemMasterClientService.name,
    isAuthenticated: true,
    methods: [unary(Exists, (_, { isMember }) => ({ exists: isMember }))],
  });
  return { port: await server.listen("127.0.0.1", 0), close: () => server.close(0) };
}

async function ask(port: number, tls?: string): Promise<string> {
  const auth = { kind: "none", tls } as const;
  const channel = openChannel({ host: "127.0.0.1", port, auth, connectTimeoutMs: 10_000 });
  try {
    return `member: ${(await channel.unary(Exists, {})).exists}`;
  } catch (error) {
    return String(error);
  } finally {
    channel.close();
  }
}

for (const transport of RPC_TRANSPORTS)
  test(`calls run over TLS, or say why they cannot (${transport})`, async () => {
    const folder = made.folder(await made.issue());
    const other = await TestCertificates.make();
    const safe = await serve(transport, { folder, isPlainServed: false });
    const plain = await serve(transport);
    assert.equal(await ask(safe.port, folder), "member: true");
    assert.equal(await ask(safe.port, made.folder(null)), "member: false");
    assert.match(await ask(safe.port, other.folder(null)), /certificate is of another CA/);
    assert.match(await ask(plain.port, folder), /speaks without TLS/);
    await Promise.all([safe.close(), plain.close()]);
    other.remove();
  });
