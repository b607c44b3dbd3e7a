/**
 * Operations through the mount, as the FUSE requests of a kernel that caches nothing.
 * @module
 */
import { constants } from "node:fs";
import { basename, dirname } from "node:path/posix";
import { setTimeout as sleep } from "node:timers/promises";
import { getSystemErrorName } from "node:util";
import type { FileSystem } from "../../../../src/client/file_system.ts";
import { UserClients } from "../../../../src/client/user_clients.ts";
import { Semaphore } from "../../../../src/common/semaphore.ts";
import { Spool } from "../../../../src/fuse/files/scratch.ts";
import { Accounts } from "../../../../src/fuse/host/accounts.ts";
import type { Operation as Request } from "../../../../src/fuse/kernel/request.ts";
import { MountedFiles } from "../../../../src/fuse/mounted_files.ts";
import {
  ABSENT,
  bytesOf,
  type Content,
  contentOf,
  EMPTY,
  INCOMPLETE,
  type Operation,
  type Write,
} from "../contract/history.ts";
import type { FrontEnd } from "./client.ts";

const { O_CREAT, O_EXCL, O_RDONLY, O_TRUNC, O_WRONLY } = constants;
const ROOT_NODE = 1;
const HEADER_BYTES = 16;
const ENTRY_BYTES = 128;
const DEFINITE = /ENOENT|EEXIST|EACCES|EPERM/;

class Errno extends Error {}

function nullIfMissing(error: Error): null {
  if (error.message !== "ENOENT") throw error;
  return null;
}

class Kernel {
  readonly #files: MountedFiles;
  #unique = 0;

  constructor(files: MountedFiles) {
    this.#files = files;
  }

  async #send(node: number, operation: Request): Promise<Buffer> {
    const request = { uid: 0, gid: 0, pid: process.pid, unique: ++this.#unique, node, operation };
    const answer = await this.#files.answer(request);
    const bytes = Buffer.concat(answer === null ? [] : [answer.header, ...(answer.pieces ?? [])]);
    const errno = bytes.readInt32LE(4);
    if (errno !== 0) throw new Errno(getSystemErrorName(errno));
    return bytes.subarray(HEADER_BYTES);
  }

  /** Sends a request whose answer begins with a node or a handle. */
  async #idOf(node: number, operation: Request): Promise<number> {
    return (await this.#send(node, operation)).readUInt32LE(0);
  }

  async #lookup(path: string): Promise<number> {
    if (path === "/") return ROOT_NODE;
    return this.#idOf(await this.#lookup(dirname(path)), { kind: "lookup", name: basename(path) });
  }

  async #directory(path: string): Promise<number> {
    const make = { kind: "makeDirectory", name: basename(path), mode: 0o755 } as const;
    return (
      (await this.#lookup(path).catch(nullIfMissing)) ??
      this.#idOf(await this.#lookup(dirname(path)), make)
    );
  }

  async read(path: string): Promise<Content[]> {
    const node = await this.#lookup(path).catch(nullIfMissing);
    if (node === null) return [ABSENT];
    const handle = await this.#idOf(node, { kind: "open", flags: O_RDONLY });
    try {
      const content = contentOf(
        await this.#send(node, { kind: "read", handle, offsetBytes: 0, lengthBytes: 4096 }),
      );
      return content === EMPTY ? [EMPTY, INCOMPLETE] : [content];
    } finally {
      await this.#send(node, { kind: "release", handle });
    }
  }

  async #openToWrite({ path, mode }: Write): Promise<[node: number, handle: number]> {
    const parent = await this.#directory(dirname(path));
    const node = await this.#lookup(path).catch(nullIfMissing);
    if (node !== null && mode === "create") throw new Errno("EEXIST");
    if (node !== null)
      return [node, await this.#idOf(node, { kind: "open", flags: O_WRONLY | O_TRUNC })];
    const flags = O_WRONLY | O_CREAT | (mode === "create" ? O_EXCL : O_TRUNC);
    const made = await this.#send(parent, {
      kind: "create",
      name: basename(path),
      mode: 0o644,
      flags,
    });
    return [made.readUInt32LE(0), made.readUInt32LE(ENTRY_BYTES)];
  }

  async #write(write: Write): Promise<void> {
    const [node, handle] = await this.#openToWrite(write);
    const bytes = bytesOf(write.content);
    const half = (offsetBytes: number) => {
      const data = bytes.subarray(offsetBytes, offsetBytes + bytes.length / 2);
      return this.#send(node, {
        kind: "write",
        handle,
        offsetBytes,
        data,
        isAppended: false,
        isMapped: false,
      });
    };
    try {
      await half(0);
      await sleep(write.openMs);
      await half(bytes.length / 2);
      await this.#send(node, { kind: "flush", handle, lockOwner: 0n });
    } finally {
      await this.#send(node, { kind: "release", handle });
    }
  }

  async change(operation: Operation): Promise<unknown> {
    if (operation.kind === "write") return this.#write(operation);
    const name = basename(operation.path);
    const parent = await this.#lookup(dirname(operation.path));
    await this.#send(parent, { kind: "lookup", name });
    if (operation.kind !== "rename") return this.#send(parent, { kind: "unlink", name });
    const toNode = await this.#directory(dirname(operation.to));
    const toName = basename(operation.to);
    await this.#send(toNode, { kind: "lookup", name: toName }).catch(nullIfMissing);
    return this.#send(parent, { kind: "rename", name, toNode, toName, flags: 0 });
  }
}

/** Operations take turns, since programs on one mount see each other's unfinished writes. */
export async function mountFrontEnd(files: FileSystem, spoolFolder: string): Promise<FrontEnd> {
  const accounts = new Accounts({ name: "sim", id: 0 });

  const kernel = new Kernel(
    await MountedFiles.open({
      root: await files.getStatus("/"),
      clients: new UserClients(async () => files),
      ownUser: "sim",
      accounts,
      spool: new Spool(spoolFolder, 2 ** 20),
      kernel: { dropAttributes() {}, async dropPages() {} },
      validMs: 0,
      session: { label: "sim", timeoutMs: 30_000 },
      onEvent() {},
    }),
  );
  const perform: FrontEnd = async (operation) => {
    try {
      if (operation.kind === "read")
        return { outcome: "ok", seen: await kernel.read(operation.path) };
      await kernel.change(operation);
      return { outcome: "ok" };
    } catch (error) {
      if (!(error instanceof Errno)) throw error;
      return {
        outcome: DEFINITE.test(error.message) ? "rejected" : "unknown",
        error: error.message,
      };
    }
  };
  const turn = new Semaphore(1);
  return (operation) => turn.run(() => perform(operation));
}
