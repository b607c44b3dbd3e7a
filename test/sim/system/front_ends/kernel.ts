/**
 * Linux's side of FUSE. It caches names, lengths and pages for as long as the mount allows, so a
 * missing invalidation shows as a stale read.
 * @module
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { constants } from "node:fs";
import { constants as system } from "node:os";
import { basename, dirname } from "node:path/posix";
import type { KernelCache } from "../../../../src/front_ends/fuse/kernel/device.ts";
import { OPEN_FLAG } from "../../../../src/front_ends/fuse/kernel/protocol.ts";
import type {
  FuseRequest,
  Operation as Request,
} from "../../../../src/front_ends/fuse/kernel/request.ts";

const { O_APPEND, O_CREAT, O_EXCL, S_IFDIR, S_IFMT } = constants;
const ROOT_NODE = 1;
const HEADER_BYTES = 16;
const ENTRY_BYTES = 128;
const ENTRY_MODE_AT = 100;
const DIRENT_BYTES = 24;
const READ_BYTES = 16_384;
/** No real process has such an id. The mount looks callers up in /proc. */
const FIRST_PID = 2 ** 23;

export class Errno extends Error {}

export type Descriptor = { readonly node: number; readonly handle: number; readonly flags: number };
type Device = (request: FuseRequest) => Promise<Buffer>;
type Cached = { readonly value: number; readonly untilMs: number };

export function nullIfMissing(error: Error): null {
  if (error.message !== "ENOENT") throw error;
  return null;
}

function cached(reply: Buffer, valueAt: number, secondsAt: number, nanosecondsAt: number): Cached {
  const validMs = 1000 * reply.readUInt32LE(secondsAt) + reply.readUInt32LE(nanosecondsAt) / 1e6;
  return { value: reply.readUInt32LE(valueAt), untilMs: performance.now() + validMs };
}

/** Decodes a series of struct fuse_direntplus. */
function* direntsOf(reply: Buffer) {
  for (let entry = reply; entry.length > 0;) {
    const dirent = entry.subarray(ENTRY_BYTES);
    const end = DIRENT_BYTES + dirent.readUInt32LE(16);
    yield { entry, name: dirent.toString("utf8", DIRENT_BYTES, end), next: dirent.readUInt32LE(8) };
    entry = dirent.subarray(8 * Math.ceil(end / 8));
  }
}

const valid = (entry?: Cached) =>
  entry && performance.now() < entry.untilMs ? entry.value : undefined;

export class Caches implements KernelCache {
  /** Nodes by "parent/name". */
  readonly names = new Map<string, Cached>();
  readonly lengths = new Map<number, Cached>();
  readonly pages = new Map<number, Buffer>();

  dropNames(node: number): void {
    for (const [name, { value }] of this.names) if (value === node) this.names.delete(name);
  }

  dropAttributes(node: number): void {
    this.lengths.delete(node);
  }

  async dropPages(node: number): Promise<void> {
    this.lengths.delete(node);
    this.pages.delete(node);
  }

  /** A length that was dropped is asked for again. */
  async extend(node: number): Promise<void> {
    this.lengths.delete(node);
  }
}

export class Kernel {
  readonly #answer: Device;
  readonly #caches: Caches;
  #unique = 0;
  #pid = FIRST_PID;
  /** A call by path keeps its thread, also while others begin. */
  readonly #thread = new AsyncLocalStorage<number>();

  constructor(answer: Device, caches: Caches) {
    this.#answer = answer;
    this.#caches = caches;
  }

