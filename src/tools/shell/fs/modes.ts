/**
 * Parses modes of `fs chmod`. Pure.
 * @module
 */

import { type AclEntry, GROUP_BITS, modeEntries, modeWithMask } from "../../../base/common/acl.ts";
import { RockpoolError } from "../../../base/common/errors.ts";
import { visible } from "../../../base/common/visible.ts";
import type { FileStatus } from "../../../client/file_status.ts";

export type ModeChange = {
  /** Null when the new mode depends on the old one. */
  readonly mode: number | null;
  readonly after: (before: number, isDirectory: boolean) => number;
};

/** Position of the three bits of each letter. */
const SHIFTS = { u: 6, g: 3, o: 0 } as const;
const CLAUSE = /^([ugoa]*)([=+-])([rwxX]*)$/;

type Clause = { readonly who: string; readonly how: string; readonly what: string };

function clauseOf(text: string): Clause | null {
  const match = CLAUSE.exec(text);
  if (match === null) return null;
  const [, who = "", how = "", what = ""] = match;
  return { who: who === "" || who.includes("a") ? "ugo" : who, how, what };
}

function applied(before: number, isDirectory: boolean, { who, how, what }: Clause): number {
  // X: execute only for directories, and files that already have an execute bit.
  const mayRun =
    what.includes("x") || (what.includes("X") && (isDirectory || (before & 0o111) > 0));
  const bits = (what.includes("r") ? 4 : 0) | (what.includes("w") ? 2 : 0) | (mayRun ? 1 : 0);
  let mode = before;
  for (const letter of ["u", "g", "o"] as const) {
    if (!who.includes(letter)) continue;
    const shift = SHIFTS[letter];
    if (how === "=") mode &= ~(7 << shift);
    mode = how === "-" ? mode & ~(bits << shift) : mode | (bits << shift);
  }
  return mode;
}

/**
 * "640", "0640", "u=rw,g=r,o=", "u+x", "go-w". As in Alluxio, if all clauses have "=", users who
 * are not mentioned get no permissions. Alluxio refuses empty clauses: without a clause for the
 * owner, as in "go=", these leave the other bits alone.
 * @throws RockpoolError INVALID_ARGUMENT
 */
export function parseMode(text: string): ModeChange {
  if (/^0*[0-7]{1,4}$/.test(text)) {
    const mode = Number.parseInt(text, 8) & 0o777;
    return { mode, after: () => mode };
  }
  const clauses: Clause[] = [];
  for (const part of text.split(",")) {
    const clause = clauseOf(part);
    if (clause === null)
      throw new RockpoolError(
        "INVALID_ARGUMENT",
        `Invalid mode ${visible(text)}`,
        "Write it like 640, u=rw,g=r,o= or u+x",
      );
    clauses.push(clause);
  }
  const after = (before: number, isDirectory: boolean) =>
    clauses.reduce((mode, clause) => applied(mode, isDirectory, clause), before);
  const isWhole =
    clauses.every(({ how, what }) => how === "=" && !what.includes("X")) &&
    (clauses.every(({ what }) => what !== "") || clauses.some(({ who }) => who.includes("u")));
  return isWhole ? { mode: after(0, false), after: () => after(0, false) } : { mode: null, after };
}

/**
 * Applies a change to the old mode. Setting the new mode would replace a mask by the group's bits,
 * so both are changed by entries, each from its own old bits.
 * @returns `entries` is null without a mask
 */
export function permissionsAfter(
  status: Pick<FileStatus, "mode" | "acl" | "isDirectory">,
  { after }: ModeChange,
): { readonly mode: number; readonly entries: readonly AclEntry[] | null } {
  const plain = after(status.mode, status.isDirectory);
  const before = modeWithMask(status);
  if (before === null) return { mode: plain, entries: null };
  const masked = after(before, status.isDirectory);
  const mode = (masked & ~GROUP_BITS) | (plain & GROUP_BITS);
  const mask: AclEntry = { type: "MASK", subject: "", bits: (masked >> 3) & 7, isDefault: false };
  return { mode, entries: [...modeEntries(mode, false), mask] };
}
