/**
 * The versions in the cluster that a draft may replace.
 * @module
 */
import type { FileStatus } from "../client/file_status.ts";

/** The pause between two looks at a version that is not persisted yet doubles within these. */
const LOOK_MS = { min: 100, max: 5000 };

export class OwnVersions {
  /** The one that the draft's bytes come from. */
  knownId: bigint;
  /** One that may have taken its place, although its answer was lost. */
  triedId: bigint | null = null;
  /** The last status of a known version that was in the under store. */
  #stored: FileStatus | null = null;
  readonly #byId: (id: bigint) => Promise<FileStatus | null>;
  #timer: NodeJS.Timeout | undefined;

  constructor(opened: FileStatus, byId: (id: bigint) => Promise<FileStatus | null>) {
    this.#byId = byId;
    this.knownId = opened.id;
    this.note(opened);
    if (opened.isCompleted && !opened.isPersisted) this.watch(opened.id);
  }

  /**
   * Makes a version the known one, and learns its fingerprint once it is persisted. Most files are
   * closed before the first look.
   */
  watch(id: bigint, pauseMs = LOOK_MS.min): void {
    this.close();
    this.knownId = id;
    const timer = setTimeout(async () => {
      const status = await this.#byId(id).catch(() => undefined); // the next look may succeed
      if (this.#timer !== timer || this.knownId !== id || status === null) return;
      if (status?.isPersisted === true) this.note(status);
      else this.watch(id, Math.min(2 * pauseMs, LOOK_MS.max));
    }, pauseMs).unref();
    this.#timer = timer;
  }

  close(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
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
