/**
 * Notices early that an HTTP client has gone. A process that was paused reads requests that were
 * given up long ago, and Node closes their responses only some turns of the event loop later.
 * @module
 */
import type { IncomingMessage, ServerResponse } from "node:http";
import { setImmediate } from "node:timers/promises";

/** Calls `tell` when the client ends its side before the answer, which Node then cannot send. */
export function onHangUp(
  { socket }: IncomingMessage,
  response: ServerResponse,
  tell: () => void,
): void {
  const ended = () => {
    if (!response.headersSent) tell();
  };
  socket.once("end", ended);
  response.once("close", () => socket.off("end", ended));
}

/** Resolves when all sockets were read once more, so that an end behind a request is known. */
export async function pollSockets(): Promise<void> {
  await setImmediate();
  await setImmediate();
}
