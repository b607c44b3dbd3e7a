/**
 * Carries Raft's messages between the masters over TCP. Each master has one connection to every
 * other one, and one more while it fetches a checkpoint.
 *
 * The owner decides from the greetings which peers are let in. Invalid data never stops this
 * process: the connection is closed, counted, and reported as an event.
 * @module
 */

import { createServer, type Server, type Socket } from "node:net";
import { messageOf, RockpoolError } from "../../../base/common/errors.ts";
import type { MemberId } from "../../../base/common/ids.ts";
import { InvariantError } from "../../../base/common/invariant.ts";
import { readSocket } from "../../../base/world/node_internals.ts";
import type { World } from "../../../base/world/ports.ts";
import { type ServerTls, TlsAcceptor, trustOf } from "../../../network/tls/acceptor.ts";
import type { Encryption } from "../../../network/tls/dial.ts";
import { NOBODY } from "../../raft/membership.ts";
import type { Membership, Message, Position } from "../../raft/messages.ts";
import type {
  Answer,
  CheckpointChunk,
  CreateTransport,
  Greeting,
  PeerHandlers,
  PeerTransport,
  TransportOptions,
} from "../api/peer_transport.ts";
import type { Crc32c } from "../log/record.ts";
import { CheckpointClient } from "./checkpoint_client.ts";
import {
  type AppendEncoder,
  encodeFrame,
  FRAME_BYTES_MAX,
  type Frame,
  FrameReader,
  HELLO_BYTES_MAX,
  type Hello,
  type HelloAnswer,
  PROTOCOL_VERSION,
} from "./peer_frame.ts";
import { PeerLink } from "./peer_link.ts";

/** A member sends its greeting at once; others are disconnected after this time. */
const HELLO_TIMEOUT_MS = 2000;
/**
 * Closes idle checkpoint connections whose other end is gone. A live one closes them much sooner.
 */
const CHECKPOINT_IDLE_MS = 60_000;
/** Two pings. */
const PAUSE_MIN_MS = 1000;
/**
 * Limit for connections without a greeting; the oldest is closed first. Members need one each; the
 * rest is space for their redials.
 */
const STRANGERS_MAX = 64;
/**
 * Limit for peers. Memberships are much smaller; the rest is space for newer members, of which the
 * oldest is dropped first.
 */
const PEERS_MAX = 64;
const STRANGER = {
  refused: "It speaks without TLS, which alluxio.network.tls.enabled requires",
  encrypted: "It has no certificate of this cluster's CA",
  plain: "It has not proved the cluster key",
};
/** All connections read into this. Its bytes are consumed before the next read. */
const INCOMING = Buffer.allocUnsafeSlow(256 * 1024);
/** Id for any master at an address. */
const ANYBODY = 0n as MemberId; // no hash gives 0

type Peer = {
  /** Null for a seed that has not sent its id yet. */
  id: MemberId | null;
  readonly address: string;
  readonly link: PeerLink;
  /** The connection on which the peer sends. */
  inbound: Socket | null;
  /** The greeting with which it was let in. */
  greeting: Greeting | null;
  heardMs: number;
};

/** How masters prove to each other that they are members: by certificates, or the cluster key. */
export type PeerTls = ServerTls & {
  /** Whether this master calls the others with its certificate, instead of the key. */
  readonly isDialled: boolean;
  /** Shared memory, which is not 0 while masters of a release without keys may be members. */
  readonly upgrading?: Int32Array;
};

/** The transport of a real master: TCP. Without `tls`, as in tests, nobody proves anything. */
export function tcpTransport(
  crc32c: Crc32c,
  world: World,
  tls?: PeerTls,
  appends?: AppendEncoder,
): CreateTransport {
  return (options, handlers) =>
    new RaftTransport(options, handlers, { crc32c, world, tls, appends });
}

/** Limits what other masters can make this one dial. */
const SEEDS_MAX = 64;

type TransportParts = {
  readonly crc32c: Crc32c;
  readonly world: World;
  readonly tls?: PeerTls | undefined;
  readonly appends?: AppendEncoder | undefined;
};

