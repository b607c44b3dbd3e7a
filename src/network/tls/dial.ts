/**
 * Connects to a server, with or without TLS.
 * @module
 */
import { connect, isIP, Socket, type TcpNetConnectOpts } from "node:net";
import { type ConnectionOptions, connect as connectTls } from "node:tls";
import {
  type ConnectOptions,
  DIAL_TIMEOUT_MS_DEFAULT,
  dialSocket,
} from "../../base/world/dialer.ts";
import { certificatesIn } from "./certificates.ts";
import { clusterKeyIn, PSK_CIPHER } from "./cluster_key.ts";

/**
 * How a connection is encrypted: with the certificates in a folder, with the cluster key in one, or
 * not at all.
 */
export type Encryption = string | { readonly keyIn: string } | undefined;

function keyOptions(folder: string): ConnectionOptions {
  const key = clusterKeyIn(folder);
  if (key === null) throw new Error(`${folder} has no cluster key`);
  return {
    ciphers: PSK_CIPHER,
    maxVersion: "TLSv1.2",
    // The key proves the server, which has no certificate.
    ca: [],
    checkServerIdentity: () => undefined,
    pskCallback: () => ({ identity: key.id, psk: key.psk }),
  };
}

/** The part of the options that names the server. A server name for TLS is never an address. */
export function tlsOptions(folder: string, host: string) {
  return {
    secureContext: certificatesIn(folder).get().context(),
    host,
    ...(isIP(host) === 0 ? { servername: host } : {}),
  };
}

/** Connects with the default timeout. See `openSocket`. */
export function dial(
  options: TcpNetConnectOpts & { readonly host: string },
  encryption: Encryption,
): Socket {
  const target = { host: options.host, port: options.port, timeoutMs: DIAL_TIMEOUT_MS_DEFAULT };
  return dialSocket(target, (dialed) => openSocket({ ...options, ...dialed }, encryption));
}

/**
 * @param options include those of a `Dial`
 * @param encryption what is written before its handshake has ended waits for that
 * @param protocols names for ALPN; left out: none is asked for
 * @returns a socket that emits every failure, also when the certificates cannot be read
 */
export function openSocket(
  options: TcpNetConnectOpts & ConnectOptions,
  encryption: Encryption,
  protocols?: readonly string[],
): Socket {
  if (encryption === undefined) return connect(options);
  try {
    const socket = connectTls({
      ...options,
      ...(typeof encryption === "string"
        ? tlsOptions(encryption, options.host)
        : keyOptions(encryption.keyIn)),
      ...(protocols === undefined ? {} : { ALPNProtocols: [...protocols] }),
    });
    return socket.setNoDelay(options.noDelay === true); // `connect` of node:tls drops that option
  } catch (error) {
    return new Socket().destroy(error instanceof Error ? error : new Error(String(error)));
  }
}
