/**
 * The edge gateway of a master: sessions over WebSockets on its web port.
 *
 * Every master has one. The leader's gateway serves requests. A standby names the leader and closes
 * the connection, and so does a leader that loses its leadership. For a client behind a proxy, a
 * standby tunnels the connection to the leader. Connections count against the memory budget. A
 * socket whose client does not read, or is silent, is closed.
 * @module
 */
import type { IncomingMessage } from "node:http";
import type { Duplex } from "node:stream";
import { type WebSocket, WebSocketServer } from "ws";
import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import { RoundTrips } from "../../base/common/round_trips.ts";
import type { Kernels } from "../../base/kernels/kernels.ts";
import type { Clock, Timer, Timers } from "../../base/world/ports.ts";
import { settlesWithin } from "../../base/world/waiting.ts";
import { dataPlane } from "../../data_plane/current_plane.ts";
import { CLOSE, HEADER_BYTES, PAYLOAD_BYTES_MAX, SUBPROTOCOL } from "./frame.ts";
import { type MemoryBudget, Overloaded } from "./memory_budget.ts";
import {
  type EdgeCounters,
  type EdgeFiles,
  type EdgeGatewayEvent,
  type EdgeLeadership,
  type EdgeLimits,
  type EdgeWire,
  edgeCounters,
} from "./ports.ts";
import { EdgeSession, type Identity } from "./session.ts";
import { leaderCalls, type SingleCalls } from "./single_calls.ts";
import { type Bearer, bearerOf, identify, type TokenRules } from "./tokens.ts";
import { Watches } from "./watches.ts";

const BEARER_PROTOCOL = "bearer.";
const CHECK_MS = 1000;
/** More than reads can fill: two frames and many documents. */
const UNTAKEN_BYTES_MAX = 4 * 1024 * 1024;
/** Time for a client to read the last data after the socket was closed. */
const FAREWELL_MS = 2000;
/** Frames that have stalled together arrive within this time. */
const ROUND_TRIP_MS = 1000;

export type GatewayOptions = {
  readonly files: EdgeFiles;
  readonly leadership: EdgeLeadership;
  readonly limits: EdgeLimits;
  readonly memory: MemoryBudget;
  /** Joins a connection to the leader. @returns false when none is known */
  readonly tunnel?: (request: IncomingMessage, socket: Duplex, head: Buffer) => boolean;
  readonly kernels: Pick<Kernels, "crc32c">;
  readonly clock: Clock;
  readonly timers: Timers;
  /** Called for each connection, because token files may change. */
  readonly tokenRules: () => TokenRules;
  /**
   * Checks the `Origin` and `Host` of a connection. @returns why it is refused; null when it is
   * allowed
   */
  readonly refusalOf: (headers: IncomingMessage["headers"]) => string | null;
  /** Refuses a connection and closes it. */
  readonly refuse: (socket: Duplex, status: string, reason: string) => void;
  readonly onEvent: (event: EdgeGatewayEvent) => void;
};

/**
 * Finds the token in `Authorization`, or among the subprotocols, the only place where browsers can
 * put one.
 */
function tokenOf({ headers }: IncomingMessage): string | null {
  const bearer = bearerOf(headers);
  if (bearer !== null) return bearer;
  const offered = (headers["sec-websocket-protocol"] ?? "").split(",").map((one) => one.trim());
  const protocol = offered.find((one) => one.startsWith(BEARER_PROTOCOL));
  return protocol === undefined
    ? null
    : Buffer.from(protocol.slice(BEARER_PROTOCOL.length), "base64url").toString("utf8");
}

/** The header of a complete binary message from a server (RFC 6455, 5.2). */
function messageHead(lengthBytes: number): Buffer {
  const isLong = lengthBytes > 65_535;
  const head = Buffer.alloc(lengthBytes < 126 ? 2 : isLong ? 10 : 4);
  head[0] = 0x82;
  head[1] = lengthBytes < 126 ? lengthBytes : isLong ? 127 : 126;
  if (isLong) head.writeUInt32BE(lengthBytes, 6);
  else if (lengthBytes >= 126) head.writeUInt16BE(lengthBytes, 2);
  return head;
}

class SocketWire implements EdgeWire {
  readonly peer: string;
  readonly #socket: WebSocket;
  /**
   * The stream below the WebSocket. `ws` writes each of its messages at once, so our own messages
   * can be written between them.
   */
  readonly #stream: Duplex;
  readonly #timers: Timers;
  readonly #waiting: (() => void)[] = [];
  readonly #roundTrips = new RoundTrips(() => this.#ping());
  #queuedCount = 0;
  #sentCount = 0;

