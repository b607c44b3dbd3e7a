/**
 * Connects to a server, with or without TLS.
 * @module
 */
import { connect, isIP, Socket, type TcpNetConnectOpts } from "node:net";
import { connect as connectTls } from "node:tls";
import {
  type ConnectOptions,
  DIAL_TIMEOUT_MS_DEFAULT,
  dialSocket,
} from "../../base/world/dialer.ts";
import { certificatesIn } from "./certificates.ts";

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
  folder: string | undefined,
): Socket {
  const target = { host: options.host, port: options.port, timeoutMs: DIAL_TIMEOUT_MS_DEFAULT };
  return dialSocket(target, (dialed) => openSocket({ ...options, ...dialed }, folder));
}

/**
 * @param options include those of a `Dial`
 * @param folder folder of the certificates; undefined: the connection is not encrypted. What is
 * written before the handshake has ended waits for it
 * @param protocols names for ALPN; left out: none is asked for
 * @returns a socket that emits every failure, also when the certificates cannot be read
 */
export function openSocket(
  options: TcpNetConnectOpts & ConnectOptions,
  folder: string | undefined,
  protocols?: readonly string[],
): Socket {
  if (folder === undefined) return connect(options);
  try {
    const socket = connectTls({
      ...options,
      ...tlsOptions(folder, options.host),
      ...(protocols === undefined ? {} : { ALPNProtocols: [...protocols] }),
    });
    return socket.setNoDelay(options.noDelay === true); // `connect` of node:tls drops that option
  } catch (error) {
    return new Socket().destroy(error instanceof Error ? error : new Error(String(error)));
  }
}
