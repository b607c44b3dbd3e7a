/**
 * The versions in the cluster that a draft may replace. Pure.
 * @module
 */
import type { FileStatus } from "../client/file_status.ts";

export class OwnVersions {
  /** The one that the draft's bytes come from. */
  knownId: bigint;
  /** One that may have taken its place, although its answer was lost. */
  triedId: bigint | null = null;
  /** The last status of a known version that was in the under store. */
  #stored: FileStatus | null = null;

  constructor(opened: FileStatus) {
    this.knownId = opened.id;
    this.note(opened);
  }

  get ids(): readonly bigint[] {
    const { knownId, triedId } = this;
    return triedId === null || triedId === knownId ? [knownId] : [knownId, triedId];
  }

  note(status: FileStatus | null): void {
    if (status?.id === this.knownId && status.isPersisted) this.#stored = status;
  }

  has(status: FileStatus): boolean {
    return this.ids.includes(status.id) || this.isReloaded(status);
  }

  /** Whether a file is the known version under a new id, loaded from the store again. */
  isReloaded({ isPersisted, ufsFingerprint, lengthBytes }: FileStatus): boolean {
    const stored = this.#stored;
    if (stored?.id !== this.knownId || !isPersisted || ufsFingerprint === "") return false;
    return ufsFingerprint === stored.ufsFingerprint && lengthBytes === stored.lengthBytes;
  }
}
