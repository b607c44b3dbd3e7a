/**
 * Finds out which features of node_internals.ts work with this Node. Each probe uses its feature as
 * the product does, on a pair of local sockets. `ROCKPOOL_NODE_INTERNALS=false` turns all off.
 * @module
 */
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { Server, Socket } from "node:net";
import { connect as connectTls, createServer as createTlsServer, type TLSSocket } from "node:tls";
import { debuglog } from "node:util";
import { messageOf } from "../common/errors.ts";
import { invariant } from "../common/invariant.ts";
import {
  adoptSocket,
  catchReadErrors,
  decryptInPlace,
  lendDescriptor,
  type NodeFeature,
  pauseOnConnect,
  pollDevice,
  probedFeatures,
  type Reads,
  receiveSockets,
  SocketSender,
} from "./node_internals.ts";
import { connectPair } from "./socket_pair.ts";
import { within } from "./waiting.ts";

const debug = debuglog("rockpool");
const TIMEOUT_MS = 10_000;
/** Takes several reads, since Node deals with the next buffer after each. */
const MESSAGE = "three reads!";
const READ_BYTES = 4;

/** Why features are not used. */
export type Fallbacks = Partial<Record<NodeFeature, string>>;

/** The sockets of one probe. */
class Probe {
  readonly #sockets: Socket[] = [];

  keep<S extends Socket>(socket: S): S {
    this.#sockets.unshift(socket.on("error", () => {}));
    return socket;
  }

  async pair(near = new Socket()): Promise<[near: Socket, far: Socket]> {
    return [this.keep(near), this.keep(await connectPair(near))];
  }

  /** Resolves when `read` has got the message from `writer` in the memory that it has named. */
  receive(writer: Socket, memory: ArrayBufferLike, read: (reads: Reads) => Socket): Promise<void> {
    return new Promise((resolve, reject) => {
      let text = "";
      const onRead = (bytes: Buffer) => {
        text += bytes.buffer === memory ? bytes : "";
        if (text === MESSAGE) resolve();
        else if (!MESSAGE.startsWith(text) || text === "") reject(new Error("a read went astray"));
      };
      const next = () => Buffer.from(memory, 0, READ_BYTES);
      const reader = this.keep(read({ buffer: next(), next, onRead }));
      catchReadErrors(reader).on("error", reject).resume();
      writer.write(MESSAGE);
    });
  }

  close(): void {
    for (const socket of this.#sockets) socket.destroy();
  }
}

const heap = () => new ArrayBuffer(READ_BYTES);

async function probeAdoption(probe: Probe, memory: ArrayBufferLike): Promise<void> {
  const [near, far] = await probe.pair();
  await probe.receive(near, memory, (reads) => adoptSocket(far, reads));
}

/** A pre-shared key needs no certificate. */
async function probeDecryption(probe: Probe): Promise<void> {
  const [near, far] = await probe.pair();
  const psk = randomBytes(32);
  const server = createTlsServer({ pskCallback: () => psk });
  server.emit("connection", far);
  const client = connectTls({
    socket: near,
    pskCallback: () => ({ psk, identity: "probe" }),
    checkServerIdentity: () => undefined,
  });
  const handshakes = [once(server, "secureConnection"), once(probe.keep(client), "secureConnect")];
  const [[accepted]] = (await Promise.all(handshakes)) as [[TLSSocket]];
  await probe.receive(client, heap(), (reads) => decryptInPlace(accepted, reads));
}

async function probePassing(probe: Probe): Promise<void> {
  const server: Server & { pauseOnConnect?: unknown } = new Server();
  invariant(server.pauseOnConnect === false, "a server keeps its option `pauseOnConnect`");
  pauseOnConnect(server);
  const sender = new SocketSender();
  const [[, channel], [near, far]] = [await probe.pair(sender.socket), await probe.pair()];
  lendDescriptor(far);
  const passed = await new Promise<Socket>((resolve, reject) => {
    const receiver = receiveSockets(lendDescriptor(channel), resolve);
    catchReadErrors(probe.keep(receiver)).on("error", reject);
    sender.send(far, 1);
  });
  near.write(MESSAGE);
  const [bytes] = await once(probe.keep(passed).resume(), "data");
  invariant(`${bytes}` === MESSAGE, "a passed socket is the one that was sent");
}

async function probePolling(probe: Probe): Promise<void> {
  const [near, far] = await probe.pair();
  await probe.receive(near, heap(), (reads) => {
    const device = pollDevice(lendDescriptor(far), reads);
    device.setBlocking(false);
    return device.socket;
  });
}

const PROBES: Record<NodeFeature, (probe: Probe) => Promise<void>> = {
  adoptSockets: (probe) => probeAdoption(probe, heap()),
  sharedReads: (probe) => probeAdoption(probe, new SharedArrayBuffer(READ_BYTES)),
  decryptInPlace: probeDecryption,
  passSockets: probePassing,
  pollDevices: probePolling,
};

/** @returns why it does not work, or null */
async function failureOf(feature: NodeFeature): Promise<string | null> {
  if (process.env["ROCKPOOL_NODE_INTERNALS"] === "false") return "ROCKPOOL_NODE_INTERNALS is false";
  const probe = new Probe();
  try {
    await within(PROBES[feature](probe), TIMEOUT_MS, "The probe");
    return null;
  } catch (error) {
    debug(`falls back from ${feature}: ${messageOf(error)}`);
    return "Its probe has failed; NODE_DEBUG=rockpool shows how";
  } finally {
    probe.close();
  }
}

const failures = new Map<NodeFeature, Promise<string | null>>();

async function probeOnce(feature: NodeFeature): Promise<string | null> {
  if (probedFeatures.has(feature)) return null; // by the thread that has started this one
  const failure = await failureOf(feature);
  probedFeatures.set(feature, failure === null);
  return failure;
}

/** Each feature is probed once in a process. */
export async function probeNode(features: readonly NodeFeature[]): Promise<Fallbacks> {
  const fallbacks: Fallbacks = {};
  for (const feature of features) {
    if (!failures.has(feature)) failures.set(feature, probeOnce(feature));
    const failure = await failures.get(feature);
    if (failure) fallbacks[feature] = failure;
  }
  return fallbacks;
}
