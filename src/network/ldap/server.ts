/**
 * One encrypted connection to a server of an LDAP directory.
 * @module
 */

import { readFileSync } from "node:fs";
import { connect, isIP, type Socket } from "node:net";
import { type ConnectionOptions, connect as connectTls } from "node:tls";
import type { Client } from "ldapts";
import { dialSocket } from "../../base/world/dialer.ts";
import { within } from "../../base/world/waiting.ts";

/** Time for all that is asked on one connection. */
const TIMEOUT_MS = 4000;

const PORTS: Readonly<Record<string, number>> = { "ldap:": 389, "ldaps:": 636 };

export type ServerAddress = {
  /** `ldaps://host:port`, or `ldap://host:port` to begin TLS by the command StartTLS. */
  readonly url: string;
  /** PEM file of the server's CA; null: the CAs that Node trusts. */
  readonly caPath: string | null;
};

/** Resolves when the connection is there; for TLS, when its certificate has been verified. */
function opened(socket: Socket, event: "connect" | "secureConnect"): Promise<void> {
  return new Promise((resolve, reject) => {
    socket.once(event, () => resolve());
    socket.once("error", reject);
    socket.once("close", () => reject(new Error("the connection was closed")));
  });
}

/**
 * Connects, and closes the connection when `work` has ended.
 * @throws Error when the server does not answer in time, cannot be trusted, or refuses a request
 */
export async function withServer<T>(
  { url, caPath }: ServerAddress,
  work: (client: Client) => Promise<T>,
): Promise<T> {
  const { Client } = await import("ldapts");
  const { protocol, hostname, port } = new URL(url);
  const host = hostname.replace(/^\[|\]$/g, "");
  const target = { host, port: Number(port || PORTS[protocol]), timeoutMs: TIMEOUT_MS };
  const trust: ConnectionOptions = {
    host,
    ...(isIP(host) === 0 ? { servername: host } : {}),
    ...(caPath === null ? {} : { ca: readFileSync(caPath) }),
  };
  const isSecure = protocol === "ldaps:";
  const socket = dialSocket(target, (place) =>
    isSecure ? connectTls({ ...place, ...trust }) : connect(place),
  );
  let isTaken = false;
  const client = new Client({
    url: `ldap://${hostname}`, // the connection below is the one to use
    createConnection: () => {
      // The package would connect again by itself, and then send passwords without TLS.
      if (isTaken) throw new Error("the connection was closed");
      isTaken = true;
      return socket;
    },
  });
  const talk = async () => {
    await opened(socket, isSecure ? "secureConnect" : "connect");
    if (!isSecure) await client.startTLS(trust);
    return work(client);
  };
  try {
    return await within(talk(), TIMEOUT_MS, () => new Error(`no answer in ${TIMEOUT_MS} ms`));
  } finally {
    socket.on("error", () => undefined); // nobody needs the connection any more
    socket.destroy();
  }
}