  async send(node: number, operation: Request): Promise<Buffer> {
    const pid = this.#thread.getStore() ?? this.#pid;
    const request = { uid: 0, gid: 0, pid, unique: ++this.#unique, node, operation };
    const bytes = await this.#answer(request);
    const errno = bytes.readInt32LE(4);
    if (errno !== 0)
      throw new Errno(Object.entries(system.errno).find(([, number]) => number === -errno)?.[0]);
    return bytes.subarray(HEADER_BYTES);
  }

  /** A system call by path is repeated once after ESTALE, with fresh lookups. */
  #byPath<T>(call: () => Promise<T>): Promise<T> {
    return this.#thread.run(++this.#pid, () =>
      call().catch((error: Error) => {
        if (error.message !== "ESTALE") throw error;
        this.#caches.names.clear();
        return call();
      }),
    );
  }

  /** Sends a request whose reply begins with a struct fuse_entry_out. */
  async #enter(parent: number, request: Request & { name: string }): Promise<Buffer> {
    this.#caches.names.delete(`${parent}/${request.name}`);
    const reply = await this.send(parent, request);
    this.#remember(parent, request.name, reply);
    return reply;
  }

  #remember(parent: number, name: string, reply: Buffer): void {
    // A directory has one dentry, which moves to the name under which it was found last.
    if ((reply.readUInt32LE(ENTRY_MODE_AT) & S_IFMT) === S_IFDIR)
      this.#caches.dropNames(reply.readUInt32LE(0));
    this.#caches.names.set(`${parent}/${name}`, cached(reply, 0, 16, 32));
    this.#caches.lengths.set(reply.readUInt32LE(0), cached(reply, 48, 24, 36));
  }

  /** @param isFresh as for names that a call is about to create */
  async #child(parent: number, name: string, isFresh = false): Promise<number> {
    const known = isFresh ? undefined : valid(this.#caches.names.get(`${parent}/${name}`));
    return known ?? (await this.#enter(parent, { kind: "lookup", name })).readUInt32LE(0);
  }

  async #lookup(path: string): Promise<number> {
    return path === "/"
      ? ROOT_NODE
      : this.#child(await this.#lookup(dirname(path)), basename(path));
  }

  /** Each path of a call with two is walked again by itself after ESTALE, with fresh lookups. */
  #walk(path: string): Promise<number> {
    const afresh = async (at: string): Promise<number> =>
      at === "/" ? ROOT_NODE : this.#child(await afresh(dirname(at)), basename(at), true);
    return this.#lookup(path).catch((error: Error) => {
      if (error.message !== "ESTALE") throw error;
      return afresh(path);
    });
  }

  open(path: string, flags: number): Promise<Descriptor> {
    const [name, isExclusive] = [basename(path), (flags & O_EXCL) !== 0];
    return this.#byPath(async () => {
      const parent = await this.#lookup(dirname(path));
      const node = await this.#child(parent, name, isExclusive).catch(nullIfMissing);
      if (node !== null && isExclusive) throw new Errno("EEXIST");
      if (node !== null)
        return this.#opened(
          node,
          flags,
          await this.send(node, { kind: "open", flags: flags & ~O_CREAT }),
        );
      if ((flags & O_CREAT) === 0) throw new Errno("ENOENT");
      const made = await this.#enter(parent, { kind: "create", name, mode: 0o644, flags });
      return this.#opened(made.readUInt32LE(0), flags, made.subarray(ENTRY_BYTES));
    });
  }

  #opened(node: number, flags: number, reply: Buffer): Descriptor {
    if ((reply.readUInt32LE(8) & OPEN_FLAG.KEEP_CACHE) === 0) this.#caches.pages.delete(node);
    if ((flags & constants.O_TRUNC) !== 0) void this.#caches.dropPages(node);
    return { node, handle: reply.readUInt32LE(0), flags };
  }

  async #lengthOf(node: number): Promise<number> {
    const known = valid(this.#caches.lengths.get(node));
    if (known !== undefined) return known;
    const length = cached(await this.send(node, { kind: "getAttributes" }), 24, 0, 8);
    this.#caches.lengths.set(node, length);
    return length.value;
  }

  async read({ node, handle }: Descriptor): Promise<Buffer> {
    const lengthBytes = await this.#lengthOf(node);
    const pages = this.#caches.pages.get(node);
    if (pages?.length === lengthBytes) return pages;
    const bytes = await this.send(node, {
      kind: "read",
      handle,
      offsetBytes: 0,
      lengthBytes: READ_BYTES,
      isPaged: true,
    });
    this.#caches.pages.set(node, bytes);
    if (bytes.length <= lengthBytes) return bytes;
    // The program reads on at the old end, where the kernel asks for a length that it has dropped.
    return bytes.subarray(0, Math.max(lengthBytes, await this.#lengthOf(node)));
  }

  async write({ node, handle, flags }: Descriptor, data: Buffer, atBytes: number): Promise<void> {
    if (data.length === 0) return;
    const isAppended = (flags & O_APPEND) !== 0;
    const offsetBytes = isAppended ? (this.#caches.lengths.get(node)?.value ?? 0) : atBytes;
    await this.#caches.dropPages(node);
    await this.send(node, {
      kind: "write",
      handle,
      offsetBytes,
      data,
      isAppended,
      isMapped: false,
    });
  }

  async close({ node, handle }: Descriptor, lockOwner = 0n): Promise<void> {
    try {
      await this.send(node, { kind: "flush", handle, lockOwner });
    } finally {
      await this.send(node, { kind: "release", handle });
    }
  }

  async using<T>(path: string, flags: number, work: (file: Descriptor) => Promise<T>): Promise<T> {
    const file = await this.open(path, flags);
    return work(file).finally(() => this.close(file));
  }

  readFile(path: string): Promise<Buffer> {
    return this.using(path, constants.O_RDONLY, (file) => this.read(file));
  }

  /** Lists with READDIRPLUS, which caches the names and lengths. */
  async list(path: string): Promise<string[]> {
    const { node, handle } = await this.#byPath(async () => {
      const node = await this.#lookup(path);
      return { node, handle: (await this.send(node, { kind: "openDirectory" })).readUInt32LE(0) };
    });
    const request = {
      kind: "readDirectory",
      handle,
      lengthBytes: READ_BYTES,
      isPlus: true,
    } as const;
    const names: string[] = [];
    try {
      for (let offset = 0; ;) {
        const reply = await this.send(node, { ...request, offset });
        if (reply.length === 0) return names;
        for (const { name, entry, next } of direntsOf(reply)) {
          if (entry.readUInt32LE(0) !== 0) this.#remember(node, name, entry);
          if (name !== "." && name !== "..") names.push(name);
          offset = next;
        }
      }
    } finally {
      await this.send(node, { kind: "releaseDirectory", handle });
    }
  }

  mkdir(path: string): Promise<unknown> {
    const request = { kind: "makeDirectory", name: basename(path), mode: 0o755 } as const;
    return this.#byPath(async () => {
      const parent = await this.#lookup(dirname(path));
      if (await this.#child(parent, request.name, true).catch(nullIfMissing))
        throw new Errno("EEXIST");
      return this.#enter(parent, request);
    });
  }

  unlink(path: string, kind: "unlink" | "removeDirectory" = "unlink"): Promise<unknown> {
    return this.#byPath(async () => {
      const { parent, name } = await this.#vacate(path, await this.#lookup(dirname(path)));
      return this.send(parent, { kind, name });
    });
  }

  /** Linux sends no request for two links of one file, and `mv` reports them as an error. */
  rename(path: string, to: string): Promise<unknown> {
    return this.#byPath(async () => {
      const { parent, name, node } = await this.#vacate(path, await this.#walk(dirname(path)));
      const toNode = await this.#walk(dirname(to));
      const replaced = await this.#vacate(to, toNode).catch(nullIfMissing);
      if (replaced?.node === node) throw new Errno("EEXIST");
      return this.send(parent, { kind: "rename", name, toNode, toName: basename(to), flags: 0 });
    });
  }

  link(path: string, to: string): Promise<unknown> {
    return this.#byPath(async () => {
      const existingNode = await this.#walk(path);
      return this.#enter(await this.#walk(dirname(to)), {
        kind: "link",
        name: basename(to),
        existingNode,
      });
    });
  }

  /** Looks up a name that is about to go. */
  async #vacate(path: string, parent: number) {
    const name = basename(path);
    const node = await this.#child(parent, name);
    this.#caches.names.delete(`${parent}/${name}`);
    return { parent, name, node };
  }
}
