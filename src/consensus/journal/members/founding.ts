/**
 * Decides whether a freshly formatted master founds a cluster or joins an existing one. Pure. Once
 * there is a decision, it is final.
 *
 * The danger is a master whose disk was wiped. Under its old id it would vote and acknowledge again
 * as if it had never done so. It looks the same as one that never ran, so only the others can tell.
 *
 * - A peer whose journal has history (a term or an entry) proves that the cluster exists. The fresh
 *   master joins it under a new id. There is one exception: the peer has known it *under this
 *   incarnation* since before the peer's own journal had history. Then it was up at the founding
 *   and has not voted since (it is undecided), so it is one of the founders.
 * - If all configured masters have sent greetings and none has history, they are the founders. A
 *   quorum is not enough: the silent one may have the files of a cluster that grows, or whose other
 *   disks were lost.
 * @module
 */
import type { Answer, Greeting } from "../api/peer_transport.ts";

/**
 * How a master knows another one: under its present incarnation, under another one, or not at all.
 */
export type Acquaintance = Answer["knownAs"];

export type Decision =
  { readonly standing: "founder" } | { readonly standing: "joiner"; readonly groupId: bigint };

export class Founding {
  readonly #self: Greeting;
  /** Addresses of configured masters whose journals are as fresh as this one's. */
  readonly #fresh = new Set<string>();
  readonly #addresses: ReadonlySet<string>;
  #decision: Decision | null = null;

  /** @param addresses all configured masters, including this one */
  constructor(self: Greeting, addresses: readonly string[]) {
    this.#self = self;
    this.#addresses = new Set(addresses);
    this.#count(self.address);
  }

  get decision(): Decision | null {
    return this.#decision;
  }

  /** Addresses from which no greeting of a fresh master has come. */
  get missing(): readonly string[] {
    return [...this.#addresses].filter((address) => !this.#fresh.has(address));
  }

  #count(address: string): void {
    this.#fresh.add(address);
    if (this.#fresh.size === this.#addresses.size) this.#decision ??= { standing: "founder" };
  }

  /**
   * @param knownAs how the peer knows this master; null when the peer called and has not said so
   * yet
   */
  heard(peer: Greeting, knownAs: Acquaintance | null): void {
    if (this.#decision !== null) return;
    const { groupId } = peer;
    const isSameGroup = groupId === this.#self.groupId;
    if (peer.hasHistory) {
      if (knownAs === null) return;
      this.#decision =
        knownAs === "same" && isSameGroup
          ? { standing: "founder" }
          : { standing: "joiner", groupId };
      return;
    }
    if (peer.standing === "joiner" || !isSameGroup || !this.#addresses.has(peer.address)) return;
    if (peer.standing === "founder") {
      if (knownAs === null) return;
      // That founder knew this address with another journal, which may have voted elsewhere.
      if (knownAs === "other") {
        this.#decision = { standing: "joiner", groupId };
        return;
      }
    }
    this.#count(peer.address);
  }
}
