/**
 * Operations through the TypeScript client.
 * @module
 */
import { dirname } from "node:path/posix";
import { finished } from "node:stream/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { isRockpoolError } from "../../../../src/base/common/errors.ts";
import { orNull } from "../../../../src/base/common/or_null.ts";
import type {
  FileStatus,
  FileSystem,
  LoadMetadata,
  SeenPath,
} from "../../../../src/client/file_system.ts";
import {
  ABSENT,
  bytesOf,
  CELL_BYTES,
  contentOf,
  halvesOf,
  INCOMPLETE,
} from "../contract/content.ts";
import { DIRECTORIES, type Operation, type Result, typed } from "../contract/history.ts";

export type FrontEnd = (operation: Operation) => Promise<Result>;

export const LABEL = "user.label";
const DEFINITE =
  /NOT_FOUND|ALREADY_EXISTS|FAILED_PRECONDITION|INVALID_ARGUMENT|PERMISSION_DENIED|ABORTED/;

export const versionOf = ({ id, revision }: FileStatus) => `${id}.${revision}`;

export function failureOf(error: unknown): Result {
  if (!isRockpoolError(error)) throw error;
  const outcome = DEFINITE.test(error.status) ? "rejected" : "unknown";
  return { outcome, error: `${error.status} ${error.message}` };
}

async function read(files: FileSystem, operation: Operation<"read">): Promise<Result> {
  const { path, openMs = 0, fromCell = 0, cellCount = Infinity } = operation;
  const status = await orNull(files.getStatus(path, { accessBits: 4 }));
  if (!status?.isCompleted) return { outcome: "ok", seen: [status === null ? ABSENT : INCOMPLETE] };
  const file = files.openKnown(status);
  const head = await file.readAt(0, openMs > 0 ? status.lengthBytes / 2 : 0);
  await sleep(openMs);
  const tail = await file.readAt(fromCell * CELL_BYTES + head.length, cellCount * CELL_BYTES);
  const seen = [contentOf(Buffer.concat([head, tail]))];
  return { outcome: "ok", seen, version: versionOf(status) };
}

async function write(
  files: FileSystem,
  operation: Operation<"write">,
  seen?: SeenPath,
): Promise<Result> {
  const { path, content, writeType, mode, openMs, aborts, waitMs = 0 } = operation;
  const [head, tail] = halvesOf(content);
  const options = {
    ...typed(writeType),
    isOverwrite: mode !== "create",
    isStaged: mode === "staged",
    persistWaitMs: waitMs,
  };
  if (mode === "staged" && !openMs && !aborts && seen === undefined)
    return files.writeFile(path, bytesOf(content), options).then(() => ({ outcome: "ok" }));
  const out = await files.createFile(path, options);
  const ended = finished(out).then(
    () => null,
    (error: Error) => error,
  );
  out.write(bytesOf(head));
  await sleep(openMs);
  if (aborts) out.destroy();
  else if (seen === undefined) out.end(bytesOf(tail));
  else {
    out.write(bytesOf(tail));
    return out
      .publish({ ifUnchanged: [seen] })
      .then((): Result => ({ outcome: "ok" }), failureOf)
      .finally(() => out.destroy());
  }
  const error = await ended;
  if (error === null) return { outcome: "ok" };
  if (aborts) return { outcome: out.fate === "removed" ? "rejected" : "unknown", error: "aborted" };
  throw error;
}

export async function list(
  files: FileSystem,
  path: string,
  loadMetadata: LoadMetadata,
  isRecursive = true,
) {
  const found = [];
  for await (const status of files.listStatus(path, { isRecursive, loadMetadata }))
    found.push(status);
  return found;
}

