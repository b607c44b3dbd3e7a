/**
 * Starts a worker's reader processes, and deals connections to them in turn (reader_protocol.ts).
 *
 * They are processes because Node cannot pass a socket to a thread. A reader that ends takes its
 * connections with it, and is replaced. While none is ready, the worker serves new ones itself.
 * @module
 */
import { type ChildProcess, fork } from "node:child_process";
import { randomBytes, randomUUID } from "node:crypto";
import { once } from "node:events";
import { createServer, type Socket } from "node:net";
import { tmpdir } from "node:os";
import type { Relays } from "../../h2/listener.ts";
import type { Remote } from "../../h2/socket.ts";
import {
  decodePreamble,
  PREAMBLE_BYTES,
  type ReaderSetup,
  SECRET_BYTES,
} from "./reader_protocol.ts";

const RESTART_MS = 1000;
/** A reader that takes longer to acknowledge a connection gets no more, and is then killed. */
const LATE_MS = 500;
const HUNG_MS = 10_000;
const PREAMBLE_TIMEOUT_MS = 10_000;
const READERS_MIN = 4;
const READERS_MAX = 8;
const MEMORY_PER_READER_BYTES = 1024 ** 3;

export type ReaderEvent =
  | { readonly kind: "readerStarted"; readonly pid: number }
  | { readonly kind: "readerEnded"; readonly reason: string };

export type ReaderOptions = {
  readonly count: number;
  /** The bundle of src/reader_main.ts. */
  readonly script: URL;
};

/** One for every two cores. Relaying writes costs CPU, which small hosts cannot spare. */
export function defaultReaderCount(cores: number, memoryBytes: number): number {
  const count = Math.floor(Math.min(cores / 2, memoryBytes / MEMORY_PER_READER_BYTES, READERS_MAX));
  return count < READERS_MIN ? 0 : count;
}

/** A connection that its reader has yet to acknowledge. */
type Handover = {
  readonly socket: Socket;
  readonly sentMs: number;
  readonly timeout: NodeJS.Timeout;
};

function finish(handovers: readonly Handover[]): void {
  for (const { socket, timeout } of handovers) {
    clearTimeout(timeout);
    socket.destroy();
  }
}

export class ReaderPool implements Relays {
  readonly #options: ReaderOptions;
  readonly #setup: ReaderSetup;
  readonly #onEvent: (event: ReaderEvent) => void;
  readonly #server = createServer((socket) => this.#admit(socket));
  readonly #running = new Set<ChildProcess>();
  readonly #ready = new Map<ChildProcess, Handover[]>();
  #takenCount = 0;
  #serve: (socket: Socket, remote: Remote) => void = (socket) => socket.destroy();

  constructor(
    options: ReaderOptions,
    setup: Omit<ReaderSetup, "socketPath" | "secret">,
    onEvent: (event: ReaderEvent) => void,
  ) {
    // An abstract socket needs no writable folder, and leaves nothing behind.
    const prefix = process.platform === "linux" ? "\0" : `${tmpdir()}/`;
    const secret = randomBytes(SECRET_BYTES).toString("hex");
    this.#options = options;
    this.#setup = { socketPath: `${prefix}rockpool-${randomUUID()}`, secret, ...setup };
    this.#onEvent = onEvent;
  }

  /** Resolves when each reader is ready or has failed. */
  async start(): Promise<void> {
    await once(this.#server.listen(this.#setup.socketPath), "listening");
    await Promise.all(Array.from({ length: this.#options.count }, () => this.#spawn()));
  }

  /** The readers send what they still hold, and end. */
  close(): void {
    this.#server.close();
    for (const child of this.#running) if (child.connected) child.disconnect();
  }

  take(accepted: Socket): boolean {
    const sentMs = performance.now();
    const ready = [...this.#ready].filter(
      ([, [first]]) => sentMs - (first?.sentMs ?? sentMs) < LATE_MS,
    );
    // Each round begins one further, since clients open busy and idle connections in a pattern.
    const turn = this.#takenCount++;
    const chosen = ready[(turn + Math.floor(turn / ready.length)) % ready.length];
    if (chosen === undefined) return false;
    const [child, handovers] = chosen;
    const timeout = setTimeout(() => child.kill("SIGKILL"), HUNG_MS);
    handovers.push({ socket: accepted, sentMs, timeout });
    // After an error, the reader's exit closes the socket.
    child.send("connection", accepted, { keepOpen: true }, () => {});
    return true;
  }

  onRelayed(serve: (socket: Socket, remote: Remote) => void): void {
    this.#serve = serve;
  }

  async #spawn(): Promise<void> {
    if (!this.#server.listening) return;
    const child = fork(this.#options.script, {
      execArgv: ["--enable-source-maps"],
      stdio: ["ignore", "ignore", "inherit", "ipc"],
    });
    this.#running.add(child);
    await new Promise<void>((resolve) => {
      const end = (reason: string) => {
        this.#replace(child, reason);
        resolve();
      };
      child.on("error", ({ message }) => end(message));
      child.once("exit", (code, signal) => end(signal ?? `exit code ${code}`));
      child.once("spawn", () => child.send(this.#setup));
      child.once("message", () => {
        const handovers: Handover[] = [];
        this.#ready.set(child, handovers);
        child.on("message", () => finish(handovers.splice(0, 1)));
        this.#onEvent({ kind: "readerStarted", pid: child.pid ?? 0 });
        resolve();
      });
    });
  }

  #replace(child: ChildProcess, reason: string): void {
    finish(this.#ready.get(child) ?? []);
    this.#ready.delete(child);
    if (!this.#running.delete(child) || !this.#server.listening) return;
    this.#onEvent({ kind: "readerEnded", reason });
    setTimeout(() => void this.#spawn(), RESTART_MS).unref();
  }

  #admit(socket: Socket): void {
    const timer = setTimeout(() => socket.destroy(), PREAMBLE_TIMEOUT_MS).unref();
    const read = () => {
      const preamble: Buffer | null = socket.read(PREAMBLE_BYTES);
      if (preamble === null) return;
      clearTimeout(timer);
      socket.off("readable", read);
      const remote = decodePreamble(this.#setup.secret, preamble);
      if (remote === null) socket.destroy();
      else this.#serve(socket, remote);
    };
    socket.on("error", () => {}); // the socket closes by itself
    socket.on("readable", read);
  }
}
