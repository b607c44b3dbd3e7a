/**
 * Parts and settings of the loop of a shared journal.
 * @module
 */

import type { World } from "../../base/world/ports.ts";
import type { FromThread } from "../journal/api/journal_protocol.ts";
import type { Checkpoints } from "./checkpoints.ts";
import type { Elector } from "./elector.ts";
import type { UfsLog } from "./ufs_log.ts";

export type SharedJournalOptions = {
  readonly log: UfsLog;
  readonly elector: Elector;
  readonly checkpoints: Checkpoints;
  readonly world: World;
  /** This master's, as the elector knows it. */
  readonly address: string;
  /** How long a standby that has read everything waits before it looks again. */
  readonly tailMs: number;
  /** Whether each read asks the store, and never the elector. */
  readonly areReadsStrict: boolean;
  /** Throws while the whole journal is gone, which reads cannot tell from its end. */
  readonly requirePresent?: () => void;
  readonly post: (message: FromThread) => void;
};
