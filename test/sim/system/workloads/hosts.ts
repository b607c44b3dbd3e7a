/**
 * The file calls of a job, through the library or through a mount.
 * @module
 */
import { constants } from "node:fs";
import { basename, dirname } from "node:path/posix";
import { orNull } from "../../../../src/base/common/or_null.ts";
import type { FileSystem } from "../../../../src/client/file_system.ts";
import { ABSENT, bytesOf, type Content, contentOf } from "../contract/content.ts";
import { ROOT } from "../contract/history.ts";
import { type Kernel, nullIfMissing } from "../front_ends/kernel.ts";
import { type Gateway, send } from "../front_ends/s3.ts";

const { O_CREAT, O_TRUNC, O_WRONLY } = constants;

export interface Reader {
  read(path: string): Promise<Content>;
  /** The names in a directory; none if it is missing. */
  list(path: string): Promise<readonly string[]>;
}

export interface Host extends Reader {
  /** As `mkdir -p`. */
  mkdir(path: string): Promise<unknown>;
  write(path: string, content: Content): Promise<unknown>;
  rename(path: string, to: string): Promise<unknown>;
  unlink(path: string): Promise<unknown>;
}

const orAbsent = (bytes: Uint8Array | null) => (bytes === null ? ABSENT : contentOf(bytes));

export function libraryHost(files: FileSystem): Host {
  async function list(path: string): Promise<string[]> {
    const names = [];
    for await (const { name } of files.listStatus(path)) names.push(name);
    return names;
  }
  return {
    read: (path) => orNull(files.readFile(path)).then(orAbsent),
    list: async (path) => (await orNull(list(path))) ?? [],
    mkdir: (path) => files.createDirectory(path, { allowExists: true }),
    write: (path, content) => files.writeFile(path, bytesOf(content), { isOverwrite: true }),
    rename: (path, to) => files.rename(path, to, { isOverwrite: true }),
    unlink: (path) => files.delete(path),
  };
}

export function mountHost(kernel: Kernel): Host {
  async function mkdir(path: string): Promise<void> {
    if (path === ROOT) return;
    await mkdir(dirname(path));
    await kernel.mkdir(path).catch((error: Error) => {
      if (error.message !== "EEXIST") throw error;
    });
  }
  return {
    read: (path) => kernel.readFile(path).catch(nullIfMissing).then(orAbsent),
    list: async (path) => (await kernel.list(path).catch(nullIfMissing)) ?? [],
    mkdir,
    write: (path, content) =>
      kernel.using(path, O_WRONLY | O_CREAT | O_TRUNC, (file) =>
        kernel.write(file, bytesOf(content), 0),
      ),
    rename: (path, to) => kernel.rename(path, to),
    unlink: (path) => kernel.unlink(path),
  };
}

export function s3Reader(gateway: Gateway): Reader {
  return {
    read: (path) =>
      send(gateway, `GET ${path}`).then(
        ({ body }) => contentOf(body),
        (error: Error) => (error.message.startsWith("404") ? ABSENT : Promise.reject(error)),
      ),
    async list(path) {
      const { body } = await send(gateway, `GET ${ROOT}/?prefix=${path.slice(ROOT.length + 1)}/`);
      const keys = body.toString().matchAll(/<Key>([^<]*[^/<])<\/Key>/g);
      return Array.from(keys, ([, key = ""]) => basename(key));
    },
  };
}
