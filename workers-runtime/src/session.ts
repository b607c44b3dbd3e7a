/**
 * One WebSocket to a master, with its requests.
 *
 * Requests may be sent before the socket is open. They then travel with the login.
 *
 * Every frame is verified. A damaged one ends the session, since its request cannot be identified.
 * Silence also ends it: if requests wait and the master answers neither them nor a ping.
 * @module
 */
import {
  type Crc,
  decodeFrame,
  encodeFrame,
  FRAME,
  type Frame,
  PROTOCOL_VERSION,
  REQUEST_BYTES_MAX,
} from "../../src/front_ends/edge/frame.ts";
import type { EdgeFailure, Hello, Moved, Welcome } from "../../src/front_ends/edge/words.ts";
import type { Deadline } from "./deadline.ts";
import { EdgeError, errorOf, unavailable } from "./edge_error.ts";

export type SessionOptions = {
  readonly hello: { readonly [key in Exclude<keyof Hello, "version">]: Hello[key] | undefined };
  readonly crc: Crc;
  /** Silence after which the session ends, before the WELCOME and while requests wait. */
  readonly stallMs: number;
};

type Call = { readonly frames: Frame[]; wake?: () => void };

/** The parts of a WebSocket that the client uses. The listeners run for every frame. */
export type Socket = Pick<
  WebSocket,
  "binaryType" | "close" | "onclose" | "onerror" | "onmessage" | "onopen"
> & { send(bytes: Uint8Array<ArrayBuffer>): void };

export const NOTHING = new Uint8Array(0);
const text = new TextDecoder();
const bytesOf = (document: unknown) => new TextEncoder().encode(JSON.stringify(document));

/**
 * Parses the JSON of a frame. The checksum was verified, so the master's types (src/front_ends/edge/words.ts)
 * hold.
 */
export function documentOf<T>({ payload }: Pick<Frame, "payload">): T {
  return JSON.parse(text.decode(payload)) as T;
}

export class Session {
  readonly welcomed: Promise<Welcome>;
  /** Where the leader is, if this master does not lead. */
  moved: Moved | undefined;
  failure: EdgeError | undefined;
  readonly #socket: Socket;
  readonly #stallMs: number;
  readonly #crc: Crc;
  readonly #calls = new Map<number, Call>();
  /** Frames that wait for the socket to open; undefined afterwards. */
  #unsent: Uint8Array<ArrayBuffer>[] | undefined = [];
  #lastId = 0;
  #timer: ReturnType<typeof setInterval> | undefined;
  /** Timer ticks since the last received data. */
  #silentTicks = 0;
  /** When `unansweredMs` sent its ping; 0 once anything has come. */
  #pingedMs = 0;
  /** Settles `welcomed`; undefined afterwards. */
  #settle: [(welcome: Welcome) => void, (error: EdgeError) => void] | undefined;

  constructor(socket: Socket, { hello, stallMs, crc }: SessionOptions) {
    this.#socket = socket;
    this.#stallMs = stallMs;
    this.#crc = crc;
    this.welcomed = new Promise((...settle) => {
      this.#settle = settle;
    });
    this.welcomed.catch(() => {}); // the waiting code gets the error
    socket.binaryType = "arraybuffer";
    this.send(FRAME.hello, 0, 0, bytesOf({ version: PROTOCOL_VERSION, ...hello }));
    socket.onopen = () => {
      const frames = this.#unsent ?? [];
      this.#unsent = undefined;
      for (const frame of frames) this.#write(frame);
    };
    socket.onmessage = ({ data }) => this.#receive(new Uint8Array(data));
    socket.onclose = ({ reason }) => this.#lose(`Connection lost ${reason}`);
    socket.onerror = () => this.#lose("Connection lost");
    this.#listen();
  }

  send(
    type: number,
    id: number,
    argument = 0,
    payload: Uint8Array = NOTHING,
    isLast = false,
  ): void {
    this.#write(encodeFrame({ type, id, argument, isLast }, payload, this.#crc));
  }

  #write(frame: Uint8Array<ArrayBuffer>): void {
    if (this.failure) return;
    try {
      if (this.#unsent) this.#unsent.push(frame);
      else this.#socket.send(frame);
    } catch (error) {
      // Some sockets are already closed before they report it.
      this.#lose(`${error}`);
    }
  }

