/**
 * Passes accepted sockets to another thread.
 *
 * Before version 26, Node passes sockets only to other processes, and two threads must not close
 * one descriptor. So this uses the same means within a process: a Unix socket that carries
 * descriptors (SCM_RIGHTS), through a pipe handle in IPC mode. Each message is a number, and has
 * one descriptor attached.
 * @module
 */
import { randomBytes, randomUUID } from "node:crypto";
import { once } from "node:events";
import { createServer, Socket, type SocketConstructorOpts } from "node:net";
import { tmpdir } from "node:os";
import { invariant } from "../base/common/invariant.ts";
import { type Handle, handleOf, newPipe } from "../base/world/handles.ts";

const MESSAGE_BYTES = 16;

export class SocketSender {
  readonly #socket: Socket;
  /** Those of the writes that Node has yet to begin, which it does one by one. */
  readonly #attached: Handle[] = [];
  /** The other end. It is never read or closed here. */
  #receiver: Socket | null = null;

  private constructor() {
    const pipe = newPipe("ipc");
    const write = pipe.writeLatin1String.bind(pipe);
    pipe.writeLatin1String = (request, text) => write(request, text, this.#attached.shift());
    this.#socket = new Socket({ handle: pipe, manualStart: true } as SocketConstructorOpts);
    Object.assign(this.#socket, { _writev: null });
  }

  /** Connects to itself. Other users can find the name, so a secret tells which end is ours. */
  static async open(): Promise<SocketSender> {
    const path = `${process.platform === "linux" ? "\0" : `${tmpdir()}/`}rockpool-${randomUUID()}`;
    const secret = randomBytes(16).toString("hex");
    const strangers = new Set<Socket>();
    const server = createServer((socket) => {
      strangers.add(socket.on("error", () => {}));
      socket.once("data", (said) => `${said}` === secret && server.emit("receiver", socket));
    });
    await once(server.listen(path), "listening");
    const sender = new SocketSender();
    sender.#socket.connect(path).unref().write(secret, "latin1");
    const [receiver] = (await once(server, "receiver")) as [Socket];
    server.close();
    for (const socket of strangers) if (socket !== receiver) socket.destroy();
    handleOf(receiver.pause().unref()).readStop();
    sender.#receiver = receiver;
    return sender;
  }

  /** For `receiveSockets`. */
  get descriptor(): number {
    invariant(this.#receiver !== null, "a sender is connected");
    return handleOf(this.#receiver).fd;
  }

  /** @param socket must not have been read; it is closed on this thread */
  send(socket: Socket, target: number): void {
    this.#attached.push(handleOf(socket));
    this.#socket.write(`${target}`.padEnd(MESSAGE_BYTES), "latin1", () => socket.destroy());
  }
}

export function receiveSockets(
  descriptor: number,
  take: (socket: Socket, target: number) => void,
): void {
  const pipe = newPipe("ipc");
  invariant(pipe.open(descriptor) === 0, "a pipe takes any open descriptor");
  const buffer = Buffer.alloc(MESSAGE_BYTES);
  const callback = () => {
    const handle = pipe.pendingHandle;
    pipe.pendingHandle = undefined;
    // A process with too many open files gets none, and the system closes the connection.
    if (handle === undefined) return true;
    const options = { handle, pauseOnCreate: true, readable: true, writable: true };
    take(new Socket(options), Number(`${buffer}`));
    return true;
  };
  new Socket({ handle: pipe, onread: { buffer, callback } } as SocketConstructorOpts).resume();
}
