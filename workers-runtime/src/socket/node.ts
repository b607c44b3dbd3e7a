/**
 * Node: a WebSocket client (RFC 6455) that reads messages directly into their final memory.
 *
 * The available WebSocket packages for Node read 64 KiB at a time, each piece into new memory, and
 * then join the pieces. That is two thirds of the cost of a verified read. This client needs no
 * package, and supports only the features that masters use, so no compression. The longest frame of
 * `src/front_ends/edge/frame.ts` limits its memory. Sent messages are short or wait for credit.
 * @module
 */
import { createHash, randomBytes } from "node:crypto";
import { connect as connectPlain, type Socket as Stream } from "node:net";
import { connect as connectTls } from "node:tls";
import {
  HEADER_BYTES,
  PAYLOAD_BYTES_MAX,
  SUBPROTOCOL,
} from "../../../src/front_ends/edge/frame.ts";

export const windowBytes = 8 * 1024 * 1024;
/** The master's default. Its frames are long, so little data passes through the window below. */
export const frameBytes = undefined;

/**
 * Buffer for frame headers, control frames and their surroundings. The answer to the connection
 * request must fit into it.
 */
const WINDOW_BYTES = 32 * 1024;
const MESSAGE_BYTES_MAX = HEADER_BYTES + PAYLOAD_BYTES_MAX;
const CONTROL_BYTES_MAX = 125;
/** Time for the master to read the last data after a close. */
const FAREWELL_MS = 2000;
/** Maximum length of the reason that is reported for a refused connection. */
const REFUSAL_BYTES_MAX = 500;
const END_OF_HEAD = "\r\n\r\n";
/** Constant from the RFC, which is hashed together with the key. */
const ACCEPT = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";

const OPCODE = { more: 0, binary: 2, close: 8, ping: 9, pong: 10 } as const;
const FINAL = 0x80;
const MASKED = 0x80;

type Frame = { readonly opcode: number; readonly isFinal: boolean; readonly length: number };

/** Encodes a frame of a client. The RFC requires a mask, because of old proxies. */
function encode(opcode: number, payload: Uint8Array): Buffer {
  const { length } = payload;
  const headBytes = length < 126 ? 2 : length < 65_536 ? 4 : 10;
  // Aligned, so that the mask can be applied to whole words.
  const start = 16;
  const bytes = Buffer.allocUnsafeSlow(start + Math.ceil(length / 4) * 4);
  const at = start - 4 - headBytes;
  bytes[at] = FINAL | opcode;
  bytes[at + 1] = MASKED | (length < 126 ? length : length < 65_536 ? 126 : 127);
  if (headBytes === 4) bytes.writeUInt16BE(length, at + 2);
  if (headBytes === 10) bytes.writeBigUInt64BE(BigInt(length), at + 2);
  randomBytes(4).copy(bytes, start - 4);
  bytes.set(payload, start);
  const words = new Uint32Array(bytes.buffer);
  const mask = words[start / 4 - 1] as number; // directly before the payload
  for (let word = start / 4; word < words.length; word++) words[word] = (words[word] ?? 0) ^ mask;
  return bytes.subarray(at, start + length);
}

/**
 * Parses a frame's header; null while it is incomplete. @throws Error when no master sends such a
 * frame
 */
function headOf(bytes: Buffer): (Frame & { readonly headBytes: number }) | null {
  const [first, second] = bytes;
  if (first === undefined || second === undefined) return null;
  const opcode = first & 0x0f;
  const isFinal = (first & FINAL) !== 0;
  const isControl = opcode >= OPCODE.close;
  const isKnown = Object.values<number>(OPCODE).includes(opcode) && (first & 0x70) === 0;
  if (!isKnown || second >= MASKED || (isControl && !isFinal))
    throw new Error("That is no frame of a master");
  const headBytes = second < 126 ? 2 : second === 126 ? 4 : 10;
  if (bytes.length < headBytes) return null;
  let length = second;
  if (headBytes === 4) length = bytes.readUInt16BE(2);
  if (headBytes === 10) length = Number(bytes.readBigUInt64BE(2));
  if (length > (isControl ? CONTROL_BYTES_MAX : MESSAGE_BYTES_MAX))
    throw new Error("A frame is too long");
  return { opcode, isFinal, length, headBytes };
}

