/**
 * One connection of an edge client: its user, its requests, and its time limits.
 *
 * It uses no socket and no clock: frames and the time are passed to it. A client that violates the
 * protocol is disconnected. One whose request fails gets an error and may go on. All requests end
 * with the connection.
 */
import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import { type CallDeps, EdgeCall } from "./edge_call.ts";
import {
  CLOSE,
  decodeFrame,
  encodeFrame,
  FRAME,
  type Frame,
  PAYLOAD_BYTES_MAX,
  PROTOCOL_VERSION,
  REQUEST_BYTES_MAX,
} from "./frame.ts";
import { FIRST_UPLOAD_BYTES, type MemoryBudget, type Release } from "./memory_budget.ts";
import { serveRequest } from "./operations.ts";
import { parseHello, parseRequest, requireVersion } from "./parse_request.ts";
import type { EdgeFiles, EdgeGatewayEvent, EdgeLeadership, EdgeLimits } from "./ports.ts";
import { confined, type Scope } from "./scope.ts";
import { failureOf, publicError } from "./single_calls.ts";
import { StallWatch } from "./stall_watch.ts";
import { tenantOf } from "./tokens.ts";
import type { Watches } from "./watches.ts";
import type { EdgeRequest, Moved, Welcome } from "./words.ts";

export const CAPABILITIES = ["readMany", "write", "watch", "locate", "upload"] as const;
/**
 * Default frame size, unless HELLO sets one: an eighth of the request's first credit, within these
 * limits. Each frame costs a turn of the event loop at both ends.
 */
const FRAME_BYTES = 256 * 1024;
const CREDIT_PER_FRAME = 8;
const FRAME_BYTES_MIN = 64 * 1024;
/**
 * Minimum of a request's first credit: twice the smallest frame, because a client returns credit
 * when half of it is used.
 */
const WINDOW_BYTES_MIN = 2 * FRAME_BYTES_MIN;
const HELLO_MS = 10_000;

export type Identity = {
  readonly user: string;
  readonly canWrite: boolean;
  readonly scope?: Scope | undefined;
  readonly writeBytesMax?: number | undefined;
  /** The time of day at which it expires. */
  readonly expiresMs?: number | undefined;
  /** Time until the token expires; null: valid while it is in the file. */
  readonly lastsMs: number | null;
};

export type SessionDeps = Omit<CallDeps, "wire"> & {
  readonly files: EdgeFiles;
  readonly leadership: EdgeLeadership;
  readonly watches: Watches;
  readonly limits: EdgeLimits;
  readonly memory: MemoryBudget;
  /** @throws RockpoolError UNAUTHENTICATED */
  readonly admit: (token: string | null) => Identity;
  /** Whether an admitted token still gives the same rights. */
  readonly isValid: (token: string | null, identity: Identity) => boolean;
  readonly nowMs: () => number;
  readonly onEvent: (event: EdgeGatewayEvent) => void;
};

/** `frameBytes`: the size that HELLO requested. */
type Open = {
  readonly identity: Identity;
  readonly token: string | null;
  readonly tenant: string;
  /** Ends its place among the tenant's sessions. */
  readonly release: Release;
  readonly frameBytes: number | null;
  /** Time at which the token expires. */
  readonly expiresAtMs: number;
};

export class EdgeSession {
  readonly #wire: CallDeps["wire"];
  readonly #deps: SessionDeps;
  /** The token from the request's headers. */
  readonly #token: string | null;
  /** By id. An id is free again once its call is cancelled. */
  readonly #calls = new Map<number, EdgeCall>();
  /** Number of calls that have not ended. A cancelled call may take a while to end. */
  #runningCount = 0;
  readonly #beganMs: number;
  readonly #stalls: StallWatch;
  #open: Open | null = null;
  #isOver = false;
  #heardMs: number;
  /** Whether bytes have come since the last check. */
  #isArriving = false;
  #stuck: { readonly sentCount: number; readonly sinceMs: number } | null = null;
  #watchCount = 0;

