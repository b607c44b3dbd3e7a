/**
 * Operations through the TypeScript client.
 * @module
 */
import { finished } from "node:stream/promises";
import { setTimeout as sleep } from "node:timers/promises";
import type { FileSystem, LoadMetadata } from "../../../../src/client/file_system.ts";
import { isRockpoolError } from "../../../../src/common/errors.ts";
import {
  ABSENT,
  bytesOf,
  type Content,
  contentOf,
  INCOMPLETE,
  type Operation,
  type Result,
  type Write,
} from "../contract/history.ts";

export type FrontEnd = (operation: Operation) => Promise<Result>;

const DEFINITE = /NOT_FOUND|ALREADY_EXISTS|FAILED_PRECONDITION|INVALID_ARGUMENT|PERMISSION_DENIED/;

async function read(files: FileSystem, path: string): Promise<Content> {
  const file = await files.openFile(path).catch((error: unknown) => {
    if (isRockpoolError(error, "NOT_FOUND")) return ABSENT;
    if (isRockpoolError(error) && error.message.endsWith("it is being written")) return INCOMPLETE;
    throw error;
  });
  return typeof file === "string" ? file : contentOf(await file.readAt(0, file.lengthBytes));
}

async function write(
  files: FileSystem,
  { path, content, writeType, mode, openMs, aborts }: Write,
): Promise<Result> {
  const bytes = bytesOf(content);
  const out = await files.createFile(path, {
    writeType,
    isOverwrite: mode !== "create",
    replacesAtEnd: mode === "staged",
  });
  const ended = finished(out).then(
    () => null,
    (error: Error) => error,
  );
  out.write(bytes.subarray(0, bytes.length / 2));
  await sleep(openMs);
  if (aborts) out.destroy();
  else out.end(bytes.subarray(bytes.length / 2));
  const error = await ended;
  if (error === null) return { outcome: "ok" };
  if (aborts) return { outcome: out.fate === "removed" ? "rejected" : "unknown", error: "aborted" };
  throw error;
}

export async function list(files: FileSystem, path: string, loadMetadata: LoadMetadata) {
  const found = [];
  for await (const status of files.listStatus(path, { isRecursive: true, loadMetadata }))
    found.push(status);
  return found;
}

function request(files: FileSystem, operation: Operation): Promise<unknown> {
  const { path } = operation;
  switch (operation.kind) {
    case "rename":
      return files.rename(path, operation.to, { isOverwrite: operation.overwrites });
    case "delete":
      return files.delete(path, { isRecursive: true, isUnchecked: operation.isUnchecked });
    case "evict":
      return files.delete(path, { isRecursive: true, isAlluxioOnly: true });
    case "expire":
      return files.setAttribute(path, { ttlMs: 1, ttlAction: "DELETE" });
    case "chmod":
      return files.setAttribute(path, { mode: 0o770 }, { isRecursive: true });
    case "mkdir":
      return files.createDirectory(path, { writeType: "CACHE_THROUGH" });
    case "list":
      return list(files, path, "ONCE");
    case "sync":
      return files.getStatus(path, { syncIntervalMs: 0 }).then(() => list(files, path, "ALWAYS"));
    case "free":
    case "persist":
      return files[operation.kind](path);
    default:
      throw new Error(`The client has no ${operation.kind}`);
  }
}

export function clientFrontEnd(files: FileSystem): FrontEnd {
  return async (operation) => {
    try {
      if (operation.kind === "write") return await write(files, operation);
      if (operation.kind === "read")
        return { outcome: "ok", seen: [await read(files, operation.path)] };
      await request(files, operation);
      return { outcome: "ok" };
    } catch (error) {
      if (!isRockpoolError(error)) throw error;
      const outcome = DEFINITE.test(error.status) ? "rejected" : "unknown";
      return { outcome, error: `${error.status} ${error.message}` };
    }
  };
}
