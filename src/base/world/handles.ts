/**
 * The handles of libuv below Node's sockets, which Node does not document.
 * @module
 */
import { Socket } from "node:net";

export type Handle = { readonly fd: number; readStop(): number };

export type Pipe = Handle & {
  open(descriptor: number): number;
  close(done: () => void): void;
  setBlocking(isBlocking: boolean): number;
  /** In IPC mode, a descriptor may travel with the text. */
  writeLatin1String(request: object, text: string, attached?: Handle): number;
  /** The descriptor that has come with the last read. */
  pendingHandle: Handle | undefined;
};

const PIPE_TYPES = { plain: 0, ipc: 2 };

export function handleOf(socket: Socket): Handle {
  return (socket as unknown as { _handle: Handle })._handle;
}

export function newPipe(type: keyof typeof PIPE_TYPES): Pipe {
  const probe = new Socket().on("error", () => {}).connect("/dev/null");
  const PipeClass = handleOf(probe).constructor as new (type: number) => Pipe;
  probe.destroy();
  return new PipeClass(PIPE_TYPES[type]);
}
