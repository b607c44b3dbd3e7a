/**
 * Names clients alike on masters and workers: "ada@10.0.0.7", or "ada@10.0.0.7/mount" behind a
 * front end.
 * @module
 */
import { BoundedMap } from "../common/bounded_map.ts";

const CONNECTIONS_MAX = 4096;

export type NamedClient = {
  readonly name: string;
  readonly user: string;
  readonly host: string;
  readonly via: string | null;
};

export function hostOfPeer(peer: string): string {
  const host = peer.replace(/:\d+$/, "").replace(/^\[(?:::ffff:)?|\]$/g, "");
  return host === "::1" ? "127.0.0.1" : host;
}

/** Null for a name without one. */
export function userOfClient(name: string): string | null {
  const at = name.lastIndexOf("@");
  return at < 0 ? null : name.slice(0, at);
}

/** Keeps the name of each connection, so that a call builds and hashes no string. */
export class ClientNames {
  readonly #byPeer = new BoundedMap<string, NamedClient>(CONNECTIONS_MAX);

  of(peer: string, user = "", via: string | null = null): NamedClient {
    const known = this.#byPeer.get(peer);
    if (known?.user === user && known.via === via) return known;
    const host = known?.host ?? hostOfPeer(peer);
    const client = { name: `${user}@${host}${via === null ? "" : `/${via}`}`, user, host, via };
    this.#byPeer.set(peer, client);
    return client;
  }
}
