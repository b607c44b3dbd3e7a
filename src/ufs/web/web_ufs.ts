/**
 * An under store behind a web server: read only.
 *
 * Directories are the pages by which servers list them. A server tells the size and the time of a
 * file only when it is asked about that file, so a listing costs one question for each.
 * @module
 */

import type { IncomingMessage } from "node:http";
import type { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { datedVersion } from "../../base/common/dated_version.ts";
import {
  isRockpoolError,
  messageOf,
  RockpoolError,
  type StatusName,
} from "../../base/common/errors.ts";
import { forEachLimited } from "../../base/world/concurrency.ts";
import { retry } from "../../base/world/waiting.ts";
import { storeRetries } from "../attempts.ts";
import { ask } from "../http_ask.ts";
import { s3Agents } from "../s3/s3_agents.ts";
import { SequentialReader } from "../sequential_reader.ts";
import {
  type Capabilities,
  joinPieces,
  type TakePiece,
  type UfsReader,
  type UfsStatus,
  type UnderFileSystem,
} from "../under_file_system.ts";
import { entriesOf, isIndex, isIndexAt, pathIn, type WebPage } from "./web_index.ts";

export type WebUfsOptions = {
  /** http://host:port */
  readonly origin: string;
  /** Called for each HTTP request, including retries. */
  readonly onRequest?: (() => void) | undefined;
  /** Words in the titles of pages that list a directory. */
  readonly titles: readonly string[];
  readonly silenceMaxMs: number;
  readonly owner?: string;
};

const SOCKETS_MAX = 16;
const ASKED_AT_ONCE = 16;
const ATTEMPTS_MAX = 4;
const PAUSE_MIN_MS = 50;
const REDIRECTS = [301, 302, 303, 307, 308];
const REDIRECTS_MAX = 5;
const FILE_MODE = 0o444;
const DIRECTORY_MODE = 0o555;
/** Children that are passed on at a time. */
const PIECE = 500;
const STATUS_OF_HTTP: Readonly<Record<number, StatusName>> = {
  401: "PERMISSION_DENIED",
  403: "PERMISSION_DENIED",
  404: "NOT_FOUND",
  408: "UNAVAILABLE",
  410: "NOT_FOUND",
  412: "FAILED_PRECONDITION",
  429: "UNAVAILABLE",
};

/** Whether a server redirects from a directory to the same address with a slash. */
function addsSlash({ statusCode = 0, headers: { location = "" } }: IncomingMessage, url: URL) {
  const isMoved = REDIRECTS.includes(statusCode) && URL.canParse(location, url.href);
  return isMoved && pathIn(new URL(location, url)) === `${pathIn(url)}/`;
}

type Answer = { readonly answer: IncomingMessage; readonly url: URL };
type Version = Pick<UfsStatus, "fingerprint" | "lastModifiedMs">;

const encoded = (path: string) => path.split("/").map(encodeURIComponent).join("/");
const withSlash = ({ href }: URL) => new URL(href.replace(/\/?$/, "/"));

function versionOf({ headers }: IncomingMessage, lengthBytes: number): Version {
  const lastModifiedMs = Date.parse(headers["last-modified"] ?? "") || 0;
  const etag = /^"([^"]+)"$/.exec(headers.etag ?? "")?.[1];
  return { lastModifiedMs, fingerprint: etag ?? datedVersion({ lastModifiedMs, lengthBytes }) };
}

/** The length of the whole file by an answer to GET; null when that does not tell it. */
function wholeLengthOf({ statusCode, headers }: IncomingMessage): number | null {
  const { "content-range": range = "", "content-length": length } = headers;
  const total = /\/(\d+)$/.exec(range)?.[1] ?? (statusCode === 200 ? length : undefined);
  return total === undefined ? null : Number(total);
}

export class WebUnderFileSystem implements UnderFileSystem {
  readonly type = "web";
  readonly capabilities: Capabilities = { paging: this };
  readonly #root: string;
  readonly #options: WebUfsOptions;
  readonly #agents = s3Agents(SOCKETS_MAX);

  /** @param root absolute path of the mount's root on the server */
  constructor(root: string, options: WebUfsOptions) {
    this.#root = root.replace(/\/+$/, "");
    this.#options = options;
  }

