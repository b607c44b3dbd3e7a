/**
 * The connection on which this member sends to one peer. It dials, sends a greeting, and dials
 * again after each failure.
 *
 * - A message that cannot be sent now is dropped. Raft repeats what matters.
 * - When a working connection breaks, the peer is dialled again at once. If that is refused or
 *   reset, the peer's process is gone: `onPeerDied`. A time-out does not prove that; the peer may
 *   be slow, or the network cut.
 * - Pings find half-open connections: silence for `PING_TIMEOUT_MS` closes them.
 * - A name can lead to a peer's former address for as long as DNS caches it. So a dial that reaches
 *   no host is followed by one to the address from which the peer is connected.
 * @module
 */
import { isIP, type Socket } from "node:net";
import { messageOf } from "../../../base/common/errors.ts";
import { InvariantError } from "../../../base/common/invariant.ts";
import { PEER_INFLIGHT_BYTES_MAX } from "../../../base/common/limits.ts";
import { Dial } from "../../../base/world/dialer.ts";
import type { World } from "../../../base/world/ports.ts";
import { type Encryption, openSocket } from "../../../network/tls/dial.ts";
import type { Message } from "../../raft/messages.ts";
import type { Crc32c } from "../log/record.ts";
import {
  type AppendEncoder,
  encodeFrame,
  FRAME_BYTES_MAX,
  type Frame,
  FrameReader,
  type Hello,
  type HelloAnswer,
} from "./peer_frame.ts";

const REDIAL_MIN_MS = 20;
const REDIAL_MAX_MS = 200;
/** Delay after a refusal that only an operator can resolve. */
const REDIAL_REFUSED_MS = 2000;
/** Delay while one of the two masters is not a member yet. */
const REDIAL_STRANGER_MS = 100;
/**
 * A connection that breaks sooner is not dialled again at once, or two members that refuse each
 * other would loop.
 */
const STABLE_MS = 1000;
/** A host that is gone does not answer, and the kernel would try for minutes. */
const DIAL_TIMEOUT_MS = 1000;
const PING_INTERVAL_MS = 500;
const PING_TIMEOUT_MS = 1000;
/** Connection reset or refused: the peer's kernel answered that the process is gone. */
const DEAD: ReadonlySet<unknown> = new Set(["ECONNREFUSED", "ECONNRESET", "EPIPE"]);

export type PeerLinkOptions = {
  readonly address: string;
  readonly tls: Encryption;
  /** Whether a peer that fails the handshake is called without TLS, as an older release. */
  readonly isPlainAllowed: () => boolean;
  /** Makes the greeting for each connection. */
  readonly hello: () => Hello;
  readonly crc32c: Crc32c;
  readonly appends: AppendEncoder | undefined;
  readonly world: World;
  /**
   * Called for each answer, including refusals. @returns false when this master does not accept the
   * peer
   */
  readonly onAnswer: (answer: HelloAnswer) => boolean;
  readonly onConnected: () => void;
  readonly onClosed: (reason: string) => void;
  readonly onPeerDied: () => void;
  /** Data came from the peer. */
  readonly onHeard: () => void;
  /** The IP address from which the peer is connected to this master, if it is. */
  readonly inboundAddress?: () => string | undefined;
};

/** Splits "host:port". An IPv6 host is in brackets. */
export function hostAndPort(address: string): { readonly host: string; readonly port: number } {
  const colon = address.lastIndexOf(":");
  return {
    host: address.slice(0, colon).replace(/^\[|\]$/g, ""),
    port: Number(address.slice(colon + 1)),
  };
}

export class PeerLink {
  readonly #options: PeerLinkOptions;
  readonly #host: string;
  readonly #port: number;
  #socket: Socket | null = null;
  #isReady = false;
  #wasReady = false;
  #sequence = 0;
  #redialMs = REDIAL_MIN_MS;
  /** Delay before the next dial, set by a refusal. */
  #refusedMs: number | null = null;
  #timer: { cancel(): void } | null = null;
  #pingTimer: { cancel(): void } | null = null;
  #heardMs = 0;
  #readySinceMs = 0;
  #isClosed = false;
  #droppedCount = 0;
  /** The IP address that the current or next dial uses instead of asking DNS. */
  #fallback: string | undefined;
  /** Whether the last dial reached the peer, which then failed the handshake of TLS. */
  #hasFailedHandshake = false;
  #isPlain = false;

