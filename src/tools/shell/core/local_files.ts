/**
 * Reads and writes local files for commands, and expands wildcards in local paths.
 * @module
 */
import { isUtf8 } from "node:buffer";
import { spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { createReadStream, createWriteStream, type Stats } from "node:fs";
import {
  access,
  chmod,
  chown,
  constants,
  lstat,
  readdir,
  realpath,
  rm,
  stat,
} from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { Readable, type Writable } from "node:stream";
import { codeOf, RockpoolError } from "../../../base/common/errors.ts";
import { visible } from "../../../base/common/visible.ts";
import { closed } from "../../../client/write/closed.ts";
import { descriptorBehind, descriptorOf, refuseUnopened } from "./descriptors.ts";
import { MadeFiles } from "./made_files.ts";
import { hasWildcard, literal, matcher } from "./paths.ts";
import { refuseLinkToClosed } from "./standard_input.ts";

const BUFFER_BYTES = 1024 * 1024;
const SAME_OWNER = -1;

/** Null when the file does not exist. */
async function found(look: Promise<Stats>): Promise<Stats | null> {
  try {
    return await look;
  } catch (error) {
    const code = codeOf(error);
    if (code === "ENOENT" || code === "ENOTDIR") return null;
    throw error;
  }
}

/** The absolute path. As for the system, ".." after a link leads to the parent of its target. */
export async function resolveLocal(cwd: string, argument: string): Promise<string> {
  let path = resolve(cwd, argument.startsWith("/") ? "/" : ".");
  for (const name of argument.split("/")) {
    if (name === ".." && (await found(stat(path))) !== null) path = await realpath(path);
    path = resolve(path, name);
  }
  return path;
}

export function notUtf8(path: string): RockpoolError {
  return new RockpoolError(
    "INVALID_ARGUMENT",
    `The name of file://${visible(path)} is not UTF-8`,
    "Rename it, for example with convmv",
  );
}

/**
 * Names in a folder that match the pattern.
 * @param isLast false: only names of directories are used
 * @throws RockpoolError INVALID_ARGUMENT for a match that is not UTF-8, which no text can name
 */
async function namesIn(
  folder: string,
  pattern: string,
  isLast: boolean,
): Promise<readonly string[]> {
  if ((await found(stat(folder)))?.isDirectory() !== true) return [];
  const fits = matcher(pattern);
  const names = (await readdir(folder, "buffer")).filter((name) => fits(name.toString()));
  for (const name of names.filter((one) => !isUtf8(one))) {
    const path = Buffer.concat([Buffer.from(join(folder, "/")), name]);
    if (isLast || (await found(stat(path)))?.isDirectory() === true) throw notUtf8(path.toString());
  }
  return names.map((name) => name.toString()).sort();
}

/**
 * Expands the wildcards of an argument. A file with exactly this name has priority. Without
 * wildcards, the result is the path, even if it does not exist.
 */
export async function expandLocal(cwd: string, argument: string): Promise<readonly string[]> {
  const path = await resolveLocal(cwd, argument);
  const asGiven = argument.startsWith("/") ? argument : `${cwd}/${argument}`;
  if (!hasWildcard(argument) || (await found(lstat(asGiven))) !== null) return [path];
  let paths = [resolve(cwd, argument.startsWith("/") ? "/" : ".")];
  const components = argument.split("/").filter((name) => name !== "");
  for (const [at, component] of components.entries()) {
    const below: string[] = [];
    for (const folder of paths) {
      const names = hasWildcard(component)
        ? await namesIn(folder, component, at === components.length - 1)
        : [literal(component)];
      for (const name of names) below.push(await resolveLocal(folder, name));
    }
    paths = below;
  }
  const there: string[] = [];
  for (const one of paths) if ((await found(lstat(one))) !== null) there.push(one);
  return there;
}

/**
 * The content of a pipe or device, which another process reads. A process that waits for a pipe
 * without a writer cannot exit, and Ctrl-C must end this one.
 */
export function readLocalStream(path: string, signal: AbortSignal): Readable {
  // "<(command)" of a shell: only this process has the pipe, and its writer exists already.
  if (descriptorOf(path) !== null) return createReadStream(path);
  return Readable.from(bytesOf(path, signal), { objectMode: false });
}

async function* bytesOf(path: string, signal: AbortSignal): AsyncGenerator<Uint8Array> {
  refuseLinkToClosed(path);
  const reader = spawn("cat", [path], { signal, stdio: ["inherit", "pipe", "pipe"] });
  const closed = once(reader, "close");
  closed.catch(() => undefined); // awaited below
  let said = "";
  reader.stderr.on("data", (text: Buffer) => {
    said += text.toString();
  });
  for await (const chunk of reader.stdout) yield chunk;
  const [code] = await closed;
  if (code !== 0)
    throw new RockpoolError("FAILED_PRECONDITION", `Cannot read file://${visible(path)}: ${said}`);
}

/**
 * Writes a local file. `fill` writes to a stream, and the file appears when it has finished, with
 * owner and mode of the file that it replaces. Links are followed. A pipe, a device and an open
 * file of a process get the data directly.
 * @param mode the exact mode, or the bits that a new file may have as far as the umask allows
 * @param made the files of the same command, which are not replaced
 */
export async function writeLocal(
  path: string,
  mode: number | { readonly limit: number },
  fill: (sink: Writable) => Promise<void>,
  made = new MadeFiles(),
): Promise<void> {
  refuseUnopened(path, ">");
  const replaced = await found(stat(path));
  const fd = replaced?.isFile() === true ? await descriptorBehind(path) : null;
  // Replaced or cut, the file would lose what other writers of the descriptor have written.
  if (fd === "foreign") return fill(createWriteStream(path, { flags: "a" }));
  if (fd !== null) return fill(createWriteStream(path, { fd, autoClose: false }));
  if (replaced !== null && !replaced.isFile()) return fill(createWriteStream(path));
  if (replaced === null && (await found(lstat(path))) !== null)
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `file://${visible(path)} is a link to something that does not exist`,
      "Remove the link, or name another path",
    );
  const target = replaced === null ? path : await realpath(path);
  if (replaced !== null) await access(target, constants.W_OK); // a rename would not ask
  const temporary = join(dirname(target), `.${randomUUID()}.copy`);
  const wanted = typeof mode === "number" || replaced === null ? mode : replaced.mode & 0o7777;
  const sink = createWriteStream(temporary, {
    flags: "wx",
    highWaterMark: BUFFER_BYTES,
    flush: replaced !== null, // a crash must not leave neither of them
    // Until it is complete, only the owner may read the file.
    mode: typeof wanted === "number" ? wanted & 0o700 : wanted.limit & 0o666,
  });
  try {
    await fill(sink);
    if (replaced !== null) await giveTo(temporary, replaced);
    if (typeof wanted === "number") await chmod(temporary, wanted);
    await made.name(temporary, target);
  } catch (error) {
    sink.destroy();
    await closed(sink); // it may be making the file only now
    await rm(temporary, { force: true });
    throw error;
  }
}

/** Only root can give a file to another owner, but each member can give it to a group. */
async function giveTo(path: string, { uid, gid }: Stats): Promise<void> {
  for (const owner of [uid, SAME_OWNER])
    try {
      return await chown(path, owner, gid);
    } catch (error) {
      if (codeOf(error) !== "EPERM") throw error;
    }
}
