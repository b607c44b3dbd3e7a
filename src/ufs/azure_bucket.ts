/**
 * Calls to one container of Azure Blob Storage, in the form of those to a bucket of S3.
 *
 * Hadoop marks a directory by an empty blob with its name and the metadata `hdi_isfolder`. Here it
 * is the object whose key ends in "/", as in S3. In accounts with a hierarchical namespace such a
 * blob is a real directory.
 * @module
 */

import { randomBytes } from "node:crypto";
import type { IncomingMessage } from "node:http";
import type { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { setTimeout as delay } from "node:timers/promises";
import { isRockpoolError, RockpoolError } from "../common/errors.ts";
import { orNull } from "../common/or_null.ts";
import { forEachOf, pauseAfter } from "./attempts.ts";
import { type AzureAccount, type AzureCall, AzureRequests } from "./azure_request.ts";
import { formerEtagsOf, withEtag } from "./former_etags.ts";
import type { ObjectBucket, Original, Removal, Replaces, S3Object, S3Part } from "./s3_client.ts";
import {
  errorOfAnswer,
  LEASED,
  rangeIgnored,
  S3Error,
  s3Error,
  versionChanged,
} from "./s3_errors.ts";
import { exists } from "./s3_keys.ts";
import { bare, isAfter, type ListedKey, type S3Page } from "./s3_listing.ts";
import { removeOneVersion } from "./s3_removal.ts";
import { requireOriginal } from "./s3_repeats.ts";
import { type Element, parseXml } from "./site_xml.ts";
import type { Confirm } from "./under_file_system.ts";

export type AzureOptions = AzureAccount & {
  /** In URIs and messages: wasb://container@host */
  readonly uri: string;
  readonly container: string;
  readonly attemptsMax?: number;
};

const MAKER = "x-ms-meta-rockpool_maker";
const FORMER_NAME = "rockpool_former_etags";
const FORMER = `x-ms-meta-${FORMER_NAME}`;
const FOLDER = "x-ms-meta-hdi_isfolder";
const ATTEMPTS_MAX = 4;
const PAUSE_MIN_MS = 50;
const COPY_LOOK_MS = 200;
const REMOVALS_AT_ONCE = 16;
const LISTED_AT_ONCE = 1000;
/** Azure's words for what S3 says in others. */
const CODES: Readonly<Record<string, string>> = {
  BlobNotFound: "NoSuchKey",
  ContainerNotFound: "NoSuchBucket",
  BlobAlreadyExists: "ObjectAlreadyExists",
  ConditionNotMet: "PreconditionFailed",
  TargetConditionNotMet: "PreconditionFailed",
  SourceConditionNotMet: "PreconditionFailed",
  // Also for an expired signature, so changes wait for a new one.
  AuthenticationFailed: "CredentialsProviderError",
  AuthorizationFailure: "AccessDenied",
  InsufficientAccountPermissions: "AccessDenied",
  Md5Mismatch: "BadDigest",
  BlobArchived: "InvalidObjectState",
  BlobBeingRehydrated: "InvalidObjectState",
};
const SETTINGS = { keys: "fs.azure.account.key.HOST", endpoint: "the account in the URI" };

type Call = Omit<AzureCall, "path"> & {
  /** Name of the blob; "" for the container. */
  readonly key: string;
  /** Whether the call must not be repeated when its answer is lost. */
  readonly isOnce?: boolean;
  /** Called each time that it is sent. */
  readonly confirm?: Confirm | undefined;
};

type Seen = { readonly object: S3Object; readonly headers: IncomingMessage["headers"] };

function conditionOf(replaces: Replaces): Readonly<Record<string, string>> {
  if (replaces === "anything") return {};
  return replaces === "nothing" ? { "if-none-match": "*" } : { "if-match": `"${replaces.etag}"` };
}

/** Azure's answers all have headers of its own. */
const isProxyPage = ({ statusCode, headers }: IncomingMessage) =>
  statusCode === 200 && !Object.keys(headers).some((name) => name.startsWith("x-ms-"));

const isMarker = (blob: Seen | null) => blob?.headers[FOLDER] === "true";

/** Whether a write has failed since a blob has the name. */
const isTaken = (error: unknown) =>
  error instanceof S3Error && (error.http === 412 || error.code === LEASED);

const child = (element: Element | undefined, name: string) =>
  element?.children.find((one) => one.name === name);

/** Metadata of a listed blob. Listings keep the case in which a program wrote its name. */
const metadataIn = (blob: Element, name: string) =>
  child(blob, "Metadata")?.children.find((one) => one.name.toLowerCase() === name)?.text;

function nameIn(element: Element): string {
  const name = child(element, "Name");
  const isEncoded = name?.attributes.get("Encoded") === "true";
  return isEncoded ? decodeURIComponent(name?.text ?? "") : (name?.text ?? "");
}

/** Whether a blob is what is left of a copy that Rockpool began, and that did not succeed. */
function isCutCopy(status: string | undefined, isOurs: boolean): boolean {
  return isOurs && (status === "failed" || status === "aborted");
}

/** See S3Object for the two lists. Metadata outlasts writes of others, so it is not enough. */
function etagsIn(headers: Seen["headers"]): Pick<S3Object, "formerEtags" | "notedEtags"> {
  // Azure drops the id of the copy when a blob is written anew.
  const isCopy = headers["x-ms-copy-id"] !== undefined;
  const notedEtags = isCopy ? formerEtagsOf(headers[FORMER]?.toString()) : [];
  // A write of pages keeps both that id and the length.
  return { notedEtags, formerEtags: headers["x-ms-blob-type"] === "PageBlob" ? [] : notedEtags };
}

function holdIn(headers: Seen["headers"]): string | undefined {
  if (headers["x-ms-lease-status"] === "locked") return "a lease";
  if (headers["x-ms-legal-hold"] === "true") return "a legal hold";
  const untilMs = Date.parse(String(headers["x-ms-immutability-policy-until-date"]));
  return untilMs > Date.parse(headers.date ?? "") ? "an immutability policy" : undefined;
}

export class AzureBucket implements ObjectBucket {
  readonly uri: string;
  /** Blocks of one name belong to all who write it, and whoever ends first removes the rest. */
  readonly joinsWithConditions = false;
  readonly #options: AzureOptions;
  readonly #requests: AzureRequests;
  readonly #secret: string;

  constructor(options: AzureOptions) {
    this.#options = options;
    this.uri = options.uri;
    this.#requests = new AzureRequests(options);
    const { credentials } = options;
    this.#secret = credentials.kind === "key" ? credentials.key : credentials.token;
  }

  #at(key: string): string {
    return `${this.uri}/${key}`;
  }

  #error(what: string, error: unknown): RockpoolError {
    return s3Error(what, error, [this.#secret], SETTINGS);
  }

  readError(key: string, error: unknown): RockpoolError {
    return this.#error(`read ${this.#at(key)}`, error);
  }

  async #call(
    what: string,
    { key, isOnce = false, confirm, ...call }: Call,
  ): Promise<IncomingMessage> {
    if (key.includes("\\"))
      throw new RockpoolError(
        "INVALID_ARGUMENT",
        `Cannot ${what}: Azure takes a backslash for a slash`,
        "Use a name without it",
      );
    const { container, attemptsMax = ATTEMPTS_MAX } = this.#options;
    const path = key === "" ? container : `${container}/${key}`;
    for (let attempt = 1; ; attempt++)
      try {
        await confirm?.();
        const answer = await this.#requests.send({ ...call, path });
        const { statusCode = 0, headers } = answer;
        if (isProxyPage(answer)) {
          answer.destroy();
          throw errorOfAnswer("");
        }
        if (statusCode < 300) return answer;
        const code = String(headers["x-ms-error-code"] ?? "");
        const said = /<Message>([^<\n]*)/.exec(await text(answer))?.[1] ?? `HTTP ${statusCode}`;
        const name = CODES[code] ?? (code === "" && statusCode === 404 ? "NoSuchKey" : code);
        throw Object.assign(new Error(said), { name, $metadata: { httpStatusCode: statusCode } });
      } catch (error) {
        const found = this.#error(what, error);
        if (!isRockpoolError(found, "UNAVAILABLE") || isOnce || attempt >= attemptsMax) throw found;
        await pauseAfter(attempt, PAUSE_MIN_MS);
      }
  }

  /** Makes a call whose answer has no body that matters. */
  async #do(what: string, call: Call): Promise<IncomingMessage> {
    const answer = await this.#call(what, call);
    answer.resume();
    return answer;
  }

  async #look(name: string): Promise<Seen | null> {
    const answer = await orNull(
      this.#do(`look at ${this.#at(name)}`, { method: "HEAD", key: name }),
    );
    if (answer === null) return null;
    const { headers } = answer;
    const object = {
      lengthBytes: Number(headers["content-length"] ?? 0),
      lastModifiedMs: Date.parse(headers["last-modified"] ?? "") || 0,
      etag: bare(headers.etag),
      maker: headers[MAKER]?.toString() ?? null,
      ...etagsIn(headers),
      heldBy: holdIn(headers),
    };
    return { object, headers };
  }

  /**
   * As `#look`. A copy that failed, or whose master ended, leaves an empty blob: ours are removed.
   * @throws UNAVAILABLE while the blob is being copied, and has no bytes yet
   */
  async #lookAtWhole(name: string): Promise<Seen | null> {
    const found = await this.#look(name);
    const status = found?.headers["x-ms-copy-status"]?.toString();
    if (found !== null && isCutCopy(status, found.headers[FORMER] !== undefined)) {
      // Without the right to remove it, it is not a file either.
      await this.#removeOnce(name, found.object.etag).catch(() => {});
      return null;
    }
    if (status !== "pending") return found;
    const what = `${this.#at(name)} is still being copied`;
    throw new RockpoolError("UNAVAILABLE", what, "It is tried again");
  }

  async head(key: string): Promise<S3Object | null> {
    const found = await this.#lookAtWhole(key.replace(/\/$/, ""));
    return found !== null && isMarker(found) === key.endsWith("/") ? found.object : null;
  }

  async get(
    key: string,
    range: { readonly first: number; readonly last: number } | null = null,
    etag: string | null = null,
  ): Promise<Readable> {
    const answer = await this.#call(`read ${this.#at(key)}`, {
      method: "GET",
      key,
      headers: {
        ...(range && { range: `bytes=${range.first}-${range.last}` }),
        ...(etag !== null && { "if-match": `"${etag}"` }),
      },
    });
    // A proxy may drop both headers.
    const isOther = etag !== null && answer.headers.etag?.includes(etag) === false;
    const isFromStart = answer.statusCode === 200 && answer.headers["content-range"] === undefined;
    const first = range?.first ?? 0;
    if (!isOther && (!isFromStart || first === 0)) return answer;
    answer.destroy();
    throw isOther ? versionChanged(this.#at(key)) : rangeIgnored(this.#at(key), first);
  }

  async readSmall(key: string): Promise<string | null> {
    const stream = await orNull(this.get(key));
    if (stream === null) return null;
    return text(stream).catch((error: unknown) => {
      throw this.readError(key, error);
    });
  }

  /** @throws RockpoolError ALREADY_EXISTS when a file has the name of the directory `key` */
  async put(
    key: string,
    bytes: Uint8Array,
    confirm?: Confirm,
    replaces: Replaces = "anything",
  ): Promise<void> {
    if (key.endsWith("/")) return this.#putMarker(key.slice(0, -1));
    const headers = { "x-ms-blob-type": "BlockBlob", ...conditionOf(replaces) };
    await this.#do(`write ${this.#at(key)}`, { method: "PUT", key, headers, body: bytes, confirm });
  }

  /** A marker has the name that a file would have, so it must replace nothing. */
  async #putMarker(name: string): Promise<void> {
    const headers = { "x-ms-blob-type": "BlockBlob", [FOLDER]: "true", ...conditionOf("nothing") };
    try {
      await this.#do(`write ${this.#at(name)}/`, { method: "PUT", key: name, headers });
    } catch (error) {
      if (!isTaken(error)) throw error;
      const there = await this.#lookAtWhole(name);
      if (there === null)
        throw new RockpoolError(
          "UNAVAILABLE",
          `${this.#at(name)} was removed while a directory was made there`,
          "It is tried again",
        );
      if (!isMarker(there)) throw exists(`/${name}`, "is a file");
    }
  }

  async putNew(key: string, bytes: Uint8Array, maker: string): Promise<string> {
    const headers = { "x-ms-blob-type": "BlockBlob", "if-none-match": "*", [MAKER]: maker };
    const call = { method: "PUT", key, headers, body: bytes, isOnce: true } as const;
    return bare((await this.#do(`make ${this.#at(key)}`, call)).headers.etag);
  }

  /** Copies an object of any size. The copy gets another etag, and notes those of its original. */
  async copyWhole(
    from: string,
    to: string,
    { etag }: Original,
    replaces: Replaces,
    confirm?: Confirm,
  ): Promise<string> {
    const what = `copy ${this.#at(from)} to ${this.#at(to)}`;
    const found = await this.#lookAtWhole(from);
    requireOriginal(this.#at(from), etag, found?.object.etag);
    const notes = Object.entries(found?.headers ?? {}).filter(([name]) =>
      name.startsWith("x-ms-meta-"),
    );
    const headers = {
      ...Object.fromEntries(notes.map(([name, value]) => [name, String(value)])),
      [FORMER]: withEtag(found?.object.formerEtags ?? [], etag),
      ...(etag === "" ? {} : { "x-ms-source-if-match": `"${etag}"` }),
      "x-ms-copy-source": this.#requests.urlOf(`${this.#options.container}/${from}`),
      ...conditionOf(replaces),
    };
    const isOnce = replaces !== "anything";
    const call = { method: "PUT", key: to, headers, isOnce, confirm } as const;
    const answer = await this.#do(what, call).catch(async (error: unknown) => {
      // Callers look for a file in the way. They would find none, and try again without end.
      const isFolder = isTaken(error) && isMarker(await this.#look(to));
      throw isFolder ? exists(`/${to}`, "is a directory") : error;
    });
    const copyId = answer.headers["x-ms-copy-id"];
    for (let status = answer.headers["x-ms-copy-status"]; status === "pending"; ) {
      await delay(COPY_LOOK_MS);
      const now = await this.#look(to);
      // The original must stay: the next attempt finds out whose blob is there.
      if (now?.headers["x-ms-copy-id"] !== copyId)
        throw new RockpoolError(
          "UNAVAILABLE",
          `${this.#at(to)} was replaced or removed while it was copied`,
          "It is tried again",
        );
      status = now?.headers["x-ms-copy-status"];
      if (now === null || (status !== "failed" && status !== "aborted")) continue;
      // It has left an empty blob. The first error is the one to report.
      await this.removeSeen(to, now.object.etag).catch(() => {});
      const reason = now.headers["x-ms-copy-status-description"] ?? status;
      throw this.#error(what, new Error(String(reason)));
    }
    return ""; // `x-ms-copy-id` tells a copy from a later write
  }

  /** Removes a blob. A real directory that is not empty stays. */
  async remove(key: string, confirm?: Confirm): Promise<void> {
    if (key.endsWith("/")) await this.#removeFolder(key, confirm);
    else await orNull(this.#do(`remove ${this.#at(key)}`, { method: "DELETE", key, confirm }));
  }

  async removeVersion(key: string, etag: string, confirm?: Confirm): Promise<boolean> {
    return this.removeSeen(key, etag, confirm);
  }

  removeSeen(key: string, etag: string, confirm?: Confirm): Promise<boolean> {
    return removeOneVersion(this, key, etag, () => this.#removeOnce(key, etag), confirm);
  }

  async #removeOnce(key: string, etag: string): Promise<boolean> {
    const headers = { "if-match": `"${etag}"` };
    const name = key.replace(/\/$/, "");
    const call = { method: "DELETE", key: name, headers, isOnce: true } as const;
    try {
      await orNull(this.#do(`remove ${this.#at(key)}`, call));
      return true;
    } catch (error) {
      if (error instanceof S3Error && error.http === 412) return false;
      throw error;
    }
  }

  /** Removes objects, some at a time; directories last, the deepest first. */
  async removeMany(objects: readonly Removal[], confirm?: Confirm): Promise<readonly string[]> {
    const replaced: string[] = [];
    const removeOne = async ({ key, etag }: Removal) => {
      if (etag === null) await this.remove(key, confirm);
      else if (!(await this.removeSeen(key, etag, confirm))) replaced.push(key);
    };
    const files = objects.filter(({ key }) => !key.endsWith("/"));
    await forEachOf(files, REMOVALS_AT_ONCE, removeOne);
    const folders = objects.map(({ key }) => key).filter((key) => key.endsWith("/"));
    for (const folder of folders.sort((a, b) => b.length - a.length))
      await this.#removeFolder(folder, confirm);
    return replaced;
  }

  async #removeFolder(key: string, confirm?: Confirm): Promise<void> {
    try {
      const marker = await this.head(key);
      if (marker !== null) await this.removeSeen(key, marker.etag, confirm);
    } catch (error) {
      if (!(error instanceof S3Error) || error.code !== "DirectoryIsNotEmpty") throw error;
    }
  }

  async *list(
    prefix: string,
    {
      after = "",
      isFlat = false,
      atOnce = LISTED_AT_ONCE,
    }: { readonly after?: string; readonly isFlat?: boolean; readonly atOnce?: number } = {},
  ): AsyncGenerator<S3Page> {
    const isBehind = (key: string) => after === "" || isAfter(key, after);
    const marker = prefix.endsWith("/") && isBehind(prefix) ? await this.head(prefix) : null;
    if (marker !== null)
      yield { objects: [{ key: prefix, ...marker, lengthBytes: 0 }], prefixes: [] };
    /** Directories that come later in the order of keys than their blobs in that of names. */
    let folders: ListedKey[] = [];
    const shown = new Set<string>();
    for (let next: string | null = ""; next !== null; ) {
      const query = {
        ...{ restype: "container", comp: "list", include: "copy,metadata", prefix },
        maxresults: String(atOnce),
        ...(next !== "" && { marker: next }),
        ...(!isFlat && { delimiter: "/" }),
      };
      const answer = await this.#call(`list ${this.#at(prefix)}`, {
        method: "GET",
        key: "",
        query,
      });
      const xml = await text(answer).catch((error: unknown) => {
        throw this.#error(`list ${this.#at(prefix)}`, error);
      });
      const results = parseXml(xml);
      const objects: ListedKey[] = [];
      const prefixes: string[] = [];
      for (const one of child(results, "Blobs")?.children ?? []) {
        const name = nameIn(one);
        const isPrefix = one.name === "BlobPrefix";
        const copyStatus = child(child(one, "Properties"), "CopyStatus")?.text;
        const isOurs = child(child(one, "Metadata"), FORMER_NAME) !== undefined;
        if (isCutCopy(copyStatus, isOurs)) await this.head(name);
        // It has no bytes yet, or none any more.
        if (copyStatus === "pending" || isCutCopy(copyStatus, isOurs)) continue;
        const isFolder = metadataIn(one, "hdi_isfolder") === "true";
        const object = {
          ...objectIn(one, isFolder ? `${name}/` : name),
          ...(name.endsWith("/") && { mayBeHidden: true }),
        };
        if (!isFlat && (isPrefix || isFolder)) {
          if (!shown.has(isPrefix ? name : object.key)) prefixes.push(isPrefix ? name : object.key);
          shown.add(isPrefix ? name : object.key);
          continue;
        }
        const due = folders.filter(({ key }) => isAfter(object.key, key));
        folders = folders.filter((folder) => !due.includes(folder));
        objects.push(...due);
        if (!isFolder) objects.push(object);
        else folders = [...folders, object].sort((a, b) => (isAfter(a.key, b.key) ? 1 : -1));
      }
      next = child(results, "NextMarker")?.text || null;
      if (next === null) objects.push(...folders);
      yield {
        objects: objects.filter(({ key }) => isBehind(key)),
        prefixes: prefixes.filter(isBehind),
      };
    }
  }

  // — uploads in blocks. Those that are not joined disappear after a week, and cost nothing —

  async begin(): Promise<string> {
    return randomBytes(12).toString("hex");
  }

  async uploadPart(
    key: string,
    part: { readonly uploadId: string; readonly number: number; readonly bytes: Uint8Array },
    signal: AbortSignal,
  ): Promise<S3Part> {
    const name = `${part.uploadId}${String(part.number).padStart(6, "0")}`;
    const blockid = Buffer.from(name).toString("base64");
    const query = { comp: "block", blockid };
    const call = { method: "PUT", key, query, body: part.bytes, signal } as const;
    await this.#do(`write ${this.#at(key)}`, call);
    return { number: part.number, etag: blockid };
  }

  async complete(
    key: string,
    {
      parts,
      maker,
      replaces = "anything",
    }: { readonly parts: readonly S3Part[]; readonly maker: string; readonly replaces?: Replaces },
  ): Promise<string> {
    const blocks = parts.map(({ etag }) => `<Latest>${etag}</Latest>`).join("");
    const { headers } = await this.#do(`write ${this.#at(key)}`, {
      ...{ method: "PUT", key, query: { comp: "blocklist" }, isOnce: replaces !== "anything" },
      headers: { [MAKER]: maker, ...conditionOf(replaces) },
      body: Buffer.from(`<?xml version="1.0" encoding="utf-8"?><BlockList>${blocks}</BlockList>`),
    });
    return bare(headers.etag);
  }

  async abandon(): Promise<void> {}
}

function objectIn(blob: Element, key: string): ListedKey {
  const properties = child(blob, "Properties");
  return {
    key,
    // Directories count as empty, so that they are made anew instead of copied.
    lengthBytes: key.endsWith("/") ? 0 : Number(child(properties, "Content-Length")?.text ?? 0),
    lastModifiedMs: Date.parse(child(properties, "Last-Modified")?.text ?? "") || 0,
    etag: bare(child(properties, "Etag")?.text),
  };
}
