/**
 * Small commands about this host: `init clear-os-cache`, and `exec class`, which is not supported.
 * @module
 */
import { execFile } from "node:child_process";
import { writeFile } from "node:fs/promises";
import { promisify } from "node:util";
import { messageOf, RockpoolError } from "../../../base/common/errors.ts";
import type { Command, CommandTable } from "../core/command.ts";
import { EXIT_OK, say } from "../core/console.ts";

const DROP_CACHES = "/proc/sys/vm/drop_caches";
/** Drops the page cache, and the kernel's cache of inodes and directory entries. */
const EVERYTHING = "3\n";

const clearOsCache: Command = {
  usage: "",
  summary: "Drops the page cache of this host, so that what follows is read from the disk.",
  flags: [],
  argumentsMin: 0,
  argumentsMax: 0,
  async run(session) {
    // Data that is not written to disk yet would stay in the cache.
    await promisify(execFile)("sync");
    try {
      await writeFile(DROP_CACHES, EVERYTHING);
    } catch (error) {
      throw new RockpoolError(
        "PERMISSION_DENIED",
        `Cannot drop the page cache: ${messageOf(error)}`,
        `Run it as root, on a Linux host where ${DROP_CACHES} may be written`,
      );
    }
    await say(session.console, "The page cache of this host was dropped.");
    return EXIT_OK;
  },
};

const javaClass: Command = {
  usage: "<class> [argument ...]",
  summary: "Not supported: Rockpool has no Java classes.",
  flags: [],
  argumentsMin: 1,
  argumentsMax: Number.POSITIVE_INFINITY,
  run(_session, given) {
    return Promise.reject(
      new RockpoolError(
        "UNIMPLEMENTED",
        `Cannot run class ${given.positional[0]}: there is no JVM here, Rockpool runs on Node`,
        "Run it with Alluxio's own jars; `rockpool bench` measures, and `rockpool exec` tests",
      ),
    );
  },
};

export const INIT_COMMANDS: CommandTable = { "clear-os-cache": clearOsCache };
export const EXEC_COMMANDS: CommandTable = { class: javaClass };
