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
  /** A probe has begun since the length was last certain. */
  isProbed = false;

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
    if (this.#probe === "answered" && lengthBytes !== this.toldBytes) this.#probe = "begun";
  }

  tell(lengthBytes: number): void {
    this.toldBytes = lengthBytes;
    this.allow(lengthBytes);
    if (this.#probe === "begun") this.#probe = "answered";
  }

  /** By a truncation on this host. */
  set(lengthBytes: number): void {
    this.toldBytes = this.#leastBytes = this.#mostBytes = lengthBytes;
    this.isProbed = false;
  }

  /** A write is under way, whose answer will raise the length. The file may still be shorter. */
  expect(endBytes: number): void {
    this.#leastBytes = Math.max(this.#leastBytes, endBytes);
  }

  /** By a write on this host, or a stored byte. */
  raise(endBytes: number): void {
    this.toldBytes = Math.max(this.toldBytes, endBytes);
    this.#leastBytes = Math.max(this.#leastBytes, endBytes);
    this.#mostBytes = Math.max(this.#mostBytes, endBytes);
  }

  /** The kernel is about to look the node up, as for a repeated call. Calls share an answer. */
  beginProbe(): void {
    if (this.#probe === "none") this.#probe = "begun";
    this.isProbed = true;
  }

  noteNotified(): void {
    this.#probe = "none";
  }

  /** The repeated call has arrived. */
  endProbe(): void {
    if (this.#probe === "answered") this.set(this.toldBytes);
    this.#probe = "none";
  }

  /** A call has arrived that may be the repeated one. The probe goes on while a doubt remains. */
  renewProbe(lengthBytes: number): void {
    this.endProbe();
    if (this.mayBeAbove(lengthBytes)) this.beginProbe();
  }
}
