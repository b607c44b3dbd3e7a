/**
 * Paths with wildcards: `*` stands for any characters within one component, `\*` for itself.
 * @module
 */

import { isRockpoolError, RockpoolError } from "../../../base/common/errors.ts";
import { orNull } from "../../../base/common/or_null.ts";
import { parsePath } from "../../../base/common/path.ts";
import {
  namesOmissions,
  parseSkipped,
  SKIPPED_ATTRIBUTE,
} from "../../../base/common/skipped_entries.ts";
import { visible } from "../../../base/common/visible.ts";
import type { FileStatus } from "../../../client/file_status.ts";
import type { CallOptions, FileSystem, LoadMetadata } from "../../../client/file_system.ts";
import type { Session } from "./session.ts";
import { noteWildcardGap, requireNoWildcardGaps } from "./wildcard_gaps.ts";

/** A path that an argument refers to, and the client for its cluster. */
export type Target = { readonly files: FileSystem; readonly path: string };

type LookOptions = CallOptions & { readonly loadMetadata: LoadMetadata };

/** A star without a backslash before it. */
const WILDCARD = /(?<!\\)\*/;
/** Number of directories that are listed at the same time. */
const LISTS_AT_ONCE = 16;

export function hasWildcard(text: string): boolean {
  return WILDCARD.test(text);
}

/** Replaces each escaped star by a plain one. */
export function literal(text: string): string {
  return text.replaceAll("\\*", "*");
}

/**
 * Returns a function that matches names with a component of a path. Each part is searched only
 * once, so that no pattern is slow.
 */
export function matcher(pattern: string): (name: string) => boolean {
  const parts = pattern.split(new RegExp(WILDCARD, "g")).map(literal);
  const [first = "", ...rest] = parts;
  const last = rest.pop();
  return (name) => {
    if (last === undefined) return name === first;
    if (!name.startsWith(first) || name.length < first.length + last.length) return false;
    if (!name.endsWith(last)) return false;
    let at = first.length;
    for (const part of rest) {
      const found = name.indexOf(part, at);
      if (found < 0 || found + part.length > name.length - last.length) return false;
      at = found + part.length;
    }
    return true;
  };
}

export function missing(path: string): RockpoolError {
  return new RockpoolError("NOT_FOUND", `Path "${visible(path)}" does not exist.`);
}

/** Matching names in a directory; none when it does not exist. */
async function matches(
  files: FileSystem,
  directory: string,
  pattern: string,
  options: LookOptions,
  session: Session,
): Promise<string[]> {
  const fits = matcher(pattern);
  const found: string[] = [];
  try {
    const status = await files.getStatus(directory, options);
    if (!status.isDirectory) return [];
    for await (const child of files.listStatus(directory, options))
      if (fits(child.name)) found.push(child.path);
  } catch (error) {
    if (namesOmissions(error)) {
      const { xattr } = await files.getStatus(directory, options);
      const { count, names } = parseSkipped(xattr.get(SKIPPED_ATTRIBUTE));
      if (count > names.length || names.some(fits)) noteWildcardGap(session, error);
    } else if (!isRockpoolError(error, "NOT_FOUND")) throw error;
  }
  return found.sort();
}

async function matchesIn(
  files: FileSystem,
  directories: readonly string[],
  pattern: string,
  options: LookOptions,
  session: Session,
): Promise<string[]> {
  const found: string[] = [];
  for (let at = 0; at < directories.length; at += LISTS_AT_ONCE) {
    const some = directories.slice(at, at + LISTS_AT_ONCE);
    const lists = some.map((directory) => matches(files, directory, pattern, options, session));
    for (const path of (await Promise.all(lists)).flat()) found.push(path);
  }
  return found;
}

/**
 * Expands the wildcards of an argument; without wildcards, returns its path.
 * @param loadMetadata ALWAYS also finds the names that are new in the under store
 * @throws RockpoolError NOT_FOUND when a wildcard matches nothing
 */
export async function expand(
  session: Session,
  argument: string,
  loadMetadata: LoadMetadata = "ONCE",
): Promise<readonly Target[]> {
  const { files, path } = await session.open(argument);
  const options = { signal: session.console.signal, loadMetadata };
  if (!hasWildcard(path)) return [{ files, path: parsePath(literal(path)) }];
  let found = ["/"];
  const components = path.split("/").filter((name) => name !== "");
  for (const component of components) {
    const name = literal(component);
    const below = (parent: string) => (parent === "/" ? `/${name}` : `${parent}/${name}`);
    if (!hasWildcard(component)) found = found.map(below);
    else found = await matchesIn(files, found, component, options, session);
  }
  // A component without wildcards, after one with them, may not exist in every match.
  if (!hasWildcard(components.at(-1) ?? "")) found = await existing(files, found, options);
  if (found.length > 0) return found.map((one) => ({ files, path: one }));
  requireNoWildcardGaps(session);
  throw missing(path);
}

async function exists(files: FileSystem, path: string, options: LookOptions): Promise<boolean> {
  if (options.loadMetadata !== "ALWAYS") return files.exists(path, options);
  return (await orNull(files.getStatus(path, options))) !== null;
}

async function existing(
  files: FileSystem,
  paths: readonly string[],
  options: LookOptions,
): Promise<string[]> {
  const found: string[] = [];
  for (const path of paths) if (await exists(files, path, options)) found.push(path);
  return found;
}

/** Expands several arguments. */
export async function expandAll(
  session: Session,
  given: readonly string[],
  loadMetadata: LoadMetadata = "ONCE",
): Promise<readonly Target[]> {
  const found: (readonly Target[])[] = [];
  for (const argument of given) found.push(await expand(session, argument, loadMetadata));
  return found.flat();
}

/**
 * As {@link expandAll}, for commands that remove. As in a shell, a pattern that ends in `/` or `/.`
 * matches only directories.
 */
export async function expandToRemove(
  session: Session,
  given: readonly string[],
): Promise<readonly Target[]> {
  const found: Target[] = [];
  for (const argument of given) {
    const isOfDirectories = hasWildcard(argument) && /\/\.?$/.test(argument);
    const countBefore = found.length;
    for (const target of await expand(session, argument))
      if (!isOfDirectories || (await statusOf(target)).isDirectory) found.push(target);
    if (found.length === countBefore) throw missing(argument);
  }
  return found;
}

/** The status of a path; with Alluxio's message when it does not exist. */
export async function statusOf(
  target: Target,
  loadMetadata: LoadMetadata = "ONCE",
): Promise<FileStatus> {
  try {
    return await target.files.getStatus(target.path, { loadMetadata });
  } catch (error) {
    if (isRockpoolError(error, "NOT_FOUND")) throw missing(target.path);
    throw error;
  }
}

export async function fileStatusOf(target: Target): Promise<FileStatus> {
  const status = await statusOf(target);
  if (status.isDirectory)
    throw new RockpoolError("INVALID_ARGUMENT", `Path "${visible(target.path)}" must be a file.`);
  return status;
}
