/**
 * All that Rockpool does with private handles of Node, or with its undocumented behaviour.
 *
 * A patch release of Node may change any of it. So a feature is used only once node_probes.ts has
 * seen it work, and each has a fallback on public APIs:
 *
 *     adoptSockets     an open socket reads into given memory     `data` events
 *     decryptInPlace   the same with TLS                          `data` events
 *     sharedReads      that memory may be shared by threads       one more copy
 *     passSockets      an accepted socket moves to a thread       it stays on the main thread
 *     pollDevices      the event loop reads /dev/fuse             a thread of Node's pool reads it
 * @module
 */
import { type OnReadOpts, type Server, Socket, type SocketConstructorOpts } from "node:net";
import { TLSSocket } from "node:tls";
import { invariant } from "../common/invariant.ts";

export const NODE_FEATURES = [
  "adoptSockets",
  "decryptInPlace",
  "sharedReads",
  "passSockets",
  "pollDevices",
] as const;
export type NodeFeature = (typeof NODE_FEATURES)[number];

/** The features that have been probed, and whether each works. */
export const probedFeatures = new Map<NodeFeature, boolean>();

export const nodeCan = (feature: NodeFeature): boolean => probedFeatures.get(feature) === true;

type Handle = {
  readonly fd: number;
  onread: (...values: unknown[]) => unknown;
  readStop(): number;
  useUserBuffer(buffer: Buffer): void;
};

type Pipe = Handle & {
  open(descriptor: number): number;
  close(done: () => void): void;
  setBlocking(isBlocking: boolean): number;
  /** In IPC mode, a descriptor may travel with the text. */
  writeLatin1String(request: object, text: string, attached?: Handle): number;
  /** The descriptor that has come with the last read. */
  pendingHandle: Handle | undefined;
};

const PIPE_TYPES = { plain: 0, ipc: 2 };
const MESSAGE_BYTES = 16;

const holderOf = (socket: Socket) => socket as unknown as { _handle: Handle | null };

function handleOf(socket: Socket): Handle {
  const handle = holderOf(socket)._handle;
  invariant(handle !== null, "an open socket has a handle");
  return handle;
}

function socketOn(handle: Handle, options: object): Socket {
  return new Socket({ handle, ...options } as unknown as SocketConstructorOpts);
}

function newPipe(type: keyof typeof PIPE_TYPES): Pipe {
  const probe = new Socket().on("error", () => {}).connect("/dev/null");
  const PipeClass = handleOf(probe).constructor as new (type: number) => Pipe;
  probe.destroy();
  return new PipeClass(PIPE_TYPES[type]);
}

/** Reads a descriptor that somebody else closes. */
function borrowedPipe(type: keyof typeof PIPE_TYPES, descriptor: number): Pipe {
  const pipe = newPipe(type);
  invariant(pipe.open(descriptor) === 0, "a pipe takes any open descriptor");
  pipe.close = (done) => {
    pipe.readStop();
    setImmediate(done);
  };
  return pipe;
}

/** For probes: an error of Node's own code around a read destroys the socket, not the process. */
export function catchReadErrors(socket: Socket): Socket {
  const handle = handleOf(socket);
  const { onread } = handle;
  invariant(typeof onread === "function", "a handle calls its socket through `onread`");
  handle.onread = (...values) => {
    try {
      return onread.apply(handle, values);
    } catch (error) {
      return void socket.destroy(error instanceof Error ? error : undefined);
    }
  };
  return socket;
}

export type Reads = {
  /** Reused for all reads, unless `next` is asked. */
  readonly buffer: Buffer;
  /** The memory of the next read. It may be shared only if `nodeCan("sharedReads")`. */
  readonly next?: () => Buffer;
  /** Borrows the bytes until it returns. */
  readonly onRead: (bytes: Buffer) => void;
};

const NEVER_DETACHED = new ArrayBuffer(0);

/**
 * Shared memory for a read. After each read, Node asks whether the `buffer` of the next one is
 * detached, which throws for a SharedArrayBuffer. Such memory cannot be detached.
 */
class SharedView extends Uint8Array<ArrayBufferLike> {
  readonly bytes: Buffer;

  constructor(bytes: Buffer) {
    super(bytes.buffer, bytes.byteOffset, bytes.length);
    this.bytes = bytes;
  }
}
Object.defineProperty(SharedView.prototype, "buffer", { value: NEVER_DETACHED });

const viewOf = (bytes: Buffer) =>
  bytes.buffer instanceof SharedArrayBuffer ? new SharedView(bytes) : bytes;

/** The option for a socket that has yet to connect, for which Node documents it. */
export function onreadOf({ buffer, next, onRead }: Reads): OnReadOpts {
  const callback = (count: number, view: Buffer | SharedView) => {
    onRead((view instanceof SharedView ? view.bytes : view).subarray(0, count));
    return true;
  };
  return { buffer: next === undefined ? buffer : () => viewOf(next()), callback };
}

