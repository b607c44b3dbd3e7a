import assert from "node:assert/strict";
import { once } from "node:events";
import { renameSync, rmSync, writeFileSync } from "node:fs";
import { createServer as createHttpServer } from "node:http";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { connect as connectTls, type TLSSocket } from "node:tls";
import { guard, type ServerTls, TlsAcceptor, trustOf } from "./acceptor.ts";
import { askWeb } from "./ask_web.ts";
import { TestCertificates } from "./certificate_fixture.ts";
import { Certificates, certificatesIn } from "./certificates.ts";
import { ensureClusterKey } from "./cluster_key.ts";
import { dial, tlsOptions } from "./dial.ts";

const HOST = "127.0.0.1";
let made: TestCertificates;
let folder = "";
before(async () => {
  made = await TestCertificates.make();
  folder = made.folder(await made.issue());
});
after(() => made.remove());

async function listen(server: Server): Promise<number> {
  server.listen(0, HOST);
  await once(server, "listening");
  return (server.address() as AddressInfo).port;
}

/** Answers each connection with its trust and the first bytes that it got. */
async function echo(tls: ServerTls) {
  const failures: string[] = [];
  const take = (socket: Socket) => {
    socket.on("error", () => {});
    socket.once("data", (bytes: Buffer) => socket.end(`${trustOf(socket)} ${bytes}`));
  };
  const acceptor = new TlsAcceptor({ tls, take, onFailure: (_, reason) => failures.push(reason) });
  const server = createServer((socket) => acceptor.admit(socket));
  const port = await listen(server);
  const close = async () => {
    acceptor.close();
    server.close();
    await once(server, "close");
  };
  return { port, failures, close };
}

async function answerTo(socket: Socket): Promise<string> {
  socket.write("hello");
  let text = "";
  for await (const bytes of socket as AsyncIterable<Buffer>) text += bytes;
  return text;
}

test("Door tells members, encrypted and plain connections apart at one port", async () => {
  const { port, close } = await echo({ folder, isPlainServed: true });
  const at = { host: HOST, port };
  assert.equal(await answerTo(dial(at, undefined)), "plain hello");
  assert.equal(await answerTo(dial(at, folder)), "member hello");
  assert.equal(await answerTo(dial(at, made.folder(null))), "encrypted hello");
  const other = await TestCertificates.make();
  // It trusts the server, and shows a certificate of another CA.
  const stranger = made.folder(await other.issue());
  other.remove();
  assert.equal(await answerTo(dial(at, stranger)), "encrypted hello");
  await close();
});

test("Without a CA of its own, a server has no members and takes no TLS", () => {
  const own = made.folder(null);
  rmSync(join(own, "ca.pem"));
  made.put(own, made.ca);
  assert.equal(new Certificates(own).get().certificate, null);
});

test("Door marks plain connections as refused where TLS is required", async () => {
  const { port, close } = await echo({ folder, isPlainServed: false });
  assert.equal(await answerTo(connect(port, HOST)), "refused hello");
  assert.equal(await answerTo(dial({ host: HOST, port }, folder)), "member hello");
  await close();
});

test("A resumed session without a certificate does not become a member", async () => {
  const { port, close } = await echo({ folder, isPlainServed: false });
  const options = { port, ...tlsOptions(made.folder(null), HOST) };
  const first: TLSSocket = connectTls(options);
  const session = once(first, "session") as Promise<[Buffer]>;
  assert.equal(await answerTo(first), "encrypted hello");
  const second = connectTls({ ...options, session: (await session)[0] });
  await once(second, "secureConnect");
  assert.ok(second.isSessionReused());
  assert.equal(await answerTo(second), "encrypted hello");
  await close();
});

test("Door uses new certificates for the next connections, once they fit together", async () => {
  const own = made.folder(await made.issue());
  const { port, close } = await echo({ folder: own, isPlainServed: false });
  const shown = async () => {
    const socket = connectTls({ port, ...tlsOptions(folder, HOST) });
    await once(socket, "secureConnect");
    const serial = socket.getPeerX509Certificate()?.serialNumber;
    await answerTo(socket);
    return serial;
  };
  const before = await shown();
  const next = await made.issue();
  writeFileSync(join(own, "cert.pem"), next.cert);
  const certificates = certificatesIn(own);
  const look = async (isTrue: () => boolean) => {
    while (!isTrue()) await new Promise((resolve) => setTimeout(resolve, 50));
  };
  await look(() => {
    certificates.get();
    return certificates.problem !== null;
  });
  assert.equal(await shown(), before, "the key of the new certificate is missing");
  writeFileSync(join(own, "new"), next.key);
  renameSync(join(own, "new"), join(own, "key.pem"));
  await look(() => {
    certificates.get();
    return certificates.problem === null;
  });
  assert.notEqual(await shown(), before);
  await close();
});

test("Certificates explain what is wrong when there never were usable ones", async () => {
  const broken = made.folder(await made.issue());
  writeFileSync(join(broken, "key.pem"), "no key");
  assert.throws(
    () => new Certificates(broken).get(),
    /Cannot use .* no PEM files, or do not belong together/,
  );
});

test("Door closes connections that never send a byte, and those in a handshake", async () => {
  const { port, close } = await echo({ folder, isPlainServed: true });
  const silent = connect(port, HOST);
  const half = connect(port, HOST);
  silent.on("error", () => {});
  half.on("error", () => {});
  await Promise.all([once(silent, "connect"), once(half, "connect")]);
  half.write(Buffer.from([0x16, 3, 1]));
  await new Promise((resolve) => setTimeout(resolve, 50));
  await Promise.all([close(), once(silent, "close"), once(half, "close")]);
});

test("guard() lets an HTTP server take http:// and https:// at one port", async () => {
  const server = createHttpServer((request, response) => {
    let length = 0;
    request.on("data", (bytes: Buffer) => {
      length += bytes.length;
    });
    request.on("end", () => response.end(`${trustOf(request.socket)} ${length}`));
  });
  const acceptor = guard(server, { tls: { folder, isPlainServed: true }, protocols: ["http/1.1"] });
  const port = await listen(server);
  const limits = { timeoutMs: 10_000, bytesMax: 1000 };
  const body = "x".repeat(300_000);
  for (const [tls, trust] of [
    [undefined, "plain"],
    [folder, "member"],
  ] as const) {
    const answer = await askWeb({ host: HOST, port, path: "/", body, tls, ...limits });
    assert.deepEqual(answer, { status: 200, text: `${trust} 300000` });
  }
  server.close();
  server.closeAllConnections();
  acceptor.close();
});

test("the cluster key makes a member at a port that takes it, with or without certificates", async () => {
  const [own, foreign, bare] = [
    made.folder(await made.issue()),
    made.folder(null),
    made.folder(null),
  ];
  for (const each of [own, foreign, bare]) ensureClusterKey(each);
  for (const keyIn of [own, bare]) {
    const { port, close } = await echo({ folder: keyIn, isPlainServed: true, takesKey: true });
    const at = { host: HOST, port };
    assert.equal(await answerTo(dial(at, { keyIn })), "member hello");
    assert.equal(await answerTo(dial(at, undefined)), "plain hello");
    await assert.rejects(answerTo(dial(at, { keyIn: foreign })));
    if (keyIn === own) assert.equal(await answerTo(dial(at, foreign)), "encrypted hello");
    await close();
  }
  const { port, close } = await echo({ folder: own, isPlainServed: true });
  await assert.rejects(answerTo(dial({ host: HOST, port }, { keyIn: own })));
  await close();
});
