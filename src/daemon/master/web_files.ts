/**
 * Gives a master's web pages access to files: metadata from the master itself, data from the
 * workers through our own client. All requests are made as the user who runs the masters.
 * @module
 */

import type { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { setImmediate } from "node:timers/promises";
import { aclEntryText, allAclEntries, hasExtendedAcl } from "../../base/common/acl.ts";
import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import { LIST_BATCH } from "../../base/common/limits.ts";
import { type Path, parsePath } from "../../base/common/path.ts";
import { formatHostPort } from "../../base/conf/key_spec.ts";
import { STAYS } from "../../client/options.ts";
import type { FileEntry, QuotaShape } from "../../front_ends/web/api_types.ts";
import type { FileBrowser, Page } from "../../front_ends/web/sources.ts";
import type { Quotas } from "../../master/leader/quotas/quotas.ts";
import type { FileInfo, ListOffset, ListPage } from "../../master/model/api.ts";
import { isStored } from "../../master/model/inode.ts";
import type { NamespaceView } from "../../master/model/inode_tree.ts";
import type { Census } from "../../master/namespace/census.ts";
import { SYSTEM_CALL } from "../../master/services/ports.ts";
import { CALL_TIMEOUT_MS, type LazyClient } from "../process_web.ts";
import type { MasterParts } from "./parts.ts";

const CENSUS_WAIT_MS = 1_000;
const READ = { loadMetadata: "once", accessBits: 0 } as const;
/** Not strict, since an operator must find the other entries. */
const LIST = { isRecursive: false, loadMetadata: "once", prefix: "", isStrict: false } as const;

export function fileEntry(info: FileInfo): FileEntry {
  const { blocks, id } = info;
  return {
    id: id.toString(),
    name: info.name,
    path: info.path,
    isDirectory: info.isDirectory,
    lengthBytes: info.lengthBytes,
    blockSizeBytes: info.blockSizeBytes,
    createdMs: info.createdMs,
    modifiedMs: info.modifiedMs,
    owner: info.owner,
    group: info.group,
    mode: info.mode,
    acl: hasExtendedAcl(info) ? allAclEntries(info).map(aclEntryText) : [],
    persistence: info.persistence,
    isPinned: info.isPinned,
    isCompleted: info.isCompleted,
    isMountPoint: info.isMountPoint,
    inAlluxioPercentage: info.inAlluxioPercentage,
    ufsPath: info.ufsPath,
    blocks: blocks.map(({ blockId, lengthBytes, locations }) => ({
      id: blockId.toString(),
      lengthBytes,
      places: locations.map(({ workerAddress: { host, dataPort, webPort }, tierAlias }) => ({
        host,
        data: formatHostPort({ host, port: dataPort }),
        web: formatHostPort({ host, port: webPort }),
        tier: tierAlias,
      })),
    })),
  };
}

/** Parses the path of a new file or directory, which cannot be the root. */
function fileToMake(text: string): Path {
  const path = parsePath(text);
  if (path !== "/") return path;
  throw new RockpoolError("INVALID_ARGUMENT", "The path / is a directory", "Name a file to make");
}

export class WebFiles implements FileBrowser {
  readonly #fileSystem: MasterParts["namespace"]["fileSystem"];
  readonly #census: Census;
  readonly #quotas: Pick<Quotas, "at">;
  readonly #view: Pick<NamespaceView, "inode">;
  readonly #client: LazyClient;

  constructor(
    parts: {
      readonly fileSystem: MasterParts["namespace"]["fileSystem"];
      readonly census: Census;
      readonly quotas: Pick<Quotas, "at">;
      readonly view: Pick<NamespaceView, "inode">;
    },
    client: LazyClient,
  ) {
    this.#fileSystem = parts.fileSystem;
    this.#census = parts.census;
    this.#quotas = parts.quotas;
    this.#view = parts.view;
    this.#client = client;
  }

  #entryOf(info: FileInfo): FileEntry {
    const inode = info.isDirectory ? this.#view.inode(info.id) : null;
    const isUnlisted = inode?.kind === "directory" && !inode.isListed && isStored(inode);
    return { ...fileEntry(info), ...(isUnlisted && { isUnlisted }) };
  }

  async status(path: string): Promise<FileEntry> {
    return fileEntry(await this.#fileSystem.getStatus(SYSTEM_CALL, parsePath(path), READ));
  }

  async list(path: string, offset: number, limit: number): Promise<Page<FileEntry>> {
    const { fileInfos, fileCount } = await this.#fileSystem.listStatusPartial(
      SYSTEM_CALL,
      parsePath(path),
      {
        ...LIST,
        offset: offset === 0 ? { kind: "start" } : { kind: "skip", count: offset },
        batchSize: Math.max(1, limit),
      },
    );
    const entries = fileInfos.slice(0, limit).map((info) => this.#entryOf(info));
    return {
      entries,
      total: Math.max(fileCount, entries.length === 0 ? 0 : offset + entries.length),
    };
  }

  async search(
    path: string,
    text: string,
    { offset, limit }: { readonly offset: number; readonly limit: number },
    signal: AbortSignal,
  ): Promise<Page<FileEntry>> {
    const wanted = text.toLowerCase();
    const entries: FileEntry[] = [];
    let total = 0;
    for (let position: ListOffset = { kind: "start" }; !signal.aborted;) {
      const options = { ...LIST, offset: position, batchSize: LIST_BATCH };
      const page: ListPage = await this.#fileSystem.listStatusPartial(
        SYSTEM_CALL,
        parsePath(path),
        options,
      );
      for (const info of page.fileInfos.filter(({ name }) => name.toLowerCase().includes(wanted)))
        if (total++ >= offset && entries.length < limit) entries.push(this.#entryOf(info));
      if (!page.isTruncated) break;
      position = { kind: "afterName", name: page.fileInfos.at(-1)?.name ?? "" };
      await setImmediate();
    }
    return { entries, total };
  }

  async refresh(path: string, isRecursive: boolean, signal: AbortSignal): Promise<void> {
    const client = await this.#client.get();
    for await (const _ of client.listStatus(path, { isRecursive, loadMetadata: "ALWAYS", signal }));
  }

  async quotas(path: string): Promise<readonly QuotaShape[]> {
    const { quotas } = await this.#quotas.at(SYSTEM_CALL, parsePath(path));
    return quotas.flatMap(({ owner, quota, used: { bytes, files, directories } }) =>
      owner.kind === "folder"
        ? [{ path: owner.path, bytes: Number(bytes), files: files + directories, ...quota }]
        : [],
    );
  }

  async cached(offset: number, limit: number) {
    const { cachedFileIds, cachedFileCount, atMs } = await this.#census.fresh(CENSUS_WAIT_MS);
    const found = await Promise.all(
      cachedFileIds.slice(offset, offset + limit).map(async (id) => {
        try {
          return await this.status(await this.#fileSystem.getFilePath(SYSTEM_CALL, id));
        } catch (error) {
          if (isRockpoolError(error, "NOT_FOUND")) return null; // removed since it was counted
          throw error;
        }
      }),
    );
    return { entries: found.filter((entry) => entry !== null), total: cachedFileCount, atMs };
  }

  async read(path: string, offset: number, lengthBytes: number): Promise<Uint8Array> {
    const client = await this.#client.get();
    const signal = AbortSignal.timeout(CALL_TIMEOUT_MS);
    try {
      const file = await client.openFile(path, { readType: "NO_CACHE", signal });
      return await file.readAt(offset, lengthBytes, { signal });
    } catch (error) {
      if (!signal.aborted) throw error;
      throw new RockpoolError(
        "UNAVAILABLE",
        `No worker has delivered it within ${CALL_TIMEOUT_MS / 1000} s`,
        "Check the workers that have its blocks, and its under store",
      );
    }
  }

  async open(path: string, offset: number, lengthBytes: number | null, signal: AbortSignal) {
    const client = await this.#client.get();
    const file = await client.openFile(path, { signal });
    const startBytes = Math.min(offset, file.lengthBytes);
    const length = Math.min(lengthBytes ?? file.lengthBytes, file.lengthBytes - startBytes);
    const body = file.stream({ startBytes, lengthBytes: length, signal });
    return { body, lengthBytes: length };
  }

  async create(
    path: string,
    body: Readable,
    signal: AbortSignal,
  ): ReturnType<FileBrowser["create"]> {
    const client = await this.#client.get();
    const made = fileToMake(path);
    const out = await client.createFile(made, { isRecursive: false, signal });
    await pipeline(body, out, { signal });
    return client.getStatus(out.status.path, { signal }); // this master may lead no more
  }

  // Changes are made through a normal client, so that the masters check and audit them.

  async createDirectory(path: string): Promise<void> {
    const client = await this.#client.get();
    await client.createDirectory(fileToMake(path), { ...STAYS, isRecursive: true });
  }

  async remove(
    path: string,
    isRecursive: boolean,
    signal: AbortSignal,
    id: bigint | null,
  ): Promise<void> {
    const client = await this.#client.get();
    const ifUnchanged = id === null ? undefined : { path, id };
    await client.delete(path, { isRecursive, ifUnchanged, signal });
  }

  async rename(from: string, to: string, signal: AbortSignal): Promise<void> {
    const client = await this.#client.get();
    await client.rename(from, fileToMake(to), { signal });
  }
}
