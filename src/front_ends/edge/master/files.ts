/**
 * Gives the edge gateway access to files: metadata from this master, with the permissions of the
 * connection's user, and data from the workers, through our own client.
 * @module
 */

import { RockpoolError } from "../../../base/common/errors.ts";
import type { InodeId } from "../../../base/common/ids.ts";
import { orNull } from "../../../base/common/or_null.ts";
import { isWithin, type Path, parsePath } from "../../../base/common/path.ts";
import { HeaderCache } from "../../../base/world/header_cache.ts";
import type { FileSystem } from "../../../client/file_system.ts";
import type { MasterState } from "../../../master/commands/state_machine.ts";
import type { Call, FileInfo, OperationId } from "../../../master/model/api.ts";
import { targetOf } from "../../../master/model/inode_tree.ts";
import { mayFind, mayTraverse } from "../../../master/model/permissions.ts";
import type { NamespaceServices } from "../../../master/namespace/file_system_master.ts";
import type { Principals } from "../../../master/namespace/groups.ts";
import {
  type CallWatchOptions,
  recorded,
  type WatchedRequest,
} from "../../../master/services/call_watch.ts";
import type {
  EdgeAttempt,
  EdgeBody,
  EdgeFile,
  EdgeFiles as EdgeFilesPort,
  EdgePage,
  EdgeWriteOptions,
} from "../ports.ts";
import { edgeStatus } from "../status.ts";
import type { EdgeStatus } from "../words.ts";
import { type FileDeps, OpenEdgeFile } from "./open_file.ts";
import { upload } from "./upload.ts";

/** Idle clients are closed beyond this number. The memory budget limits the busy ones. */
const WRITERS_MAX = 64;
const READ_BIT = 4;
export const VIA = "edge";

/** A client of this cluster that connects at its first use. */
export type LazyClient = { get(): Promise<FileSystem>; close(): Promise<void> };

type Writer = { readonly client: LazyClient; uses: number };

function operationId(hex: string | null): OperationId | null {
  if (hex === null) return null;
  return { high: BigInt(`0x${hex.slice(0, 16)}`), low: BigInt(`0x${hex.slice(16)}`) };
}

export type EdgeFilesDeps = FileDeps & {
  readonly parts: {
    readonly namespace: Pick<NamespaceServices, "fileSystem" | "storeLinks">;
    readonly principals: Principals;
    readonly state: MasterState;
  };
  /** Makes a client that writes as the user. */
  readonly clientOf: (user: string) => LazyClient;
  /** Hears of the calls that edge clients make here. */
  readonly watch: CallWatchOptions;
};

export class EdgeFiles implements EdgeFilesPort {
  readonly #deps: EdgeFilesDeps;
  /** Clients by user; the most recently used is last. */
  readonly #writers = new Map<string, Writer>();
  readonly #headers = new HeaderCache();

  constructor(deps: EdgeFilesDeps) {
    this.#deps = deps;
  }

  get storeLinks() {
    return this.#deps.parts.namespace.storeLinks;
  }

