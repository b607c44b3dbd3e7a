/**
 * Lets encrypted and plain connections in at one port. The first byte tells them apart: a TLS
 * handshake begins with 0x16, which no protocol of Rockpool does.
 *
 *     accepted ── no certificate, and no key ─────────────────────────▶ plain
 *         └─ first byte ─ 0x16 ─ handshake ─ with the cluster key ────▶ member
 *                 │                   ├───── a certificate of the CA ─▶ member
 *                 │                   └───── another, or none ────────▶ encrypted
 *                 └────── other ─ plain is served ────────────────────▶ plain
 *                                └─ is not ───────────────────────────▶ refused, with the reason
 * @module
 */
import type { Server as PlainServer, Socket } from "node:net";
import type { Duplex } from "node:stream";
import {
  createServer,
  DEFAULT_CIPHERS,
  type Server,
  type TLSSocket,
  type TlsOptions,
} from "node:tls";
import { messageOf } from "../../base/common/errors.ts";
import { type Certificates, certificatesIn, type Identity } from "./certificates.ts";
import { type ClusterKey, clusterKeyIn, PSK_CIPHER } from "./cluster_key.ts";

/** How a server takes connections. */
export type ServerTls = {
  /** Folder of the certificates and the cluster key. */
  readonly folder: string;
  readonly isPlainServed: boolean;
  /** Whether members may also connect with the cluster key as a pre-shared key. */
  readonly takesKey?: boolean;
};

/** How far a server trusts the other end of a connection. */
export type Trust = "plain" | "refused" | "encrypted" | "member";

export type AcceptorOptions = {
  readonly tls: ServerTls;
  /** Protocols for ALPN. */
  readonly protocols?: readonly string[];
  /** Gets each connection, decrypted. */
  readonly take: (socket: Socket) => void;
  /** A handshake failed. */
  readonly onFailure?: (remote: string, reason: string) => void;
  /** Instead of WAITING_MAX. */
  readonly waitingMax?: number;
};

const HANDSHAKE_BYTE = 0x16;
/** Time limit for the first byte, and again for the handshake. */
const TIMEOUT_MS = 10_000;
/** Connections that are not taken yet; the oldest is closed for the next one. */
const WAITING_MAX = 256;
const TRUST = Symbol("trust");

type Marked = { [TRUST]?: Trust };

/** The trust of a connection that came through an acceptor; "plain" for others. */
export function trustOf(socket: Duplex): Trust {
  return (socket as Marked)[TRUST] ?? "plain";
}

export function withTrust<S extends Duplex>(socket: S, trust: Trust): S {
  (socket as Marked)[TRUST] = trust;
  return socket;
}

/** The explanation for programs that speak without TLS to a port that requires it. */
export const PLAIN_REFUSAL =
  "This port takes encrypted connections only: set alluxio.network.tls.enabled=true, or use https://";

/**
 * A resumed session counts as authorized without a certificate, so the certificate itself is asked
 * for, too.
 */
function isMember(socket: TLSSocket): boolean {
  if (socket.getCipher().name === PSK_CIPHER) return true;
  return socket.authorized && socket.getPeerX509Certificate() !== undefined;
}

/** In TLS 1.2 the cipher suite tells that a key was used. In 1.3 it looks like any resumption. */
function keyOptions({ id, psk }: ClusterKey): TlsOptions {
  return {
    ciphers: `${DEFAULT_CIPHERS.replace("!PSK", "-PSK")}:${PSK_CIPHER}`,
    pskCallback: (_socket, identity) => (identity === id ? psk : null),
  };
}

/** Null for files that cannot be used; a process that needs them does not start without. */
function usable<T>(read: () => T): T | null {
  try {
    return read();
  } catch {
    return null;
  }
}

const remoteOf = ({ remoteAddress, remotePort }: Socket) => `${remoteAddress}:${remotePort}`;

