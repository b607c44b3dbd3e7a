/**
 * Calls to the masters about nodes. Each names the path that the mount believes a node to have, and
 * is guarded by the node's identity, so it never acts on another file that has taken the path.
 * @module
 */

import { hasReason } from "../../../base/common/errors.ts";
import { NAME_BYTES_MAX } from "../../../base/common/limits.ts";
import { orNull } from "../../../base/common/or_null.ts";
import { childOf, isWithin, type Path, parsePath } from "../../../base/common/path.ts";
import type { FileStatus } from "../../../client/file_status.ts";
import type { FileSystem } from "../../../client/file_system.ts";
import type { Announcement, OperationId } from "../../../client/session/guard.ts";
import type { Cluster } from "../cluster.ts";
import type { Identity } from "../host/identities.ts";
import { FuseError } from "../kernel/errno.ts";
import type { Node, Nodes } from "./nodes.ts";

/** How often a node may have moved again before a call reaches it. */
const MOVES_MAX = 100;

/** The sender of a request. For the flags, see retries.ts. */
export type Actor = {
  readonly identity: Identity;
  readonly pid: number;
  readonly isRetry: boolean;
  readonly mayBeRetry: boolean;
  readonly unique: number;
  /** For a change that the kernel may resend to the next process. */
  readonly operationId?: OperationId | undefined;
  readonly announcement?: Announcement | undefined;
};

export type PathCall<T> = (files: FileSystem, path: Path) => Promise<T>;

/** @throws FuseError ENAMETOOLONG */
export function childPath(directory: Path, name: string): Path {
  if (Buffer.byteLength(name) > NAME_BYTES_MAX) throw new FuseError("ENAMETOOLONG");
  try {
    return parsePath(childOf(directory, name));
  } catch (error) {
    throw new FuseError("ENAMETOOLONG", error); // the kernel sends no name that is invalid otherwise
  }
}

/** Whether a file is the known version under another id, as after a reload from its store. */
export function isSameContent(known: FileStatus, now: FileStatus): boolean {
  if (!known.isCompleted || !now.isPersisted || now.lengthBytes !== known.lengthBytes) return false;
  if (known.isPersisted)
    return now.ufsFingerprint !== "" && now.ufsFingerprint === known.ufsFingerprint;
  return now.nodeId === known.nodeId && now.modifiedMs === known.modifiedMs;
}

/** Without a known fingerprint: a loaded file has only the one time that its store tells. */
function isReloadOf(known: FileStatus, now: FileStatus): boolean {
  if (known.persistence !== "TO_BE_PERSISTED") return isSameContent(known, now);
  return (
    now.isPersisted && now.lengthBytes === known.lengthBytes && now.createdMs === now.modifiedMs
  );
}

export class Addressing {
  readonly #cluster: Cluster;
  readonly #nodes: Nodes;
  readonly #isConfined: boolean;
  readonly #noteAlias: (node: Node) => void;

  /** @param noteAlias is told of a node that the kernel may reach by another name than its path */
  constructor(
    cluster: Cluster,
    nodes: Nodes,
    isConfined: boolean,
    noteAlias: (node: Node) => void,
  ) {
    this.#noteAlias = noteAlias;
    this.#isConfined = isConfined;
    this.#cluster = cluster;
    this.#nodes = nodes;
  }

  /** The mounted directory goes by its path. */
  #guardOf(node: Node, path: Path) {
    return node === this.#nodes.root ? [] : [{ path, nodeId: node.nodeId }];
  }

  /**
   * For a system call with paths, which `call` reads from the nodes.
   * @throws FuseError ESTALE if the kernel has used an outdated name; ENOENT for a removed node
   */
  async byName<T>(
    { identity, isRetry, operationId, announcement }: Actor,
    nodes: readonly Node[],
    call: (files: FileSystem) => Promise<T>,
  ): Promise<T> {
    const guarded = (files: FileSystem) => {
      const guards = nodes.flatMap((node) => this.#guardOf(node, node.path));
      return call(
        files.guarded({
          sessionId: this.#cluster.fenceOf(identity),
          nodes: guards,
          operationId,
          announcement,
        }),
      );
    };
    for (let moves = 0; ; moves++) {
      try {
        return await this.#cluster.as(identity, guarded);
      } catch (error) {
        if (!hasReason(error, "NODE_MOVED")) throw error;
        if (!isRetry || moves === MOVES_MAX) throw new FuseError("ESTALE", error);
      }
      for (const node of nodes) {
        const path = await this.#locate(identity, node);
        if (path === null) throw new FuseError("ENOENT");
        if (path === node.path) continue;
        this.#nodes.anchor(node, path);
        this.#noteAlias(node);
      }
    }
  }

  /**
   * For a descriptor: follows the node wherever it has moved.
   * @throws FuseError ESTALE for a removed node
   */
  async byIdentity<T>(
    identity: Identity,
    node: Node,
    call: PathCall<T>,
    operationId?: OperationId,
  ): Promise<T> {
    for (let moves = 0; moves < MOVES_MAX; moves++) {
      const path = node.foundAt ?? node.path;
      try {
        const nodes = this.#guardOf(node, path);
        return await this.#cluster.as(identity, (files) => call(files, path), {
          nodes,
          operationId,
        });
      } catch (error) {
        if (!hasReason(error, "NODE_MOVED")) throw error;
      }
      node.foundAt = await this.#locate(identity, node);
      if (node.foundAt === null) break;
    }
    throw new FuseError("ESTALE");
  }

  /** For requests that do not tell whether a program has given a path or a descriptor. */
  byEither<T>(actor: Actor, node: Node, call: PathCall<T>): Promise<T> {
    if (node.openCount > 0) return this.byIdentity(actor.identity, node, call, actor.operationId);
    return this.byName(actor, [node], (files) => call(files, node.path));
  }

  /** An open file leads to nothing else, so it is followed anywhere. */
  #ifReachable({ type }: Node, path: Path): Path | null {
    const isOutside = type === "directory" && !isWithin(this.#nodes.root.path, path);
    return this.#isConfined && isOutside ? null : path;
  }

  /** Null for a removed node. */
  async #locate(identity: Identity, node: Node): Promise<Path | null> {
    if (node === this.#nodes.root) return node.path;
    // The masters tell a path only to users who may list its directory.
    for (const asking of [identity, this.#cluster.own]) {
      const path = await orNull(this.#cluster.as(asking, (files) => files.sessions.pathOf(node)));
      if (path !== null) return this.#ifReachable(node, parsePath(path));
    }
    if (node.isUnlinked) return null;
    const path = node.foundAt ?? node.path;
    const now = await orNull(this.#cluster.as(identity, (files) => files.getStatus(path)));
    if (now?.type !== node.type) return null;
    const isReloaded =
      node.open === null ? now.isDirectory && now.isPersisted : isReloadOf(node.open.status, now);
    if (!isReloaded) return null;
    this.#nodes.reidentify(node, now);
    return path;
  }
}
