/**
 * `fsadmin resume`: ends what a cluster holds back after a restore or a repair of its journal.
 * @module
 */
import type { Command } from "../core/command.ts";
import { EXIT_OK, say } from "../core/console.ts";

export const resume: Command = {
  usage: "",
  summary:
    "After a restore or a repair of the journal, lets old TTLs delete files again, and makes restored mounts writable.",
  flags: [],
  argumentsMin: 0,
  argumentsMax: 0,
  async run(session) {
    const wasSuspended = await (await session.files()).admin.resume();
    await say(session.console, wasSuspended ? "Resumed" : "Nothing is suspended");
    return EXIT_OK;
  },
};