function chmod(
  files: FileSystem,
  { path, bits, by, isRecursive = false }: Operation<"chmod">,
): Promise<unknown> {
  if (by === "attribute")
    return files.setAttribute(path, { mode: bits, group: "staff" }, { isRecursive });
  if (by === "posix")
    return files.posix.setAttributes(path, { mode: bits, group: "staff", mtime: "now" });
  const entries = (["OTHER", "OWNING_GROUP", "OWNING_USER"] as const).map((type, at) => ({
    type,
    subject: "",
    bits: (bits >> (3 * at)) & 7,
    isDefault: false,
  }));
  return files.setAcl(path, { action: "REPLACE", entries, isRecursive });
}

async function remount(files: FileSystem, path: string): Promise<void> {
  const { ufsUri = "" } = (await files.getMountTable()).find((mount) => mount.path === path) ?? {};
  await files.updateMount(path);
  await files.mount(path, ufsUri, { isRemount: true });
  await files.unmount(path, { isUnchecked: true });
  await files.mount(path, ufsUri);
}

function request(
  files: FileSystem,
  operation: Operation,
  ifUnchanged?: SeenPath,
): Promise<unknown> {
  const { path } = operation;
  switch (operation.kind) {
    case "append":
      return files.appendFile(path, bytesOf(operation.content), typed(operation.writeType));
    case "patch": {
      const { atCell, content, truncates, writeType } = operation;
      const offsetBytes = atCell * CELL_BYTES;
      const writes = [{ offsetBytes, content: bytesOf(content) }];
      return files.patchFile(
        path,
        truncates ? { writes, truncateBytes: offsetBytes } : { writes },
        typed(writeType),
      );
    }
    case "rename": {
      const { to, overwrites: isOverwrite, persists = false } = operation;
      const replacesEmptyDirectory = isOverwrite && DIRECTORIES.includes(to);
      return files.rename(path, to, { isOverwrite, persists, replacesEmptyDirectory });
    }
    case "link":
      return files.posix.link(path, operation.to, typed(operation.writeType));
    case "symlink":
      return files.posix.symlink(operation.target, path, typed(operation.writeType));
    case "delete": {
      const { isRecursive = false, isUnchecked = false } = operation;
      return files.delete(path, { isRecursive, isUnchecked, ifUnchanged });
    }
    case "evict":
      return files.delete(path, { isRecursive: true, isAlluxioOnly: true });
    case "remount":
      return remount(files, path);
    case "expire":
      return files.setAttribute(path, { ttlMs: 1, ttlAction: operation.action });
    case "chmod":
      return chmod(files, operation);
    case "label": {
      const xattr = new Map([[LABEL, Buffer.from(operation.label)]]);
      return files.setAttribute(
        path,
        operation.label === "" ? { removedXattr: [LABEL] } : { xattr },
      );
    }
    case "mkdir":
      return files.createDirectory(path, typed(operation.writeType));
    case "sync":
      return files.getStatus(path, { syncIntervalMs: 0 }).then(() => list(files, path, "ALWAYS"));
    case "free":
      return files.free(path);
    case "persist":
      return files.persist(path).then(() => files.getStatus(path, { awaitsPersist: true }));
    default:
      throw new Error(`The client has no ${operation.kind}`);
  }
}

async function perform(files: FileSystem, operation: Operation, seen?: SeenPath): Promise<Result> {
  if (operation.kind === "write") return write(files, operation, seen);
  if (operation.kind === "read") return read(files, operation);
  if (operation.kind === "list") {
    const listed = (await orNull(list(files, dirname(operation.path), "ONCE", false))) ?? [];
    return { outcome: "ok", isListed: listed.some(({ path }) => path === operation.path) };
  }
  await request(files, operation, seen);
  return { outcome: "ok" };
}

async function performIfUnchanged(files: FileSystem, operation: Operation): Promise<Result> {
  const status = await files.getStatus(operation.path);
  const seen = [contentOf(await files.openKnown(status).readAt(0, status.lengthBytes))];
  return { seen, ...(await perform(files, operation, status).catch(failureOf)) };
}

export function clientFrontEnd(files: FileSystem): FrontEnd {
  return (operation) =>
    ("ifUnchanged" in operation ? performIfUnchanged : perform)(files, operation).catch(failureOf);
}
