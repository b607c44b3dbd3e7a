/**
 * A thread that computes the hashes of large bodies. MD5 alone would take as long as all else that
 * is done with their bytes.
 *
 * Bytes are not copied: the memory of a piece goes to the thread when nobody else needs it.
 * @module
 */

import { createHash, type Hash } from "node:crypto";
import { type MessagePort, Worker } from "node:worker_threads";
import { RockpoolError } from "../../base/common/errors.ts";
import { Condition } from "../../base/world/waiting.ts";
import type { BodyHashes, Hashes, HashName } from "./checksums/body_hashes.ts";
import { freeUsed } from "./used_bytes.ts";

/** So many bytes go to the thread with one message. */
const BATCH_BYTES = 512 * 1024;
/** Bytes of a body that may wait for the thread. */
const AHEAD_BYTES_MAX = 8 * 1024 * 1024;

/** Runs of bytes in a buffer: offset and length of each. */
type Piece = { readonly buffer: ArrayBuffer; readonly runs: readonly number[] };

type ToThread =
  | { readonly kind: "open"; readonly id: number; readonly names: readonly HashName[] }
  | { readonly kind: "add"; readonly id: number; readonly pieces: readonly Piece[] }
  | { readonly kind: "finish" | "close"; readonly id: number };

type FromThread =
  | { readonly kind: "added"; readonly id: number }
  | { readonly kind: "finished"; readonly id: number; readonly hashes: readonly Uint8Array[] };

type Port = Pick<Worker, "postMessage">;

class HashesThere implements BodyHashes {
  readonly #id: number;
  readonly #names: readonly HashName[];
  readonly #port: Port;
  readonly #onClose: () => void;
  #runs: number[] = [];
  #pieces: Piece[] = [];
  #batchBytes = 0;
  /** Lengths of the batches that the thread has not added yet. */
  readonly #ahead: number[] = [];
  #aheadBytes = 0;
  #failure: Error | null = null;
  #hashes: Hashes | null = null;
  #isOpen = true;
  /** Called at every answer, and at the end of the thread. */
  readonly #changed = new Condition();

  constructor(id: number, names: ReadonlySet<HashName>, port: Port, onClose: () => void) {
    this.#id = id;
    this.#names = [...names];
    this.#port = port;
    this.#onClose = onClose;
    this.#send({ kind: "open", id, names: this.#names });
  }

  #send(message: ToThread, memory: ArrayBuffer[] = []): void {
    this.#port.postMessage(message, memory);
  }

  add({ byteOffset, length }: Uint8Array): void {
    this.#runs.push(byteOffset, length);
  }

  release(piece: Uint8Array): Promise<void> | undefined {
    const { buffer, byteOffset, length } = piece;
    const isWhole = buffer instanceof ArrayBuffer && buffer.byteLength === length;
    const runs = this.#runs;
    this.#runs = [];
    this.#pieces.push(
      isWhole
        ? { buffer, runs }
        : {
            buffer: new Uint8Array(piece).buffer,
            runs: runs.map((value, at) => (at % 2 === 0 ? value - byteOffset : value)),
          },
    );
    this.#batchBytes += length;
    if (this.#batchBytes < BATCH_BYTES) return undefined;
    this.#sendBatch();
    return this.#aheadBytes > AHEAD_BYTES_MAX
      ? this.#until(() => this.#aheadBytes <= AHEAD_BYTES_MAX)
      : undefined;
  }

  #sendBatch(): void {
    const pieces = this.#pieces;
    this.#ahead.push(this.#batchBytes);
    this.#aheadBytes += this.#batchBytes;
    this.#pieces = [];
    this.#batchBytes = 0;
    const memory = pieces.map(({ buffer }) => buffer);
    this.#send({ kind: "add", id: this.#id, pieces }, memory);
  }

  async #until(holds: () => boolean): Promise<void> {
    await this.#changed.until(() => holds() || this.#failure !== null);
    if (!holds()) throw this.#failure;
  }

  async finish(): Promise<Hashes> {
    this.#sendBatch();
    this.#send({ kind: "finish", id: this.#id });
    await this.#until(() => this.#hashes !== null);
    return this.#hashes ?? new Map();
  }

  close(): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    if (this.#hashes === null) this.#send({ kind: "close", id: this.#id });
    this.#onClose();
  }

  receive(answer: FromThread): void {
    if (answer.kind === "added") this.#aheadBytes -= this.#ahead.shift() ?? 0;
    else
      this.#hashes = new Map(
        answer.hashes.map((hash, at) => [this.#names[at] ?? "md5", Buffer.from(hash)]),
      );
    this.#changed.notify();
  }

  fail(error: Error): void {
    this.#failure = error;
    this.#changed.notify();
  }
}

/** Starts its thread with the first body. */
export class HashThread {
  readonly #scriptUrl: URL;
  readonly #bodies = new Map<number, HashesThere>();
  #worker: Worker | null = null;
  #lastId = 0;

  /** @param scriptUrl a script that calls {@link serveHashes} */
  constructor(scriptUrl: URL) {
    this.#scriptUrl = scriptUrl;
  }

  open(names: ReadonlySet<HashName>): BodyHashes {
    this.#worker ??= this.#start();
    this.#lastId += 1;
    const id = this.#lastId;
    const body = new HashesThere(id, names, this.#worker, () => this.#bodies.delete(id));
    this.#bodies.set(id, body);
    return body;
  }

  #start(): Worker {
    const worker = new Worker(this.#scriptUrl, { name: "hashes" });
    worker.unref(); // connections keep the process alive
    worker.on("message", (answer: FromThread) => this.#bodies.get(answer.id)?.receive(answer));
    let why = "it ended";
    worker.on("error", (error) => {
      why = error.message;
    });
    worker.on("exit", () => {
      this.#worker = null;
      const failure = new RockpoolError(
        "UNAVAILABLE",
        `The thread that computes hashes is gone: ${why}`,
        "Send the object again",
      );
      for (const body of this.#bodies.values()) body.fail(failure);
    });
    return worker;
  }

  async close(): Promise<void> {
    await this.#worker?.terminate();
  }
}

/** The thread's side. */
export function serveHashes(port: MessagePort): void {
  const bodies = new Map<number, readonly Hash[]>();
  const answer = (message: FromThread) => port.postMessage(message);
  port.on("message", (message: ToThread) => {
    const { id } = message;
    const hashes = bodies.get(id) ?? [];
    switch (message.kind) {
      case "open":
        bodies.set(
          id,
          message.names.map((name) => createHash(name)),
        );
        return;
      case "add":
        for (const { buffer, runs } of message.pieces) {
          for (let at = 0; at < runs.length; at += 2) {
            const bytes = new Uint8Array(buffer, runs[at], runs[at + 1]);
            for (const hash of hashes) hash.update(bytes);
          }
          freeUsed(new Uint8Array(buffer));
        }
        answer({ kind: "added", id });
        return;
      case "finish":
        answer({ kind: "finished", id, hashes: hashes.map((hash) => hash.digest()) });
    }
    bodies.delete(id); // after "finish" and "close"
  });
}
