/**
 * Caches a small write-through file in a pack, like one that is read from its under store.
 * @module
 */

import { copyOf } from "../../base/kernels/copy_bytes.ts";
import { Payload } from "../../data_plane/payload.ts";
import type { Sink } from "./write_ufs_file.ts";

/** So much of each stream may wait in memory. */
const HELD_BYTES_MAX = 64 * 1024;

type Targets = {
  /** Begins the block in a file of its own. */
  readonly open: () => Promise<Sink>;
  readonly pack: (payload: Payload) => Promise<void>;
};

/** The first block of a file. A short first chunk is held until more follows, or the end. */
export class SmallCopy implements Sink {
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

  async commit(isWithFile: boolean): Promise<null> {
    if (isWithFile && this.#held !== null) await this.#targets.pack(this.#held);
    else await (await this.#spill()).commit(isWithFile);
    return null;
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
