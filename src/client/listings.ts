/**
 * Lists directories: in one stream of messages, or in pages that are fetched as they are read.
 * @module
 */
import { RockpoolError } from "../base/common/errors.ts";
import { replacedWhileListed } from "../base/common/listing_error.ts";
import {
  FileSystemMasterClientService,
  type ListStatusPOptionsInit,
  LoadMetadataPType,
} from "../network/proto/gen/file_system_master.ts";
import { fileStatusOf } from "./decode.ts";
import type { FileStatus } from "./file_status.ts";
import type { ListOptions, ListPagesOptions } from "./options.ts";
import type { MasterPort, Signal } from "./ports.ts";

const { ListStatus, ListStatusPartial } = FileSystemMasterClientService.methods;
const PAGE_ENTRIES = 1000;

/** See `StatusOptions`. */
export type Synced = { readonly syncIntervalMs?: number | undefined };

export async function* listStatus(
  port: MasterPort,
  path: string,
  wanted: ListOptions & Synced,
  signal: Signal,
): AsyncGenerator<FileStatus> {
  const { isRecursive = false, isStrict = true, loadMetadata = "ONCE", startAfter } = wanted;
  const options = {
    recursive: isRecursive,
    isStrict,
    loadMetadataType: LoadMetadataPType[loadMetadata],
    commonOptions: { syncIntervalMs: wanted.syncIntervalMs },
  };
  let listedId: bigint | undefined;
  const listAfter = async function* (name: string) {
    for await (const page of pagesOf(port, path, name, options, signal, { listedId })) yield* page;
  };
  if (startAfter !== undefined) {
    yield* listAfter(startAfter);
    return;
  }
  let last: FileStatus | null = null;
  try {
    for await (const message of port.stream(ListStatus, { path, options }, signal)) {
      listedId = message.directoryId;
      for (const fileInfo of message.fileInfos) {
        const status = fileStatusOf(fileInfo);
        last = status;
        yield status;
      }
    }
    return;
  } catch (error) {
    // Part of the listing was already returned. A directory's listing can continue after its last
    // name; a recursive one cannot, nor that of a directory which another one has replaced.
    const canResume =
      last !== null &&
      !isRecursive &&
      error instanceof RockpoolError &&
      (error.status === "UNAVAILABLE" || error.status === "CANCELLED") &&
      error.reason !== "DIRECTORY_REPLACED" &&
      signal?.aborted !== true;
    if (!canResume) throw error;
  }
  // The path is a file, so its listing is complete. A continued listing would return it again.
  if (last?.path === path) return;
  yield* listAfter(last?.name ?? "");
}

export function listPages(
  port: MasterPort,
  path: string,
  { startAfter = "", loadMetadata = "ONCE", hasBlocks = true, ...paging }: ListPagesOptions,
  signal: Signal,
): AsyncGenerator<readonly FileStatus[]> {
  const options = {
    loadMetadataType: LoadMetadataPType[loadMetadata],
    isStrict: paging.isStrict ?? true,
    commonOptions: { syncIntervalMs: paging.syncIntervalMs },
    ...(hasBlocks ? {} : { withoutBlocks: true }),
    ...(paging.isPrefix === true && { isPrefix: true }),
  };
  return pagesOf(port, path, startAfter, options, signal, paging);
}

type Paging = Pick<ListPagesOptions, "pageEntries" | "onDirectory"> & {
  /** The directory that has given the names before the first page. */
  readonly listedId?: bigint | undefined;
};

/** @throws RockpoolError UNAVAILABLE when the path leads to something else for a later page */
async function* pagesOf(
  port: MasterPort,
  path: string,
  begin: string,
  options: ListStatusPOptionsInit,
  signal: Signal,
  { pageEntries: batchSize = PAGE_ENTRIES, onDirectory, ...before }: Paging,
): AsyncGenerator<readonly FileStatus[]> {
  let startAfter = begin;
  let { listedId } = before;
  for (;;) {
    const { fileInfos, isTruncated, directoryId } = await port.unary(
      ListStatusPartial,
      { path, options: { options, batchSize, startAfter } },
      signal,
    );
    if (listedId !== undefined && directoryId !== listedId) throw replacedWhileListed(path);
    listedId = directoryId; // none for a file
    if (directoryId !== undefined) onDirectory?.(directoryId);
    const page = fileInfos.map(fileStatusOf);
    yield page;
    const last = page.at(-1);
    if (isTruncated !== true || last === undefined) return;
    startAfter = options.recursive === true ? last.path : last.name;
  }
}
