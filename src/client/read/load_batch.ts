/**
 * Loads listed files. Small ones go to their workers in batches, by the path of prefetches, and
 * without a lookup of each. Any file that this does not load is loaded by itself, which also finds
 * another worker or tells what is wrong.
 * @module
 */

import { BoundedMap } from "../../base/common/bounded_map.ts";
import { ignoring } from "../../base/common/errors.ts";
import { SMALL_FILE_BYTES } from "../../base/common/limits.ts";
import { Semaphore } from "../../base/world/concurrency.ts";
import { abortable } from "../../base/world/waiting.ts";
import {
  BlockPrefetch,
  type PrefetchedBlockInit,
} from "../../network/proto/gen/rockpool_internal.ts";
import type { ClientContext } from "../context.ts";
import type { FileStatus } from "../file_status.ts";
import type { Signal } from "../ports.ts";
import { ufsOptions } from "./block_read.ts";
import { BLOCK_MS_MIN, type LoadOutcome } from "./load_file.ts";
import { byOwner } from "./prefetch.ts";

const SINGLE_LOADS_MAX = 16;
const PERMISSIONS_MAX = 1000;

/** The part of a status that a load needs. There may be a million at a time. */
export type PlannedLoad = {
  readonly path: string;
  readonly lengthBytes: number;
  /** Null: it is loaded by itself. */
  readonly block: PrefetchedBlockInit | "cached" | null;
};

export type LoaderParts = {
  readonly context: ClientContext;
  readonly isLocal: boolean;
  readonly signal: Signal;
  /** Looks a file up as its reader does. */
  readonly readable: (path: string) => Promise<FileStatus>;
  readonly loadOne: (path: string) => Promise<LoadOutcome>;
};

const permissionsOf = ({ owner, group, mode, acl }: FileStatus) =>
  JSON.stringify([owner, group, mode, acl]);

export class BatchLoader {
  readonly #parts: LoaderParts;
  readonly #singleLoads = new Semaphore(SINGLE_LOADS_MAX);
  readonly #isReadable = new BoundedMap<string, boolean>(PERMISSIONS_MAX);

  constructor(parts: LoaderParts) {
    this.#parts = parts;
  }

  async plan(file: FileStatus): Promise<PlannedLoad> {
    const { path, lengthBytes } = file;
    const block = this.#parts.isLocal ? null : this.#onlyBlockOf(file);
    return { path, lengthBytes, block: block && (await this.#mayRead(file)) ? block : null };
  }

  /** Begins a batch. @returns a function that completes the load of one of its files */
  begin(files: readonly PlannedLoad[]): (file: PlannedLoad) => Promise<LoadOutcome> {
    const blocks = files.flatMap(({ block }) => (block === "cached" ? [] : (block ?? [])));
    const loaded = blocks.length === 0 ? null : this.#send(blocks).catch(ignoring());
    return async ({ path, block }) => {
      if (block === "cached") return "cached";
      if (block !== null && (await loaded)?.has(block.blockId)) return "loaded";
      return this.#singleLoads.run(() => this.#parts.loadOne(path));
    };
  }

  #onlyBlockOf(file: FileStatus): PlannedLoad["block"] {
    const { type, isCompleted, revision, lengthBytes, blocks } = file;
    const [block] = blocks;
    const isPlain = type === "file" && isCompleted && revision === 0 && blocks.length === 1;
    if (!isPlain || block === undefined || lengthBytes > SMALL_FILE_BYTES) return null;
    if (block.locations.length > 0) return "cached";
    const range = { id: block.id, blockLengthBytes: lengthBytes };
    const ufs = ufsOptions(file, range, "CACHE", this.#parts.context.user);
    if (ufs === undefined) return null;
    return { blockId: block.id, ufs: { ...ufs, fingerprint: file.ufsFingerprint } };
  }

  /** The masters decide alike about listed files with equal permissions, so one stands for all. */
  async #mayRead(file: FileStatus): Promise<boolean> {
    const key = `${file.path.slice(0, -file.name.length)}${permissionsOf(file)}`;
    const known = this.#isReadable.get(key);
    if (known !== undefined) return known;
    const now = await this.#parts.readable(file.path).catch(ignoring());
    const isReadable = now !== null && permissionsOf(now) === permissionsOf(file);
    this.#isReadable.set(key, isReadable);
    return isReadable;
  }

  /** @returns the ids of the blocks that their owners have now */
  async #send(all: readonly PrefetchedBlockInit[]): Promise<ReadonlySet<bigint>> {
    const { context, signal } = this.#parts;
    const batches = byOwner(all, await context.workers.owners(signal));
    const calls = batches.map(async ([worker, blocks]) => {
      const answer = await context.workerPort
        .unary(
          worker.address,
          BlockPrefetch.methods.Prefetch,
          { blocks, isLoad: true },
          BLOCK_MS_MIN,
        )
        .catch(ignoring());
      return answer?.loadedIds ?? [];
    });
    return new Set((await abortable(Promise.all(calls), signal)).flat());
  }
}
