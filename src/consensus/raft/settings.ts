/**
 * Checks the configuration of the core. The shell has already checked the users' settings, so a
 * violation is a bug of the shell.
 * @module
 */
import { invariant } from "../../base/common/invariant.ts";
import type { RaftConfig } from "./messages.ts";

export function checkConfig(config: RaftConfig): void {
  invariant(config.appliedIndex >= 0, "the applied index is a log index or 0");
  invariant(config.heartbeatTicks >= 1, "heartbeats are at least one tick apart");
  invariant(
    config.electionTicksMax >= config.electionTicksMin,
    "the longest election time-out is not below the shortest",
  );
  const silenceTicksMin = config.silenceTicksMin ?? config.electionTicksMin;
  invariant(
    silenceTicksMin > 3 * config.heartbeatTicks,
    "a leader is given up after more than three heartbeats",
  );
  invariant(
    silenceTicksMin >= config.electionTicksMin &&
      (config.silenceTicksMax ?? silenceTicksMin) >= silenceTicksMin,
    "a silent leader is given no less time than a new one takes to be found",
  );
  invariant(config.inflightEntriesMax >= 1, "at least one entry may be in flight");
  invariant(config.inflightBytesMax >= 1, "at least one byte may be in flight");
  invariant(config.appendBytesMax >= 1, "an append has room for one byte");
}
