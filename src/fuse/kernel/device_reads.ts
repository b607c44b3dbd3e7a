/**
 * Reads /dev/fuse in the event loop. A thread that waits in read(2) would cost two more context
 * switches for each request, which is more than most requests take.
 *
 * Node polls only the descriptors that it takes for sockets or pipes. So the device is opened as
 * the handle of a pipe, which Node does not document.
 * @module
 */
import { Socket, type SocketConstructorOpts } from "node:net";
import { invariant } from "../../common/invariant.ts";
import { REQUEST_BYTES_MAX } from "./protocol.ts";

type Pipe = { open(descriptor: number): number; setBlocking(isBlocking: boolean): number };
type PipeClass = new (type: number) => Pipe;
const PLAIN_PIPE = 0;

function pipeClass(): PipeClass {
  const probe = new Socket().on("error", () => {}).connect("/dev/null");
  const { _handle } = probe as unknown as { _handle: object };
  probe.destroy();
  return _handle.constructor as PipeClass;
}

/**
 * @param onMessage gets one whole request, in memory that the next one reuses
 * @returns a stream that closes the descriptor when a read fails, as at the end of the mount
 */
export function readDevice(descriptor: number, onMessage: (message: Buffer) => void): Socket {
  const handle = new (pipeClass())(PLAIN_PIPE);
  invariant(handle.open(descriptor) === 0, "a pipe takes any open descriptor");
  const buffer = Buffer.allocUnsafeSlow(REQUEST_BYTES_MAX);
  const callback = (lengthBytes: number) => {
    onMessage(buffer.subarray(0, lengthBytes));
    return true;
  };
  // The next process shares the descriptor's mode, and may be of a release that reads in threads.
  return new Socket({ handle, onread: { buffer, callback } } as SocketConstructorOpts)
    .on("pause", () => handle.setBlocking(true))
    .on("resume", () => handle.setBlocking(false))
    .resume();
}
