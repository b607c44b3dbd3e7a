/**
 * Node's HTTP agents, with their connections made by the dialer.
 * @module
 */
import { type ClientRequestArgs, Agent as HttpAgent } from "node:http";
import { Agent as HttpsAgent, type RequestOptions } from "node:https";
import type { Socket } from "node:net";
import { type DialTarget, dialSocket } from "../base/world/dialer.ts";

const DIAL_TIMEOUT_MS = 5000;

export function targetOf({ host, port }: ClientRequestArgs): DialTarget {
  return { host: host ?? "localhost", port: Number(port), timeoutMs: DIAL_TIMEOUT_MS };
}

export class PlainAgent extends HttpAgent {
  override createConnection(options: ClientRequestArgs): Socket {
    return dialSocket(
      targetOf(options),
      (dialed) => super.createConnection({ ...options, ...dialed }) as Socket, // made at once
    );
  }
}

export class SecureAgent extends HttpsAgent {
  override createConnection(options: RequestOptions): Socket {
    return dialSocket(
      targetOf(options),
      (dialed) => super.createConnection({ ...options, ...dialed }) as Socket, // made at once
    );
  }
}
