/**
 * A request that counts as an upgrade only if it asks for a WebSocket. Java's HttpClient offers
 * HTTP/2 with each request, and expects the usual answer from a server that does not take it.
 * @module
 */
import { IncomingMessage } from "node:http";
import type { Socket } from "node:net";

export class IncomingRequest extends IncomingMessage {
  constructor(socket: Socket) {
    super(socket);
    let isOffered = false;
    // Node decides by this property. Its version 20 has no `shouldUpgradeCallback`.
    Object.defineProperty(this, "upgrade", {
      get: () => isOffered && this.headers.upgrade?.toLowerCase() === "websocket",
      set: (value: boolean) => {
        isOffered = value;
      },
    });
  }
}
