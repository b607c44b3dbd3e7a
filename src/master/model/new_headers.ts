/**
 * The headers that a file brings to its bucket. Pure.
 * @module
 */
import {
  CONTENT_HEADERS,
  DEFAULT_TYPE,
  encodingIn,
  forNewContent,
  META,
  type NewHeaders,
  NO_HEADERS,
  TAGGING,
  taggingOf,
} from "../../base/common/object_headers.ts";
import type { FileInfo } from "./api.ts";
import { fieldsOf, OBJECT } from "./edits/content_attributes.ts";
import { revisionOf, storedRevisionOf } from "./edits/revisions.ts";
import type { Inode } from "./inode.ts";

/** An empty extended attribute: the file is a rewrite, not another one that has taken its name. */
export const REWRITTEN = "rockpool.rewritten";

/** Any client can set the attribute, also to text that has no encoding. */
function textsIn(value: unknown): [string, string][] {
  const isText = (one: unknown) => typeof one === "string" && !/\p{Surrogate}/u.test(one);
  return Object.entries<string>(Object(value)).filter((pair) => pair.every(isText));
}

/** Undefined for a file that brings none. */
export function newHeadersOf(file: Inode | null): NewHeaders | undefined {
  if (file?.kind !== "file") return undefined;
  // An open file does not know yet what it will replace.
  const mayReplace = file.replaces.length > 0 || !file.isCompleted;
  const [revision, storedRevision] = [revisionOf(file), storedRevisionOf(file)];
  return newHeadersBy({ xattr: file.xattr, revision, storedRevision }, mayReplace);
}

export function newHeadersBy(
  { xattr, revision, storedRevision }: Pick<FileInfo, "xattr" | "revision" | "storedRevision">,
  mayReplace = true,
): NewHeaders | undefined {
  const isChanged = revision > 0 || REWRITTEN in xattr;
  const fields = new Map(fieldsOf(xattr[OBJECT]));
  const inherits = isChanged && mayReplace;
  // An edit of a version that the store has never had leaves none of the stored bytes either.
  const encoding = encodingIn(xattr);
  const change = { isRewrite: storedRevision === null, ...(encoding && { encoding }) };
  if (fields.size === 0) return inherits ? { own: NO_HEADERS, inherits, ...change } : undefined;
  const own = new Map([
    ["content-type", DEFAULT_TYPE],
    ...textsIn(fields.get("headers")).filter(([name]) => CONTENT_HEADERS.includes(name)),
    ...textsIn(fields.get("meta")).map(([name, value]) => [META + name, value] as const),
  ]);
  const tags = textsIn(fields.get("tags"));
  if (tags.length > 0) own.set(TAGGING, taggingOf(tags));
  return { own: isChanged ? forNewContent(own) : own, inherits };
}
