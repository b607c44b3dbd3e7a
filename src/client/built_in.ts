/**
 * Defaults of the client for what neither the caller nor the masters say.
 * @module
 */
import type { EffectiveWriteType } from "./file_status.ts";
import type { DefaultsAtPath } from "./options.ts";

const BLOCK_SIZE_BYTES = 64 * 1024 * 1024;
const UMASK = 0o022;

/** Where neither the caller nor the masters say anything. */
export const BUILT_IN = {
  writeType: "DEFAULT",
  readType: "CACHE",
  blockSizeBytes: BLOCK_SIZE_BYTES,
  umask: UMASK,
  replicationMin: 0,
  replicationMax: -1,
  replicationDurable: 1,
  ttlMs: -1,
  ttlAction: "FREE",
  persistsOnRename: false,
  persistWaitMs: 0,
  mayOverflow: undefined,
  cachesPassively: true,
  cachesAbsence: false,
} as const satisfies Defaults;
/** The masters know theirs of how old an answer may be. */
export type Defaults = Readonly<
  Required<Omit<DefaultsAtPath, "syncIntervalMs" | "writeType" | "mayOverflow">>
> & {
  readonly writeType: EffectiveWriteType;
  /** Undefined: for default writes, and not for write-back. */
  readonly mayOverflow: boolean | undefined;
};