  #urlOf(path: string): URL {
    const plain = path.replace(/\/+$/, "");
    const isInside = plain === this.#root || plain.startsWith(`${this.#root}/`);
    if (isInside && !plain.split("/").some((name) => name === "." || name === ".."))
      return new URL(encoded(plain), this.#options.origin);
    throw new RockpoolError(
      "INVALID_ARGUMENT",
      `${path} is not in the under store ${this.#options.origin}${this.#root}`,
      "Use a path below the root of the mount",
    );
  }

  /** Follows redirections, except from a directory to the same address with a slash. */
  async #ask(
    method: string,
    first: URL,
    headers: Readonly<Record<string, string>> = {},
  ): Promise<Answer> {
    const { silenceMaxMs } = this.#options;
    const sent = { "accept-encoding": "identity", ...headers };
    for (let url = first, hops = 0; ; hops++) {
      this.#options.onRequest?.();
      const answer = await ask({ method, url, headers: sent, agents: this.#agents, silenceMaxMs });
      const { statusCode = 0, headers: given } = answer;
      const location = given.location ?? "";
      const isMoved = REDIRECTS.includes(statusCode) && URL.canParse(location, url.href);
      if (!isMoved || hops === REDIRECTS_MAX || addsSlash(answer, url)) return { answer, url };
      answer.resume();
      url = new URL(location, url);
    }
  }

  async #call(
    method: string,
    url: URL,
    headers?: Readonly<Record<string, string>>,
  ): Promise<Answer> {
    return retry(storeRetries(ATTEMPTS_MAX, PAUSE_MIN_MS), async () => {
      try {
        const found = await this.#ask(method, url, headers);
        const { statusCode = 0 } = found.answer;
        if (statusCode < 300 || addsSlash(found.answer, found.url)) return found;
        found.answer.resume();
        throw this.#error(
          url,
          statusCode < 400 ? `HTTP ${statusCode} leads to no page` : `HTTP ${statusCode}`,
          STATUS_OF_HTTP[statusCode] ?? (statusCode < 500 ? "FAILED_PRECONDITION" : "UNAVAILABLE"),
        );
      } catch (error) {
        throw isRockpoolError(error) ? error : this.#error(url, messageOf(error));
      }
    });
  }

  #error(url: URL, what: string, status: StatusName = "UNAVAILABLE"): RockpoolError {
    const remedy = "Open the address in a browser on this host, and mend the server or the mount";
    return new RockpoolError(status, `Cannot read ${url.href}: ${what}`, remedy);
  }

  #statusOf(path: string, isDirectory: boolean): UfsStatus {
    return {
      name: path.slice(path.lastIndexOf("/") + 1),
      isDirectory,
      lengthBytes: 0,
      lastModifiedMs: 0,
      owner: this.#options.owner ?? "",
      group: "",
      mode: isDirectory ? DIRECTORY_MODE : FILE_MODE,
      fingerprint: "",
    };
  }

  async status(path: string): Promise<UfsStatus | null> {
    const url = this.#urlOf(path);
    const plain = path.replace(/\/+$/, "");
    try {
      if (plain === this.#root) {
        const root = await this.#call("GET", withSlash(url));
        root.answer.destroy();
        return this.#statusOf(plain, true);
      }
      return await this.#look(plain, url);
    } catch (error) {
      if (isRockpoolError(error, "NOT_FOUND")) return null;
      throw error;
    }
  }

  async #look(path: string, url: URL): Promise<UfsStatus> {
    const { answer } = await this.#call("HEAD", url);
    answer.resume();
    if ((answer.statusCode ?? 0) >= 300) return this.#statusOf(path, true);
    const length = answer.headers["content-length"];
    const isPage = /^text\/html\b/i.test(answer.headers["content-type"] ?? "");
    // A document may have the title of a list, too.
    if (isPage && !/\.html?$/i.test(path)) {
      const page = await this.#call("GET", url);
      if (isIndex(await this.#parse(page), this.#options.titles)) return this.#statusOf(path, true);
    }
    const lengthBytes = length === undefined ? await this.#measure(url) : Number(length);
    return { ...this.#statusOf(path, false), lengthBytes, ...versionOf(answer, lengthBytes) };
  }

  /** The length of a file that the server does not tell by HEAD. */
  async #measure(url: URL): Promise<number> {
    const { answer } = await this.#call("GET", url, { range: "bytes=0-0" });
    answer.destroy();
    const total = wholeLengthOf(answer);
    if (total !== null) return total;
    throw this.#error(url, "the server does not tell its length", "UNIMPLEMENTED");
  }

  async #parse({ answer, url }: Answer): Promise<WebPage> {
    const html = await text(answer).catch((error: unknown) => {
      throw this.#error(url, messageOf(error));
    });
    return (await import("./web_page.ts")).parsePage(html);
  }

  list(path: string): Promise<readonly UfsStatus[] | null> {
    return joinPieces((take) => this.listInPieces(path, take));
  }

  async listInPieces(path: string, take: TakePiece): Promise<boolean> {
    const plain = path.replace(/\/+$/, "");
    if ((await this.status(path))?.isDirectory !== true) return false;
    const page = await this.#call("GET", withSlash(this.#urlOf(path)));
    const content = await this.#parse(page);
    // The status is that of servers that forbid lists, so recursive listings show the rest first.
    if (!isIndexAt(content, page.url, this.#options.titles))
      throw new RockpoolError(
        "PERMISSION_DENIED",
        `Cannot list ${page.url.href}: the server shows a page that is not a list of files`,
        "Read its files by their paths. If the page does list them all, add words of its title to alluxio.underfs.web.titles",
      );
    const entries = [...entriesOf(content, page.url)];
    for (let some = entries.splice(0, PIECE); some.length > 0; some = entries.splice(0, PIECE)) {
      const found: UfsStatus[] = [];
      await forEachLimited(some, ASKED_AT_ONCE, async ({ name, isDirectory }) => {
        const child = `${plain}/${name}`;
        const status = isDirectory ? this.#statusOf(child, true) : await this.status(child);
        if (status !== null) found.push(status);
      });
      await take(found);
    }
    return true;
  }

  async open(path: string): Promise<UfsReader> {
    const status = await this.status(path);
    const url = this.#urlOf(path);
    if (status === null || status.isDirectory)
      throw new RockpoolError(
        "NOT_FOUND",
        `${url.href} is not a file`,
        "It may have been removed there",
      );
    const { lengthBytes, fingerprint } = status;
    return new SequentialReader({
      ...{ lengthBytes, fingerprint },
      open: (first, end) => this.#read(url, { first, end, fingerprint, lengthBytes }),
      errorOf: (error) => (isRockpoolError(error) ? error : this.#error(url, messageOf(error))),
    });
  }

  async #read(
    url: URL,
    part: { first: number; end: number; fingerprint: string; lengthBytes: number },
  ): Promise<Readable> {
    const { first, end, lengthBytes, fingerprint } = part;
    const { answer } = await this.#call("GET", url, { range: `bytes=${first}-${end - 1}` });
    const total = wholeLengthOf(answer) ?? lengthBytes;
    if (versionOf(answer, total).fingerprint !== fingerprint) {
      answer.destroy();
      throw this.#error(url, "it was changed since it was opened", "FAILED_PRECONDITION");
    }
    // Simple servers know no ranges, and always begin at the start.
    if (answer.statusCode !== 206 && first > 0) await skip(answer, first);
    return answer;
  }

  #readOnly(): never {
    throw new RockpoolError(
      "PERMISSION_DENIED",
      `The under store ${this.#options.origin}${this.#root} is read only`,
      "Write to another mount, or only into the cache (MUST_CACHE)",
    );
  }

  async createDirectory(): Promise<void> {
    this.#readOnly();
  }
  async create(): Promise<never> {
    this.#readOnly();
  }
  async rename(): Promise<void> {
    this.#readOnly();
  }
  async remove(): Promise<boolean> {
    this.#readOnly();
  }
  async findUnknown(): Promise<null> {
    this.#readOnly();
  }
  async removeKnown(): Promise<null> {
    this.#readOnly();
  }

  /** Does nothing: web servers tell neither modes nor owners. */
  async setMode(): Promise<void> {}
  async setOwner(): Promise<void> {}

  async space(): Promise<null> {
    return null;
  }
}

/** Reads and drops the first bytes of a stream. */
async function skip(stream: Readable, bytes: number): Promise<void> {
  for (let left = bytes; left > 0;) {
    const chunk: Buffer | null = stream.read();
    if (chunk !== null) {
      if (chunk.length > left) stream.unshift(chunk.subarray(left));
      left -= Math.min(left, chunk.length);
      continue;
    }
    if (stream.readableEnded || stream.destroyed) throw new Error("it ended early");
    await new Promise<void>((resolve) => {
      const done = () => {
        for (const name of ["readable", "end", "close"] as const) stream.off(name, done);
        resolve();
      };
      for (const name of ["readable", "end", "close"] as const) stream.once(name, done);
    });
  }
}