export class RaftTransport implements PeerTransport {
  readonly #options: TransportOptions;
  readonly #handlers: PeerHandlers;
  readonly #crc32c: Crc32c;
  readonly #appends: AppendEncoder | undefined;
  readonly #world: World;
  readonly #byAddress = new Map<string, Peer>();
  readonly #byId = new Map<MemberId, Peer>();
  readonly #checkpoints = new Map<MemberId, CheckpointClient>();
  /**
   * Members and seeds, by address; null for seeds, whose ids are unknown. All other peers are newer
   * members.
   */
  #wanted: ReadonlyMap<string, MemberId | null> = new Map();
  readonly #seeds: Set<string>;
  #hasMembers = false;
  readonly #server: Server;
  readonly #acceptor: TlsAcceptor | null;
  readonly #encryption: Encryption;
  /** Whether connections without TLS are accepted and made. */
  readonly #isPlainAllowed: () => boolean;
  readonly #sockets = new Set<Socket>();
  /** Connections without a greeting yet, oldest first. */
  readonly #strangers = new Set<Socket>();
  #badCount = 0;
  #isStarted = false;
  #isClosed = false;

  constructor(options: TransportOptions, handlers: PeerHandlers, parts: TransportParts) {
    const { crc32c, world, tls } = parts;
    this.#options = options;
    this.#seeds = new Set(options.seeds);
    this.#handlers = handlers;
    this.#crc32c = crc32c;
    this.#appends = parts.appends;
    this.#world = world;
    this.#encryption = tls && (tls.isDialled ? tls.folder : { keyIn: tls.folder });
    this.#isPlainAllowed = () =>
      tls === undefined || (tls.upgrading !== undefined && Atomics.load(tls.upgrading, 0) !== 0);
    const take = (socket: Socket) => this.#accept(socket);
    const onFailure = (remote: string, reason: string) => this.#complain(remote, reason);
    this.#acceptor = tls === undefined ? null : new TlsAcceptor({ tls, take, onFailure });
    this.#server = createServer({ noDelay: true }, (socket) => {
      if (this.#acceptor === null) take(socket);
      else this.#acceptor.admit(socket);
    });
    this.#want(NOBODY);
  }

  async start(): Promise<void> {
    const { bindHost, bindPort } = this.#options;
    await new Promise<void>((resolve, reject) => {
      this.#server.once("error", (cause) =>
        reject(
          new RockpoolError(
            "UNAVAILABLE",
            `Cannot listen for the other masters on ${bindHost}:${bindPort}: ${messageOf(cause)}`,
            "Free the port, or set alluxio.master.embedded.journal.port",
            { cause },
          ),
        ),
      );
      this.#server.listen(bindPort, bindHost, resolve);
    });
    // Later errors of the listener, such as too many open files, may pass: the next connection can
    // succeed.
    this.#server.on("error", (error) => this.#complain("listener", messageOf(error)));
    this.#isStarted = true;
    if (this.#isClosed) return;
    for (const peer of this.#byAddress.values()) peer.link.start();
  }

  // — connections to peers —

  setMembership(membership: Membership): void {
    if (!this.#isClosed) this.#want(membership);
  }

  addSeeds(addresses: readonly string[]): void {
    if (this.#hasMembers || this.#isClosed) return;
    const known = this.#seeds.size;
    for (const address of addresses) if (this.#seeds.size < SEEDS_MAX) this.#seeds.add(address);
    if (this.#seeds.size > known) this.#want(NOBODY);
  }

  #want({ addresses }: Membership): void {
    const self = this.#options.address;
    this.#hasMembers = addresses.size > 0;
    const wanted = new Map<string, MemberId | null>();
    for (const [id, address] of addresses) if (address !== self) wanted.set(address, id);
    if (!this.#hasMembers)
      for (const address of this.#seeds) if (address !== self) wanted.set(address, null);
    this.#wanted = wanted;
    for (const peer of [...this.#byAddress.values()]) {
      const id = wanted.get(peer.address);
      const isAnother = id === undefined || (id !== null && peer.id !== null && id !== peer.id);
      if (!isAnother && id !== null) this.#name(peer, id);
      else if (isAnother && !this.#isWelcome(peer)) this.#drop(peer);
    }
    for (const [address, id] of wanted) if (!this.#byAddress.has(address)) this.#add(id, address);
  }

  #isWelcome({ id, greeting }: Peer): boolean {
    return greeting !== null && greeting.id === id && this.#handlers.isWelcome(greeting);
  }

  #add(id: MemberId | null, address: string): Peer {
    const link = new PeerLink({
      address,
      tls: this.#encryption,
      isPlainAllowed: () => typeof this.#encryption === "object" && this.#isPlainAllowed(),
      crc32c: this.#crc32c,
      appends: this.#appends,
      world: this.#world,
      hello: () => ({
        protocolVersion: PROTOCOL_VERSION,
        purpose: "messages",
        to: peer.id ?? ANYBODY,
        greeting: this.#options.greeting(peer.id),
      }),
      onAnswer: (answer) => this.#onAnswer(peer, answer),
      onConnected: () => this.#handlers.onEvent({ kind: "peerConnected", address }),
      onClosed: (reason) => this.#handlers.onEvent({ kind: "peerDisconnected", address, reason }),
      onPeerDied: () => {
        this.#handlers.onEvent({ kind: "peerDied", address });
        if (peer.id !== null) this.#handlers.onPeerDied(peer.id);
      },
      onHeard: () => this.#heard(peer),
      inboundAddress: () => peer.inbound?.remoteAddress,
    });
    const heardMs = Number.NEGATIVE_INFINITY;
    const peer: Peer = { id, address, link, inbound: null, greeting: null, heardMs };
    this.#byAddress.set(address, peer);
    if (id !== null) this.#byId.set(id, peer);
    if (this.#isStarted) link.start();
    return peer;
  }

  #name(peer: Peer, id: MemberId): void {
    if (peer.id !== null) this.#byId.delete(peer.id);
    peer.id = id;
    this.#byId.set(id, peer);
  }

  #drop(peer: Peer): void {
    this.#byAddress.delete(peer.address);
    if (peer.id !== null) {
      this.#byId.delete(peer.id);
      this.#checkpoints.get(peer.id)?.close();
      this.#checkpoints.delete(peer.id);
    }
    peer.link.close();
    peer.inbound?.destroy();
  }

  send(message: Message): void {
    this.#byId.get(message.to)?.link.send(message);
  }

  isConnected(peer: MemberId): boolean {
    return this.#byId.get(peer)?.link.isReady ?? false;
  }

  silenceMs(peer: MemberId): number {
    const heardMs = this.#byId.get(peer)?.heardMs ?? Number.NEGATIVE_INFINITY;
    return this.#world.clock.monotonicMs() - heardMs;
  }

  #heard(peer: Peer): void {
    peer.heardMs = this.#world.clock.monotonicMs();
  }

  #onAnswer(peer: Peer, answer: HelloAnswer): boolean {
    const { greeting, refusal, knownAs, protocolVersion } = answer;
    const isExpected = peer.id === null || greeting.id === peer.id;
    const isFit = this.#handlers.onAnswer(greeting, { refusal, knownAs });
    const isAccepted =
      isFit && isExpected && refusal === null && protocolVersion === PROTOCOL_VERSION;
    // `onAnswer` may have dropped the peer.
    if (isAccepted && this.#byAddress.get(peer.address) === peer) this.#name(peer, greeting.id);
    return isAccepted;
  }

  #complain(remote: string, reason: string): void {
    this.#badCount += 1;
    this.#handlers.onEvent({ kind: "badConnection", remote, reason, count: this.#badCount });
  }

  // — connections from peers —

  #accept(accepted: Socket): void {
    const remote = `${accepted.remoteAddress}:${accepted.remotePort}`;
    if (this.#isClosed) {
      accepted.destroy();
      return;
    }
    const trust = trustOf(accepted);
    if (trust !== "member" && !(trust === "plain" && this.#isPlainAllowed())) {
      this.#complain(remote, STRANGER[trust]);
      accepted.on("error", () => {});
      accepted.destroy();
      return;
    }
    const [oldest] = this.#strangers;
    if (oldest !== undefined && this.#strangers.size >= STRANGERS_MAX) {
      this.#strangers.delete(oldest);
      oldest.destroy();
    }
    // Bytes that were read to find out whether the connection is encrypted.
    const early = accepted.readableLength > 0 ? (accepted.read() as Buffer) : null;
    const socket = readSocket(accepted, { buffer: INCOMING, onRead: (chunk) => read(chunk) });
    this.#sockets.add(socket);
    this.#strangers.add(socket);
    const reader = new FrameReader(this.#crc32c, HELLO_BYTES_MAX);
    const inbound = new Inbound(socket, this.#crc32c);
    const deadline = this.#world.timers.after(HELLO_TIMEOUT_MS, () => {
      this.#complain(remote, `No hello within ${HELLO_TIMEOUT_MS} ms`);
      socket.destroy();
    });
    const known = () => {
      deadline.cancel();
      this.#strangers.delete(socket);
    };
    const fail = (error: unknown) => {
      if (error instanceof InvariantError || inbound.isBroken(error)) throw error;
      this.#complain(remote, messageOf(error));
      socket.destroy();
    };
    const read = (chunk: Uint8Array) => {
      try {
        if (trust === "plain" && !this.#isPlainAllowed()) throw new Error(STRANGER.plain);
        for (const frame of reader.push(chunk)) {
          if (socket.destroyed || socket.writableEnded) return;
          if (inbound.purpose !== null) this.#onFrame(inbound, frame, fail);
          else if (frame.kind !== "hello") throw new Error("No hello came first");
          else if (this.#onHello(inbound, frame.hello)) {
            known();
            reader.allow(FRAME_BYTES_MAX);
          }
        }
      } catch (error) {
        fail(error);
      }
    };
    // "close" follows and does what is needed.
    socket.on("error", () => {});
    socket.on("close", () => {
      known();
      this.#sockets.delete(socket);
      this.#onInboundClosed(inbound);
    });
    if (early !== null) read(early);
  }

  #onHello(inbound: Inbound, { greeting: said, purpose, protocolVersion, to }: Hello): boolean {
    const own = this.#options.greeting(said.id);
    const greeting = to === own.id ? said : { ...said, namesAsOf: null };
    const { refusal, knownAs } = this.#judge(protocolVersion, to, own.id, () =>
      inbound.deliver(() => this.#handlers.onGreeting(greeting)),
    );
    const answer = { protocolVersion: PROTOCOL_VERSION, greeting: own, refusal, knownAs };
    inbound.send({ kind: "answer", answer });
    if (refusal !== null) {
      inbound.socket.end();
      // The peer is up, so it is dialled at once instead of after a delay.
      this.#byAddress.get(greeting.address)?.link.suspect();
      return false;
    }
    inbound.purpose = purpose;
    inbound.from = greeting.id;
    inbound.to = own.id;
    if (purpose === "checkpoint") {
      inbound.socket.setTimeout(CHECKPOINT_IDLE_MS, () => inbound.socket.destroy());
      return true;
    }
    const peer = this.#peerFor(greeting.id, greeting.address);
    // The peer has dialled again, so its older connection is dead.
    const older = peer.inbound;
    peer.inbound = inbound.socket;
    peer.greeting = greeting;
    older?.destroy();
    inbound.peer = peer;
    this.#heard(peer);
    inbound.heardMs = peer.heardMs;
    peer.link.suspect();
    return true;
  }

  #judge(protocolVersion: number, to: MemberId, self: MemberId, ask: () => Answer): Answer {
    const refuse = (
      reason: "protocolVersion" | "otherTarget",
      explanation: string,
      { knownAs }: Pick<Answer, "knownAs">,
    ): Answer => ({ refusal: { reason, explanation }, knownAs });
    if (protocolVersion !== PROTOCOL_VERSION)
      return refuse("protocolVersion", `This master speaks version ${PROTOCOL_VERSION}`, {
        knownAs: "nobody",
      });
    const answer = ask();
    if (to !== ANYBODY && to !== self && answer.refusal?.reason !== "removed")
      return refuse(
        "otherTarget",
        `This master is ${this.#options.address} under another id`,
        answer,
      );
    return answer;
  }

  /**
   * The peer with this id. A welcome peer is added if it is new, so that it gets answers even if no
   * known membership names it.
   */
  #peerFor(id: MemberId, address: string): Peer {
    const known = this.#byId.get(id);
    if (known !== undefined) return known;
    const there = this.#byAddress.get(address);
    if (there !== undefined && there.id === null) {
      this.#name(there, id);
      return there;
    }
    if (there !== undefined) this.#drop(there);
    if (this.#byAddress.size >= PEERS_MAX) this.#dropGuest();
    return this.#add(id, address);
  }

  #dropGuest(): void {
    for (const peer of this.#byAddress.values())
      if (!this.#wanted.has(peer.address)) {
        this.#drop(peer);
        return;
      }
  }

  #onFrame(inbound: Inbound, frame: Frame, fail: (error: unknown) => void): void {
    const { peer } = inbound;
    if (inbound.purpose === "checkpoint") {
      if (frame.kind !== "fetch" || inbound.isFetching)
        throw new Error(`A ${frame.kind} came out of turn`);
      inbound.isFetching = true;
      void this.#serve(inbound, frame.fetch).catch(fail);
      return;
    }
    if (peer === null) return;
    this.#heard(peer);
    const silenceMs = peer.heardMs - inbound.heardMs;
    inbound.heardMs = peer.heardMs;
    if (silenceMs > PAUSE_MIN_MS) inbound.deliver(() => this.#handlers.onPauseEnded(silenceMs));
    if (frame.kind === "ping") inbound.send({ kind: "pong" });
    else if (frame.kind === "message") {
      const { from, to } = frame.message;
      if (from !== inbound.from || to !== inbound.to)
        throw new Error("A message bears another member's name");
      inbound.deliver(() => this.#handlers.onMessage(frame.message));
    } else throw new Error(`A ${frame.kind} came out of turn`);
  }

  async #serve(
    inbound: Inbound,
    {
      index,
      term,
      offsetBytes,
      lengthBytes,
    }: Position & { offsetBytes: number; lengthBytes: number },
  ): Promise<void> {
    if (lengthBytes > FRAME_BYTES_MAX / 2) throw new Error(`A fetch of ${lengthBytes} B`);
    const chunk = await this.#handlers.readCheckpoint({ index, term }, offsetBytes, lengthBytes);
    inbound.isFetching = false;
    if (!inbound.socket.destroyed) inbound.send({ kind: "chunk", chunk });
  }

  #onInboundClosed(inbound: Inbound): void {
    const { peer } = inbound;
    if (peer === null || peer.inbound !== inbound.socket) return;
    peer.inbound = null;
    if (!this.#isClosed) peer.link.suspect();
  }

  // — checkpoints —

  fetchCheckpoint(
    peer: MemberId,
    position: Position,
    offsetBytes: number,
    lengthBytes: number,
  ): Promise<CheckpointChunk> {
    const link = this.#byId.get(peer)?.link;
    const address = this.#byId.get(peer)?.address;
    if (address === undefined || this.#isClosed)
      return Promise.reject(
        new RockpoolError(
          "UNAVAILABLE",
          "The master that has the checkpoint is not connected",
          "It is asked again by itself",
        ),
      );
    let client = this.#checkpoints.get(peer);
    if (client === undefined || client.isClosed) {
      client = new CheckpointClient({
        address,
        tls: link?.isPlain ? undefined : this.#encryption,
        crc32c: this.#crc32c,
        world: this.#world,
        hello: {
          protocolVersion: PROTOCOL_VERSION,
          purpose: "checkpoint",
          to: peer,
          greeting: this.#options.greeting(peer),
        },
      });
      this.#checkpoints.set(peer, client);
    }
    return client.fetch(position, offsetBytes, lengthBytes);
  }

  /** Closes every connection and stops listening. */
  async close(): Promise<void> {
    this.#isClosed = true;
    for (const peer of this.#byAddress.values()) peer.link.close();
    for (const client of this.#checkpoints.values()) client.close();
    for (const socket of this.#sockets) socket.destroy();
    this.#acceptor?.close();
    await new Promise<void>((resolve) => {
      // It calls back with an error if it never listened, which does no harm.
      this.#server.close(() => resolve());
    });
  }
}

/** One accepted connection. */
class Inbound {
  readonly socket: Socket;
  readonly #crc32c: Crc32c;
  /** Null until the peer is let in. */
  purpose: Hello["purpose"] | null = null;
  from: MemberId | null = null;
  to: MemberId | null = null;
  peer: Peer | null = null;
  isFetching = false;
  heardMs = 0;
  #sequence = 0;
  #ownFailure: unknown = null;

  constructor(socket: Socket, crc32c: Crc32c) {
    this.socket = socket;
    this.#crc32c = crc32c;
  }

  send(frame: Frame): void {
    this.#sequence += 1;
    this.socket.write(encodeFrame(frame, this.#sequence, this.#crc32c));
  }

  /** Marks errors of our own code, so that they are not taken for invalid data from the peer. */
  deliver<T>(act: () => T): T {
    try {
      return act();
    } catch (error) {
      this.#ownFailure = error;
      throw error;
    }
  }

  isBroken(error: unknown): boolean {
    return this.#ownFailure !== null && this.#ownFailure === error;
  }
}
