/**
 * Bytes that a worker has staged for an under store, and its receipt for them. Pure.
 *
 * The writer passes the receipt to the leader, which alone gives the bytes their name. It travels
 * as the `contentHash` of the write, which Alluxio's client forwards unread:
 * ```
 * "staged:" base64(u8 version (1), file id, length, staged bytes)
 * "held:"   the same, for an object that its worker holds. Older clients pass this on unread.
 * ```
 * @module
 */
import { DecodeError } from "./bytes.ts";
import { bytes, i64, list, row, struct, text, uint, union, type ValueOf } from "./codec.ts";
import { RockpoolError } from "./errors.ts";
import type { InodeId } from "./ids.ts";

/** A worker holds a streamed object up to this size, which costs the store a single PUT. */
export const STREAMED_HELD_BYTES_MAX = 1024 * 1024;

/** A complete file under the staging name. */
const file = struct({ fingerprint: text });
/** A multipart upload that lacks only its completion. It is bound to a path within the store. */
const upload = struct({ path: text, uploadId: text, etags: list(text) });

/** In a receipt only if it is empty, or if a process of the last release takes part. */
const inline = struct({ bytes });
/** An object in the memory of a worker. */
const held = struct({ workerId: i64 });

const staged = union({
  file: [1, file],
  upload: [2, upload],
  inline: [3, inline],
  held: [4, held],
});
export type Staged = Exclude<ValueOf<typeof staged>, { kind: "held" }>;
export type StagedUpload = Extract<Staged, { kind: "upload" }>;
export type StagedObject = Exclude<Staged, { kind: "file" }>;

/** The same for the journal, which holds no file contents. A held object counts as inline. */
export const stagedReference = union({
  file: [1, file],
  upload: [2, upload],
  inline: [3, struct({})],
});

export function referenceTo(
  bytes: Staged | { readonly kind: "held" },
): ValueOf<typeof stagedReference> {
  return bytes.kind === "file" || bytes.kind === "upload" ? bytes : { kind: "inline" };
}

export interface StagingWriter {
  /**
   * Appends. The buffer may be reused when the promise resolves, unless it is of the buffer pool.
   * @param crcs those of its pages, if they are known
   */
  write(bytes: Uint8Array, crcs?: Uint32Array | null): Promise<void>;
  finish(): Promise<Staged>;
  abort(): Promise<void>;
}

/** Staged bytes cannot be published any more, and nothing has changed. */
export function mustResend(message: string): RockpoolError {
  const remedy = "Repeat a write-through. Other files are uploaded again";
  return new RockpoolError("ABORTED", message, remedy, { reason: "RESEND" });
}

const STAGING_NAME = /\/\.rockpool\.tmp\.([0-9a-f]+)\.lease-(\d{1,19})$/;

/** @param key random hexadecimal digits, since clusters that share a store have the same ids */
export function stagingPathIn(directory: string, key: string, fileId: InodeId): string {
  return `${directory.replace(/\/$/, "")}/.rockpool.tmp.${key}.lease-${fileId}`;
}

export type StagingName = { readonly key: string; readonly fileId: InodeId };

/** @returns null for a final name */
export function parseStagingPath(path: string): StagingName | null {
  const [, key, id] = STAGING_NAME.exec(path) ?? [];
  return key === undefined || id === undefined ? null : { key, fileId: BigInt(id) as InodeId };
}

const RECEIPT_PREFIX = /^(staged|held):/;
const receiptRow = row(struct({ fileId: i64, lengthBytes: uint, staged }));
export type Receipt = ReturnType<typeof receiptRow.decode>;

export function encodeReceipt(receipt: Receipt): string {
  const prefix = receipt.staged.kind === "held" ? "held" : "staged";
  return `${prefix}:${Buffer.from(receiptRow.encode(receipt)).toString("base64")}`;
}

/** Whether the bytes of a receipt are lost with its worker. */
export const isHeldReceipt = (contentHash: string): boolean => contentHash.startsWith("held:");

/** @returns null for a plain fingerprint, which workers before leases send */
export function decodeReceipt(contentHash: string): Receipt | null {
  if (!RECEIPT_PREFIX.test(contentHash)) return null;
  try {
    return receiptRow.decode(Buffer.from(contentHash.replace(RECEIPT_PREFIX, ""), "base64"));
  } catch (cause) {
    if (!(cause instanceof DecodeError)) throw cause;
    const remedy = "Pass the worker's content hash on unchanged";
    throw new RockpoolError("INVALID_ARGUMENT", "The content hash is damaged", remedy, { cause });
  }
}

/** A worker sends a held object for at most this long after it last asked for an order. */
export const PUT_LEASE_MS = 3000;
