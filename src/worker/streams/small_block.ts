/**
 * Puts a small file into a pack, which takes two writes and creates no file.
 * @module
 */

import { copyOf } from "../../base/kernels/copy_bytes.ts";
import { Payload } from "../../data_plane/payload.ts";
import type { WriteResponseInit } from "../../network/proto/gen/block_worker.ts";
import type { Sink } from "./write_ufs_file.ts";

/** So much of each stream may wait in memory. */
const HELD_BYTES_MAX = 64 * 1024;

type Targets = {
  /** Begins the block in a file of its own, or in the under store. */
  readonly open: () => Promise<Sink>;
  /** @returns the stream's last message; "full" if the block is to be opened after all */
  readonly pack: (payload: Payload) => Promise<WriteResponseInit | null | "full">;
};

/** The first block of a file. A short first chunk is held until more follows, or the end. */
export class SmallBlock implements Sink {
  readonly #targets: Targets;
  #held: Payload | null = null;
  #file: Promise<Sink> | null = null;

  constructor(targets: Targets) {
    this.#targets = targets;
  }

  async append(payload: Payload): Promise<void> {
    const isFirst = this.#held === null && this.#file === null;
    if (isFirst && payload.length > 0 && payload.length <= HELD_BYTES_MAX)
      this.#held = Payload.of(copyOf(payload.bytes), payload.crcs);
    else await (await this.#spill()).append(payload);
  }

  async flush(): Promise<void> {
    await (await this.#spill()).flush();
  }

  async commit(isWithFile: boolean): Promise<WriteResponseInit | null> {
    if (isWithFile && this.#held !== null) {
      const packed = await this.#targets.pack(this.#held);
      if (packed !== "full") return packed;
    }
    return (await this.#spill()).commit(isWithFile);
  }

  /** May be called while the file is being opened. */
  async abort(): Promise<void> {
    await (await this.#file?.catch(() => null))?.abort();
  }

  async #spill(): Promise<Sink> {
    this.#file ??= this.#targets.open();
    const [file, held] = [await this.#file, this.#held];
    this.#held = null;
    if (held !== null) await file.append(held);
    return file;
  }
}