  async close(): Promise<void> {
    await Promise.all([...this.#writers.values()].map(({ client }) => client.close()));
  }

  async status(user: string, path: string): Promise<EdgeStatus> {
    return edgeStatus(await this.#info(user, path, 0));
  }

  async watchable(user: string, path: string): Promise<(path: string) => boolean> {
    await this.#info(user, path, READ_BIT);
    const { principals, state } = this.#deps.parts;
    const principal = await principals.principalOf(user);
    const watched = parsePath(path);
    return (changed) => {
      if (principal.isSuperuser) return true;
      const at = parsePath(changed);
      // For the watched path and the paths above it, the user already knows the names.
      const mayKnow = isWithin(at, watched) ? mayTraverse : mayFind;
      return mayKnow(principal, state.view.walk(at));
    };
  }

  async list(user: string, path: string, after: string, limit: number): Promise<EdgePage> {
    const { fileSystem } = this.#deps.parts.namespace;
    const call = await this.#call(user, null);
    const page = await this.#watched("ListStatus", user, { path }, () =>
      fileSystem.listStatusPartial(call, parsePath(path), {
        isRecursive: false,
        loadMetadata: "once",
        offset: after === "" ? { kind: "start" } : { kind: "afterName", name: after },
        batchSize: limit,
        prefix: "",
        withoutCount: true,
      }),
    );
    const entries = page.fileInfos.map(edgeStatus);
    const directoryId = page.directoryId?.toString() ?? null;
    return { entries, isTruncated: page.isTruncated, directoryId };
  }

  /** The path that a file has now; null when it is gone, or the user may not find it. */
  async #pathOf(user: string, id: string): Promise<string | null> {
    const { fileSystem } = this.#deps.parts.namespace;
    const fileId = BigInt(id) as InodeId; // unknown ids are not found
    return orNull(fileSystem.getFilePath(await this.#call(user, null), fileId));
  }

  async open(
    user: string,
    path: string,
    id?: string,
    follows = (_: string) => true,
  ): Promise<EdgeFile> {
    const now = id === undefined ? null : await this.#pathOf(user, id);
    const info = await this.#info(user, now !== null && follows(now) ? now : path, READ_BIT);
    if (info.isDirectory)
      throw new RockpoolError(
        "FAILED_PRECONDITION",
        `Cannot read ${path}: it is a directory`,
        "Name a file",
      );
    if (!info.isCompleted)
      throw new RockpoolError(
        "FAILED_PRECONDITION",
        `Cannot read ${path}: it is being written`,
        "Wait until its writer has closed it",
      );
    return new OpenEdgeFile(info, this.#deps, this.#headers);
  }

  async create(
    user: string,
    path: string,
    body: EdgeBody,
    options: EdgeWriteOptions,
  ): Promise<EdgeStatus> {
    const { ifMatch } = options;
    const seen = ifMatch === undefined ? undefined : await this.#matching(user, path, ifMatch);
    const writer = this.#writer(user);
    const { state } = this.#deps.parts;
    const target = {
      client: () => writer.client.get(),
      has: (at: Path) => targetOf(state.view.walk(at)) !== null,
    };
    writer.uses++;
    try {
      return await upload(target, path, body, { ...options, seen });
    } finally {
      writer.uses--;
      this.#dropIdleWriters();
    }
  }

  /** @throws RockpoolError ABORTED unless the path has a file with this ETag */
  async #matching(user: string, path: string, etag: string) {
    const info = await orNull(this.#info(user, path, 0));
    if (info !== null && (etag === "*" || edgeStatus(info).etag === etag))
      return { path, id: info.id, revision: info.revision };
    throw new RockpoolError(
      "ABORTED",
      `${path} is not the file with the ETag ${etag}`,
      "Read it again, and repeat the change",
    );
  }

  async remove(
    user: string,
    path: string,
    options: { readonly isRecursive: boolean } & EdgeAttempt,
  ): Promise<void> {
    const { fileSystem } = this.#deps.parts.namespace;
    const { isRecursive, operation } = options;
    const call = { ...(await this.#call(user, operation)), givenUp: options.signal };
    await this.#watched("Remove", user, { path }, () =>
      fileSystem.remove(call, parsePath(path), { isRecursive, isAlluxioOnly: false }),
    );
  }

  async rename(
    user: string,
    path: string,
    to: string,
    options: {
      readonly isOverwrite: boolean;
    } & EdgeAttempt,
  ): Promise<void> {
    const { fileSystem } = this.#deps.parts.namespace;
    const { isOverwrite, operation } = options;
    const call = { ...(await this.#call(user, operation)), givenUp: options.signal };
    await this.#watched("Rename", user, { path, dstPath: to }, () =>
      fileSystem.rename(call, parsePath(path), parsePath(to), { isOverwrite }),
    );
  }

  async #call(user: string, operation: string | null): Promise<Call> {
    const principal = await this.#deps.parts.principals.principalOf(user);
    // A link could lead out of the paths that a token allows.
    return { principal, links: "refused", operationId: operationId(operation) };
  }

  async #info(user: string, path: string, accessBits: number): Promise<FileInfo> {
    const { fileSystem } = this.#deps.parts.namespace;
    const call = await this.#call(user, null);
    return this.#watched("GetStatus", user, { path }, () =>
      fileSystem.getStatus(call, parsePath(path), { loadMetadata: "once", accessBits }),
    );
  }

  #watched<T>(
    path: string,
    user: string,
    request: WatchedRequest["request"],
    run: () => Promise<T>,
  ): Promise<T> {
    const caller = { user, connectionUser: user, via: VIA };
    const context = { caller, peer: "null" };
    return recorded(this.#deps.watch, { path, request, context }, run);
  }

  #writer(user: string): Writer {
    const writer = this.#writers.get(user) ?? {
      client: this.#deps.clientOf(user),
      uses: 0,
    };
    this.#writers.delete(user);
    this.#writers.set(user, writer);
    return writer;
  }

  #dropIdleWriters(): void {
    for (const [user, { client, uses }] of this.#writers) {
      if (this.#writers.size <= WRITERS_MAX) return;
      if (uses > 0) continue;
      this.#writers.delete(user);
      client.close().catch(() => {}); // it has never connected
    }
  }
}
