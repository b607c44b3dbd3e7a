/**
 * The tests of the last release use internals of src/, some of which have changed since. This
 * adapts them. Add a row when you move or rename something that they use, and empty the list at a
 * release.
 */

/** Replacements, oldest first. */
const MOVES = [
  // Intents of old feature levels are translated before they are executed.
  [
    /^import \{ execute \} from "([./]+\/src\/master)\/leader\/store_ops\/store_calls\.ts";$/gm,
    `import { execute, olderAt } from "$1/leader/store_ops/store_calls.ts";
import { MIGRATION } from "$1/migration/migration.ts";`,
  ],
  [
    "execute(attempt, { id: 1, action },",
    "execute(attempt, { action: await MIGRATION.currentAction(view, { id: 1, action }, (at) => olderAt(attempt, at)) },",
  ],
  // A file that is published must have `xattr`, as every inode has.
  ["...ours, replaces: [old] }", "...ours, replaces: [old], xattr: {} }"],
  [
    '{ isVersionOf } from "../../src/master/leader/store_ops/known_version.ts"',
    '{ isVersionOf } from "../../src/ufs/version.ts"',
  ],
  // No lease covers a new version before somebody has read it.
  [
    "return (await find(9))?.status.lengthBytes === 1;",
    'return ((await find(9))?.status ?? (await files.getStatus(path + "/9"))).lengthBytes === 1;',
  ],
  ['import fc from "fast-check";', 'import * as fc from "fast-check";'],
];

export const followMoves = (source) =>
  MOVES.reduce((text, [from, to]) => text.replaceAll(from, to), source);
