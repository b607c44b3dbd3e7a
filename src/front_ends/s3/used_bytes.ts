/**
 * Frees the memory of bytes that were used.
 *
 * Node reads the body of a request into new memory, piece by piece. Left to the garbage collector,
 * 32 MiB of them cause several collections of the whole heap, which take longer than the hashes.
 * @module
 */
import { MessageChannel, type MessagePort } from "node:worker_threads";

type Transferable = { readonly transfer?: (lengthBytes: number) => ArrayBuffer };

/** Memory that is sent to a closed port is freed at once. Node.js 20 has no simpler way. */
function closedPort(): MessagePort {
  const { port1, port2 } = new MessageChannel();
  port2.close();
  return port1;
}

let port: MessagePort | null = null;

/** Nobody may use the bytes after that. Does nothing to bytes that share their memory. */
export function freeUsed({ buffer, length }: Uint8Array): void {
  if (!(buffer instanceof ArrayBuffer) || buffer.byteLength !== length || length === 0) return;
  const { transfer } = buffer as Transferable;
  if (transfer !== undefined) transfer.call(buffer, 0);
  else {
    port ??= closedPort();
    port.postMessage(null, [buffer]);
  }
}
