/**
 * TLS without cryptography. The handshake is two bytes, which tell whether the client has a
 * certificate or the cluster key. The product decides on that as usual who is a member and who must log in.
 * @module
 */
import crypto from "node:crypto";
import { EventEmitter } from "node:events";
import net from "node:net";
import tls, { type SecureContextOptions } from "node:tls";

const HANDSHAKE_BYTE = 0x16;
const [NOTHING, CERTIFICATE, KEY] = [0, 1, 2];

class X509Certificate {
  readonly validTo = "2100-01-01";
}

function connect(options: net.TcpNetConnectOpts & { secureContext?: SecureContextOptions }) {
  const socket = net.connect(options);
  const { secureContext } = options;
  const shown = secureContext === undefined ? KEY : secureContext.cert ? CERTIFICATE : NOTHING;
  socket.write(Uint8Array.of(HANDSHAKE_BYTE, shown));
  socket.once("connect", () => queueMicrotask(() => socket.emit("secureConnect")));
  return Object.assign(socket, { setNoDelay: () => socket });
}

function createServer({ ciphers = "" }: SecureContextOptions): EventEmitter {
  const server = new EventEmitter();
  return server.on("connection", (socket: net.Socket) => {
    const shown = socket.read(2)[1];
    const authorized = shown === CERTIFICATE;
    // The product appends its suite for the key.
    const getCipher = () => ({ name: shown === KEY ? ciphers.split(":").at(-1) : "" });
    const getPeerX509Certificate = () => (authorized ? new X509Certificate() : undefined);
    server.emit(
      "secureConnection",
      Object.assign(socket, { authorized, getCipher, getPeerX509Certificate }),
    );
  });
}

export function virtualizeTls(): void {
  Object.assign(tls, { connect, createServer, createSecureContext: (options: object) => options });
  Object.assign(crypto, { X509Certificate });
}
