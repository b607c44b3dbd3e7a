/**
 * `report changes`, `fsadmin retryChanges` and `dropChanges`: changes that under stores have not
 * made.
 * @module
 */
import type {
  GetStoreChangesResponse,
  StoreChange,
} from "../../../network/proto/gen/rockpool_internal.ts";
import { type ParsedArguments, UsageError } from "../core/arguments.ts";
import type { Command, CommandTable } from "../core/command.ts";
import { EXIT_FAILED, EXIT_OK, say, sayError } from "../core/console.ts";
import type { Session } from "../core/session.ts";
import { drain } from "./drain.ts";

const SEE = "(see fsadmin report changes)";

/** Lines for the summary; empty when under stores have everything. */
export function unfinishedSummary({ changes, files }: GetStoreChangesResponse): readonly string[] {
  const refused = changes.filter(({ isRefused }) => isRefused).length;
  const waiting = changes.length - refused;
  return [
    ...(changes.length === 0
      ? []
      : [
          `    Changes Not Done In Under Stores: ${refused} refused, ${waiting} tried again ${SEE}`,
        ]),
    ...(files.length === 0
      ? []
      : [`    Files Not Persisted After A Failure: ${files.length} ${SEE}`]),
  ];
}

function standingOf({ isRefused, isTakenBack }: StoreChange): string {
  if (!isRefused) return "tried again";
  return isTakenBack ? "refused, undone" : "refused";
}

export function unfinishedLines(found: GetStoreChangesResponse): readonly string[] {
  const { changes, files, pendingCount = 0 } = found;
  const underWay = Math.max(0, pendingCount - changes.filter(({ isRefused }) => !isRefused).length);
  if (changes.length + files.length + underWay === 0)
    return ["Under stores have done all changes."];
  return [
    ...changes.flatMap((change) => [
      `${change.id}  ${standingOf(change)}: ${change.what}`,
      `    ${change.reason}`,
    ]),
    ...(underWay === 0 ? [] : [`Changes under way: ${underWay}`]),
    ...(files.length === 0
      ? []
      : [
          "Files that are only in the cache, since they could not be persisted. Give the user that runs Rockpool",
          "the missing right in the under store, or remove what else stands in the way. They are tried again,",
          "at once by `fsadmin retryChanges --all`:",
        ]),
    ...files.flatMap(({ path, reason }) => [path, `    ${reason}`]),
  ];
}

/** Changes that wait behind others have not failed yet, so `--all` does not name them. */
export function notDroppedLines({ pendingCount = 0 }: GetStoreChangesResponse): readonly string[] {
  if (pendingCount === 0) return [];
  return [
    `Changes still under way: ${pendingCount}. Stores will make them if they can. Run this command again to give up those that fail`,
  ];
}

type Chosen = { readonly ids: readonly number[]; readonly fileCount: number };

async function chosenBy(session: Session, given: ParsedArguments): Promise<Chosen> {
  const { positional } = given;
  if (given.has("all")) {
    if (positional.length > 0) throw new UsageError("Give either ids or --all");
    const { changes, files } = await (await session.files()).admin.unfinishedInStores();
    return { ids: changes.map(({ id }) => id), fileCount: files.length };
  }
  if (positional.length === 0)
    throw new UsageError("Give ids from `fsadmin report changes`, or --all");
  const ids = positional.map((text) => {
    if (!/^\d{1,15}$/.test(text)) throw new UsageError(`${text} is no id of a change`);
    return Number(text);
  });
  return { ids, fileCount: 0 };
}

function settling(isRetried: boolean, words: Pick<Command, "summary"> & { left: string }): Command {
  return {
    usage: "<id>...|--all",
    summary: words.summary,
    flags: [{ names: ["all"], help: "all that `fsadmin report changes` lists" }],
    argumentsMin: 0,
    argumentsMax: Infinity,
    async run(session, given) {
      const { ids, fileCount } = await chosenBy(session, given);
      const { admin } = await session.files();
      const left = await admin.settleStoreChanges(ids, isRetried);
      await say(
        session.console,
        `${isRetried ? "Asked the under stores again for" : "Gave up"} ${ids.length - left.length} of ${ids.length} changes`,
      );
      if (isRetried && fileCount > 0)
        await say(session.console, `Persists ${fileCount} files that failed before`);
      if (!isRetried && given.has("all"))
        for (const line of notDroppedLines(await admin.unfinishedInStores()))
          await say(session.console, line);
      for (const id of left) sayError(session.console, `${id}: ${words.left}`);
      return left.length === 0 ? EXIT_OK : EXIT_FAILED;
    },
  };
}

export const COMMANDS: CommandTable = {
  drain,
  retryChanges: settling(true, {
    summary: "Retries changes that under stores refused or have not made yet.",
    left:
      "it was taken back, or is done, or would now remove or move files that have come there since; " +
      "look at the path with `fs ls -f -R`, then repeat the command if it is still wanted",
  }),
  dropChanges: settling(false, {
    summary: "Drops changes that under stores refused or have not made yet.",
    left:
      "the change no longer exists, or its under store has yet to show how far it got; " +
      "see `fsadmin report changes`. A second drop releases a rename even if its files are split " +
      "between both names: then sync their directories with `fs ls -f -R`",
  }),
};
