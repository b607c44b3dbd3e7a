/**
 * For tests: an under store in memory with fixed directories. A test decides when each call takes
 * effect and when it is answered.
 * @module
 */

import { posix } from "node:path";
import { RockpoolError } from "../../base/common/errors.ts";
import {
  type Capabilities,
  nameTaken,
  othersStay,
  TEMPORARY_PREFIX,
  type UfsMoving,
  type UfsRemoval,
  type UfsStatus,
  type UnderFileSystem,
} from "../../ufs/under_file_system.ts";
import { mayDelete, permits } from "../../ufs/version.ts";

/** A file has no bytes, and its length is its version. */
export function fingerprintOf(lengthBytes: number): string {
  return `v${lengthBytes}`;
}

async function unused(): Promise<never> {
  throw new Error("This store keeps only the lengths of files");
}

export class SlowStore implements UnderFileSystem {
  readonly type = "slow";
  readonly capabilities: Capabilities = {};
  /** Lengths by path. */
  readonly files = new Map<string, number>();
  /** Awaited before a call takes effect. */
  before: () => Promise<void> | void = () => {};
  /** Awaited between the effect of a call and its answer. */
  after: (call: string) => Promise<void> | void = () => {};
  readonly #directories: readonly string[];

  constructor(directories: readonly string[]) {
    this.#directories = ["/", ...directories];
  }

  async #run<T>(call: string, work: () => T): Promise<T> {
    await this.before();
    const result = work();
    await this.after(call);
    return result;
  }

  #statusOf(path: string): UfsStatus | null {
    const isDirectory = this.#directories.includes(path);
    const lengthBytes = isDirectory ? 0 : this.files.get(path);
    if (lengthBytes === undefined) return null;
    const fingerprint = fingerprintOf(lengthBytes);
    const rest = { lastModifiedMs: 1, owner: "root", group: "root", mode: 0o755 };
    return { name: posix.basename(path), isDirectory, lengthBytes, fingerprint, ...rest };
  }

  status(path: string) {
    return this.#run(`status ${path}`, () => this.#statusOf(path));
  }

  list(path: string) {
    return this.#run(`list ${path}`, () => {
      if (!this.#directories.includes(path)) return null;
      return [...this.#directories, ...this.files.keys()]
        .filter((child) => child !== path && posix.dirname(child) === path)
        .filter((child) => !child.includes(TEMPORARY_PREFIX))
        .sort()
        .flatMap((child) => this.#statusOf(child) ?? []);
    });
  }

  async rename(from: string, to: string, { replaces = false, confirm }: UfsMoving = {}) {
    await confirm?.();
    return this.#run(`rename ${from} ${to}`, () => {
      const lengthBytes = this.files.get(from);
      if (lengthBytes === undefined) throw new RockpoolError("NOT_FOUND", `${from} is not there`);
      const there = this.#statusOf(to);
      if (there !== null && !permits(replaces, there)) throw nameTaken(to);
      this.files.delete(from);
      this.files.set(to, lengthBytes);
    });
  }

  async remove(path: string, _isRecursive: boolean, { confirm, ...condition }: UfsRemoval = {}) {
    await confirm?.();
    return this.#run(`remove ${path}`, () => {
      const status = this.#statusOf(path);
      if (status !== null && !mayDelete(condition, status)) throw othersStay(path);
      return this.files.delete(path);
    });
  }

  async createDirectory() {}
  async setMode() {}
  async setOwner() {}
  async space() {
    return null;
  }
  readonly create = unused;
  readonly open = unused;
  readonly findUnknown = unused;
  readonly removeKnown = unused;
}
