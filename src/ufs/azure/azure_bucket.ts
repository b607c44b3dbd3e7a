/**
 * Calls to one container of Azure Blob Storage, in the form of those to a bucket of S3.
 *
 * Hadoop marks a directory by an empty blob with its name and the metadata `hdi_isfolder`. Here it
 * is the object whose key ends in "/", as in S3. In accounts with a hierarchical namespace such a
 * blob is a real directory.
 * @module
 */

import { randomBytes } from "node:crypto";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import type {
  BlobBeginCopyFromUrlPollState,
  BlobGetPropertiesResponse,
  BlobItem,
  BlockBlobClient,
  BlockBlobUploadOptions,
  ListBlobsHierarchySegmentResponse,
} from "@azure/storage-blob";
import { RockpoolError } from "../../base/common/errors.ts";
import { orNull } from "../../base/common/or_null.ts";
import { forEachLimited } from "../../base/world/concurrency.ts";
import { sleep } from "../../base/world/waiting.ts";
import { formerEtagsOf, withEtag } from "../s3/former_etags.ts";
import type { NewPart, ObjectBucket, Removal, S3Part, Sending } from "../s3/s3_client.ts";
import { LEASED, rangeIgnored, S3Error, versionChanged } from "../s3/s3_errors.ts";
import { exists, folderOf, IN_THE_WAY } from "../s3/s3_keys.ts";
import { bare, isAfter, type ListedKey, type S3Page } from "../s3/s3_listing.ts";
import { removeOneVersion } from "../s3/s3_removal.ts";
import { requireOriginal } from "../s3/s3_repeats.ts";
import { type BucketTraits, TRAITS } from "../s3/s3_traits.ts";
import type { Original, Replaces, S3Object } from "../s3/s3_types.ts";
import { flatBytesOf } from "../s3/upload_body.ts";
import { StoreClock } from "../store_clock.ts";
import type { Confirm } from "../under_file_system.ts";
import { type AzureAccount, AzureClient, type Retry } from "./azure_client.ts";

export type AzureOptions = AzureAccount & {
  /** In URIs and messages: wasb://container@host */
  readonly uri: string;
};

// Names of metadata.
const MAKER = "rockpool_maker";
const FORMER = "rockpool_former_etags";
const FOLDER = "hdi_isfolder";

const COPY_LOOK_MS = 200;
const REMOVALS_AT_ONCE = 16;
const LISTED_AT_ONCE = 1000;

type Properties = BlobGetPropertiesResponse;
type Seen = { readonly object: S3Object; readonly properties: Properties };
type Page = {
  readonly blobs: readonly BlobItem[];
  readonly prefixes: readonly string[];
  readonly next: string | null;
};
type PageRequest = { readonly continuationToken?: string; readonly maxPageSize: number };

function conditionOf(replaces: Replaces) {
  if (replaces === "anything") return {};
  return replaces === "nothing" ? { ifNoneMatch: "*" } : { ifMatch: `"${replaces.etag}"` };
}

/** A blob with bytes is a file, whatever its metadata says. */
const isMarker = (blob: Seen | null) =>
  blob?.properties.metadata?.[FOLDER] === "true" && !blob.properties.contentLength;

/** Whether a write has failed since a blob has the name. */
const isTaken = (error: unknown) =>
  error instanceof S3Error && (error.http === 412 || error.code === LEASED);

/** Metadata of a listed blob. Listings keep the case in which a program wrote its name. */
const metadataIn = ({ metadata = {} }: BlobItem, name: string) =>
  Object.entries(metadata).find(([one]) => one.toLowerCase() === name)?.[1];

/** Whether a blob is what is left of a copy that Rockpool began, and that did not succeed. */
function isCutCopy(status: string | undefined, isOurs: boolean): boolean {
  return isOurs && (status === "failed" || status === "aborted");
}

/** See S3Object for the two lists. Metadata outlasts writes of others, so it is not enough. */
function etagsIn({
  copyId,
  metadata,
  blobType,
}: Properties): Pick<S3Object, "formerEtags" | "notedEtags"> {
  // Azure drops the id of the copy when a blob is written anew.
  const isCopy = copyId !== undefined;
  const notedEtags = isCopy ? formerEtagsOf(metadata?.[FORMER]) : [];
  // A write of pages keeps both that id and the length.
  return { notedEtags, formerEtags: blobType === "PageBlob" ? [] : notedEtags };
}

function holdIn(properties: Properties): string | undefined {
  const { leaseStatus, legalHold, immutabilityPolicyExpiresOn: until, date } = properties;
  if (leaseStatus === "locked") return "a lease";
  if (legalHold === true) return "a legal hold";
  return until && date && until > date ? "an immutability policy" : undefined;
}

