/**
 * Asks HDFS for the entries of a directory. Name nodes give them in pages. Routers lack that
 * operation, and give all in one answer.
 * @module
 */
import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import { objectOf, type Parameters, type WebHdfsClient } from "./webhdfs_client.ts";

export type HdfsPage = {
  /** The JSON of each entry by its name, in the order of HDFS. */
  readonly statuses: ReadonlyMap<string, unknown>;
  readonly isLast: boolean;
};

/** The default of `dfs.ls.limit`. */
const PAGE_ENTRIES = 1000;
const NO_PAGES = /UnsupportedOperationException: op=LISTSTATUS_BATCH/;

/** The order of HDFS: by signed bytes. */
export function compareNames(left: string, right: string): number {
  const signed = (name: string) => Buffer.from(name).map((byte) => byte ^ 0x80);
  return Buffer.compare(signed(left), signed(right));
}

/**
 * The limit of a page that ends with a name. HDFS compares signed bytes, so `é` comes before `a`:
 * later names may have any character where this one has its first beyond ASCII.
 */
export function limitAfter(name: string): string {
  const at = name.search(/[\u0080-\uffff]/);
  return at === -1 ? name : name.slice(0, at);
}

function pageOf(
  client: WebHdfsClient,
  path: string,
  listing: unknown,
  remaining: number,
): HdfsPage {
  const files = objectOf(objectOf(listing)["FileStatuses"])["FileStatus"];
  // The status 200 is sent before the entries, so an answer that breaks off has it, too.
  if (!Array.isArray(files))
    throw new RockpoolError(
      "UNAVAILABLE",
      `Cannot list ${path} in ${client.uri}: the answer is not a whole listing`,
      "Check the name nodes, and the routers or proxies in front of them",
    );
  // A router may name a mount point twice.
  const statuses = new Map(files.map((one) => [String(objectOf(one)["pathSuffix"] ?? ""), one]));
  return { statuses, isLast: remaining === 0 || statuses.size === 0 };
}

/**
 * A page as name nodes give it.
 * @param startAfter "" for the first page
 */
export async function pageAfter(
  client: WebHdfsClient,
  path: string,
  startAfter: string,
): Promise<HdfsPage> {
  const ask = async (parameters: Parameters) => {
    const answer = await client.call("GET", path, "LISTSTATUS_BATCH", parameters);
    const { partialListing, remainingEntries } = objectOf(objectOf(answer)["DirectoryListing"]);
    return pageOf(client, path, partialListing, Number(remainingEntries ?? 0));
  };
  if (startAfter === "") return ask({});
  // With a capital letter in its name, name nodes decode it twice, and Hadoop 3.5 ignores it.
  const next = await ask({ startafter: startAfter });
  const [first] = next.statuses.keys();
  // A gateway that knows only the other spelling has begun anew.
  if (first === undefined || compareNames(first, startAfter) > 0) return next;
  const page = await ask({ startAfter });
  const last = [...page.statuses.keys()].at(-1) ?? "";
  if (page.isLast || compareNames(last, startAfter) > 0) return page;
  throw new RockpoolError(
    "FAILED_PRECONDITION",
    `Cannot list ${path} in ${client.uri}: the server does not go on after "${startAfter}"`,
    "Let proxies pass the query on as it is, or mount the name nodes",
  );
}

export class HdfsPages {
  readonly #client: WebHdfsClient;
  #hasPages = true;

  constructor(client: WebHdfsClient) {
    this.#client = client;
  }

  /** @param startAfter "" for the first page */
  async after(path: string, startAfter: string): Promise<HdfsPage> {
    if (!this.#hasPages && startAfter === "") return this.#whole(path);
    try {
      return await pageAfter(this.#client, path, startAfter);
    } catch (error) {
      if (startAfter !== "" || !isRockpoolError(error) || !NO_PAGES.test(error.message))
        throw error;
      this.#hasPages = false;
      return this.#whole(path);
    }
  }

  /**
   * A router joins the pages of a name node in an order of its own, and can drop names beyond
   * ASCII. So the entries of a large directory are counted.
   */
  async #whole(path: string): Promise<HdfsPage> {
    const before = await this.#statusOf(path);
    const page = pageOf(this.#client, path, await this.#client.call("GET", path, "LISTSTATUS"), 0);
    const count = Number(before["childrenNum"] ?? 0);
    if (count <= PAGE_ENTRIES || page.statuses.size >= count) return page;
    const after = await this.#statusOf(path);
    if (page.statuses.size >= Number(after["childrenNum"])) return page;
    throw new RockpoolError(
      after["modificationTime"] === before["modificationTime"]
        ? "FAILED_PRECONDITION"
        : "UNAVAILABLE",
      `Cannot list ${path} in ${this.#client.uri}: the router shows ${page.statuses.size} of ${count} entries`,
      "Mount the name service of this directory instead of the router",
    );
  }

  async #statusOf(path: string): Promise<Record<string, unknown>> {
    return objectOf(objectOf(await this.#client.call("GET", path, "GETFILESTATUS"))["FileStatus"]);
  }
}
