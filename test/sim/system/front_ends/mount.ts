/**
 * Operations through the mount, as the system calls of a program.
 * @module
 */

import { constants } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { TO_END } from "../../../../src/base/common/file_lock.ts";
import { Semaphore } from "../../../../src/base/world/concurrency.ts";
import {
  ABSENT,
  bytesOf,
  CELL_BYTES,
  type Content,
  contentOf,
  EMPTY,
  halvesOf,
  INCOMPLETE,
} from "../contract/content.ts";
import type { Operation, Result } from "../contract/history.ts";
import type { FrontEnd } from "./client.ts";
import { type Descriptor, Errno, type Kernel, nullIfMissing } from "./kernel.ts";

const { O_APPEND, O_CREAT, O_EXCL, O_RDONLY, O_RDWR, O_TRUNC, O_WRONLY } = constants;
const DEFINITE = /ENOENT|EEXIST|EACCES|EPERM|ESTALE/;

class Program {
  readonly #kernel: Kernel;
  /** Open from `lock` to `unlock`. Reads go through it meanwhile. */
  #locked: Descriptor | null = null;

  constructor(kernel: Kernel) {
    this.#kernel = kernel;
  }

  async perform(operation: Operation): Promise<Result> {
    try {
      if (operation.kind === "read") return { outcome: "ok", seen: await this.#read(operation) };
      await this.#change(operation);
      return { outcome: "ok" };
    } catch (error) {
      if (!(error instanceof Errno)) throw error;
      return {
        outcome: DEFINITE.test(error.message) ? "rejected" : "unknown",
        error: error.message,
      };
    }
  }

  async #read({ path, openMs = 0 }: Operation<"read">): Promise<Content[]> {
    const read = (file: Descriptor) => sleep(openMs).then(() => this.#kernel.read(file));
    const bytes = await (this.#locked
      ? read(this.#locked)
      : this.#kernel.using(path, O_RDONLY, read).catch(nullIfMissing));
    if (bytes === null) return [ABSENT];
    return bytes.length === 0 ? [EMPTY, INCOMPLETE] : [contentOf(bytes)];
  }

  #write({ path, content, mode, openMs }: Operation<"write">): Promise<void> {
    const [head, tail] = halvesOf(content);
    return this.#kernel.using(
      path,
      O_WRONLY | O_CREAT | (mode === "create" ? O_EXCL : O_TRUNC),
      async (file) => {
        await this.#kernel.write(file, bytesOf(head), 0);
        await sleep(openMs);
        await this.#kernel.write(file, bytesOf(tail), bytesOf(head).length);
      },
    );
  }

  async #lock({ path, isShared }: Operation<"lock">): Promise<void> {
    this.#locked = await this.#kernel.open(path, O_RDWR);
    await this.#kernel.read(this.#locked); // these pages must not outlast the wait
    const { node, handle } = this.#locked;
    const type = isShared ? "shared" : "exclusive";
    const lock = {
      owner: 1n,
      family: "flock",
      type,
      startBytes: 0,
      endBytes: TO_END,
      pid: 1,
    } as const;
    await this.#kernel.send(node, { kind: "setLock", handle, lock, waits: true });
  }

  async #change(operation: Operation): Promise<unknown> {
    const [kernel, { path }] = [this.#kernel, operation];
    switch (operation.kind) {
      case "write":
        return this.#write(operation);
      case "append":
        return this.#kernel.using(path, O_WRONLY | O_CREAT | O_APPEND, (file) =>
          kernel.write(file, bytesOf(operation.content), 0),
        );
      case "patch":
        return this.#kernel.using(path, O_RDWR, (file) =>
          kernel.write(file, bytesOf(operation.content), operation.atCell * CELL_BYTES),
        );
      case "persist":
        return this.#kernel.using(path, O_RDONLY, ({ node, handle }) =>
          kernel.send(node, { kind: "fsync", handle }),
        );
      case "lock":
        return this.#lock(operation);
      case "unlock": {
        const file = this.#locked;
        this.#locked = null;
        return file && kernel.close(file);
      }
      case "rename":
      case "link":
        return kernel[operation.kind](path, operation.to);
      case "delete":
        return kernel.unlink(path);
      default:
        throw new Error(`The mount has no ${operation.kind}`);
    }
  }
}

/** Operations take turns, since programs on one mount see each other's unfinished writes. */
export function kernelFrontEnd(kernel: Kernel): FrontEnd {
  const [program, turn] = [new Program(kernel), new Semaphore(1)];
  return (operation) => turn.run(() => program.perform(operation));
}
