/**
 * Measures durations of events of the journal: changes of leader, checkpoints made, fetched and
 * installed.
 * @module
 */

import { Timer } from "../../base/telemetry/timer.ts";
import type { JournalEvent } from "../../consensus/journal/api/journal_protocol.ts";

export class JournalTimes {
  readonly gains = new Timer();
  readonly checkpoints = new Timer();
  readonly installs = new Timer();
  readonly fetches = new Timer();
  lastCheckpoint: { readonly tookMs: number; readonly sizeBytes: number } | null = null;
  lastFetch: { readonly tookMs: number; readonly sizeBytes: number } | null = null;
  lastInstallMs = 0;

  readonly onEvent = (event: JournalEvent): void => {
    if (event.kind === "checkpointMade") {
      this.checkpoints.record(event.tookMs);
      this.lastCheckpoint = event;
    } else if (event.kind === "checkpointFetched") {
      this.fetches.record(event.tookMs);
      this.lastFetch = event;
    } else if (event.kind === "checkpointInstalled") {
      this.installs.record(event.tookMs);
      this.lastInstallMs = event.tookMs;
    }
  };
}