/** Moves the handle of an open socket into a new one that has the option `onread`. */
export function adoptSocket(open: Socket, reads: Reads): Socket {
  const handle = handleOf(open);
  holderOf(open)._handle = null;
  open.destroy();
  return socketOn(handle, { onread: onreadOf(reads) });
}

/** Gives an open TLS socket what the option `onread` does. It never asks `next`. */
export function decryptInPlace(open: TLSSocket, reads: Reads): Socket {
  const set = (name: string, value: unknown) => {
    const key = Object.getOwnPropertySymbols(open).find(({ description }) => description === name);
    invariant(key !== undefined, "a socket keeps its `onread` under known symbols");
    Object.assign(open, { [key]: value });
  };
  set("kBuffer", reads.buffer);
  set("kBufferCb", onreadOf(reads).callback);
  handleOf(open).useUserBuffer(reads.buffer);
  return open;
}

/**
 * Reads an open socket. The fallback allocates memory for each read: with TLS, whose reads are
 * short, garbage collection then takes a third of the time.
 * @param open must have no bytes in its stream's buffer
 * @returns the socket to use from now on
 */
export function readSocket(open: Socket, reads: Reads): Socket {
  const isEncrypted = open instanceof TLSSocket;
  if (!holderOf(open)._handle || !nodeCan(isEncrypted ? "decryptInPlace" : "adoptSockets"))
    return open.on("data", reads.onRead);
  return isEncrypted ? decryptInPlace(open, reads) : adoptSocket(open, reads);
}

/** The option `pauseOnConnect`, which an HTTP server does not take. */
export function pauseOnConnect(server: Server): void {
  Object.assign(server, { pauseOnConnect: true });
}

/**
 * Passes accepted sockets to another thread.
 *
 * Before version 26, Node passes sockets only to other processes, and two threads must not close
 * one descriptor. So this uses the same means within a process: a Unix socket that carries
 * descriptors (SCM_RIGHTS), through a pipe handle in IPC mode. Each message is a number, and has
 * one descriptor attached.
 */
export class SocketSender {
  /** For the caller to connect. The descriptor of the other end is for `receiveSockets`. */
  readonly socket: Socket;
  /** Those of the writes that Node has yet to begin, which it does one by one. */
  readonly #attached: Handle[] = [];

  constructor() {
    const pipe = newPipe("ipc");
    const write = pipe.writeLatin1String.bind(pipe);
    pipe.writeLatin1String = (request, text) => write(request, text, this.#attached.shift());
    this.socket = Object.assign(socketOn(pipe, { manualStart: true }), { _writev: null });
  }

  /** @param socket must not have been read; it is closed on this thread */
  send(socket: Socket, target: number): void {
    this.#attached.push(handleOf(socket));
    this.socket.write(`${target}`.padEnd(MESSAGE_BYTES), "latin1", () => socket.destroy());
  }
}

/** Leaves the descriptor of a socket to another reader. @returns the descriptor */
export function lendDescriptor(socket: Socket): number {
  handleOf(socket.pause().unref()).readStop();
  return handleOf(socket).fd;
}

/** @returns the socket on which they arrive. Destroying it does not close the descriptor */
export function receiveSockets(
  descriptor: number,
  take: (socket: Socket, target: number) => void,
): Socket {
  const pipe = borrowedPipe("ipc", descriptor);
  const onRead = (message: Buffer) => {
    const handle = pipe.pendingHandle;
    pipe.pendingHandle = undefined;
    // A process with too many open files gets none, and the system closes the connection.
    if (handle === undefined) return;
    const options = { pauseOnCreate: true, readable: true, writable: true };
    take(socketOn(handle, options), Number(`${message}`));
  };
  const buffer = Buffer.alloc(MESSAGE_BYTES);
  return socketOn(pipe, { onread: onreadOf({ buffer, onRead }) }).resume();
}

export type PolledDevice = {
  /** Destroying it does not close the descriptor. */
  readonly socket: Socket;
  setBlocking(isBlocking: boolean): void;
};

/** Node polls only the descriptors that it takes for sockets or pipes, so this makes it a pipe. */
export function pollDevice(descriptor: number, reads: Reads): PolledDevice {
  const pipe = borrowedPipe("plain", descriptor);
  return {
    socket: socketOn(pipe, { onread: onreadOf(reads) }).resume(),
    setBlocking: (isBlocking) => void pipe.setBlocking(isBlocking),
  };
}

// These two need no probe: where Node differs, they do nothing.

/** Makes writes to a full pipe or terminal fail instead of waiting. Files have no handle. */
export function setNonBlocking(stream: NodeJS.WriteStream): void {
  (holderOf(stream)._handle as Partial<Pipe> | undefined)?.setBlocking?.(false);
}
