/**
 * The rights that an open needs.
 * @module
 */
import type { FileStatus } from "../client/file_status.ts";

/** The user of an open, the rights that it needs, and whether it empties the file. */
export type Access = { readonly user: string; readonly bits: number; readonly truncates: boolean };

export const READ = 4;
export const WRITE = 2;
export const SEARCH = 1;

/** Whether the mode alone gives a user these rights, whatever groups the user is in. */
export function isAllowedByMode(
  { owner, mode, acl }: FileStatus,
  user: string,
  bits: number,
): boolean {
  const has = (shift: number) => ((mode >> shift) & bits) === bits;
  return user === owner ? has(6) : acl.length === 0 && has(3) && has(0);
}
