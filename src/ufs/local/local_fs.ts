/**
 * The calls of `node:fs/promises` for paths of a store, whose names may be escaped.
 * @module
 */
import fs from "node:fs/promises";
import { escaped, hasEscapes, unescaped } from "./escaped_names.ts";

export type { FileHandle } from "node:fs/promises";

type Calls = typeof fs;
type Name = {
  [Key in keyof Calls]: Calls[Key] extends (...given: never[]) => unknown ? Key : never;
}[keyof Calls];

const onDisk = (path: unknown) =>
  typeof path === "string" && hasEscapes(path) ? unescaped(path) : path;

/** @param pathCount how many of its first arguments are paths */
function withEscapes<Key extends Name>(name: Key, pathCount = 1): Calls[Key] {
  const call = (...given: unknown[]) =>
    Reflect.apply(
      fs[name],
      undefined,
      given.map((one, at) => (at < pathCount ? onDisk(one) : one)),
    );
  return call as Calls[Key]; // each takes a path as bytes, too
}

export const chmod = withEscapes("chmod");
export const chown = withEscapes("chown");
export const link = withEscapes("link", 2);
export const lstat = withEscapes("lstat");
export const mkdir = withEscapes("mkdir");
export const open = withEscapes("open");
export const opendir = withEscapes("opendir");
export const readdir = withEscapes("readdir");
export const readlink = withEscapes("readlink");
export const rename = withEscapes("rename", 2);
export const rm = withEscapes("rm");
export const rmdir = withEscapes("rmdir");
export const stat = withEscapes("stat");
export const statfs = withEscapes("statfs");
export const unlink = withEscapes("unlink");

const resolve = withEscapes("realpath");

export async function realpath(path: string): Promise<string> {
  return escaped(await resolve(path, "buffer"));
}

/** Closes the folder when the loop over its names ends. */
export async function openNames(folder: string, bufferSize: number) {
  // Node's types lack this encoding here.
  const entries = await opendir(folder, { bufferSize, encoding: "buffer" as BufferEncoding });
  return (async function* () {
    for await (const { name } of entries) yield escaped(name as unknown as Buffer);
  })();
}
