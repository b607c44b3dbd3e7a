/**
 * What a mount keeps for each open of a file.
 * @module
 */
import { existsSync } from "node:fs";
import type { HeldClient } from "../client/user_clients.ts";
import type { Node } from "./nodes.ts";
import { OPEN_MODE } from "./protocol.ts";
import type { Caller } from "./request.ts";

/** A descriptor that a program has, or several that were copied from one. */
export type Handle = {
  readonly node: Node;
  readonly caller: Caller;
  /** The caller's name in the cluster. */
  readonly user: string;
  readonly client: HeldClient;
  readonly isWriter: boolean;
  /** A program may write through a mapping of it. */
  readonly mayMap: boolean;
  /**
   * Whether a program waits for a commit when it closes this: it has written since the last one.
   */
  hasChanged: boolean;
  /** It was opened to empty the file, and not closed or written since. */
  hasEmptied: boolean;
  /** Commits that are under way for it. One goes on when a signal has ended its `fsync`. */
  syncCount: number;
  /** Why pages of a mapping were refused. The kernel tells only the first `close` of the file. */
  refusal?: unknown;
};

/** Whether an open has changes for which no commit has begun. */
export function isPending({ hasChanged, hasEmptied }: Handle): boolean {
  return hasChanged || hasEmptied;
}

/** A mapping through which a program writes needs a descriptor that also reads. */
export function mayMap(flags: number): boolean {
  return (flags & OPEN_MODE.ACCESS_MASK) === OPEN_MODE.READ_WRITE;
}

/**
 * Whether a flush comes from the process that opened the file. A shell opens a file for the
 * commands that it starts, and each of them closes it at its end.
 */
export function isSameProcess(opener: number, closer: number): boolean {
  // Requests name threads. A thread that has ended may have belonged to the same process.
  return (
    opener === closer ||
    existsSync(`/proc/${closer}/task/${opener}`) ||
    !existsSync(`/proc/${opener}`)
  );
}
