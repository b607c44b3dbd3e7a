/**
 * `fs getfacl` and `fs setfacl`: access control lists in the format of Alluxio's shell.
 * @module
 */

import { aclEntryText, allAclEntries, parseAclEntries } from "../../../base/common/acl.ts";
import type { AclChange } from "../../../client/master_client.ts";
import { type ParsedArguments, UsageError } from "../core/arguments.ts";
import { type Command, type CommandTable, forEachOf, RECURSIVE } from "../core/command.ts";
import { EXIT_OK, sayNames } from "../core/console.ts";
import { expand, statusOf } from "../core/paths.ts";

const getfacl: Command = {
  usage: "<path>",
  summary: "Displays the access control lists (ACLs) for a path.",
  flags: [],
  argumentsMin: 1,
  argumentsMax: 1,
  async run(session, given) {
    await forEachOf(await expand(session, given.positional[0] ?? ""), async (target) => {
      const status = await statusOf(target);
      const { path, owner, group } = status;
      const head = [`# file: ${path}`, `# owner: ${owner}`, `# group: ${group}`];
      const entries = allAclEntries(status).map(aclEntryText);
      for (const line of [...head, ...entries]) await sayNames(session.console, line);
    });
    return EXIT_OK;
  },
};

const ACTIONS = {
  set: "REPLACE",
  m: "MODIFY",
  x: "REMOVE",
  b: "REMOVE_ALL",
  k: "REMOVE_DEFAULT",
} as const;
const FLAGS = Object.keys(ACTIONS) as (keyof typeof ACTIONS)[]; // own keys

function changeOf(given: ParsedArguments): AclChange {
  const [flag, ...more] = FLAGS.filter((name) => given.has(name));
  if (flag === undefined || more.length > 0)
    throw new UsageError("Give one of --set, -m, -x, -b and -k");
  const text = flag === "b" || flag === "k" ? undefined : given.value(flag);
  const options = { hasBits: flag !== "x", isDefault: given.has("d") };
  return {
    action: ACTIONS[flag],
    entries: text === undefined ? [] : parseAclEntries(text, options),
    isRecursive: given.has("R"),
  };
}

const setfacl: Command = {
  usage: "[-d] [-R] [--set | -m | -x <acl_entries> <path>] | [-b | -k <path>]",
  summary: "Sets the access control list (ACL) for a path.",
  flags: [
    RECURSIVE,
    { names: ["d"], help: "the entries are defaults for new files in the directory" },
    { names: ["set"], value: "acl_entries", help: "replace the list by these" },
    { names: ["m"], value: "acl_entries", help: "add these entries, or change them" },
    { names: ["x"], value: "acl_entries", help: "remove these, named without permissions" },
    { names: ["b"], help: "remove all that the mode does not say" },
    { names: ["k"], help: "remove the default list" },
  ],
  argumentsMin: 1,
  argumentsMax: 1,
  async run(session, given) {
    const change = changeOf(given);
    const { signal } = session.console;
    await forEachOf(await expand(session, given.positional[0] ?? ""), (target) =>
      target.files.setAcl(target.path, change, { signal }),
    );
    return EXIT_OK;
  },
};

export const COMMANDS: CommandTable = { getfacl, setfacl };