  constructor(socket: WebSocket, stream: Duplex, peer: string, timers: Timers) {
    this.#socket = socket;
    this.#stream = stream;
    this.peer = peer;
    this.#timers = timers;
    socket.on("close", () => this.#wake());
  }

  /** 0 for a closed socket, since nothing in it will ever be sent. */
  bufferedBytes(): number {
    return this.#socket.readyState === this.#socket.CLOSED ? 0 : this.#socket.bufferedAmount;
  }

  send(bytes: Uint8Array, payload?: Uint8Array): void {
    if (this.#socket.readyState !== this.#socket.OPEN) return;
    this.#queuedCount++;
    if (payload === undefined) {
      this.#socket.send(bytes, { binary: true }, () => this.#noteSent());
      return;
    }
    // Written directly, because `ws` accepts only one part. Joining header and payload would copy
    // them into new memory each time.
    const stream = this.#stream;
    stream.cork();
    stream.write(Buffer.concat([messageHead(bytes.length + payload.length), bytes]));
    const kept = dataPlane().pool.share(payload);
    stream.write(payload, () => {
      kept?.release();
      this.#noteSent();
    });
    stream.uncork();
  }

  queuedCount(): number {
    return this.#queuedCount;
  }

  sentCount(): number {
    return this.#sentCount;
  }

  #noteSent(): void {
    this.#sentCount++;
    this.#wake();
  }

  close(code: number, reason: string): void {
    this.#socket.close(code, reason);
    const timer = this.#timers.after(FAREWELL_MS, () => this.#socket.terminate());
    this.#socket.once("close", () => timer.cancel());
  }

  /** Resolves when buffered data was sent. The end of a closing socket also resolves it. */
  drained(): Promise<void> {
    if (this.#socket.readyState === this.#socket.CLOSED) return Promise.resolve();
    return new Promise((resolve) => {
      this.#waiting.push(resolve);
    });
  }

  roundTrip(): Promise<boolean> {
    return settlesWithin(this.#roundTrips.make(), ROUND_TRIP_MS, { timers: this.#timers });
  }

  /** Uses the WebSocket's own ping, which each runtime answers by itself. */
  #ping(): Promise<void> {
    const socket = this.#socket;
    if (socket.readyState === socket.CLOSED) return Promise.resolve();
    return new Promise((resolve) => {
      const end = () => {
        socket.off("pong", end).off("close", end);
        resolve();
      };
      socket.on("pong", end).on("close", end).ping();
    });
  }

  #wake(): void {
    for (const resolve of this.#waiting.splice(0)) resolve();
  }
}

export class EdgeGateway {
  readonly #options: GatewayOptions;
  readonly #server: WebSocketServer;
  readonly #sessions = new Set<EdgeSession>();
  readonly counters: EdgeCounters = edgeCounters();
  readonly watches = new Watches();
  /** Serves single calls while this master leads. */
  readonly calls: SingleCalls;
  #checks: Timer | null = null;
  #isClosed = false;

  constructor(options: GatewayOptions) {
    this.#options = options;
    this.calls = leaderCalls(options.files, options.memory, (token) => this.#identify(token));
    this.#server = new WebSocketServer({
      noServer: true,
      clientTracking: false,
      perMessageDeflate: false,
      maxPayload: HEADER_BYTES + PAYLOAD_BYTES_MAX,
      handleProtocols: (offered) => (offered.has(SUBPROTOCOL) ? SUBPROTOCOL : false),
    });
  }

  get connectionCount(): number {
    return this.#sessions.size;
  }

  /** Handles a request for a WebSocket. */
  upgrade(request: IncomingMessage, socket: Duplex, head: Buffer): void {
    const { onEvent, leadership, tunnel, timers } = this.#options;
    const { remoteAddress = "", remotePort = 0 } = request.socket;
    const peer = `${remoteAddress}:${remotePort}`;
    const query = new URLSearchParams(request.url?.split("?")[1]);
    socket.on("error", () => socket.destroy()); // the client is gone; the session notices the close
    const refusal = this.#accept(request, socket);
    if (refusal !== null) onEvent({ kind: "edgeRefused", peer, reason: refusal.message });
    // Browsers and workerd hide the status and text of a refused handshake.
    if (refusal !== null && query.get("errors") !== "frames") {
      const status =
        refusal.status === "PERMISSION_DENIED" ? "403 Forbidden" : "503 Service Unavailable";
      this.#options.refuse(socket, status, refusal.message);
      return;
    }
    request.socket.setTimeout(0);
    request.socket.setNoDelay(true);
    const isPassedOn = refusal === null && query.has("forward") && !leadership.serves();
    if (isPassedOn && tunnel?.(request, socket, head)) return;
    this.#server.handleUpgrade(request, socket, head, (webSocket) => {
      const wire = new SocketWire(webSocket, socket, peer, timers);
      const session = this.#begin(wire, webSocket, tokenOf(request));
      socket.on("data", () => session.noteBytes());
      if (refusal === null) return;
      session.refuse(refusal);
      this.#sessions.delete(session);
    });
  }

  /** Counts a connection until it closes. @returns why it is refused instead */
  #accept({ headers }: IncomingMessage, socket: Duplex): RockpoolError | null {
    const { refusalOf, limits, memory } = this.#options;
    const reason = refusalOf(headers);
    if (reason !== null) return new RockpoolError("PERMISSION_DENIED", reason);
    // The oldest connection without a HELLO is closed, so that idle connections cannot block the
    // gateway.
    if (this.#sessions.size >= limits.connectionsMax || !memory.admitsConnection)
      this.#end([...this.#sessions].find(({ isOpen }) => !isOpen));
    if (this.#isClosed) return new RockpoolError("UNAVAILABLE", "This master is stopping");
    if (this.#sessions.size >= limits.connectionsMax)
      return new Overloaded(
        "This master has too many edge connections",
        "Share connections, or raise rockpool.edge.connections.max",
      );
    try {
      socket.once("close", memory.forConnection());
      return null;
    } catch (error) {
      if (error instanceof Overloaded) return error;
      throw error;
    }
  }

  #end(session: EdgeSession | undefined): void {
    if (session === undefined) return;
    session.end(CLOSE.limit, "no HELLO came, and others wait");
    this.#sessions.delete(session);
  }

  /** Sends all clients to the next leader. */
  leadershipLost(): void {
    for (const session of this.#sessions) session.moved();
    this.#sessions.clear();
  }

  close(): void {
    this.#isClosed = true;
    this.#checks?.cancel();
    this.leadershipLost();
  }

  #begin(wire: SocketWire, socket: WebSocket, token: string | null): EdgeSession {
    const { files, leadership, limits, memory, kernels, clock, onEvent } = this.#options;
    const session = new EdgeSession(wire, token, {
      ...{
        files,
        leadership,
        limits,
        memory,
        onEvent,
        watches: this.watches,
        counters: this.counters,
      },
      crc: (bytes, seed) => kernels.crc32c(bytes, seed),
      admit: (given) => this.#admit(given),
      isValid: (given, identity) => this.#isValid(given, identity),
      nowMs: () => clock.monotonicMs(),
    });
    this.#sessions.add(session);
    this.counters.connections++;
    // Some answers need no credit. Their number is limited by not reading from a client that does
    // not read.
    const listenIfTaken = async () => {
      if (wire.bufferedBytes() <= UNTAKEN_BYTES_MAX || socket.isPaused) return;
      socket.pause();
      while (wire.bufferedBytes() > UNTAKEN_BYTES_MAX) await wire.drained();
      socket.resume();
    };
    socket.on("message", (bytes: Buffer, isBinary: boolean) => {
      if (isBinary) session.receive(bytes);
      else session.end(CLOSE.protocol, "a message is text");
      if (session.isOver) this.#sessions.delete(session);
      void listenIfTaken();
    });
    socket.on("ping", () => void listenIfTaken()); // `ws` answers it
    socket.on("error", () => socket.terminate()); // "close" follows
    socket.on("close", (code, reason) => {
      session.closed(code, reason.toString());
      this.#sessions.delete(session);
    });
    this.#checks ??= this.#check();
    return session;
  }

  /** @throws RockpoolError UNAUTHENTICATED */
  #identify(token: string | null): Bearer {
    const { tokenRules, clock } = this.#options;
    return identify(token, this.#rules(tokenRules), clock.wallMs());
  }

  #admit(token: string | null): Identity {
    const bearer = this.#identify(token);
    const { expiresMs } = bearer;
    const lastsMs = expiresMs === undefined ? null : expiresMs - this.#options.clock.wallMs();
    return { ...bearer, lastsMs };
  }

  #isValid(token: string | null, { user, canWrite }: Identity): boolean {
    const { tokenRules, clock } = this.#options;
    try {
      const now = identify(token, tokenRules(), clock.wallMs());
      return now.user === user && now.canWrite === canWrite;
    } catch (error) {
      // A file that cannot be read now says nothing of the token.
      return !isRockpoolError(error, "UNAUTHENTICATED");
    }
  }

  /**
   * Reads the token rules. Errors are logged but not sent, since an unknown client must not learn
   * about this host's files. @throws RockpoolError UNAVAILABLE
   */
  #rules(tokenRules: () => TokenRules): TokenRules {
    try {
      return tokenRules();
    } catch (error) {
      this.#options.onEvent({ kind: "edgeFailed", peer: "", error });
      throw new RockpoolError(
        "UNAVAILABLE",
        "This master cannot read its tokens",
        "Its log says why",
        { cause: error },
      );
    }
  }

  #check(): Timer {
    return this.#options.timers.after(CHECK_MS, () => {
      for (const session of [...this.#sessions]) {
        session.check();
        if (session.isOver) this.#sessions.delete(session);
      }
      this.#checks = this.#sessions.size > 0 && !this.#isClosed ? this.#check() : null;
    });
  }
}
