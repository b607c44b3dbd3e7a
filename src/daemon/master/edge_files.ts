/**
 * Gives the edge gateway access to files: metadata from this master, with the permissions of the
 * connection's user, and data from the workers, through our own client.
 * @module
 */
import { randomInt } from "node:crypto";
import type { FileStatus } from "../../client/file_status.ts";
import type { FileSystem } from "../../client/file_system.ts";
import { isRockpoolError, RockpoolError } from "../../common/errors.ts";
import type { InodeId } from "../../common/ids.ts";
import { META } from "../../common/object_headers.ts";
import { orNull } from "../../common/or_null.ts";
import { isWithin, parsePath } from "../../common/path.ts";
import { plainFacts } from "../../common/posix.ts";
import type { Configuration } from "../../conf/configuration.ts";
import { formatHostPort } from "../../conf/key_spec.ts";
import { dialTls } from "../../conf/security_keys.ts";
import { BlockFetcher } from "../../edge/block_fetch.ts";
import type {
  EdgeAttempt,
  EdgeBody,
  EdgeChunk,
  EdgeFile,
  EdgeFiles as EdgeFilesPort,
  EdgePage,
  EdgeWriteOptions,
} from "../../edge/ports.ts";
import type { EdgePlaces, EdgeStatus, Place } from "../../edge/words.ts";
import type { BlockLocation, Call, FileInfo, OperationId } from "../../master/model/api.ts";
import { hasLeases } from "../../master/model/lease.ts";
import { mayFind, mayTraverse } from "../../master/model/permissions.ts";
import {
  type CallWatchOptions,
  recorded,
  type WatchedRequest,
} from "../../master/services/call_watch.ts";
import { ATTRIBUTE, decodeAttributes } from "../../s3/attributes.ts";
import { storedHeaders } from "../../s3/stored_headers.ts";
import { HeaderCache } from "../../world/header_cache.ts";
import { LazyClient } from "../process_web.ts";
import { edgeStatus, versionOf } from "./edge_status.ts";
import { upload } from "./edge_upload.ts";
import type { MasterParts } from "./parts.ts";

/** Maximum number of users that edge clients write for at the same time. */
const WRITERS_MAX = 64;
const READ_BIT = 4;
const VIA = "edge";
/** Another worker must take over before the edge client gives up. */
const patience = { workerSilenceMs: 5000 };

type Writer = { readonly client: LazyClient; uses: number };

/** The status of a file in the form that the client library gets from masters. */
function statusForClient(info: FileInfo): FileStatus {
  let offsetBytes = 0;
  const blocks = info.blocks.map(({ blockId, lengthBytes, locations }) => {
    const block = {
      id: blockId,
      offsetBytes,
      lengthBytes,
      locations: locations.map(({ workerId, workerAddress, tierAlias, mediumType }) => ({
        ...{ workerId, tierAlias, mediumType },
        address: workerAddress,
      })),
    };
    offsetBytes += info.blockSizeBytes;
    return block;
  });
  return {
    ...info,
    ...(info.posix ?? plainFacts(info.isDirectory, info.modifiedMs, info.accessedMs)),
    blocks,
    nodeId: info.nodeId ?? info.id,
    isExternal: info.isExternal ?? false,
    isPersisted: info.persistence === "PERSISTED",
    isCacheable: true,
    pinnedMedia: [],
    xattr: new Map(Object.entries(info.xattr)),
  };
}

function operationId(hex: string | null): OperationId | null {
  if (hex === null) return null;
  return { high: BigInt(`0x${hex.slice(0, 16)}`), low: BigInt(`0x${hex.slice(16)}`) };
}

export type EdgeFilesDeps = {
  readonly configuration: Configuration;
  readonly parts: Pick<MasterParts, "namespace" | "principals" | "state">;
  /**
   * Returns the signed path and query to read a block from a worker; null when the cluster has no
   * secret.
   */
  readonly urlOf: ((blockId: bigint) => string) | null;
  /** Hears of the calls that edge clients make here. */
  readonly watch: CallWatchOptions;
};

/** Address of a worker's web port. */
function webOf({ workerAddress }: BlockLocation): { readonly host: string; readonly port: number } {
  const { host, containerHost, webPort } = workerAddress;
  return { host: containerHost === "" ? host : containerHost, port: webPort };
}

export class EdgeFiles implements EdgeFilesPort {
  readonly #deps: EdgeFilesDeps;
  /** Reads data of files after the user's permission was checked. */
  readonly #reader: LazyClient;
  /** Clients by user; the most recently used is last. */
  readonly #writers = new Map<string, Writer>();
  readonly #fetcher: BlockFetcher;
  readonly #scheme: string;
  readonly #headers = new HeaderCache();

  constructor(deps: EdgeFilesDeps) {
    this.#deps = deps;
    this.#reader = new LazyClient(deps.configuration, undefined, { patience });
    const tls = dialTls(deps.configuration);
    this.#fetcher = new BlockFetcher(tls);
    this.#scheme = tls === undefined ? "http" : "https";
  }

