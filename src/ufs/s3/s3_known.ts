/**
 * Compares the objects below a key of S3 with what the namespace knows, and removes only what is
 * known. known_tree.ts explains why.
 *
 * One flat listing covers the whole tree, a page of keys at a time.
 * @module
 */

import { isDisposable, type KnownDirectory } from "../under_file_system.ts";
import { type DeleteCondition, type FoundFile, mayDelete } from "../version.ts";
import { isEmrMarker } from "./s3_children.ts";
import type { ObjectBucket } from "./s3_client.ts";
import { folderOf } from "./s3_keys.ts";
import type { ListedKey, S3ListedObject } from "./s3_listing.ts";
import type { S3Remover } from "./s3_remover.ts";
import type { S3Object } from "./s3_types.ts";

/** Listings do not tell the etags that an object had before it was moved. */
export function fileOf(object: S3ListedObject & Partial<Pick<S3Object, "formerEtags">>): FoundFile {
  const { etag, formerEtags = [], lengthBytes, lastModifiedMs } = object;
  return { fingerprint: etag, formerFingerprints: formerEtags, lengthBytes, lastModifiedMs };
}

/** "directory": the empty object that stands for a directory. Null: not known. */
type Kind = "file" | "directory" | "temporary" | null;

/** The directory that holds a path, and the path's name in it; null when it is not known. */
function placeOf(path: string, known: KnownDirectory): [KnownDirectory, string] | null {
  const names = path.split("/");
  const last = names.pop() ?? "";
  let at: KnownDirectory = known;
  for (const name of names) {
    const next = at.child(name);
    if (next === null || next === "file") return null;
    at = next;
  }
  return [at, last];
}

function kindOf(object: ListedKey, prefix: string, known: KnownDirectory): Kind {
  const path = object.key.slice(prefix.length);
  if (isDisposable(path.slice(path.lastIndexOf("/") + 1))) return "temporary";
  const [directory, name] = placeOf(path, known) ?? [null, ""];
  if (directory === null) return null;
  const child = name === "" ? directory : directory.child(name);
  if (child === "file") return "file";
  const isMarker = child === null ? isEmrMarker(name, object) : object.lengthBytes === 0;
  return isMarker ? "directory" : null;
}

/** The object, if it meets the condition; otherwise null. */
async function deletable(
  bucket: ObjectBucket,
  object: ListedKey,
  condition: DeleteCondition = {},
): Promise<ListedKey | null> {
  if (mayDelete(condition, fileOf(object))) return object;
  const found = await bucket.head(object.key);
  return found !== null && mayDelete(condition, fileOf(found))
    ? { ...found, key: object.key }
    : null;
}

/** @param prefix ends in "/" @returns an unknown key; null when all are known */
export async function findUnknownBelow(
  bucket: ObjectBucket,
  prefix: string,
  known: KnownDirectory,
): Promise<string | null> {
  for await (const { objects } of bucket.list(prefix, { isFlat: true }))
    for (const object of objects) if (kindOf(object, prefix, known) === null) return object.key;
  return null;
}

/**
 * Removes all known objects below `prefix`. @returns an unknown key, which stays; null when there
 * was none
 */
export async function removeKnownBelow(
  { bucket, remover }: { readonly bucket: ObjectBucket; readonly remover: S3Remover },
  prefix: string,
  known: KnownDirectory,
): Promise<string | null> {
  let unknown: string | null = null;
  /** Directories that must stay, because they contain something unknown. */
  const kept = new Set<string>();
  const keep = (key: string) => {
    unknown ??= key;
    // Stops at a directory that is in the set: its parents are in it, too.
    for (let at = folderOf(key); !kept.has(at) && at.length >= prefix.length; at = folderOf(at))
      kept.add(at);
  };
  const last: string[] = [];
  for await (const { objects } of bucket.list(prefix, { isFlat: true })) {
    const files: ListedKey[] = [];
    for (const object of objects) {
      const { key } = object;
      const kind = kindOf(object, prefix, known);
      if (kind === null) keep(key);
      else if (kind === "temporary" || key.endsWith("/")) last.push(key);
      // Others may write a file to the name of such a marker, so only its listed version goes.
      else if (kind === "directory") files.push(object);
      else {
        const [{ conditionOf }, name] = placeOf(key.slice(prefix.length), known) ?? [known, ""];
        const file = await deletable(bucket, object, conditionOf?.(name));
        if (file === null) keep(key);
        else files.push(file);
      }
    }
    // Others have written these since they were listed.
    for (const key of await remover.removeVersions(files, known.confirm)) keep(key);
  }
  // Deepest first: some stores keep real directories.
  const rest = last.filter((key) => !kept.has(key.endsWith("/") ? key : folderOf(key)));
  await remover.removeKeys(rest.reverse(), known.confirm);
  return unknown;
}