  constructor(wire: CallDeps["wire"], token: string | null, deps: SessionDeps) {
    this.#wire = wire;
    this.#token = token;
    this.#deps = deps;
    this.#stalls = new StallWatch(() => wire.roundTrip(), deps.nowMs);
    this.#beganMs = deps.nowMs();
    this.#heardMs = this.#beganMs;
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  /** True once the client has sent a valid HELLO. */
  get isOpen(): boolean {
    return this.#open !== null;
  }

  /** Called when bytes come, which may be only a part of a message. */
  noteBytes(): void {
    this.#isArriving = true;
    this.#stalls.noteBytes();
  }

  receive(bytes: Uint8Array): void {
    if (this.#isOver) return;
    this.#deps.counters.bytesReceived += bytes.length;
    this.#heardMs = this.#deps.nowMs();
    this.#stalls.noteBytes();
    const frame = decodeFrame(bytes, this.#deps.crc);
    if (typeof frame === "string") this.end(CLOSE.protocol, `a frame is ${frame}`);
    else if (this.#open === null) this.#hello(frame);
    else this.#frame(frame, this.#open);
  }

  /** Tells the client the address of the leader, if known, and closes the connection. */
  moved(): void {
    if (this.#isOver) return;
    const { leadership } = this.#deps;
    const moved: Moved = { leader: leadership.leader(), masters: leadership.masters() };
    this.#send(FRAME.moved, 0, moved);
    this.end(CLOSE.moved, "this master does not lead");
  }

  /** Ends whatever has exceeded its time limit. */
  check(): void {
    if (this.#isOver) return;
    const { limits, nowMs, isValid } = this.#deps;
    const now = nowMs();
    const sentCount = this.#wire.sentCount();
    if (this.#wire.bufferedBytes() === 0) this.#stuck = null;
    else if (sentCount !== this.#stuck?.sentCount) this.#stuck = { sentCount, sinceMs: now };
    if (this.#open === null && now - this.#beganMs > HELLO_MS)
      this.end(CLOSE.timeout, "no HELLO came");
    else if (now - this.#heardMs > limits.idleMs) this.end(CLOSE.timeout, "nothing was heard");
    else if (this.#stuck !== null && now - this.#stuck.sinceMs > limits.stallMs)
      this.end(CLOSE.timeout, "what was sent is not taken");
    else if (this.#open !== null && now >= this.#open.expiresAtMs)
      this.refuse(
        new RockpoolError(
          "UNAUTHENTICATED",
          "The time of the token is over",
          "Connect with a newer one",
        ),
      );
    else if (this.#open !== null && !isValid(this.#open.token, this.#open.identity))
      this.refuse(
        new RockpoolError(
          "UNAUTHENTICATED",
          "The token was removed, or its rights have changed",
          "Connect with a valid one",
        ),
      );
    else this.#checkCalls(now);
  }

  #checkCalls(nowMs: number): void {
    for (const [id, call] of this.#calls) {
      if (call.endIfForgotten(nowMs, this.#deps.limits.creditWaitMs)) this.#calls.delete(id);
      // On a slow link, the client's PING waits behind its upload.
      else call.showProgress(this.#isArriving);
      // A client that hears from the master sends no PING.
      if (call.awaitsAdmission) this.#heardMs = nowMs;
    }
    this.#isArriving = false;
  }

  /** Sends an error, and closes the connection. */
  refuse(error: RockpoolError): void {
    const { status } = error;
    this.#send(FRAME.error, 0, failureOf(error));
    this.end(status === "UNAUTHENTICATED" ? CLOSE.unauthenticated : CLOSE.protocol, status);
  }

  /** Closes the connection, unless that was done before. */
  end(code: number, reason: string): void {
    if (this.#isOver) return;
    this.#wire.close(code, reason);
    this.#finish(code, reason);
  }

  #evict(): void {
    this.end(CLOSE.limit, "others need the memory of this connection");
  }

  /** Called when the socket is closed. */
  closed(code: number, reason: string): void {
    this.#finish(code, reason);
    this.#open?.release();
  }

  #finish(code: number, reason: string): void {
    if (this.#isOver) return;
    this.#isOver = true;
    for (const call of this.#calls.values()) call.abort();
    if (this.#open === null) return;
    const { identity } = this.#open;
    const { peer } = this.#wire;
    this.#deps.onEvent({ kind: "edgeDisconnected", peer, user: identity.user, code, reason });
  }

  #hello(frame: Frame): void {
    const { leadership, admit, limits, memory, onEvent } = this.#deps;
    const { peer } = this.#wire;
    if (frame.type !== FRAME.hello) {
      this.end(CLOSE.protocol, "the first frame is no HELLO");
      return;
    }
    try {
      const hello = parseHello(frame.payload);
      requireVersion(hello);
      const token = hello.token ?? this.#token;
      const identity = admit(token);
      const frameBytes = boundedFrameBytes(hello.frameBytes ?? FRAME_BYTES);
      if (!leadership.serves()) {
        this.moved();
        return;
      }
      const tenant = tenantOf(token);
      const isIdle = () => this.#calls.size === 0;
      const release = memory.forSession({ tenant, isIdle, onEvict: () => this.#evict() });
      this.#open = {
        ...{ identity, token, tenant, release },
        frameBytes: hello.frameBytes === undefined ? null : frameBytes,
        expiresAtMs: this.#deps.nowMs() + (identity.lastsMs ?? Infinity),
      };
      onEvent({ kind: "edgeConnected", peer, user: identity.user });
      const welcome: Welcome = {
        version: PROTOCOL_VERSION,
        user: identity.user,
        canWrite: identity.canWrite,
        term: leadership.term(),
        frameBytes,
        windowBytes: FIRST_UPLOAD_BYTES,
        writeBytesMax: Math.min(limits.writeBytesMax, identity.writeBytesMax ?? Infinity),
        capabilities: CAPABILITIES,
        masters: leadership.masters(),
      };
      this.#send(FRAME.welcome, 0, welcome);
    } catch (error) {
      const failure = this.#failure(error);
      onEvent({ kind: "edgeRefused", peer, reason: failure.message });
      this.refuse(failure);
    }
  }

  #frame(frame: Frame, open: Open): void {
    const { id, argument, payload } = frame;
    const call = this.#calls.get(id);
    switch (frame.type) {
      case FRAME.request:
        this.#request(frame, open);
        return;
      case FRAME.data:
        // More data of a failed request may still arrive. It is ignored.
        if (call !== undefined && !call.arrived(payload, frame.isLast))
          this.end(CLOSE.protocol, "data without credit");
        return;
      case FRAME.credit:
        call?.credit.add(argument);
        return;
      case FRAME.cancel:
        call?.abort();
        this.#calls.delete(id);
        return;
      case FRAME.ping:
        this.#sendBytes(FRAME.pong, id, payload.slice(0, 64));
        return;
      case FRAME.pong:
        return;
      default:
        this.end(CLOSE.protocol, `clients send no frame of type ${frame.type}`);
    }
  }

  #request({ id, argument, payload }: Frame, open: Open): void {
    const { counters, limits } = this.#deps;
    if (id === 0 || this.#calls.get(id)?.signal.aborted === false) {
      this.end(CLOSE.protocol, `request ${id} is under way`);
      return;
    }
    counters.requests++;
    const creditBytes = Math.max(argument, WINDOW_BYTES_MIN);
    const byCredit = boundedFrameBytes(Math.max(FRAME_BYTES, creditBytes / CREDIT_PER_FRAME));
    const frameBytes = Math.floor(Math.min(open.frameBytes ?? byCredit, creditBytes / 2));
    const call = new EdgeCall(
      { ...this.#deps, wire: this.#wire },
      { id, frameBytes, creditBytes: argument },
    );
    try {
      if (this.#runningCount >= limits.requestsMax + limits.watchesMax)
        throw tooMany(`more than ${limits.requestsMax} requests at once`);
      if (payload.length > REQUEST_BYTES_MAX)
        throw new RockpoolError(
          "INVALID_ARGUMENT",
          `The request has more than ${REQUEST_BYTES_MAX} bytes`,
          "Send fewer ranges or headers at once",
        );
      const request = parseRequest(payload);
      const isStream = request.op === "read" || request.op === "readMany";
      if (isStream && argument < WINDOW_BYTES_MIN)
        throw new RockpoolError(
          "INVALID_ARGUMENT",
          `A read needs credit of at least ${WINDOW_BYTES_MIN} bytes, and got ${argument}`,
        );
      this.#calls.set(id, call);
      void this.#serve(request, call, open);
    } catch (error) {
      call.fail(this.#failure(error));
    }
  }

  async #serve(request: EdgeRequest, call: EdgeCall, open: Open): Promise<void> {
    const { files, watches, limits, memory, leadership } = this.#deps;
    const isWatch = request.op === "watch";
    this.#runningCount++;
    if (isWatch) this.#watchCount++;
    // Transfers are limited by memory instead, so that slow ones keep no other request out.
    let isCounted = true;
    const uncount = () => {
      if (isCounted) this.#runningCount--;
      isCounted = false;
    };
    try {
      if (isWatch && this.#watchCount > limits.watchesMax)
        throw tooMany(`more than ${limits.watchesMax} watches`);
      if (!isWatch && this.#runningCount - this.#watchCount > limits.requestsMax)
        throw tooMany(`more than ${limits.requestsMax} requests at once`);
      const { user, canWrite, scope, expiresMs, writeBytesMax } = open.identity;
      await serveRequest(request, call, {
        ...{ watches, limits, memory, user, canWrite, expiresMs, writeBytesMax },
        tenant: open.tenant,
        onTransfer: uncount,
        disconnect: () => this.#evict(),
        files: confined(files, scope),
        stalls: this.#stalls,
      });
    } catch (error) {
      if (this.#isOver || call.signal.aborted) return;
      if (isRockpoolError(error, "UNAVAILABLE") && !leadership.serves()) this.moved();
      else call.fail(this.#failure(error));
    } finally {
      if (isWatch) this.#watchCount--;
      uncount();
      if (this.#calls.get(call.id) === call) this.#calls.delete(call.id);
    }
  }

  #failure(error: unknown): RockpoolError {
    this.#deps.counters.failures++;
    return publicError(error, (cause) =>
      this.#deps.onEvent({ kind: "edgeFailed", peer: this.#wire.peer, error: cause }),
    );
  }

  #send(type: number, id: number, document: unknown): void {
    this.#sendBytes(type, id, new TextEncoder().encode(JSON.stringify(document)));
  }

  #sendBytes(type: number, id: number, payload: Uint8Array): void {
    const isLast = type === FRAME.error;
    this.#wire.send(encodeFrame({ type, id, isLast }, payload, this.#deps.crc));
  }
}

function tooMany(what: string): RockpoolError {
  return new RockpoolError(
    "RESOURCE_EXHAUSTED",
    `This connection has ${what}`,
    "Wait for answers, or open another connection",
  );
}

function boundedFrameBytes(wanted: number): number {
  return Math.max(FRAME_BYTES_MIN, Math.min(wanted, PAYLOAD_BYTES_MAX));
}