  async close(): Promise<void> {
    this.#fetcher.close();
    const writers = [...this.#writers.values()].map(({ client }) => client);
    await Promise.all([this.#reader, ...writers].map((client) => client.close()));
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
    const client = await this.#reader.get();
    const { urlOf } = this.#deps;
    const blocks = urlOf === null ? null : { urlOf, fetcher: this.#fetcher, scheme: this.#scheme };
    return new OpenEdgeFile(info, client, blocks, this.#headers);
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
    writer.uses++;
    try {
      return await upload(
        await writer.client.get(),
        path,
        body,
        { ...options, seen },
        hasLeases(this.#deps.parts.state.view),
      );
    } finally {
      writer.uses--;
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

  /** The client for a user; the least recently used idle one is closed if there are too many. */
  #writer(user: string): Writer {
    const writer = this.#writers.get(user) ?? {
      client: new LazyClient(this.#deps.configuration, user, { via: VIA, patience }),
      uses: 0,
    };
    if (!this.#writers.delete(user) && this.#writers.size >= WRITERS_MAX) this.#dropIdleWriter();
    this.#writers.set(user, writer);
    return writer;
  }

  #dropIdleWriter(): void {
    const [user, writer] = [...this.#writers].find(([, { uses }]) => uses === 0) ?? [];
    if (user === undefined || writer === undefined)
      throw new RockpoolError(
        "RESOURCE_EXHAUSTED",
        `${WRITERS_MAX} users are writing through this master now`,
        "Write again in a moment",
      );
    this.#writers.delete(user);
    void writer.client.close();
  }
}

type Direct = {
  readonly urlOf: (blockId: bigint) => string;
  readonly fetcher: BlockFetcher;
  readonly scheme: string;
};

class OpenEdgeFile implements EdgeFile {
  readonly status: EdgeStatus;
  readonly version: string;
  readonly #headers: HeaderCache;
  readonly #info: FileInfo;
  readonly #client: FileSystem;
  readonly #direct: Direct | null;

  constructor(info: FileInfo, client: FileSystem, direct: Direct | null, headers: HeaderCache) {
    this.version = versionOf(info);
    this.#headers = headers;
    this.status = edgeStatus(info);
    this.#info = info;
    this.#client = client;
    this.#direct = direct;
  }

  async headers(): Promise<Readonly<Record<string, string>>> {
    const status = statusForClient(this.#info);
    if (!status.xattr.has(ATTRIBUTE))
      return Object.fromEntries(await storedHeaders(this.#client, status, this.#headers));
    const { headers, meta } = decodeAttributes(status.xattr);
    const metadata = Object.entries(meta).map(([name, value]) => [META + name, value]);
    return { ...headers, ...Object.fromEntries(metadata) };
  }

  async *chunks(
    startBytes: number,
    lengthBytes: number,
    signal: AbortSignal,
  ): AsyncGenerator<EdgeChunk, void, undefined> {
    const { blockSizeBytes } = this.#info;
    const end = startBytes + lengthBytes;
    for (let at = startBytes; at < end; ) {
      const blockEnd = (Math.floor(at / blockSizeBytes) + 1) * blockSizeBytes;
      yield* this.#ofBlock(at, Math.min(end, blockEnd) - at, signal);
      at = blockEnd;
    }
  }

  /**
   * Reads from a worker's web port, with its stored checksums. For the rest, our client reads,
   * which can also use other sources.
   */
  async *#ofBlock(
    startBytes: number,
    lengthBytes: number,
    signal: AbortSignal,
  ): AsyncGenerator<EdgeChunk, void, undefined> {
    const { blocks, blockSizeBytes } = this.#info;
    const block = blocks[Math.floor(startBytes / blockSizeBytes)];
    const [location] = block?.locations ?? [];
    let given = 0;
    if (this.#direct !== null && block !== undefined && location !== undefined) {
      const { urlOf, fetcher } = this.#direct;
      const place = { ...webOf(location), path: urlOf(block.blockId) };
      try {
        const start = startBytes % blockSizeBytes;
        for await (const chunk of fetcher.read(place, start, lengthBytes, signal)) {
          given += chunk.bytes.length;
          yield chunk;
        }
        return;
      } catch (error) {
        if (!isRockpoolError(error, "UNAVAILABLE") || signal.aborted) throw error;
      }
    }
    const file = this.#client.openKnown(statusForClient(this.#info));
    const range = { startBytes: startBytes + given, lengthBytes: lengthBytes - given, signal };
    try {
      for await (const bytes of file.chunks(range)) yield { bytes, sums: null };
    } catch (error) {
      if (!isRockpoolError(error, "OUT_OF_RANGE")) throw error;
      // Edge clients know a changed file by this status.
      const message = `${this.#info.path} was changed or removed while it was read`;
      throw new RockpoolError("ABORTED", message, "Read it from the beginning", { cause: error });
    }
  }

  /** Replicas take turns at being the first. */
  #urlsOf({ blockId, locations }: FileInfo["blocks"][number]): string[] {
    const direct = this.#direct;
    if (direct === null || locations.length === 0) return [];
    const path = direct.urlOf(blockId);
    const urls = locations.map((one) => `${direct.scheme}://${formatHostPort(webOf(one))}${path}`);
    return [...urls.splice(randomInt(urls.length)), ...urls];
  }

  places(): EdgePlaces {
    const { status } = this;
    if (this.#direct === null)
      return { status, blocks: [{ offset: 0, length: status.lengthBytes, urls: [] }] };
    const { blocks, blockSizeBytes } = this.#info;
    return {
      status,
      blocks: blocks.map((block, at) => ({
        offset: at * blockSizeBytes,
        length: block.lengthBytes,
        urls: this.#urlsOf(block),
      })),
    };
  }

  placesOf(offsetBytes: number, lengthBytes: number): readonly Place[] {
    const { blocks, blockSizeBytes } = this.#info;
    const places: Place[] = [];
    for (let at = offsetBytes; at < offsetBytes + lengthBytes; ) {
      const block = blocks[Math.floor(at / blockSizeBytes)];
      const urls = block === undefined ? [] : this.#urlsOf(block);
      if (urls.length === 0) break;
      const start = at % blockSizeBytes;
      const length = Math.min(blockSizeBytes - start, offsetBytes + lengthBytes - at);
      places.push({ urls, start, length });
      at += length;
    }
    return places;
  }
}
