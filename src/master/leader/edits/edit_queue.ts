/**
 * Lets the edits of each file run one after the other, in order of arrival. Soft state: without it
 * edits would be just as safe, but abort each other.
 * @module
 */
import type { InodeId } from "../../../base/common/ids.ts";
import { EDIT_LEASE_MS } from "../../../base/common/revisions.ts";
import type { Timer, Timers } from "../../../base/world/ports.ts";
import { Latch } from "../../../base/world/waiting.ts";
import type { EditRef } from "../../commands/edit.ts";

type Lease = { timer: Timer; readonly ended: Latch };

const keyOf = ({ fileId, revision }: EditRef) => `${fileId} ${revision}`;

export class EditQueue {
  readonly #timers: Timers;
  readonly #onExpired: (edit: EditRef) => void;
  /** Resolves when the last edit in a file's queue has ended. */
  readonly #tails = new Map<InodeId, Promise<void>>();
  readonly #leases = new Map<string, Lease>();

  constructor(timers: Timers, onExpired: (edit: EditRef) => void) {
    this.#timers = timers;
    this.#onExpired = onExpired;
  }

  /** Runs `begin` after the file's earlier edits. The next one waits until its lease ends. */
  enter<T extends EditRef>(fileId: InodeId, begin: () => Promise<T>): Promise<T> {
    const begun = (this.#tails.get(fileId) ?? Promise.resolve()).then(begin);
    const tail: Promise<void> = begun
      .then((edit) => this.lease(edit).ended.wait())
      .catch(() => undefined) // the caller gets the error
      .then(() => {
        if (this.#tails.get(fileId) === tail) this.#tails.delete(fileId);
      });
    this.#tails.set(fileId, tail);
    return begun;
  }

  /** Gives an edit a lease, unless it has one. */
  lease(edit: EditRef): Lease {
    const key = keyOf(edit);
    const lease = this.#leases.get(key) ?? { timer: this.#expiry(edit), ended: new Latch() };
    this.#leases.set(key, lease);
    return lease;
  }

  renew(edit: EditRef): void {
    const lease = this.lease(edit);
    lease.timer.cancel();
    lease.timer = this.#expiry(edit);
  }

  end(edit: EditRef): void {
    const lease = this.#leases.get(keyOf(edit));
    this.#leases.delete(keyOf(edit));
    lease?.timer.cancel();
    lease?.ended.open();
  }

  #expiry(edit: EditRef): Timer {
    return this.#timers.after(EDIT_LEASE_MS, () => {
      this.#onExpired(edit);
      this.end(edit);
    });
  }
}
