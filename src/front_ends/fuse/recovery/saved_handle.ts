/**
 * Converts between a handle and its row.
 * @module
 */
import type { Handle } from "../files/handle.ts";
import type { OpenFile } from "../files/open_file.ts";
import { FuseError } from "../kernel/errno.ts";
import type { HandleRow } from "./rows.ts";

export function rowOfHandle({ number: _, client: __, file, failure, ...plain }: Handle): HandleRow {
  const saved = failure && { code: failure.error.code, isFinal: failure.isFinal };
  return { ...plain, node: file.node.id, failure: saved };
}

export async function handleOfRow(number: number, file: OpenFile, row: HandleRow): Promise<Handle> {
  const { node: _, failure: saved, ...plain } = row;
  const failure = saved && { error: new FuseError(saved.code), isFinal: saved.isFinal };
  const client = await file.clientOf(row.identity);
  return { ...plain, number, file, client, failure };
}
