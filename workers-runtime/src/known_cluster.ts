/**
 * What an isolate has learned about a cluster. Edge functions make a client for each request, so
 * this outlives them. It holds hints only: no connection, no token, and no data.
 * @module
 */
export class KnownCluster {
  /** WebSocket URLs of the given masters, and of those that they have named. */
  readonly masters: string[];
  leader: string | undefined;
  readonly #follows: boolean;
  readonly #scheme: string;
  /** When each URL or origin has last answered over HTTP. */
  readonly heardMs = new Map<string, number>();
  readonly #avoidedUntilMs = new Map<string, number>();

  constructor(given: readonly string[], follows: boolean) {
    this.#follows = follows;
    // The scheme of the first address applies to all.
    this.#scheme = /^(https|wss):/.test(String(given)) ? "wss" : "ws";
    this.masters = given.map((master) => this.#url(master));
  }

  /** Adds the named masters. @returns the leader's URL if clients may follow it */
  learn(said?: { readonly masters: readonly string[]; readonly leader?: string | null }) {
    if (!said || !this.#follows) return;
    for (const url of said.masters.map((master) => this.#url(master)))
      if (!this.masters.includes(url)) this.masters.push(url);
    return said.leader ? this.#url(said.leader) : undefined;
  }

  /** Sends no HTTP request there for a while: it takes none, or cannot be reached from here. */
  avoid(target: string, ms: number): void {
    this.#avoidedUntilMs.set(target, Date.now() + ms);
  }

  isAvoided(target: string): boolean {
    return Date.now() < (this.#avoidedUntilMs.get(target) ?? 0);
  }

  #url(master: string): string {
    const url = new URL(
      master.includes("://") ? master.replace(/^http/, "ws") : `${this.#scheme}://${master}`,
    );
    if (url.pathname === "/") url.pathname = "/edge";
    return url.href;
  }
}
