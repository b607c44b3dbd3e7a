/**
 * The entry to the code that only the data of earlier releases needs. The state machine imports
 * this module, and passes it on to the commands, the leader and the daemon. Nothing else imports
 * from this folder (test/tidy.test.ts).
 * @module
 */
import type { Replay } from "../commands/context.ts";
import { detachAhead, renameAhead } from "./ahead_of_store.ts";
import { endFirstIntents } from "./first_intents.ts";
import { dropLoadedJournal } from "./loaded_journal.ts";
import { currentAction } from "./old_actions.ts";
import { rollback } from "./rollback.ts";

const replay: Replay = {
  detach: detachAhead,
  rename: renameAhead,
  rollback,
  leaveLevelZero: endFirstIntents,
};

export const MIGRATION = { replay, currentAction, dropLoadedJournal } as const;
export type Migration = typeof MIGRATION;