  constructor(options: PeerLinkOptions) {
    this.#options = options;
    const { host, port } = hostAndPort(options.address);
    this.#host = host;
    this.#port = port;
  }

  get isReady(): boolean {
    return this.#isReady;
  }

  /** Whether the peer was last called without TLS, as an older release. */
  get isPlain(): boolean {
    return this.#isPlain && this.#options.isPlainAllowed();
  }

  /** Number of messages dropped for lack of a connection or of space in its buffer. */
  get droppedCount(): number {
    return this.#droppedCount;
  }

  start(): void {
    this.#dial();
  }

  send(message: Message): void {
    const socket = this.#socket;
    if (socket === null || !this.#isReady) {
      this.#droppedCount += 1;
      return;
    }
    const isBulk = message.kind === "appendEntries" && message.entries.length > 0;
    // Small, urgent messages may use more of the buffer than bulk data. When that is full too, the
    // peer does not read any more.
    const bytesMax = isBulk ? PEER_INFLIGHT_BYTES_MAX : PEER_INFLIGHT_BYTES_MAX + FRAME_BYTES_MAX;
    if (socket.writableLength > bytesMax) {
      this.#droppedCount += 1;
      return;
    }
    this.#write(socket, { kind: "message", message });
  }

  #write(socket: Socket, frame: Frame): void {
    this.#sequence += 1;
    const { appends, crc32c } = this.#options;
    const bytes =
      frame.kind === "message" && frame.message.kind === "appendEntries"
        ? appends?.encodeAppend(frame.message, this.#sequence)
        : null;
    if (bytes) socket.write(bytes, appends?.release);
    else socket.write(encodeFrame(frame, this.#sequence, crc32c));
  }

  /** The peer's connection to this master broke. Checks soon whether the peer is alive. */
  suspect(): void {
    if (this.#isClosed) return;
    if (this.#isReady && this.#socket !== null) this.#write(this.#socket, { kind: "ping" });
    else if (this.#timer !== null) this.#redialIn(0);
  }

  #redialIn(delayMs: number): void {
    this.#timer?.cancel();
    if (this.#isClosed) return;
    this.#timer = this.#options.world.timers.after(delayMs, () => {
      this.#timer = null;
      this.#dial();
    });
  }

  #jitter(ms: number): number {
    return ms * (0.5 + this.#options.world.random.uint32() / 0x2_0000_0000);
  }

  #dial(): void {
    if (this.#isClosed) return;
    const { world, crc32c, isPlainAllowed } = this.#options;
    this.#isPlain = this.#hasFailedHandshake && isPlainAllowed();
    this.#hasFailedHandshake = false;
    const tls = this.#isPlain ? undefined : this.#options.tls;
    const target = { host: this.#host, port: this.#port, address: this.#fallback };
    const dial = new Dial({ ...target, timeoutMs: DIAL_TIMEOUT_MS }, (error) =>
      socket.destroy(error),
    );
    const socket: Socket = openSocket({ ...dial.options, noDelay: true }, tls);
    this.#socket = socket;
    this.#sequence = 0;
    this.#heardMs = world.clock.monotonicMs();
    const reader = new FrameReader(crc32c, FRAME_BYTES_MAX);
    let reason: unknown = "closed by the peer";
    socket.on("connect", () => {
      this.#hasFailedHandshake = tls !== undefined;
      this.#write(socket, { kind: "hello", hello: this.#options.hello() });
    });
    socket.on("secureConnect", () => {
      this.#hasFailedHandshake = false;
    });
    socket.on("data", (chunk: Buffer) => {
      try {
        for (const frame of reader.push(chunk)) this.#onFrame(socket, frame);
        if (this.#isReady) dial.succeed();
      } catch (error) {
        if (error instanceof InvariantError) throw error;
        // An invalid frame ends the connection and nothing else.
        socket.destroy(error instanceof Error ? error : new Error(String(error)));
      }
    });
    socket.on("error", (error) => {
      reason = error;
    });
    socket.on("close", () => {
      dial.fail(reason);
      if (this.#socket === socket) this.#onClose(reason);
    });
  }

  #onFrame(socket: Socket, frame: Frame): void {
    if (this.#isPlain && !this.isPlain) throw new Error("The upgrade has ended");
    this.#heardMs = this.#options.world.clock.monotonicMs();
    this.#options.onHeard();
    if (frame.kind === "pong") return;
    if (frame.kind === "answer" && !this.#isReady) this.#onAnswer(socket, frame.answer);
    else socket.destroy(new Error(`A ${frame.kind} came out of turn`));
  }

  #onAnswer(socket: Socket, answer: HelloAnswer): void {
    const isAccepted = this.#options.onAnswer(answer);
    // `onAnswer` may have closed this link.
    if (socket.destroyed) return;
    if (!isAccepted || answer.refusal !== null) {
      this.#refusedMs =
        answer.refusal?.reason === "notMember" ? REDIAL_STRANGER_MS : REDIAL_REFUSED_MS;
      socket.destroy();
      return;
    }
    this.#isReady = true;
    this.#wasReady = true;
    this.#readySinceMs = this.#heardMs;
    this.#options.onConnected();
    this.#schedulePing();
  }

  #schedulePing(): void {
    const { timers, clock } = this.#options.world;
    this.#pingTimer?.cancel();
    let sentMs = clock.monotonicMs();
    const ping = () => {
      const socket = this.#socket;
      if (!this.#isReady || socket === null) return;
      const nowMs = clock.monotonicMs();
      // If this process itself stood still, the peer's silence proves nothing.
      const hasStalled = nowMs - sentMs > 2 * PING_INTERVAL_MS;
      if (hasStalled) this.#heardMs = nowMs;
      if (nowMs - this.#heardMs > PING_TIMEOUT_MS) {
        socket.destroy(new Error(`No answer to pings for ${PING_TIMEOUT_MS} ms`));
        return;
      }
      this.#write(socket, { kind: "ping" });
      sentMs = nowMs;
      this.#pingTimer = timers.after(PING_INTERVAL_MS, ping);
    };
    this.#pingTimer = timers.after(PING_INTERVAL_MS, ping);
  }

  #onClose(reason: unknown): void {
    const hadBeenReady = this.#isReady;
    const wasByName = this.#fallback === undefined;
    this.#fallback = undefined;
    this.#socket = null;
    this.#isReady = false;
    this.#pingTimer?.cancel();
    if (this.#isClosed) return;
    if (hadBeenReady) {
      this.#options.onClosed(messageOf(reason));
      const livedMs = this.#options.world.clock.monotonicMs() - this.#readySinceMs;
      if (livedMs >= STABLE_MS) {
        this.#redialMs = REDIAL_MIN_MS;
        this.#redialIn(0);
        return;
      }
    }
    const code = reason instanceof Error && "code" in reason ? reason.code : undefined;
    const isUnreached = !hadBeenReady && !DEAD.has(code) && this.#refusedMs === null;
    if (wasByName && isUnreached && isIP(this.#host) === 0)
      this.#fallback = this.#options.inboundAddress?.();
    // Behind address translation, another host refuses the fallback.
    if (DEAD.has(code) && this.#wasReady && wasByName) {
      // Called once per working connection; after that the peer is known to be gone.
      this.#wasReady = false;
      this.#options.onPeerDied();
    }
    if (this.#refusedMs !== null) {
      this.#redialIn(this.#jitter(this.#refusedMs));
      this.#refusedMs = null;
      return;
    }
    this.#redialIn(this.#jitter(this.#redialMs));
    this.#redialMs = Math.min(REDIAL_MAX_MS, this.#redialMs * 2);
  }

  close(): void {
    this.#isClosed = true;
    this.#isReady = false;
    this.#timer?.cancel();
    this.#pingTimer?.cancel();
    this.#socket?.destroy();
    this.#socket = null;
  }
}