export class TlsAcceptor {
  readonly #options: AcceptorOptions;
  readonly #certificates: Certificates;
  /** Connections that are not taken yet, by address and port of the other end, oldest first. */
  readonly #waiting = new Map<string, Socket>();
  #server: Server | null = null;
  #identity: Identity | null = null;
  #key: ClusterKey | null = null;

  constructor(options: AcceptorOptions) {
    this.#options = options;
    this.#certificates = certificatesIn(options.tls.folder);
  }

  admit(accepted: Socket): void {
    if (!this.#isReady()) {
      this.#takePlain(accepted);
      return;
    }
    const remote = remoteOf(accepted);
    const { waitingMax = WAITING_MAX } = this.#options;
    const [oldest] = this.#waiting.values();
    if (oldest !== undefined && this.#waiting.size >= waitingMax) oldest.destroy();
    this.#waiting.set(remote, accepted);
    const timer = setTimeout(() => accepted.destroy(), TIMEOUT_MS).unref();
    const ignore = () => undefined; // "close" follows
    accepted.on("error", ignore);
    accepted.once("close", () => {
      clearTimeout(timer);
      if (this.#waiting.get(remote) === accepted) this.#waiting.delete(remote);
    });
    accepted.once("readable", () => {
      const bytes = accepted.read() as Buffer | null;
      if (bytes === null) return void accepted.destroy(); // it ended without a word
      clearTimeout(timer);
      accepted.off("error", ignore);
      accepted.unshift(bytes);
      if (bytes[0] === HANDSHAKE_BYTE) this.#server?.emit("connection", accepted);
      else this.#takePlain(accepted);
    });
  }

  /** Closes the connections that are not taken yet. */
  close(): void {
    for (const socket of this.#waiting.values()) socket.destroy();
  }

  #takePlain(accepted: Socket): void {
    this.#take(accepted, this.#options.tls.isPlainServed ? "plain" : "refused");
  }

  #take(socket: Socket, trust: Trust): void {
    this.#waiting.delete(remoteOf(socket));
    this.#options.take(withTrust(socket, trust));
  }

  /** Takes new certificates and keys into use. @returns false while there are none */
  #isReady(): boolean {
    const { folder, takesKey } = this.#options.tls;
    const found = usable(() => this.#certificates.get());
    const identity = found?.certificate ? found : null;
    // A file that is being rewritten in place must not shut the members out.
    const key = takesKey ? (usable(() => clusterKeyIn(folder)) ?? this.#key) : null;
    if (identity === null && key === null) return false;
    if (identity !== this.#identity || key !== this.#key)
      this.#server = this.#serverWith({ ...identity?.options, ...(key && keyOptions(key)) });
    this.#identity = identity;
    this.#key = key;
    return true;
  }

  #serverWith(options: TlsOptions): Server {
    const { protocols, onFailure } = this.#options;
    const server = createServer({
      ...options,
      requestCert: true,
      rejectUnauthorized: false,
      handshakeTimeout: TIMEOUT_MS,
      ...(protocols === undefined ? {} : { ALPNProtocols: [...protocols] }),
    });
    server.on("secureConnection", (socket) =>
      this.#take(socket, isMember(socket) ? "member" : "encrypted"),
    );
    server.on("tlsClientError", (error, socket) => {
      onFailure?.(remoteOf(socket), messageOf(error));
      socket.destroy();
    });
    return server;
  }
}

/** Lets a server of HTTP take encrypted connections, too. */
export function guard(server: PlainServer, options: Omit<AcceptorOptions, "take">): TlsAcceptor {
  // Their types differ by event.
  const listeners = server.listeners("connection") as ((socket: Socket) => void)[];
  const take = (socket: Socket) => {
    for (const listener of listeners) listener.call(server, socket);
  };
  const acceptor = new TlsAcceptor({ ...options, take });
  server.removeAllListeners("connection");
  server.on("connection", (socket: Socket) => acceptor.admit(socket));
  return acceptor;
}
