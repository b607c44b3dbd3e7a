/**
 * Connections to under stores that lie on data threads, which do their TLS.
 * @module
 */
import { connect, type OnReadOpts, type Socket } from "node:net";
import {
  connect as connectTls,
  createSecureContext,
  rootCertificates,
  type SecureContext,
} from "node:tls";
import { type DialTarget, dialSocket, withBackoff } from "../base/world/dialer.ts";
import { onreadOf } from "../base/world/node_internals.ts";
import { dataPlane } from "../data_plane/current_plane.ts";
import { SocketRelay } from "../data_plane/socket_relay.ts";
import type { Service } from "../data_plane/thread_protocol.ts";
import type { SocketCommands, SocketEvents } from "../data_plane/thread_socket.ts";
import { ThreadSocket } from "../data_plane/thread_socket.ts";

export type StoreAddress = DialTarget & {
  /** Null for a plain connection. */
  readonly tls: { readonly servername: string; readonly extraCas: readonly string[] } | null;
};

const contexts = new Map<string, SecureContext>();

/** Trusts these CAs besides Node's own. Parsing them all takes long, so the result is kept. */
export function trusting(extraCas: readonly string[]): { readonly secureContext?: SecureContext } {
  if (extraCas.length === 0) return {};
  const key = extraCas.join();
  const secureContext =
    contexts.get(key) ?? createSecureContext({ ca: [...rootCertificates, ...extraCas] });
  contexts.set(key, secureContext);
  return { secureContext };
}

export function dialStore({ tls, ...target }: StoreAddress, onread: OnReadOpts): Socket {
  return dialSocket(target, (dialed) => {
    const options = { ...dialed, onread };
    if (tls === null) return connect(options);
    return connectTls({ ...options, servername: tls.servername, ...trusting(tls.extraCas) });
  });
}

/** Null in a process without data threads. */
export function connectOnThread(address: StoreAddress): Socket | null {
  const thread = dataPlane().nextThread();
  if (thread === null) return null;
  const socket = new ThreadSocket(thread.open(STORE_CONNECTION, withBackoff(address)));
  return socket as unknown as Socket; // it has all that Node's HTTP client uses
}

export const STORE_CONNECTION: Service<StoreAddress, SocketCommands, SocketEvents> = {
  name: "storeConnection",
  start: (main, address) =>
    void new SocketRelay(main, (reads) => dialStore(address, onreadOf(reads))),
};
