import assert from "node:assert/strict";
import dns from "node:dns";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer, type Server, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { isRockpoolError } from "../../../base/common/errors.ts";
import type { MemberId } from "../../../base/common/ids.ts";
import { openFallbackKernels } from "../../../base/kernels/fallback.ts";
import { nodeWorld } from "../../../base/world/node_world.ts";
import type { World } from "../../../base/world/ports.ts";
import { TestCertificates } from "../../../network/tls/certificate_fixture.ts";
import type { Message } from "../../raft/messages.ts";
import { foundersOf, groupIdOf, memberIdOf } from "../api/member_ids.ts";
import type { Answer, Greeting, TransportEvent } from "../api/peer_transport.ts";
import { freePort } from "../journal_fixture.ts";
import { nodeFileSystem } from "../log/file_system.ts";
import { PeerPins } from "../members/journal_folder.ts";
import { type InForce, MembershipGate } from "../members/membership_gate.ts";
import { type PeerTls, RaftTransport } from "./raft_transport.ts";

const kernels = openFallbackKernels({ arenaBytes: 64 * 1024 });
const crc32c = (bytes: Uint8Array, seed?: number) => kernels.crc32c(bytes, seed);
const root = mkdtempSync(join(tmpdir(), "rockpool-transport-"));
const closers: (() => Promise<void>)[] = [];
after(async () => {
  for (const close of closers) await close();
  rmSync(root, { recursive: true, force: true });
});

/** A world whose time-outs are twenty times shorter. */
function hastyWorld(): World {
  const world = nodeWorld();
  return {
    ...world,
    timers: { ...world.timers, after: (ms, act) => world.timers.after(ms / 20, act) },
  };
}

