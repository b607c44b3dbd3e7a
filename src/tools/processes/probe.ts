/**
 * Asks daemons of this host how they are, by their web ports.
 * @module
 */
import { get } from "node:http";

/** A daemon, as far as it can be asked. */
export type Probed = { readonly webPort: number };

export type Health = {
  /** Whether the process is ready. */
  readonly isHealthy: boolean;
  readonly role: string;
  /** Whether it is the leader and serves. */
  readonly isServing: boolean;
  /** host:port of the leader's RPC port, if the process knows it. */
  readonly leader: string | null;
  /** Address and cause of each, from a master. */
  readonly degradedWorkers?: readonly string[];
};

const REPLY_BYTES_MAX = 64 * 1024;

function textField(value: Record<string, unknown>, name: string): string | null {
  const field = value[name];
  return typeof field === "string" ? field : null;
}

function parseHealth(status: number, text: string): Health | null {
  try {
    const value: unknown = JSON.parse(text);
    if (typeof value !== "object" || value === null) return null;
    const reply = value as Record<string, unknown>; // any property of an object may be read
    const degraded = reply["degradedWorkers"];
    return {
      ...(Array.isArray(degraded) && { degradedWorkers: degraded.map(String) }),
      isHealthy: status === 200,
      role: textField(reply, "role") ?? "unknown",
      isServing: reply["isServing"] === true,
      leader: textField(reply, "leader"),
    };
  } catch (error) {
    if (error instanceof SyntaxError) return null;
    throw error;
  }
}

/** Null when there is no answer in time, or not from a daemon. */
export function askHealth(
  node: Probed,
  timeoutMs: number,
  host = "localhost",
): Promise<Health | null> {
  return new Promise((resolve) => {
    const url = `http://${host.includes(":") ? `[${host}]` : host}:${node.webPort}/healthz`;
    const request = get(url, { agent: false, timeout: timeoutMs }, (response) => {
      let text = "";
      response.setEncoding("utf8");
      response.on("data", (chunk: string) => {
        text += chunk;
        if (text.length > REPLY_BYTES_MAX) request.destroy();
      });
      response.on("end", () => resolve(parseHealth(response.statusCode ?? 0, text)));
      response.on("close", () => resolve(null));
    });
    request.on("timeout", () => request.destroy());
    request.on("error", () => resolve(null)); // refused, reset or timed out
  });
}

/** The first master to say that it leads and serves; null when all have said something else. */
export function findLeader<T extends Probed>(
  masters: readonly T[],
  timeoutMs: number,
): Promise<T | null> {
  return new Promise((resolve) => {
    let pending = masters.length;
    if (pending === 0) resolve(null);
    for (const master of masters)
      void askHealth(master, timeoutMs).then((health) => {
        pending -= 1;
        if (health?.isServing === true) resolve(master);
        else if (pending === 0) resolve(null);
      });
  });
}
