/**
 * Programs that lock one file: through a client's session, or through a mount.
 * @module
 */

import assert from "node:assert/strict";
import { constants } from "node:fs";
import type { LockRange } from "../../../../src/base/common/file_lock.ts";
import type { EffectiveWriteType } from "../../../../src/client/file_status.ts";
import type { FileSystem } from "../../../../src/client/file_system.ts";
import { LOCK_TYPES } from "../../../../src/front_ends/fuse/kernel/protocol.ts";
import { typed } from "../contract/history.ts";
import type { Descriptor, Kernel } from "../front_ends/kernel.ts";
import { SESSION_TIMEOUT_MS } from "../scenario.ts";
import { outcomeOf } from "./workload.ts";

export interface Locker {
  /** @returns false after a conflict */
  set(lock: LockRange, waits: boolean): Promise<boolean>;
  isFree(lock: LockRange): Promise<boolean>;
  /** Ends all locks of an owner. */
  close(owner: bigint): Promise<unknown>;
  /** Closes a duplicate of its descriptor, which ends only its fcntl locks. */
  flush(owner: bigint): Promise<unknown>;
  read(owner: bigint): Promise<Uint8Array>;
  /** Writes at the start of the file. Others see it after an unlock or a close. */
  write(owner: bigint, bytes: Buffer): Promise<unknown>;
}

type Target = { anyName(): string; anyWriteType(): EffectiveWriteType };

export async function clientLocker(files: FileSystem, target: Target): Promise<Locker> {
  const { sessions } = files;
  const session = await sessions.open({ label: "sim", timeoutMs: SESSION_TIMEOUT_MS });
  const guarded = files.guarded({ sessionId: session.id });
  const file = () => files.getStatus(target.anyName());
  return {
    set: async (lock, waits) =>
      waits
        ? sessions.lock(session, await file(), lock).then(() => true)
        : sessions.tryLock(session, await file(), lock),
    isFree: async (lock) => (await sessions.conflictOf(session, await file(), lock)) === null,
    async close(owner) {
      for (const family of ["flock", "posix"] as const)
        await sessions.unlock(session, await file(), { owner, family });
    },
    flush: async (owner) => sessions.unlock(session, await file(), { owner, family: "posix" }),
    read: () => files.readFile(target.anyName()),
    async write(_owner, content) {
      const [path, writeType] = [target.anyName(), target.anyWriteType()];
      if (Math.random() < 0.5)
        return guarded.patchFile(path, { writes: [{ offsetBytes: 0, content }] }, typed(writeType));
      const rest = (await files.readFile(path)).subarray(content.length);
      return guarded.writeFile(path, Buffer.concat([content, rest]), {
        ...typed(writeType),
        isRewrite: true,
      });
    },
  };
}

export function mountLocker(kernel: Kernel, target: Target): Locker {
  const descriptors = new Map<bigint, Descriptor>();
  async function open(owner: bigint): Promise<Descriptor> {
    const file = descriptors.get(owner) ?? (await kernel.open(target.anyName(), constants.O_RDWR));
    descriptors.set(owner, file);
    return file;
  }
  return {
    async set(lock, waits) {
      const { node, handle } = await open(lock.owner);
      const outcome = await outcomeOf(kernel.send(node, { kind: "setLock", handle, lock, waits }));
      assert.match(outcome, /ok|EAGAIN/);
      return outcome === "ok";
    },
    async isFree(lock) {
      const { node, handle } = await open(lock.owner);
      const reply = await kernel.send(node, { kind: "testLock", handle, lock });
      return LOCK_TYPES[reply.readUInt32LE(16)] === "unlock";
    },
    async close(owner) {
      const file = await open(owner);
      descriptors.delete(owner);
      await kernel.close(file, owner);
    },
    async flush(lockOwner) {
      const { node, handle } = await open(lockOwner);
      await kernel.send(node, { kind: "flush", handle, lockOwner });
    },
    read: async (owner) => kernel.read(await open(owner)),
    write: async (owner, bytes) => kernel.write(await open(owner), bytes, 0),
  };
}
