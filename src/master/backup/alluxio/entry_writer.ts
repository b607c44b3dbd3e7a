/**
 * Writes entries in the form of Alluxio's backups; entry_reader.ts describes it.
 * @module
 */
import { once } from "node:events";
import { createGzip } from "node:zlib";
import { ByteWriter } from "../../../base/common/bytes.ts";
import type { BackupSink } from "../backup_file.ts";

/**
 * Entries are compressed in pieces of about this size. Each piece waits for other threads, which
 * takes long on a busy machine.
 */
const PIECE_BYTES = 512 * 1024;
const MESSAGE = 2;

function varintBytes(value: number): number {
  let count = 1;
  for (let rest = value; rest >= 0x80; rest = Math.floor(rest / 128)) count += 1;
  return count;
}

export class EntryWriter {
  readonly #gzip = createGzip({ chunkSize: PIECE_BYTES });
  readonly #written: Promise<void>;
  readonly #piece = new ByteWriter(2 * PIECE_BYTES);
  #failure: unknown = null;
  entryCount = 0;

  constructor(sink: BackupSink) {
    this.#gzip.on("error", () => {}); // reported by #pass
    this.#written = this.#pass(sink);
    this.#written.catch(() => {}); // reported by the next call
  }

  async #pass(sink: BackupSink): Promise<void> {
    try {
      for await (const piece of this.#gzip as AsyncIterable<Buffer>) await sink.write(piece);
    } catch (error) {
      this.#failure = error;
      this.#gzip.destroy();
      throw error;
    }
  }

  /** @param kind a value of ENTRY */
  add(kind: number, message: Uint8Array): void {
    const tag = kind * 8 + MESSAGE;
    const lengthBytes = varintBytes(tag) + varintBytes(message.length) + message.length;
    this.#piece.varint(lengthBytes);
    this.#piece.varint(tag);
    this.#piece.bytes(message);
    this.entryCount += 1;
  }

  /** Whether enough entries were added that `flush` should be awaited. */
  get isFull(): boolean {
    return this.#piece.lengthBytes >= PIECE_BYTES;
  }

  /** Passes the added entries on. @throws errors of the sink */
  async flush(): Promise<void> {
    if (this.#failure !== null) throw this.#failure;
    const isWritable = this.#gzip.write(this.#piece.take());
    // When the sink fails, nothing drains any more.
    if (!isWritable) await Promise.race([once(this.#gzip, "drain"), this.#written]);
  }

  async end(): Promise<void> {
    await this.flush();
    this.#gzip.end();
    await this.#written;
  }

  /** Gives up. */
  abort(): void {
    this.#gzip.destroy();
  }
}
