/**
 * The reference model of one file's locks. It records each byte by itself, so it shares no
 * arithmetic of ranges with the product.
 * @module
 */
import type { LockRange } from "../../../../src/base/common/file_lock.ts";

/** The last byte stands for the rest of the file. */
export const LOCKED_BYTES = 6;

export type HostLock = LockRange & { readonly host: string };
type Held = HostLock & { readonly byte: number };

const covers = ({ startBytes, endBytes }: LockRange, byte: number) =>
  startBytes <= byte && byte < endBytes;
const isSameOwner = (a: HostLock, b: HostLock) => a.host === b.host && a.owner === b.owner;

export class LockTable {
  held: readonly Held[] = [];

  blockersOf(lock: HostLock): HostLock[] {
    if (lock.type === "unlock") return [];
    return this.held
      .filter(
        (one) => one.family === lock.family && !isSameOwner(one, lock) && covers(lock, one.byte),
      )
      .filter(({ type }) => type === "exclusive" || lock.type === "exclusive");
  }

  set(lock: HostLock): void {
    this.release(
      (one) => one.family === lock.family && isSameOwner(one, lock) && covers(lock, one.byte),
    );
    if (lock.type === "unlock") return;
    const bytes = Array.from({ length: LOCKED_BYTES }, (_, byte) => ({ ...lock, byte }));
    this.held = [...this.held, ...bytes.filter(({ byte }) => covers(lock, byte))];
  }

  release(isMeant: (lock: Held) => boolean): void {
    this.held = this.held.filter((one) => !isMeant(one));
  }
}