/** A listener of the test, which keeps its port until the end. */
async function listener(
  onSocket: (socket: Socket) => void,
): Promise<{ server: Server; port: number }> {
  const server = createServer((socket) => {
    socket.on("error", () => {});
    onSocket(socket);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const bound = server.address();
  assert.ok(bound !== null && typeof bound === "object");
  return { server, port: bound.port };
}

type Member = {
  readonly transport: RaftTransport;
  readonly messages: Message[];
  readonly events: TransportEvent[];
  readonly died: MemberId[];
  readonly pausesMs: number[];
  readonly refusals: NonNullable<Answer["refusal"]>[];
  /** The greetings of masters that called. */
  readonly greetings: Greeting[];
  readonly enter: (inForce: InForce) => void;
};

async function member(options: {
  readonly address: string;
  readonly addresses: readonly string[];
  readonly world?: World;
  readonly incarnation?: bigint;
  /** Set for a joiner, whose id differs from that of the founder that had its address. */
  readonly joinerId?: MemberId;
  readonly inForce?: InForce;
  readonly tls?: PeerTls;
}): Promise<Member> {
  const messages: Message[] = [];
  const events: TransportEvent[] = [];
  const died: MemberId[] = [];
  const pausesMs: number[] = [];
  const folder = mkdtempSync(join(root, "member-"));
  const refusals: NonNullable<Answer["refusal"]>[] = [];
  const greetings: Greeting[] = [];
  const { address, addresses } = options;
  let inForce = options.inForce ?? { index: 0, membership: foundersOf(addresses) };
  const gate = new MembershipGate({
    identity: {
      standing: options.joinerId === undefined ? "founder" : "joiner",
      memberId: options.joinerId ?? memberIdOf(address),
      groupId: groupIdOf(addresses),
      incarnation: options.incarnation ?? 1n,
      address,
      founders: addresses,
    },
    pins: new PeerPins(nodeFileSystem(), folder),
    founders: addresses,
    hasHistory: () => true,
    inForce: () => inForce,
  });
  const transport = new RaftTransport(
    {
      address,
      bindHost: "127.0.0.1",
      bindPort: Number(address.split(":")[1]),
      seeds: addresses,
      greeting: (to) => gate.greeting(to),
    },
    {
      onMessage: (message) => messages.push(message),
      onPeerDied: (peer) => died.push(peer),
      onPauseEnded: (silenceMs) => pausesMs.push(silenceMs),
      onGreeting(peer) {
        greetings.push(peer);
        return gate.answer(peer);
      },
      isWelcome: (peer) => gate.accepts(peer),
      onAnswer(peer, { refusal }) {
        if (refusal !== null) refusals.push(refusal);
        return refusal === null && gate.accepts(peer);
      },
      readCheckpoint: async ({ index }, offsetBytes, lengthBytes) => {
        const file = new Uint8Array(5000).fill(index);
        const bytes = file.subarray(offsetBytes, offsetBytes + lengthBytes);
        return index === 7 ? { totalBytes: file.length, bytes } : null;
      },
      onEvent: (event) => events.push(event),
    },
    { crc32c, world: options.world ?? nodeWorld(), tls: options.tls },
  );
  transport.setMembership(inForce.membership);
  closers.push(() => transport.close());
  await transport.start();
  const enter = (entered: InForce) => {
    inForce = entered;
    transport.setMembership(entered.membership);
  };
  return { transport, messages, events, died, pausesMs, refusals, greetings, enter };
}

const freeAddress = async () => `127.0.0.1:${await freePort()}`;

async function until(what: string, isTrue: () => boolean): Promise<void> {
  const endMs = Date.now() + 60_000;
  while (!isTrue()) {
    if (Date.now() > endMs) throw new Error(`Waited in vain until ${what}`);
    await new Promise((resolve) => setTimeout(resolve, 2));
  }
}

const heartbeat = (from: string, to: string, term: number): Message => ({
  kind: "heartbeat",
  from: memberIdOf(from),
  to: memberIdOf(to),
  term,
  commitIndex: 0,
  readContext: 0,
});

test("RaftTransport delivers messages in order, and drops those for a missing peer", async () => {
  const addresses = [await freeAddress(), await freeAddress()];
  const [a = "", b = ""] = addresses;
  const one = await member({ address: a, addresses });
  one.transport.send(heartbeat(a, b, 1));
  const other = await member({ address: b, addresses });
  await until("they are connected", () =>
    [one, other].every(({ events }) => events.some(({ kind }) => kind === "peerConnected")),
  );
  for (let term = 2; term < 50; term++) one.transport.send(heartbeat(a, b, term));
  await until("all came", () => other.messages.length >= 48);
  assert.deepEqual(
    other.messages.map(({ term }) => term),
    Array.from({ length: 48 }, (_, at) => at + 2),
  );
  assert.ok(one.transport.silenceMs(memberIdOf(b)) < 10_000);
  assert.ok(one.transport.isConnected(memberIdOf(b)));
  await other.transport.close();
  await until("its death is noticed", () => one.died.includes(memberIdOf(b)));
  assert.ok(!one.transport.isConnected(memberIdOf(b)));
});

test("RaftTransport reaches a peer whose name leads nowhere at the address that it calls from", async (t) => {
  const { lookup } = dns;
  t.mock.method(dns, "lookup", (name: string, ...rest: unknown[]) => {
    if (name !== "moved.invalid") return Reflect.apply(lookup, dns, [name, ...rest]);
    return setImmediate(rest.at(-1) as (error: Error) => void, new Error("no such name"));
  });
  const addresses = [await freeAddress(), `moved.invalid:${await freePort()}`];
  const [a = "", b = ""] = addresses;
  const one = await member({ address: a, addresses });
  const other = await member({ address: b, addresses });
  await until("it is reached", () => one.transport.isConnected(memberIdOf(b)));
  await Promise.all([one.transport.close(), other.transport.close()]);
});

test("RaftTransport carries messages over TLS, and refuses strangers", async () => {
  const made = await TestCertificates.make();
  const others = await TestCertificates.make();
  const [a, b, c] = [await freeAddress(), await freeAddress(), await freeAddress()];
  const addresses = [a, b, c];
  const folder = made.folder(await made.issue());
  const tls = { folder, isPlainServed: false, isDialled: true };
  const one = await member({ address: a, addresses, tls });
  const other = await member({ address: b, addresses, tls });
  await until("they are connected", () =>
    [one, other].every(({ events }) => events.some(({ kind }) => kind === "peerConnected")),
  );
  one.transport.send(heartbeat(a, b, 7));
  await until("it came", () => other.messages.length === 1);
  const complaints = () =>
    one.events.flatMap((event) => (event.kind === "badConnection" ? [event.reason] : []));
  // Both trust the CA of the cluster; the certificate of the second is of another one.
  const strangers = [undefined, { ...tls, folder: made.folder(await others.issue()) }];
  for (const [at, reason] of [/without TLS/, /no certificate of this cluster/].entries()) {
    const strange = strangers[at];
    const stranger = await member({
      address: c,
      addresses,
      ...(strange === undefined ? {} : { tls: strange }),
    });
    await until("it is refused", () => complaints().some((text) => reason.test(text)));
    assert.ok(!stranger.transport.isConnected(memberIdOf(a)));
    assert.deepEqual(stranger.greetings, []);
    await stranger.transport.close();
  }
  made.remove();
  others.remove();
});

test("RaftTransport does not treat silence as the death of a peer", async () => {
  let count = 0;
  const silent = await listener((socket) => {
    count += 1;
    socket.resume();
  });
  closers.push(async () => {
    silent.server.close();
  });
  const address = await freeAddress();
  const addresses = [address, `127.0.0.1:${silent.port}`];
  const { died, transport } = await member({ address, addresses, world: hastyWorld() });
  await until("it has dialled again and again", () => count >= 3);
  assert.deepEqual(died, []);
  await transport.close();
});

test("RaftTransport tells of a pause of a peer, and not of its restart", async () => {
  const addresses = [await freeAddress(), await freeAddress()];
  const [a = "", b = ""] = addresses;
  const world = nodeWorld();
  let aheadMs = 0;
  const clock = { ...world.clock, monotonicMs: () => world.clock.monotonicMs() + aheadMs };
  const one = await member({ address: a, addresses, world: { ...world, clock } });
  const first = await member({ address: b, addresses });
  const send = async ({ transport }: Member, term: number) => {
    await until("they are connected", () => transport.isConnected(memberIdOf(a)));
    transport.send(heartbeat(b, a, term));
    await until("it came", () => one.messages.length === term);
  };
  await send(first, 1);
  await until("both ways are open", () => one.transport.isConnected(memberIdOf(b)));
  await first.transport.close();
  // A last ping that is read after the clock's jump would end a pause.
  await until("its end is known", () => !one.transport.isConnected(memberIdOf(b)));
  aheadMs += 60_000;
  const second = await member({ address: b, addresses });
  await send(second, 2);
  assert.deepEqual(one.pausesMs, []);
  aheadMs += 2000;
  await send(second, 3);
  assert.deepEqual(
    one.pausesMs.map((ms) => Math.floor(ms / 2000)),
    [1],
  );
});

test("RaftTransport refuses members of other groups, and peers that answer under another id", async () => {
  const [a, b, c] = [await freeAddress(), await freeAddress(), await freeAddress()];
  const one = await member({ address: a, addresses: [a, b] });
  const other = await member({ address: b, addresses: [a, b, c] });
  for (const { refusals } of [one, other])
    await until("both are told why", () => refusals.some(({ reason }) => reason === "otherGroup"));
  one.transport.send(heartbeat(a, b, 1));
  assert.deepEqual(other.messages, []);
  assert.ok(!one.transport.isConnected(memberIdOf(b)));
});

test("RaftTransport counts and closes a connection whose messages have another sender's id", async () => {
  const addresses = [await freeAddress(), await freeAddress(), await freeAddress()];
  const [a = "", b = "", c = ""] = addresses;
  const one = await member({ address: a, addresses });
  const other = await member({ address: b, addresses });
  await until("they are connected", () => one.transport.isConnected(memberIdOf(b)));
  one.transport.send(heartbeat(c, b, 1));
  await until("it is told", () => other.events.some(({ kind }) => kind === "badConnection"));
  assert.deepEqual(other.messages, []);
});

test("RaftTransport fetches parts of a checkpoint, and says why it can't", async () => {
  const addresses = [await freeAddress(), await freeAddress()];
  const [a = "", b = ""] = addresses;
  const one = await member({ address: a, addresses });
  const other = await member({ address: b, addresses });
  await until("they are connected", () => one.transport.isConnected(memberIdOf(b)));
  const fetch = (index: number, offsetBytes: number) =>
    one.transport.fetchCheckpoint(memberIdOf(b), { index, term: 1 }, offsetBytes, 3000);
  const first = await fetch(7, 0);
  const second = await fetch(7, 3000);
  assert.deepEqual(
    [first.bytes.length, second.bytes.length, second.offsetBytes, second.totalBytes],
    [3000, 2000, 3000, 5000],
  );
  assert.ok([...first.bytes, ...second.bytes].every((byte) => byte === 7));
  await assert.rejects(fetch(8, 0), (error) => isRockpoolError(error, "NOT_FOUND"));
  await other.transport.close();
  await assert.rejects(fetch(7, 0), (error) => isRockpoolError(error, "UNAVAILABLE"));
});

test("RaftTransport dials its seeds until it knows members, and also dials welcome callers", async () => {
  const [a, b] = [await freeAddress(), await freeAddress()];
  const one = await member({ address: a, addresses: [a, b] });
  const other = await member({ address: b, addresses: [a, b] });
  await until("they are connected", () => one.transport.isConnected(memberIdOf(b)));
  one.enter({ index: 1, membership: foundersOf([a]) });
  assert.ok(!one.transport.isConnected(memberIdOf(b)));
  one.enter({ index: 0, membership: foundersOf([a, b]) });
  // The gate accepts it, since it called while it was welcome. So it stays connected.
  await until("it is connected again", () => one.transport.isConnected(memberIdOf(b)));
  await until("it has called", () => one.greetings.length > 1);
  one.transport.setMembership(foundersOf([a]));
  assert.ok(one.transport.isConnected(memberIdOf(b)));
  one.transport.setMembership({ voters: [], learners: [], addresses: new Map() });
  other.transport.send(heartbeat(b, a, 1));
  await until("the seed said who it is", () => one.transport.isConnected(memberIdOf(b)));
});

test("RaftTransport keeps a newer member while it receives older memberships", async () => {
  const [a, b] = [await freeAddress(), await freeAddress()];
  const founders = foundersOf([a, b]);
  const joinerId = 77n as MemberId;
  const voters = [memberIdOf(a), joinerId];
  const addresses = new Map([
    [memberIdOf(a), a],
    [joinerId, b],
  ]);
  // This master was away while the other founder's disk was wiped.
  const away = await member({ address: a, addresses: [a, b] });
  const inForce = { index: 9, membership: { voters, learners: [], addresses } };
  const other = await member({ address: b, addresses: [a, b], joinerId, inForce });
  await until("both are connected", () =>
    [away.transport.isConnected(joinerId), other.transport.isConnected(memberIdOf(a))].every(
      (isConnected) => isConnected,
    ),
  );
  // The caller's membership names the old founder at that address, not this joiner.
  assert.ok(other.greetings.length > 0);
  for (const { namesAsOf } of other.greetings) assert.equal(namesAsOf, null);
  assert.equal(away.greetings.at(-1)?.namesAsOf, 9);
  for (const index of [3, 5, 8]) away.enter({ index, membership: founders });
  away.enter({ index: 8, membership: foundersOf([a]) });
  assert.ok(away.transport.isConnected(joinerId));
  away.enter(inForce);
  assert.ok(away.transport.isConnected(joinerId));
  assert.deepEqual(
    other.events.map(({ kind }) => kind),
    ["peerConnected"],
  );
  // Now it has the same knowledge, and the other one has left.
  away.enter({ index: 10, membership: founders });
  assert.ok(!away.transport.isConnected(joinerId));
});

test("RaftTransport keeps a bounded number of newer members", async () => {
  const [a] = [await freeAddress()];
  const one = await member({ address: a, addresses: [a] });
  const others: Member[] = [];
  const isNewer = ({ transport }: Member, at: number) =>
    one.transport.silenceMs(BigInt(100 + at) as MemberId) < Number.POSITIVE_INFINITY &&
    transport.isConnected(memberIdOf(a));
  for (let at = 0; at < 66; at++) {
    const address = await freeAddress();
    const joinerId = BigInt(100 + at) as MemberId;
    const addresses = new Map([
      [memberIdOf(a), a],
      [joinerId, address],
    ]);
    const membership = { voters: [...addresses.keys()], learners: [], addresses };
    const inForce = { index: 9, membership };
    const newer = await member({ address, addresses: [a], joinerId, inForce });
    others.push(newer);
    await until("it is a newer member", () => isNewer(newer, at));
  }
  const known = others.filter((_, at) =>
    Number.isFinite(one.transport.silenceMs(BigInt(100 + at) as MemberId)),
  );
  assert.ok(known.length <= 64, `${known.length}`);
});
