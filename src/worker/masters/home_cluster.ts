/**
 * Knows to which cluster this worker's blocks belong, and keeps them from the masters of others.
 *
 * Two clusters may use the same ids. So the masters of another cluster would take these blocks
 * for those of their own files: readers would get wrong bytes, and blocks of other files would be
 * removed. This happens when a worker is started with the address of another cluster, or when only
 * the masters were formatted.
 *
 * The cluster's id is in the file `cluster` in each folder of blocks, as long as the worker has
 * blocks. One of them is enough: a RAM disk is empty after a reboot while the blocks on SSDs are
 * still there. Formatting the worker removes the files.
 * @module
 */
import { readFileSync } from "node:fs";
import { rename, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import type { Timers } from "../../base/world/ports.ts";
import { withTimeLimit } from "../../base/world/waiting.ts";
import { ClusterIdentity } from "../../network/proto/gen/rockpool_internal.ts";
import type { CallOptions, RpcChannel } from "../../network/rpc/channel.ts";
import type { LeaderCalls, MasterEvent } from "../api/worker_api.ts";
import type { FileStatePort } from "../store/eviction/file_states.ts";

export const CLUSTER_FILE = "cluster";
const CALL_DEADLINE_MS = 5_000;
/** A writer that finds no room waits for this answer. */
const LEADER_WAIT_MS = 2_000;
const REMEDY =
  "Correct the addresses of the masters. If they were formatted, and nobody needs these blocks, run `rockpool cache format` on this host. Then start the worker again";

const MIXED_REMEDY =
  "Take the folders of other clusters out of the configuration, or empty those whose blocks nobody needs. Then start the worker again";

type Master = Pick<RpcChannel, "address" | "unary">;

/** State of a folder of blocks. */
export type BlockFolder = {
  readonly path: string;
  readonly usedBytes: number;
  /** Whether the worker does without it, because its disk fails. */
  readonly isLost: boolean;
};

export class HomeCluster {
  readonly #folders: () => readonly BlockFolder[];
  readonly #hasBlocks: () => boolean;
  readonly #onEvent: (event: MasterEvent) => void;
  /**
   * The cluster that each folder's file names. Empty: the blocks are of no known cluster, and the
   * first one that answers takes them.
   */
  readonly #ids: Map<string, string>;
  /** Whether a master of this cluster has answered, or any one may. */
  #isConfirmed: boolean;
  /** Whether the files tell the cluster of the blocks. */
  #isNoted = false;
  #isNoting = false;
  /** Masters that were reported as those of other clusters. */
  readonly #told = new Set<string>();

  constructor(parts: {
    /** All folders of blocks, which need not exist. */
    readonly paths: readonly string[];
    /** The same folders, once they are open. */
    readonly folders: () => readonly BlockFolder[];
    readonly hasBlocks: () => boolean;
    readonly onEvent: (event: MasterEvent) => void;
  }) {
    this.#folders = parts.folders;
    this.#hasBlocks = parts.hasBlocks;
    this.#onEvent = parts.onEvent;
    this.#ids = new Map(
      parts.paths.flatMap((path) => {
        const id = readId(join(path, CLUSTER_FILE));
        return id === null ? [] : [[path, id]];
      }),
    );
    this.#isConfirmed = this.#ids.size === 0;
  }

  /**
   * Must be called before a master learns of the blocks.
   * @throws RockpoolError FAILED_PRECONDITION when it belongs to another cluster, or the blocks to
   * several; UNAVAILABLE while it does not know its cluster
   */
  async check(master: Master): Promise<void> {
    await this.#forgetEmpty();
    const ids = new Set(this.#ids.values());
    if (ids.size > 0) {
      const theirs = await clusterOf(master);
      if (theirs === "")
        throw new RockpoolError("UNAVAILABLE", `${master.address} does not know its cluster yet`);
      if (ids.size > 1 || !ids.has(theirs))
        throw this.#foreign(master.address, theirs, ids.size > 1 ? MIXED_REMEDY : REMEDY);
    }
    this.#isConfirmed = true;
  }

  /**
   * Removes the files of folders without blocks, before the first block of the next cluster comes.
   * Not needed while all files name the cluster of the worker's blocks.
   */
  async #forgetEmpty(): Promise<void> {
    const hasBlocks = this.#hasBlocks();
    if (hasBlocks && new Set(this.#ids.values()).size < 2) return;
    for (const { path, usedBytes, isLost } of this.#folders()) {
      if (!this.#ids.has(path) || (hasBlocks && (usedBytes > 0 || isLost))) continue;
      if (!isLost) await rm(join(path, CLUSTER_FILE), { force: true }).catch(onlySystem);
      this.#ids.delete(path);
      this.#isNoted = false;
    }
  }

  #foreign(address: string, theirs: string, remedy: string): RockpoolError {
    this.#isConfirmed = false; // the leader may be of that cluster, too
    const places = [...new Set(this.#ids.values())].map((id, at) => {
      const paths = [...this.#ids].flatMap(([path, own]) => (own === id ? [path] : [])).join(", ");
      return at === 0
        ? `The blocks in ${paths} belong to cluster ${id}`
        : `those in ${paths} to ${id}`;
    });
    const reason = `${places.join(", ")}, and the master ${address} to ${theirs}: they are neither served nor removed`;
    if (!this.#told.has(address)) {
      this.#told.add(address);
      this.#onEvent({ kind: "masterOfOtherCluster", address, reason, remedy });
    }
    return new RockpoolError("FAILED_PRECONDITION", reason, remedy);
  }

  /** Called after a master has answered: notes its cluster in each folder once there are blocks. */
  async note(master: Master): Promise<void> {
    if (this.#isNoted || this.#isNoting || !this.#hasBlocks()) return;
    this.#isNoting = true;
    try {
      const [known] = this.#ids.values();
      const id = known ?? (await clusterOf(master));
      this.#isNoted = id !== "" && (await this.#write(id));
    } finally {
      this.#isNoting = false;
    }
  }

  /** @throws RockpoolError FAILED_PRECONDITION when a folder names another cluster by now */
  requireOwn(path: string): void {
    const id = readId(join(path, CLUSTER_FILE));
    if (id !== null && ![...this.#ids.values()].includes(id))
      throw new RockpoolError("FAILED_PRECONDITION", `${path} belongs to cluster ${id}`);
  }

  /** Has the cluster noted again, since a folder may have been emptied. */
  noteRestored(): void {
    this.#isNoted = false;
  }

  /** @returns false when a disk is full or fails; the next answer of a master tries it again */
  async #write(id: string): Promise<boolean> {
    let isWritten = true;
    for (const { path, isLost } of this.#folders()) {
      const file = join(path, CLUSTER_FILE);
      if (isLost || (this.#ids.has(path) && readId(file) !== null)) continue;
      try {
        await writeFile(`${file}.new`, `${id}\n`, { flush: true });
        await rename(`${file}.new`, file);
        this.#ids.set(path, id);
      } catch (error) {
        onlySystem(error);
        isWritten = false;
      }
    }
    return isWritten;
  }

  /**
   * The answers of masters about files count only if the blocks are those of their cluster.
   * @param leader the channel by which `files` asks
   */
  only(files: FileStatePort, leader: LeaderCalls, timers: Timers): FileStatePort {
    return {
      ask: async (blockIds, ...rest) => {
        const unknown = () => blockIds.map(() => "unknown" as const);
        if (!this.#isConfirmed) return unknown();
        const states = await files.ask(blockIds, ...rest);
        // Masters that were formatted answer before they have asked this worker to register.
        return !states.includes("safe") || (await this.#isOwn(leader, timers)) ? states : unknown();
      },
    };
  }

  /** Whether the leader is of the blocks' cluster; false when it does not answer. */
  async #isOwn(leader: LeaderCalls, timers: Timers): Promise<boolean> {
    if (this.#ids.size === 0) return true;
    try {
      const theirs = await withTimeLimit(
        (signal) => clusterOf(leader, { signal }),
        LEADER_WAIT_MS,
        { timers },
      );
      return [...this.#ids.values()].includes(theirs);
    } catch (error) {
      if (!isRockpoolError(error)) throw error;
      return false;
    }
  }
}

function readId(path: string): string | null {
  try {
    return readFileSync(path, "utf8").trim() || null;
  } catch (error) {
    onlySystem(error); // it is missing, or the disk fails
    return null;
  }
}

function onlySystem(error: unknown): void {
  if (!(error instanceof Error && "code" in error)) throw error;
}

/** "": it does not know yet. */
async function clusterOf(
  master: Pick<Master, "unary">,
  options: CallOptions = { deadlineMs: CALL_DEADLINE_MS },
): Promise<string> {
  return (await master.unary(ClusterIdentity.methods.GetCluster, {}, options)).clusterId ?? "";
}
