/**
 * Reads /dev/fuse in the event loop. A thread that waits in read(2) would cost two more context
 * switches for each request, which is more than most requests take.
 *
 * Node polls only the descriptors that it takes for sockets or pipes. So the device is opened as
 * the handle of a pipe, which Node does not document.
 * @module
 */
import { Socket, type SocketConstructorOpts } from "node:net";
import { invariant } from "../../../base/common/invariant.ts";
import { CHUNK_BYTES } from "../../../base/common/limits.ts";
import { newPipe } from "../../../base/world/handles.ts";
import { dataPlane } from "../../../data_plane/current_plane.ts";
import type { Payload } from "../../../data_plane/payload.ts";
import { REQUEST_BYTES_MAX } from "./protocol.ts";

/**
 * @param onMessage gets one whole request, in memory that is reused unless the pool keeps it
 * @returns a stream that closes the descriptor when a read fails, as at the end of the mount
 */
export function readDevice(descriptor: number, onMessage: (message: Buffer) => void): Socket {
  const handle = newPipe("plain");
  invariant(handle.open(descriptor) === 0, "a pipe takes any open descriptor");
  // Data threads may still have answers for this descriptor, whose number would be used again.
  const close = handle.close.bind(handle);
  handle.close = (done) =>
    void dataPlane()
      .settled()
      .then(() => close(done));
  const reused = Buffer.allocUnsafeSlow(REQUEST_BYTES_MAX);
  /** After a write of a whole chunk, another is likely. Its bytes then need no copy. */
  let pooled: Payload | null = null;
  const buffer = () => pooled?.bytes ?? reused;
  const callback = (lengthBytes: number, into: Buffer) => {
    using _ = pooled;
    pooled = lengthBytes > CHUNK_BYTES ? dataPlane().pool.allocate(REQUEST_BYTES_MAX) : null;
    onMessage(into.subarray(0, lengthBytes));
    return true;
  };
  // The next process shares the descriptor's mode, and may be of a release that reads in threads.
  return new Socket({ handle, onread: { buffer, callback } } as SocketConstructorOpts)
    .on("pause", () => handle.setBlocking(true))
    .on("resume", () => handle.setBlocking(false))
    .resume();
}
