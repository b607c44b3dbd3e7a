/**
 * Options and events of the write-ahead log.
 * @module
 */
import type { LogIndex, Term } from "../../../base/common/ids.ts";
import type { Clock, Timers } from "../../../base/world/ports.ts";
import type { BatchCodec } from "./batch_codec.ts";
import type { WalFailure } from "./wal_failure.ts";
import type { RecoveryOptions } from "./wal_recovery.ts";
import type { RecoveryEvent } from "./wal_repair.ts";

export type WalEvent =
  | RecoveryEvent
  | { readonly kind: "segmentBegun"; readonly path: string; readonly firstIndex: LogIndex }
  | { readonly kind: "noSpaceForNextSegment"; readonly path: string }
  /** The log has reached the position that was promised when it was damaged. */
  | { readonly kind: "repaired"; readonly index: LogIndex; readonly term: Term }
  /** The log now begins at `firstIndex`; `segmentCount` segments were removed. */
  | { readonly kind: "trimmed"; readonly firstIndex: LogIndex; readonly segmentCount: number }
  | {
      /**
       * Entries that were sound cannot be read any more. Only lagging peers or a restart need them.
       */
      readonly kind: "scrubFoundDamage";
      readonly path: string;
      readonly offsetBytes: number;
      readonly firstIndex: LogIndex;
      readonly lastIndex: LogIndex;
      readonly remedy: string;
    };

export type WalOptions = RecoveryOptions & {
  /** Default: the one in TypeScript. */
  readonly batches?: BatchCodec | undefined;
  readonly timers: Timers;
  /** Measures the duration of flushes. */
  readonly clock: Pick<Clock, "monotonicMs">;
  /** How often the next segment is tried again after the disk was full. */
  readonly spareRetryMs?: number;
  /** Time between checks of closed segments; 0: never. */
  readonly scrubIntervalMs?: number;
  /**
   * Called before the log drops entries that only the state holds then. Resolves when the state
   * would be at or after `index` even after a power cut. If it throws, `openWal` throws the same
   * error and changes nothing.
   */
  readonly beforeShortening?: (index: LogIndex) => Promise<void>;
  readonly onEvent: (event: WalEvent) => void;
  /** Called once. After that nothing is written and no `done` is called. */
  readonly onFailure: (failure: WalFailure) => void;
};
