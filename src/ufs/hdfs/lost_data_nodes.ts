/**
 * Remembers data nodes of HDFS that could not be reached. A name node goes on sending clients to
 * them for ten minutes, unless a request excludes them.
 *
 * A client knows a data node by the address of its HTTP server, but must exclude it by the address
 * for block transfers. The name node's list of live nodes has both.
 * @module
 */
import { isRockpoolError } from "../../base/common/errors.ts";

/** Data nodes are avoided for this long, since they may be back then. */
const AVOIDED_MS = 5 * 60_000;

/** Fetches the name node's list of live nodes: JSON text in a field of its bean. */
type AskLiveNodes = () => Promise<unknown>;

export class LostDataNodes {
  readonly #askLiveNodes: AskLiveNodes;
  /** When each data node was lost, by its address for block transfers. */
  readonly #lostMs = new Map<string, number>();
  readonly #beingNamed = new Set<Promise<void>>();

  constructor(askLiveNodes: AskLiveNodes) {
    this.#askLiveNodes = askLiveNodes;
  }

  /** @param url address of its HTTP server */
  note(url: URL): void {
    const named = this.#name(url).finally(() => this.#beingNamed.delete(named));
    this.#beingNamed.add(named);
  }

  async #name({ hostname, port }: URL): Promise<void> {
    try {
      const address = transferAddress(await this.#askLiveNodes(), hostname, port);
      if (address !== null) this.#lostMs.set(address, performance.now());
    } catch (error) {
      // Without the list the data node cannot be excluded; the next request may fail again.
      if (!isRockpoolError(error)) throw error;
    }
  }

  /** Value of the parameter "excludedatanodes"; "" when no data node is lost. */
  async excluded(): Promise<string> {
    await Promise.all(this.#beingNamed);
    const nowMs = performance.now();
    for (const [address, lostMs] of this.#lostMs)
      if (nowMs - lostMs > AVOIDED_MS) this.#lostMs.delete(address);
    return [...this.#lostMs.keys()].join(",");
  }

  /** Forgets them all, because no other data node is left. */
  forget(): void {
    this.#lostMs.clear();
  }
}

/**
 * Finds a data node's address for block transfers. The list has the form {"HOST:PORT": {"infoAddr":
 * "IP:HTTP PORT", "xferaddr": "IP:PORT", …}, …}.
 */
function transferAddress(liveNodes: unknown, host: string, httpPort: string): string | null {
  if (typeof liveNodes !== "string") return null;
  const nodes = JSON.parse(liveNodes) as Record<string, Record<string, unknown>>; // as HDFS documents it
  for (const [name, { infoAddr, xferaddr }] of Object.entries(nodes)) {
    const [http, transfer] = [String(infoAddr), String(xferaddr)];
    const isThere = name.startsWith(`${host}:`) || http.startsWith(`${host}:`);
    if (isThere && http.endsWith(`:${httpPort}`)) return transfer;
  }
  return null;
}