  /** Ends the session, and all of its waiting requests, with this error. */
  fail(error: EdgeError): void {
    if (this.failure) return;
    this.failure = error;
    clearInterval(this.#timer);
    this.#settle?.[1](error);
    for (const call of this.#calls.values()) call.wake?.();
    this.#socket.close();
  }

  /** Pings the master, unless a ping is on its way. @returns the age of that ping */
  unansweredMs(): number {
    if (!this.#pingedMs) {
      this.#pingedMs = Date.now();
      this.send(FRAME.ping, 0);
    }
    return Date.now() - this.#pingedMs;
  }

  #lose(message: string): void {
    this.fail(unavailable(message));
  }

  /**
   * Sends a request, and yields its frames up to the last one. Returns credit for data as it is
   * read.
   * @param begun called with the id after the request was sent
   * @throws EdgeError from the master or of this session
   */
  async *frames(
    request: unknown,
    windowBytes: number,
    { signal, gone }: Deadline,
    begun?: (id: number) => void,
  ): AsyncGenerator<Frame, void, undefined> {
    const id = ++this.#lastId;
    const call: Call = { frames: [] };
    const wake = () => call.wake?.();
    let isOver = false;
    let taken = 0;
    this.#calls.set(id, call);
    this.#listen();
    gone.catch(wake);
    try {
      // The master refuses one byte too many with a message, and a frame too long without one.
      this.send(
        FRAME.request,
        id,
        windowBytes,
        bytesOf(request).subarray(0, REQUEST_BYTES_MAX + 1),
      );
      begun?.(id);
      while (!isOver) {
        signal.throwIfAborted();
        const frame = call.frames.shift();
        if (!frame) {
          if (this.failure) throw this.failure;
          await new Promise<void>((resolve) => {
            call.wake = resolve;
          });
          continue;
        }
        isOver = frame.isLast;
        if (frame.type === FRAME.error) throw failureOf(frame);
        // Counted before the `yield`, because the consumer may free the frame's memory.
        if (frame.type === FRAME.data) taken += frame.payload.length;
        yield frame;
        if (!isOver && taken && taken * 2 >= windowBytes) {
          this.send(FRAME.credit, id, taken);
          taken = 0;
        }
      }
    } finally {
      this.#calls.delete(id);
      if (!isOver) this.send(FRAME.cancel, id);
    }
  }

  #receive(bytes: Uint8Array): void {
    // More data may arrive after a damaged frame. It is ignored.
    if (this.failure) return;
    const frame = decodeFrame(bytes, this.#crc);
    if (typeof frame === "string") {
      this.#lose(`A frame is ${frame}`);
      return;
    }
    this.#silentTicks = this.#pingedMs = 0;
    const { type, id } = frame;
    const call = this.#calls.get(id);
    if (call) {
      call.frames.push(frame);
      call.wake?.();
    } else if (type === FRAME.welcome) {
      const welcome: Welcome = documentOf(frame);
      // Such a master would ignore the conditions of reads and writes.
      if (welcome.capabilities.includes("upload")) this.#settle?.[0](welcome);
      else this.fail(new EdgeError("UNIMPLEMENTED", "Upgrade the masters"));
      this.#settle = undefined;
    } else if (type === FRAME.moved) {
      this.moved = documentOf(frame);
      this.#lose("Not the leader");
    } else if (type === FRAME.error && !id) this.fail(failureOf(frame));
  }

  /** Starts the check for silence while requests wait. */
  #listen(): void {
    if (this.#timer) return;
    this.#silentTicks = 0;
    this.#timer = setInterval(() => {
      if (!this.#settle && this.#calls.size === 0) {
        clearInterval(this.#timer);
        this.#timer = undefined;
      } else if (++this.#silentTicks > (this.#settle ? 1 : 2)) this.#lose("The master is silent");
      else if (this.#silentTicks > 1) this.send(FRAME.ping, 0);
    }, this.#stallMs / 2);
  }
}

/** The error in an ERROR frame. */
export function failureOf(frame: Pick<Frame, "payload">): EdgeError {
  return errorOf(documentOf<EdgeFailure>(frame));
}