function requireValidName(what: string, name: string): void {
  if (!name.includes("\\")) return;
  throw new RockpoolError(
    "INVALID_ARGUMENT",
    `Cannot ${what}: Azure takes a backslash for a slash`,
    "Use a name without it",
  );
}

export class AzureBucket implements ObjectBucket {
  readonly uri: string;
  readonly traits: BucketTraits = TRAITS.azure;
  readonly #clock = new StoreClock();
  readonly #client: AzureClient;

  constructor(options: AzureOptions) {
    this.uri = options.uri;
    this.#client = new AzureClient(options);
  }

  #at(key: string): string {
    return `${this.uri}/${key}`;
  }

  readError(key: string, error: unknown): RockpoolError {
    return this.#client.error(`read ${this.#at(key)}`, error);
  }

  async #call<T>(
    what: string,
    name: string,
    send: (blob: BlockBlobClient) => Promise<T>,
    retry: Retry = {},
  ): Promise<T> {
    requireValidName(what, name);
    return this.#client.call(what, (container) => send(container.getBlockBlobClient(name)), retry);
  }

  async clockOffsetMs(): Promise<number | null> {
    return this.#clock.offsetMs;
  }

  async #look(name: string): Promise<Seen | null> {
    const askedMs = Date.now();
    const properties = await orNull(
      this.#call(`look at ${this.#at(name)}`, name, (blob) => blob.getProperties()),
    );
    if (properties === null) return null;
    this.#clock.note(Number(properties.date), askedMs);
    const object = {
      lengthBytes: properties.contentLength ?? 0,
      lastModifiedMs: properties.lastModified?.getTime() || 0,
      etag: bare(properties.etag),
      maker: properties.metadata?.[MAKER] ?? null,
      ...etagsIn(properties),
      heldBy: holdIn(properties),
    };
    return { object, properties };
  }

  /**
   * As `#look`. A copy that failed, or whose master ended, leaves an empty blob: ours are removed.
   * @throws UNAVAILABLE while the blob is being copied, and has no bytes yet
   */
  async #lookAtWhole(name: string): Promise<Seen | null> {
    const found = await this.#look(name);
    const status = found?.properties.copyStatus;
    if (found !== null && isCutCopy(status, found.properties.metadata?.[FORMER] !== undefined)) {
      // Without the right to remove it, it is not a file either.
      await this.removeOnce(name, found.object.etag).catch(() => {});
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
    const first = range?.first ?? 0;
    const count = range === null ? undefined : range.last - first + 1;
    const conditions = conditionOf(etag === null ? "anything" : { etag });
    return this.#call(`read ${this.#at(key)}`, key, async (blob) => {
      const request = new AbortController();
      try {
        const options = { conditions, maxRetryRequests: 0, abortSignal: request.signal };
        const answer = await blob.download(first, count, options);
        const body = answer.readableStreamBody;
        if (!(body instanceof Readable)) throw new Error("an answer without a body");
        body.on("error", () => {}); // it may fail before the reader listens, who then sees `errored`
        // A proxy may drop the condition or the range.
        if (etag !== null && !answer.etag?.includes(etag)) throw versionChanged(this.#at(key));
        const isFromStart = answer._response.status === 200 && answer.contentRange === undefined;
        if (isFromStart && first > 0) throw rangeIgnored(this.#at(key), first);
        return body;
      } catch (error) {
        request.abort(); // frees the connection, also when the SDK has rejected the response
        throw error;
      }
    });
  }

  async readSmall(key: string): Promise<string | null> {
    const stream = await orNull(this.get(key));
    if (stream === null) return null;
    return text(stream).catch((error: unknown) => {
      throw this.readError(key, error);
    });
  }

  /** @throws RockpoolError ALREADY_EXISTS when a file has the name of the directory `key` */
  async put(key: string, bytes: Uint8Array, confirm?: Confirm): Promise<void> {
    if (key.endsWith("/")) return this.#putMarker(key.slice(0, -1));
    await this.#upload(key, bytes, {}, { confirm });
  }

  /** @returns the blob's etag */
  async #upload(
    name: string,
    bytes: Uint8Array,
    options: BlockBlobUploadOptions,
    retry: Retry = {},
  ): Promise<string> {
    const send = (blob: BlockBlobClient) => blob.upload(bytes, bytes.length, options);
    return bare((await this.#call(`write ${this.#at(name)}`, name, send, retry)).etag);
  }

  /** A marker has the name that a file would have, so it must replace nothing. */
  async #putMarker(name: string): Promise<void> {
    const options = { metadata: { [FOLDER]: "true" }, conditions: conditionOf("nothing") };
    try {
      await this.#upload(name, new Uint8Array(), options);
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

  async putNew(
    key: string,
    bytes: Uint8Array,
    maker: string,
    replaces: Replaces = "nothing",
    _headers?: unknown,
    { signal: abortSignal, confirm }: Sending = {},
  ): Promise<string> {
    await confirm?.();
    const options = { metadata: { [MAKER]: maker }, conditions: conditionOf(replaces) };
    return this.#upload(
      key,
      bytes,
      { ...options, ...(abortSignal && { abortSignal }) },
      { isOnce: true },
    );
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
    const options = {
      metadata: {
        ...found?.properties.metadata,
        [FORMER]: withEtag(found?.object.formerEtags ?? [], etag),
      },
      sourceConditions: conditionOf(etag === "" ? "anything" : { etag }),
      conditions: conditionOf(replaces),
    };
    const begin = (blob: BlockBlobClient) =>
      blob.beginCopyFromURL(this.#client.urlOf(from), options);
    const retry = { isOnce: replaces !== "anything", confirm };
    const copy = await this.#call(what, to, begin, retry).catch(async (error: unknown) => {
      // Callers look for a file in the way. They would find none, and try again without end.
      const isFolder = isTaken(error) && isMarker(await this.#look(to));
      throw isFolder ? exists(`/${to}`, "is a directory") : error;
    });
    const { copyId }: Partial<BlobBeginCopyFromUrlPollState> = copy.getOperationState();
    return copy.isDone() ? bare(copy.getResult()?.etag) : this.#awaitCopy(what, to, copyId);
  }

  /** The SDK's poller would accept another writer's copy, and never end for an aborted one. */
  async #awaitCopy(what: string, to: string, copyId: string | undefined): Promise<string> {
    for (;;) {
      await sleep(COPY_LOOK_MS);
      const now = await this.#look(to);
      // The original must stay: the next attempt finds out whose blob is there.
      if (now === null || now.properties.copyId !== copyId)
        throw new RockpoolError(
          "UNAVAILABLE",
          `${this.#at(to)} was replaced or removed while it was copied`,
          "It is tried again",
        );
      const { copyStatus, copyStatusDescription } = now.properties;
      if (copyStatus === "pending") continue;
      if (copyStatus !== "failed" && copyStatus !== "aborted") return now.object.etag;
      // It has left an empty blob. The first error is the one to report.
      await this.removeSeen(to, now.object.etag).catch(() => {});
      throw this.#client.error(what, new Error(copyStatusDescription ?? copyStatus));
    }
  }

  /**
   * Renames a directory of a hierarchical namespace atomically, with all owners and ACLs in it.
   * @returns false in a flat namespace, where the caller has to copy each blob
   */
  async renameDirectory(from: string, to: string, confirm?: Confirm): Promise<boolean> {
    const found = await this.#look(from);
    if (found?.properties._response.headers.get("x-ms-resource-type") !== "directory") return false;
    const what = `move ${this.#at(from)} to ${this.#at(to)}`;
    requireValidName(what, to);
    const parent = folderOf(to);
    if (parent !== "" && (await this.head(parent)) === null)
      await this.#putMarker(parent.slice(0, -1));
    try {
      await this.#client.rename(what, { from, to, etag: found.object.etag }, confirm);
      return true;
    } catch (error) {
      if (!(error instanceof S3Error) || error.http !== 412) throw error;
      if ((await this.#look(to)) !== null) throw exists(`/${to}`, IN_THE_WAY);
      throw new RockpoolError("UNAVAILABLE", `${this.#at(from)} has changed`, "It is tried again");
    }
  }

  /** Removes a blob. A real directory that is not empty stays. */
  async remove(key: string, confirm?: Confirm): Promise<void> {
    if (key.endsWith("/")) await this.#removeFolder(key, confirm);
    else
      await orNull(
        this.#call(`remove ${this.#at(key)}`, key, (blob) => blob.delete(), { confirm }),
      );
  }

  async removeVersion(key: string, etag: string, confirm?: Confirm): Promise<boolean> {
    return this.removeSeen(key, etag, confirm);
  }

  removeSeen(key: string, etag: string, confirm?: Confirm): Promise<boolean> {
    return removeOneVersion(this, key, etag, () => this.removeOnce(key, etag, confirm), confirm);
  }

  async removeOnce(key: string, etag: string, confirm?: Confirm): Promise<boolean> {
    const name = key.replace(/\/$/, "");
    const send = (blob: BlockBlobClient) => blob.delete({ conditions: conditionOf({ etag }) });
    try {
      await orNull(this.#call(`remove ${this.#at(key)}`, name, send, { isOnce: true, confirm }));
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
    await forEachLimited(files, REMOVALS_AT_ONCE, removeOne);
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
    for (let next: string | null = ""; next !== null;) {
      const page = await this.#listPage(prefix, isFlat, {
        ...(next !== "" && { continuationToken: next }),
        maxPageSize: atOnce,
      });
      const objects: ListedKey[] = [];
      const markers: string[] = [];
      for (const one of page.blobs) {
        const { name } = one;
        const { copyStatus } = one.properties;
        const isOurs = metadataIn(one, FORMER) !== undefined;
        if (isCutCopy(copyStatus, isOurs)) await this.head(name);
        // It has no bytes yet, or none any more.
        if (copyStatus === "pending" || isCutCopy(copyStatus, isOurs)) continue;
        const isFolder = metadataIn(one, FOLDER) === "true" && !one.properties.contentLength;
        const object = {
          ...objectIn(one, isFolder ? `${name}/` : name),
          ...(name.endsWith("/") && { mayBeHidden: true }),
        };
        if (!isFlat && isFolder) {
          markers.push(name);
          continue;
        }
        const due = folders.filter(({ key }) => isAfter(object.key, key));
        folders = folders.filter((folder) => !due.includes(folder));
        objects.push(...due);
        if (!isFolder) objects.push(object);
        else folders = [...folders, object].sort((a, b) => (isAfter(a.key, b.key) ? 1 : -1));
      }
      const prefixes = directoriesIn(page.prefixes, markers).filter((key) => !shown.has(key));
      for (const key of prefixes) shown.add(key);
      next = page.next;
      if (next === null) objects.push(...folders);
      yield {
        objects: objects.filter(({ key }) => isBehind(key)),
        prefixes: prefixes.filter(isBehind),
        isLast: next === null,
      };
    }
  }

  #listPage(prefix: string, isFlat: boolean, request: PageRequest): Promise<Page> {
    const options = { prefix, includeCopy: true, includeMetadata: true };
    return this.#client.call(`list ${this.#at(prefix)}`, async (container) => {
      const listing = isFlat
        ? container.listBlobsFlat(options)
        : container.listBlobsByHierarchy("/", options);
      const { segment, continuationToken }: ListBlobsHierarchySegmentResponse = (
        await listing.byPage(request).next()
      ).value;
      const prefixes = segment.blobPrefixes?.map(({ name }) => name) ?? [];
      return { blobs: segment.blobItems, prefixes, next: continuationToken || null };
    });
  }

  // — uploads in blocks. Those that are not joined disappear after a week, and cost nothing —

  async begin(): Promise<string> {
    return randomBytes(12).toString("hex");
  }

  async uploadPart(key: string, part: NewPart, signal: AbortSignal): Promise<S3Part> {
    const name = `${part.uploadId}${String(part.number).padStart(6, "0")}`;
    const blockid = Buffer.from(name).toString("base64");
    await this.#call(`write ${this.#at(key)}`, key, (blob) =>
      blob.stageBlock(blockid, flatBytesOf(part.bytes), part.bytes.length, { abortSignal: signal }),
    );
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
    const blocks = parts.map(({ etag }) => etag);
    const options = { metadata: { [MAKER]: maker }, conditions: conditionOf(replaces) };
    const send = (blob: BlockBlobClient) => blob.commitBlockList(blocks, options);
    const retry = { isOnce: replaces !== "anything" };
    return bare((await this.#call(`write ${this.#at(key)}`, key, send, retry)).etag);
  }

  async abandon(): Promise<void> {}
}

function objectIn({ properties }: BlobItem, key: string): ListedKey {
  return {
    key,
    // Directories count as empty, so that they are made anew instead of copied.
    lengthBytes: key.endsWith("/") ? 0 : (properties.contentLength ?? 0),
    lastModifiedMs: properties.lastModified?.getTime() || 0,
    etag: bare(properties.etag),
  };
}

/**
 * Keys of a page's directories in the store's order, which `NameOrder` checks. The SDK separates
 * prefixes from markers. Only a flat namespace lists both, and it sorts by name.
 */
function directoriesIn(prefixes: readonly string[], markers: readonly string[]): readonly string[] {
  if (markers.length === 0) return prefixes;
  const names = [...prefixes, ...markers].sort((a, b) => (isAfter(a, b) ? 1 : -1));
  return [...new Set(names.map((name) => (name.endsWith("/") ? name : `${name}/`)))];
}
