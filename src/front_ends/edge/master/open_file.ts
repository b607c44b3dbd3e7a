/**
 * A file that the leader has opened for an edge client: its headers, its bytes, and the workers
 * that serve them.
 * @module
 */
import { randomInt } from "node:crypto";
import type { WorkerNetAddress } from "../../../base/common/file_facts.ts";
import { META } from "../../../base/common/object_headers.ts";
import { plainFacts } from "../../../base/common/posix.ts";
import { formatHostPort } from "../../../base/conf/key_spec.ts";
import type { HeaderCache } from "../../../base/world/header_cache.ts";
import type { FileBlock, FileStatus } from "../../../client/file_status.ts";
import type { FileSystem } from "../../../client/file_system.ts";
import type { FileInfo } from "../../../master/model/api.ts";
import { ATTRIBUTE, decodeAttributes } from "../../s3/attributes.ts";
import { storedHeaders } from "../../s3/stored_headers.ts";
import type { ClusterReader } from "../cluster_reader.ts";
import type { EdgeChunks, EdgeFile } from "../ports.ts";
import { edgeStatus, versionOf } from "../status.ts";
import type { EdgePlaces, EdgeStatus, Place } from "../words.ts";

export type FileDeps = {
  readonly client: () => Promise<FileSystem>;
  readonly reader: Pick<ClusterReader, "read">;
  /** Signs the URL of a block at a web port; null when the cluster has no secret. */
  readonly urlOf: ((web: string, blockId: bigint, expiresMs?: number) => string) | null;
};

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

const webOf = ({ host, containerHost, webPort }: WorkerNetAddress) =>
  formatHostPort({ host: containerHost || host, port: webPort });

export class OpenEdgeFile implements EdgeFile {
  readonly status: EdgeStatus;
  readonly version: string;
  readonly #file: FileStatus;
  readonly #deps: FileDeps;
  readonly #headers: HeaderCache;

  constructor(info: FileInfo, deps: FileDeps, headers: HeaderCache) {
    this.status = edgeStatus(info);
    this.version = versionOf(info);
    this.#file = statusForClient(info);
    this.#deps = deps;
    this.#headers = headers;
  }

  async headers(): Promise<Readonly<Record<string, string>> | null> {
    const file = this.#file;
    if (!file.xattr.has(ATTRIBUTE)) {
      const stored = await storedHeaders(await this.#deps.client(), file, this.#headers);
      return stored && Object.fromEntries(stored);
    }
    const { headers, meta } = decodeAttributes(file.xattr);
    const metadata = Object.entries(meta).map(([name, value]) => [META + name, value]);
    return { ...headers, ...Object.fromEntries(metadata) };
  }

  chunks(offsetBytes: number, lengthBytes: number, signal: AbortSignal): EdgeChunks {
    return this.#deps.reader.read(this.#file, offsetBytes, lengthBytes, signal);
  }

  places(expiresMs?: number): EdgePlaces {
    const { status } = this;
    if (this.#deps.urlOf === null)
      return { status, blocks: [{ offset: 0, length: status.lengthBytes, urls: [] }] };
    const blocks = this.#file.blocks.map((block) => ({
      offset: block.offsetBytes,
      length: block.lengthBytes,
      urls: this.#holderUrls(block, expiresMs),
    }));
    return { status, blocks };
  }

  async placesOf(
    offsetBytes: number,
    lengthBytes: number,
    expiresMs?: number,
  ): Promise<readonly Place[]> {
    const { blocks, blockSizeBytes } = this.#file;
    const places: Place[] = [];
    for (let at = offsetBytes; at < offsetBytes + lengthBytes;) {
      const block = blocks[Math.floor(at / blockSizeBytes)];
      if (block === undefined) break;
      const isCached = block.locations.length > 0;
      const urls = isCached
        ? this.#holderUrls(block, expiresMs)
        : await this.#ownerUrls(block, expiresMs);
      if (urls.length === 0) break;
      const start = at % blockSizeBytes;
      const length = Math.min(blockSizeBytes - start, offsetBytes + lengthBytes - at);
      places.push({ urls, start, length });
      at += length;
    }
    return places;
  }

  /** Replicas take turns at being the first. */
  #holderUrls({ id, locations }: FileBlock, expiresMs?: number): string[] {
    const { urlOf } = this.#deps;
    if (urlOf === null || locations.length === 0) return [];
    const urls = locations.map(({ address }) => urlOf(webOf(address), id, expiresMs));
    return [...urls.splice(randomInt(urls.length)), ...urls];
  }

  async #ownerUrls({ id }: FileBlock, expiresMs?: number): Promise<string[]> {
    const { urlOf, client } = this.#deps;
    if (urlOf === null || !this.#file.isPersisted) return [];
    const owner = await (await client()).ownerOf(id);
    return owner === undefined ? [] : [`${urlOf(webOf(owner), id, expiresMs)}&fetch=1`];
  }
}
