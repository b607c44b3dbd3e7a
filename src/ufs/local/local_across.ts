/**
 * Moves a file to another disk that is mounted within a local under store, by copying it.
 *
 * If somebody writes to the old name meanwhile, the new version is moved, too. A move that was cut
 * off between the copy and the removal leaves two files with the same bytes. Repeating it removes
 * the original.
 * @module
 */

import { hasReason, RockpoolError } from "../../base/common/errors.ts";
import {
  nameTaken,
  type UfsCopy,
  type UfsMoving,
  type UfsReader,
  type UfsStatus,
  type UnderFileSystem,
} from "../under_file_system.ts";
import { type StoreVersion, versionOfFile } from "../version.ts";
import type { StepCheck } from "./lost_calls.ts";

const PIECE_BYTES = 1024 * 1024;
/** How often a file may be written while it is moved, before the move fails with UNAVAILABLE. */
const MOVES_MAX = 5;

/** `confirm` is called before a copy gets its name, and before the original is removed. */
type Move = Pick<UfsMoving, "confirm" | "onCopiedBelow" | "isFirst"> & {
  readonly replaces: boolean;
  readonly check: StepCheck;
};
type Store = Pick<UnderFileSystem, "status" | "open" | "create" | "remove">;

/** @throws RockpoolError ALREADY_EXISTS when `to` has other bytes and not `replaces` */
export async function moveAcross(
  store: Store,
  from: string,
  to: string,
  { replaces, check, confirm, onCopiedBelow, isFirst = false }: Move,
): Promise<void> {
  /** The only version of `to` that may be replaced; null: none. */
  let ours: string | null = null;
  for (let attempts = 0; attempts < MOVES_MAX; attempts++) {
    const [file, there] = [await store.status(from), await store.status(to)];
    if (file === null) return;
    const isTaken = !replaces && there !== null && there.fingerprint !== ours;
    if (isTaken && (isFirst || !(await haveSameBytes(store, [from, file], [to, there]))))
      throw nameTaken(to);
    const moved: UfsCopy = isTaken
      ? { original: file, fingerprint: there.fingerprint }
      : await copy(
          store,
          from,
          to,
          { ...file, confirm, replaces: replaces || there !== null },
          check,
        );
    ours = moved.fingerprint;
    const version = versionOfFile(moved.original);
    if ((await store.status(from))?.fingerprint !== version.ufsFingerprint) continue;
    if (!(await removeVersion(store, from, version, { check, confirm }))) continue;
    return onCopiedBelow?.("", moved);
  }
  throw new RockpoolError("UNAVAILABLE", `${from} is written all the time while it is moved`);
}

/** @returns false when the file has another version, which stays */
async function removeVersion(
  store: Store,
  path: string,
  version: StoreVersion,
  { check, confirm }: Omit<Move, "replaces">,
): Promise<boolean> {
  const confirmBoth = async () => {
    await confirm?.();
    check();
  };
  try {
    await store.remove(path, false, { confirm: confirmBoth, versions: [version] });
    return true;
  } catch (error) {
    if (hasReason(error, "EXTERNAL_CHANGE")) return false;
    throw error;
  }
}

async function copy(
  store: Store,
  from: string,
  to: string,
  options: Parameters<Store["create"]>[1],
  check: StepCheck,
): Promise<UfsCopy> {
  const reader = await store.open(from);
  try {
    check();
    const writer = await store.create(to, options);
    try {
      for await (const piece of piecesOf(reader)) await writer.write(piece);
      check();
      const made = await writer.commit();
      return { original: reader.version, fingerprint: made.fingerprint };
    } finally {
      await writer.abort();
    }
  } finally {
    await reader.close();
  }
}

/** The bytes of a file. Each piece is valid until the next one is asked for. */
async function* piecesOf(reader: UfsReader): AsyncGenerator<Buffer> {
  const piece = Buffer.allocUnsafe(PIECE_BYTES);
  for (let at = 0; ;) {
    const count = await reader.read(piece, at);
    if (count === 0) return;
    yield piece.subarray(0, count);
    at += count;
  }
}

async function haveSameBytes(
  store: Store,
  [left, { lengthBytes }]: readonly [string, UfsStatus],
  [right, there]: readonly [string, UfsStatus],
): Promise<boolean> {
  if (there.isDirectory || there.lengthBytes !== lengthBytes) return false;
  const reader = await store.open(left);
  try {
    const other = await store.open(right);
    try {
      let at = 0;
      for await (const piece of piecesOf(reader)) {
        const same = Buffer.allocUnsafe(piece.length);
        for (let read = 0; read < piece.length;) {
          const count = await other.read(same.subarray(read), at + read);
          if (count === 0) return false;
          read += count;
        }
        if (!same.equals(piece)) return false;
        at += piece.length;
      }
      return at === lengthBytes;
    } finally {
      await other.close();
    }
  } finally {
    await reader.close();
  }
}