/** The parts of a WebSocket that the client uses (`Socket` of `session.ts`). */
class NodeSocket {
  binaryType = "arraybuffer";
  onopen: ((event: object) => void) | null = null;
  onmessage: ((event: { readonly data: ArrayBuffer }) => void) | null = null;
  onclose: ((event: { readonly reason: string }) => void) | null = null;
  /** Never called: `onclose` gets the reason. */
  onerror: ((event: object) => void) | null = null;
  readonly #stream: Stream;
  readonly #key = randomBytes(16).toString("base64");
  #state: "connecting" | "open" | "closing" | "closed" = "connecting";
  #reason = "";
  readonly #window = Buffer.allocUnsafeSlow(WINDOW_BYTES);
  /** Number of unprocessed bytes in the window. */
  #windowBytes = 0;
  /**
   * The incomplete message, and the number of missing bytes in its current frame. They are read
   * directly into it.
   */
  #message = Buffer.alloc(0);
  #messageBytes = 0;
  #missingBytes = 0;
  /** True if that frame is the message's last one; null between two messages. */
  #isFinal: boolean | null = null;

  constructor(url: URL) {
    const isSecure = url.protocol === "wss:";
    const host = url.hostname.replace(/^\[|\]$/g, "");
    const options = {
      host,
      port: Number(url.port) || (isSecure ? 443 : 80),
      onread: {
        buffer: () => this.#buffer(),
        callback: (count: number) => {
          this.#arrived(count);
          return true;
        },
      },
    };
    this.#stream = isSecure
      ? connectTls({ ...options, servername: /^[\d.]+$|:/.test(host) ? "" : host })
      : connectPlain(options);
    this.#stream.once(isSecure ? "secureConnect" : "connect", () => this.#ask(url));
    this.#stream.setNoDelay();
    this.#stream.on("error", (error: NodeJS.ErrnoException) => {
      this.#reason ||= error.message || (error.code ?? ""); // when several addresses fail, there is only a code
    });
    this.#stream.once("close", () => this.#ended());
  }

  send(bytes: Uint8Array): void {
    if (this.#state === "open") this.#stream.write(encode(OPCODE.binary, bytes));
  }

  close(): void {
    if (this.#state === "connecting") this.#stream.destroy();
    if (this.#state !== "open") return;
    this.#state = "closing";
    this.#stream.end(encode(OPCODE.close, new Uint8Array(0)));
    this.#stream.setTimeout(FAREWELL_MS, () => this.#stream.destroy());
    this.#stream.unref(); // nobody waits for the master's close
  }

  #fail(reason: string): void {
    this.#reason ||= reason;
    // Node may ask for a buffer once more, and would loop for ever if it were empty.
    this.#windowBytes = 0;
    this.#missingBytes = 0;
    this.#stream.destroy();
  }

  #ended(): void {
    this.#state = "closed";
    this.onclose?.({ reason: this.#reason });
  }

  #ask({ host, pathname, search }: URL): void {
    this.#stream.write(
      `GET ${pathname}${search} HTTP/1.1\r\nHost: ${host}\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n` +
        `Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: ${this.#key}\r\nSec-WebSocket-Protocol: ${SUBPROTOCOL}\r\n\r\n`,
    );
  }

  /** The buffer for the next read. */
  #buffer(): Buffer {
    const from = this.#messageBytes;
    return this.#missingBytes > 0
      ? this.#message.subarray(from, from + this.#missingBytes)
      : this.#window.subarray(this.#windowBytes);
  }

  #arrived(count: number): void {
    try {
      if (this.#missingBytes > 0) this.#taken(count);
      else this.#look(count);
    } catch (error) {
      this.#fail((error as Error).message); // thrown by this code or by a listener
    }
  }

  /** Processes new bytes in the window. */
  #look(count: number): void {
    this.#windowBytes += count;
    let used = 0;
    for (let more = -1; more !== 0; used += more)
      more = this.#take(this.#window.subarray(used, this.#windowBytes));
    this.#window.copyWithin(0, used, this.#windowBytes);
    this.#windowBytes -= used;
    if (this.#windowBytes === WINDOW_BYTES) throw new Error("The answer is too long");
  }

  /** Processes the first frame in the bytes. @returns its size; 0 when it is incomplete */
  #take(bytes: Buffer): number {
    if (this.#state === "connecting") return this.#opened(bytes);
    const head = headOf(bytes);
    if (head === null) return 0;
    const { opcode, headBytes, length } = head;
    if (opcode >= OPCODE.close) {
      if (bytes.length < headBytes + length) return 0;
      this.#control(opcode, bytes.subarray(headBytes, headBytes + length));
      return headBytes + length;
    }
    this.#begin(head);
    const count = Math.min(length, bytes.length - headBytes);
    bytes.copy(this.#message, this.#messageBytes, headBytes, headBytes + count);
    this.#taken(count);
    return headBytes + count;
  }

  /** Handles the answer to the connection request. */
  #opened(bytes: Buffer): number {
    const end = bytes.indexOf(END_OF_HEAD);
    if (end < 0) return 0;
    const start = end + END_OF_HEAD.length;
    const [status = "", ...lines] = bytes.toString("latin1", 0, end).split("\r\n");
    const headerOf = (name: string) =>
      lines
        .find((line) => line.toLowerCase().startsWith(`${name}:`))
        ?.slice(name.length + 1)
        .trim();
    const accept = createHash("sha1").update(`${this.#key}${ACCEPT}`).digest("base64");
    if (/^HTTP\/1\.1 101\b/.test(status) && headerOf("sec-websocket-accept") === accept) {
      this.#state = "open";
      this.onopen?.({});
      return start;
    }
    if (/^HTTP\/1\.1 1(?!01)/.test(status)) return start; // an interim answer; the final one follows
    // The reason for the refusal. It is short from a master, but may be a whole page from a proxy.
    this.#reason = status.replace(/^HTTP\/1\.\d /, "");
    const said = start + Math.min(Number(headerOf("content-length")) || 0, REFUSAL_BYTES_MAX);
    if (bytes.length < said) return 0;
    this.#reason += ` ${bytes.toString("utf8", start, said).trim()}`;
    throw new Error("It is refused");
  }

  #control(opcode: number, payload: Buffer): void {
    if (opcode === OPCODE.ping && this.#state === "open")
      this.#stream.write(encode(OPCODE.pong, payload));
    if (opcode !== OPCODE.close) return;
    this.#reason = payload.toString("utf8", 2);
    this.close();
  }

  /** Allocates memory for a frame; for the longest message if more frames follow. */
  #begin({ opcode, length, isFinal }: Frame): void {
    const isFirst = this.#isFinal === null;
    if ((opcode === OPCODE.more) === isFirst)
      throw new Error("A part of a message is out of place");
    if (this.#messageBytes + length > MESSAGE_BYTES_MAX) throw new Error("A message is too long");
    // In a buffer of its own, because it is handed over to the listener.
    if (isFirst) this.#message = Buffer.allocUnsafeSlow(isFinal ? length : MESSAGE_BYTES_MAX);
    this.#missingBytes = length;
    this.#isFinal = isFinal;
  }

  #taken(count: number): void {
    this.#messageBytes += count;
    this.#missingBytes -= count;
    if (this.#missingBytes > 0 || this.#isFinal !== true) return;
    const { buffer, length } = this.#message;
    const data = length === this.#messageBytes ? buffer : buffer.slice(0, this.#messageBytes);
    this.#message = Buffer.alloc(0);
    this.#messageBytes = 0;
    this.#isFinal = null;
    if (this.#state === "open") this.onmessage?.({ data: data as ArrayBuffer }); // allocated here, and not shared
  }
}

export const dial = (url: string) => new NodeSocket(new URL(url));
