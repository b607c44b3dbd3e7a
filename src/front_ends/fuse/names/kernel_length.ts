/**
 * Bounds on the length that the kernel has for a node. Pure.
 *
 * The kernel silently discards the attributes of an answer that a notification has overtaken. So an
 * answer only widens the bounds, unless its request is known to have followed all notifications.
 * @module
 */
export class KernelLength {
  /** The length in the last answer. */
  toldBytes = Number.NaN;
  #leastBytes = Number.POSITIVE_INFINITY;
  #mostBytes = Number.NEGATIVE_INFINITY;
  #probe: "none" | "begun" | "answered" = "none";

  mayBeBelow(lengthBytes: number): boolean {
    return this.#leastBytes < lengthBytes;
  }

  mayBeAbove(lengthBytes: number): boolean {
    return this.#mostBytes > lengthBytes;
  }

  /** The kernel may have taken this length, as from a short read. */
  allow(lengthBytes: number): void {
    this.#leastBytes = Math.min(this.#leastBytes, lengthBytes);
    this.#mostBytes = Math.max(this.#mostBytes, lengthBytes);
  }

  tell(lengthBytes: number): void {
    this.toldBytes = lengthBytes;
    this.allow(lengthBytes);
    if (this.#probe === "begun") this.#probe = "answered";
  }

  /** By a truncation on this host. */
  set(lengthBytes: number): void {
    this.toldBytes = this.#leastBytes = this.#mostBytes = lengthBytes;
  }

  /** By a write on this host, or a stored byte. */
  raise(endBytes: number): void {
    this.toldBytes = Math.max(this.toldBytes, endBytes);
    this.#leastBytes = Math.max(this.#leastBytes, endBytes);
    this.#mostBytes = Math.max(this.#mostBytes, endBytes);
  }

  /** The kernel is about to repeat a call, and so to look the node up. */
  beginProbe(): void {
    this.#probe = "begun";
  }

  noteNotified(): void {
    this.#probe = "none";
  }

  /** The repeated call has arrived. */
  endProbe(): void {
    if (this.#probe === "answered") this.set(this.toldBytes);
    this.#probe = "none";
  }
}
