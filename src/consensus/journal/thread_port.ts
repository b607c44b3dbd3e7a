/**
 * Two ways to run a journal thread: as a worker thread (production), or on the caller's event loop
 * (tests, and where there is no bundle for a thread).
 * @module
 */

import { MessageChannel, type MessagePort, receiveMessageOnPort } from "node:worker_threads";
import { EXIT, messageOf } from "../../base/common/errors.ts";
import { startThread } from "../../base/world/held_code.ts";
import { type NodeFeature, probedFeatures } from "../../base/world/node_internals.ts";
import { nodeWorld } from "../../base/world/node_world.ts";
import type { Timers, World } from "../../base/world/ports.ts";
import { type Flat, flattenToThread, receiveFromThread } from "./api/flat_messages.ts";
import type { ConnectThread, FromThread, ToThread } from "./api/journal_protocol.ts";
import type { CreateTransport } from "./api/peer_transport.ts";
import { Wire } from "./api/thread_wire.ts";
import { type JournalFileSystem, nodeFileSystem } from "./log/file_system.ts";
import type { Crc32c } from "./log/record.ts";
import { type PeerTls, tcpTransport } from "./peers/raft_transport.ts";
import { JournalCore } from "./thread/journal_thread.ts";

export type ThreadSettings = {
  readonly kernelFlavour: "wasm" | "js";
  /** Left out: connections between masters are not encrypted. */
  readonly tls?: PeerTls;
};

/** The worker data of the thread. */
export type ThreadWorkerData = ThreadSettings & {
  /** Cheaper for each message than the worker's own port. */
  readonly port: MessagePort;
  readonly probedFeatures: ReadonlyMap<NodeFeature, boolean>;
};

/**
 * Runs the journal in a worker thread.
 * @param scriptUrl the bundle of src/journal_thread_main.ts
 */
export function workerThread(scriptUrl: URL, settings: ThreadSettings): ConnectThread {
  return (onMessage) => {
    const { port1: port, port2 } = new MessageChannel();
    const workerData: ThreadWorkerData = { ...settings, port: port2, probedFeatures };
    const worker = startThread(scriptUrl, { workerData, transferList: [port2], name: "journal" });
    let isEnding = false;
    const receive = (message: FromThread) => {
      if (message.kind === "closed") isEnding = true;
      onMessage(message);
    };
    // Only our own script posts messages here.
    port.on("message", (flat: Flat<FromThread>) => receiveFromThread(flat, receive));
    const wire = new Wire<ToThread>({
      timers: nodeWorld().timers,
      post: (messages) => port.postMessage(flattenToThread(messages)),
      // "applied" may wait, because several deliveries are sent ahead.
      mayWait: ({ kind }) => kind === "applied",
    });
    worker.on("error", (error) => {
      isEnding = true;
      onMessage({
        kind: "event",
        event: {
          kind: "fatal",
          exitCode: EXIT.invariant,
          message: `The journal thread failed: ${messageOf(error)}`,
          remedy: "Restart the master; this is a bug, please report it with the log",
          ...(error instanceof Error && error.stack !== undefined ? { detail: error.stack } : {}),
        },
      });
    });
    worker.on("exit", (code) => {
      // The thread's last messages may still wait.
      for (let last = receiveMessageOnPort(port); last; last = receiveMessageOnPort(port))
        receiveFromThread(last.message as Flat<FromThread>, receive);
      if (isEnding) return;
      onMessage({
        kind: "event",
        event: {
          kind: "fatal",
          exitCode: EXIT.invariant,
          message: `The journal thread ended by itself with code ${code}`,
          remedy: "Restart the master; this is a bug, please report it with the log",
        },
      });
    });
    return {
      post: (message) => wire.put(message),
      async abandon() {
        isEnding = true;
        await worker.terminate();
      },
    };
  };
}

export type InProcessOptions = {
  readonly crc32c: Crc32c;
  readonly world?: World;
  readonly fileSystem?: JournalFileSystem;
  readonly createTransport?: CreateTransport;
};

/**
 * Runs the journal on the caller's event loop. Messages arrive in later turns, in order, as from a
 * thread.
 */
export function inProcess(options: InProcessOptions): ConnectThread {
  const { crc32c, world = nodeWorld(), fileSystem = nodeFileSystem() } = options;
  const createTransport = options.createTransport ?? tcpTransport(crc32c, world);
  return (onMessage) => {
    const toMain = new Mailbox<FromThread>(world.timers, onMessage);
    const core = new JournalCore({
      fileSystem,
      crc32c,
      world,
      createTransport,
      post: (message) => toMain.put(message),
    });
    const toCore = new Mailbox<ToThread>(world.timers, (message) => core.receive(message));
    return {
      post: (message) => toCore.put(message),
      async abandon() {
        toMain.close();
        toCore.close();
        await core.abandon();
      },
    };
  };
}

/** A queue whose messages are delivered in the next turn of the event loop. */
export class Mailbox<T> {
  readonly #timers: Timers;
  readonly #deliver: (message: T) => void;
  #messages: T[] = [];
  #isScheduled = false;
  #isClosed = false;

  constructor(timers: Timers, deliver: (message: T) => void) {
    this.#timers = timers;
    this.#deliver = deliver;
  }

  put(message: T): void {
    if (this.#isClosed) return;
    this.#messages.push(message);
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#timers.soon(() => {
      this.#isScheduled = false;
      const messages = this.#messages;
      this.#messages = [];
      for (const each of messages) if (!this.#isClosed) this.#deliver(each);
    });
  }

  close(): void {
    this.#isClosed = true;
  }
}
