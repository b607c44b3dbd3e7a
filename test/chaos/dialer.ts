/**
 * Finds the process at the other end of a connection, since its bytes are encrypted.
 * @module
 */
import { readdirSync, readFileSync, readlinkSync } from "node:fs";
import type { Socket } from "node:net";

const hex = (port = 0) => port.toString(16).toUpperCase().padStart(4, "0");

/** Empty for a process that has ended, and for a descriptor that was closed meanwhile. */
function orNothing<T>(read: () => T[]): T[] {
  try {
    return read();
  } catch {
    return [];
  }
}

/** @returns a test of whether a process has dialled this connection */
export function dialerOf({ remotePort, localPort }: Socket): (pid: number | undefined) => boolean {
  const row = new RegExp(`:${hex(remotePort)} \\w+:${hex(localPort)} 01(?: +\\S+){5} +(\\d+)`);
  // The kernel may skip a row while others come and go.
  const find = () => row.exec(readFileSync("/proc/net/tcp", "latin1"))?.[1];
  const socket = `socket:[${find() ?? find()}]`;
  return (pid) =>
    orNothing(() => readdirSync(`/proc/${pid}/fd`))
      .flatMap((name) => orNothing(() => [readlinkSync(`/proc/${pid}/fd/${name}`)]))
      .includes(socket);
}
