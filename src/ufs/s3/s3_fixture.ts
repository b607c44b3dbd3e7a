/**
 * A fake S3 for tests: one bucket in memory. It checks no credentials, and can lose answers or fail
 * on demand.
 * @module
 */
import { createHash } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { setTimeout } from "node:timers/promises";

export type Fate =
  "done" | "lost" | "doneAndLost" | "conflict" | "busy" | "denied" | "damaged" | "lostAndDoneLater";
type Refusal = { readonly status: number; readonly code: string; readonly region?: string };
type Stored = {
  readonly bytes: Buffer;
  readonly maker: string | undefined;
  /** Metadata about former etags, as headers. */
  readonly notes?: Readonly<Record<string, string>>;
  /** For an object that came in parts. Its copies get the usual etag. */
  readonly etag?: string;
  readonly modifiedMs?: number;
  readonly contentType?: string | undefined;
};

/** The parts of an upload, and the headers with which it began. */
type Upload = {
  readonly parts: Map<number, Buffer>;
  readonly headers: IncomingMessage["headers"];
};

const MAKER = "x-amz-meta-rockpool-maker";
const FORMER = "x-amz-meta-rockpool-former-";
const LOCKED =
  "<Error><Code>InvalidRequest</Code><Message>Object is WORM protected</Message></Error>";
const COPY_SOURCE = "x-amz-copy-source";

/** Sets, reads or lists annotations. A page of a listing has one. @returns the answer */
function annotate(
  all: Map<string, Map<string, string>>,
  key: string,
  url: URL,
  body: Buffer | null,
) {
  const own = all.get(key) ?? new Map<string, string>();
  const name = url.searchParams.get("annotationName");
  if (name !== null && body !== null) all.set(key, own.set(name, body.toString()));
  if (name !== null) return body === null ? own.get(name) : "";
  const at = Number(url.searchParams.get("continuation-token"));
  const entries = [...own.keys()]
    .slice(at, at + 1)
    .map((one) => `<AnnotationEntry><AnnotationName>${one}</AnnotationName></AnnotationEntry>`);
  const next = at + 1 < own.size ? `<NextContinuationToken>${at + 1}</NextContinuationToken>` : "";
  return `<ListObjectAnnotationsOutput><Annotations>${entries}</Annotations>${next}</ListObjectAnnotationsOutput>`;
}

export class FakeS3 {
  readonly objects = new Map<string, Stored>();
  /** The store's clock, in whole seconds. */
  nowMs = 0;
  /** Whether answers are dated by `nowMs`. The SDK repeats refused calls when that time jumps. */
  tellsTime = false;
  /** Outcomes of the next PUT calls, in order; "done" when the list is empty. */
  fates: Fate[] = [];
  /** How long each request waits for its answer. */
  answersAfterMs = 0;
  keepsConditions = true;
  /** False: copies with a condition fail like an unknown call. */
  knowsNewCopies = true;
  keepsMetadata = true;
  /** Etag of every object; null: the MD5 of its bytes. */
  etag: string | null = null;
  /** As for objects that are encrypted with keys: the same bytes have another etag elsewhere. */
  hasEtagsByKey = false;
  /**
   * Keys in a page of a listing. If set, the store knows only the first version of listings: it
   * gives no tokens, and ignores where to begin.
   */
  keysAtOnce: number | null = null;
  copiesParts = true;
  /** False: an upload in parts succeeds, and its key shows what it showed before. */
  showsUploads = true;
  /** Keys that a policy keeps from being removed. */
  readonly kept = new Set<string>();
  /** As MinIO with a default retention. */
  locksDirectories = false;
  /** Keys whose objects are archived: they are listed, and cannot be read. */
  readonly archived = new Set<string>();
  /** False: reads give whole objects, even if a range is asked for. */
  keepsRanges = true;
  /** As SeaweedFS: `a/b` is listed before `a-b`, and with versions a folder is an empty object. */
  hasFolders = false;
  /** As SeaweedFS: so many removed names come first, and listings of fewer keys end among them. */
  removedCount = 0;
  /** Keys in a page of a listing that goes on by tokens. */
  pageKeysMax = Number.POSITIVE_INFINITY;
  /** False: a listing begins again whatever its token is. */
  keepsTokens = true;
  /** By key and name. Null: the store does not know annotations, and sends the object instead. */
  annotations: Map<string, Map<string, string>> | null = null;
  readonly #uploads = new Map<string, Upload>();
  asked: string[] = [];
  /** Called with "METHOD key" before each request is carried out. */
  onAsk: (request: string) => void = () => {};
  /** Sees each request first, and may delay or refuse it. */
  gate: (request: IncomingMessage, url: URL) => Promise<Refusal | null> | Refusal | null = () =>
    null;
  /** Whether listings claim that the keys, which are sent as they are, are URL-encoded. */
  hasEncodedKeys = false;
  /** Answers bulk removals. Null: they are unknown, as in older stores. */
  removeMany: ((xml: string) => string) | null = null;
  readonly #server: Server;
  #later: (() => void) | null = null;

  constructor() {
    this.#server = createServer((request, response) => void this.#take(request, response));
  }

  async start(): Promise<void> {
    await once(this.#server.listen(0, "127.0.0.1"), "listening");
  }

  get options() {
    const { port } = this.#server.address() as AddressInfo; // it listens on TCP
    return {
      bucket: "bucket",
      endpoint: `http://127.0.0.1:${port}`,
      region: "r",
      isPathStyle: true,
      credentials: { accessKeyId: "key", secretAccessKey: "topsecret" },
    };
  }

  reset(): void {
    this.objects.clear();
    this.nowMs = 0;
    this.tellsTime = false;
    this.fates = [];
    this.answersAfterMs = 0;
    this.keepsConditions = true;
    this.knowsNewCopies = true;
    this.keepsMetadata = true;
    this.etag = null;
    this.hasEtagsByKey = false;
    this.keysAtOnce = null;
    this.copiesParts = true;
    this.showsUploads = true;
    this.kept.clear();
    this.locksDirectories = false;
    this.archived.clear();
    this.keepsRanges = true;
    this.hasFolders = false;
    this.removedCount = 0;
    this.pageKeysMax = Number.POSITIVE_INFINITY;
    this.keepsTokens = true;
    this.#uploads.clear();
    this.asked = [];
    this.onAsk = () => {};
    this.gate = () => null;
    this.hasEncodedKeys = false;
    this.removeMany = null;
    this.#later = null;
  }

  stop(): void {
    this.#server.closeAllConnections();
    this.#server.close();
  }

  /** Writes an object like another program. */
  put(key: string, text: string, contentType?: string): void {
    const bytes = Buffer.from(text);
    this.objects.set(key, { bytes, maker: undefined, modifiedMs: this.nowMs, contentType });
  }

  /** Number of uploads that were neither completed nor cancelled. */
  get unfinishedCount(): number {
    return this.#uploads.size;
  }

  #etagOf(key: string, bytes: Buffer): string {
    const there = this.objects.get(key);
    if (there?.etag !== undefined && there.bytes === bytes) return there.etag;
    const salt = this.hasEtagsByKey ? key : "";
    return this.etag ?? createHash("md5").update(salt).update(bytes).digest("hex");
  }

  /** Text of each object, by its key. */
  get texts(): Readonly<Record<string, string>> {
    const rows = [...this.objects].map(([key, { bytes }]) => [key, bytes.toString()] as const);
    return Object.fromEntries(rows.sort());
  }

  async #take(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const chunks: Buffer[] = [];
    for await (const chunk of request as AsyncIterable<Buffer>) chunks.push(chunk);
    if (this.answersAfterMs > 0) await setTimeout(this.answersAfterMs);
    const url = new URL(request.url ?? "", "http://s3");
    const key = decodeURIComponent(url.pathname).replace(/^\/bucket\/?/, "");
    const asked = `${request.method} ${key}`;
    this.asked.push(asked);
    this.onAsk(asked);
    const refusal = await this.gate(request, url);
    if (refusal !== null) {
      if (refusal.region !== undefined) response.setHeader("x-amz-bucket-region", refusal.region);
      return this.#refuse(response, refusal.status, refusal.code);
    }
    if (this.tellsTime) response.setHeader("date", new Date(this.nowMs).toUTCString());
    const uploadId = url.searchParams.get("uploadId");
    const body = Buffer.concat(chunks);
    if (url.searchParams.has("uploads")) {
      const id = `upload-${this.asked.length}`;
      this.#uploads.set(id, { parts: new Map(), headers: request.headers });
      response.end(
        `<InitiateMultipartUploadResult><UploadId>${id}</UploadId></InitiateMultipartUploadResult>`,
      );
    } else if (uploadId !== null) this.#takePart(key, url, request, response, body);
    else if (this.annotations !== null && url.searchParams.has("annotation"))
      response.end(annotate(this.annotations, key, url, request.method === "PUT" ? body : null));
    else if (request.method === "PUT") this.#put(key, request, response, body);
    else if (request.method === "POST") {
      if (this.removeMany === null) this.#refuse(response, 501, "NotImplemented");
      else {
        const answer = this.removeMany(body.toString());
        response.writeHead(answer.startsWith("<Error>") ? 400 : 200).end(answer);
      }
    } else if (key === "") this.#list(url, response);
    else if (request.method === "DELETE") {
      if (this.kept.has(key)) this.#refuse(response, 403, "AccessDenied");
      else if (this.locksDirectories && key.endsWith("/")) response.writeHead(400).end(LOCKED);
      else if (this.#remove(key, request.headers["if-match"])) response.writeHead(204).end();
      else this.#refuse(response, 412, "PreconditionFailed");
    } else if (request.method === "GET" && this.archived.has(key))
      this.#refuse(response, 403, "InvalidObjectState");
    else this.#get(key, request, response);
  }

  /** Removes an object that has this etag. @returns false when it has another one */
  #remove(key: string, etag: string | undefined): boolean {
    const there = this.objects.get(key);
    const isOther = there !== undefined && etag !== `"${this.#etagOf(key, there.bytes)}"`;
    if (isOther && etag !== undefined && this.keepsConditions) return false;
    this.objects.delete(key);
    return true;
  }

  /** For `removeMany`: removes the objects that have the given etags, as Amazon's store does. */
  readonly removeVersions = (xml: string): string => {
    const errors: string[] = [];
    const fail = (key: string, code: string) =>
      errors.push(`<Error><Key>${key}</Key><Code>${code}</Code></Error>`);
    for (const [, key = "", , etag] of xml.matchAll(
      /<Object><Key>(.*?)<\/Key>(<ETag>(.*?)<\/ETag>)?<\/Object>/g,
    ))
      if (this.kept.has(key)) fail(key, "AccessDenied");
      else if (!this.#remove(key, etag?.replaceAll("&quot;", '"'))) fail(key, "PreconditionFailed");
    return `<DeleteResult>${errors.join("")}</DeleteResult>`;
  };

  #takePart(
    key: string,
    url: URL,
    request: IncomingMessage,
    response: ServerResponse,
    sent: Buffer,
  ): void {
    const uploadId = url.searchParams.get("uploadId") ?? "";
    const upload = this.#uploads.get(uploadId);
    const isCopy = request.headers[COPY_SOURCE] !== undefined;
    if (upload === undefined) this.#refuse(response, 404, "NoSuchUpload");
    else if (isCopy && !this.copiesParts) this.#refuse(response, 501, "NotImplemented");
    else if (request.method === "PUT") {
      const bytes = isCopy ? this.#copied(request) : sent;
      upload.parts.set(Number(url.searchParams.get("partNumber")), bytes);
      const etag = `"${this.#etagOf(key, bytes)}"`;
      response
        .writeHead(200, { etag })
        .end(isCopy ? `<CopyPartResult><ETag>${etag}</ETag></CopyPartResult>` : "");
    } else if (request.headers["if-none-match"] === "*" && this.objects.has(key)) {
      this.#refuse(response, 412, "PreconditionFailed");
    } else {
      this.#uploads.delete(uploadId);
      const { headers, parts } = upload;
      const whole = [...parts].sort(([left], [right]) => left - right).map(([, bytes]) => bytes);
      if (request.method === "POST" && this.showsUploads)
        this.objects.set(key, {
          bytes: Buffer.concat(whole),
          maker: headers[MAKER]?.toString(),
          notes: notesIn(headers),
          contentType: headers["content-type"],
          modifiedMs: this.nowMs,
        });
      response.end("<CompleteMultipartUploadResult></CompleteMultipartUploadResult>");
    }
  }

  #copied({ headers }: IncomingMessage): Buffer {
    const source = decodeURIComponent(headers[COPY_SOURCE]?.toString() ?? "");
    const bytes = this.objects.get(source.replace(/^bucket\//, ""))?.bytes ?? Buffer.alloc(0);
    return within(bytes, headers["x-amz-copy-source-range"]?.toString());
  }

  #get(key: string, request: IncomingMessage, response: ServerResponse): void {
    const found = this.objects.get(key);
    const isBelow = (one: string) => one.startsWith(`${key}/`);
    if (found === undefined && this.hasFolders && [...this.objects.keys()].some(isBelow)) {
      response.writeHead(200, { "content-length": 0, "x-amz-version-id": "null" }).end();
      return;
    }
    if (found === undefined) {
      this.#refuse(response, 404, "NoSuchKey");
      return;
    }
    const maker = found.maker === undefined ? {} : { [MAKER]: found.maker };
    const range = this.keepsRanges ? request.headers.range : undefined;
    const bytes = within(found.bytes, range);
    response.writeHead(range === undefined ? 200 : 206, {
      "content-length": bytes.length,
      etag: `"${this.#etagOf(key, found.bytes)}"`,
      "last-modified": new Date(found.modifiedMs ?? 0).toUTCString(),
      ...(range === undefined ? {} : { "content-range": `${range.replace("=", " ")}/*` }),
      ...(this.hasFolders ? { "x-amz-version-id": "null" } : {}),
      ...maker,
      ...found.notes,
      ...(found.contentType === undefined ? {} : { "content-type": found.contentType }),
    });
    response.end(request.method === "HEAD" ? undefined : bytes);
  }

  #put(key: string, request: IncomingMessage, response: ServerResponse, sent: Buffer): void {
    const fate = this.fates.shift() ?? "done";
    const isNew = request.headers["if-none-match"] === "*";
    const maker = request.headers[MAKER]?.toString();
    const source = request.headers[COPY_SOURCE]?.toString().replace(/^bucket\//, "");
    const copied = source === undefined ? null : this.objects.get(decodeURIComponent(source));
    const make = (): boolean => {
      const there = this.objects.get(key);
      const wanted = request.headers["if-match"];
      const isWanted = there !== undefined && wanted === `"${this.#etagOf(key, there.bytes)}"`;
      const isRefused = (isNew && there !== undefined) || (wanted !== undefined && !isWanted);
      if (isRefused && this.keepsConditions) return false;
      const bytes = copied?.bytes ?? sent;
      const isKept = copied && request.headers["x-amz-metadata-directive"] !== "REPLACE";
      const notes = isKept ? (copied.notes ?? {}) : notesIn(request.headers);
      this.objects.set(key, {
        bytes,
        maker: this.keepsMetadata ? (isKept ? copied.maker : maker) : undefined,
        notes: this.keepsMetadata ? notes : {},
        modifiedMs: this.nowMs,
      });
      return true;
    };
    if (copied !== null && isNew && !this.knowsNewCopies) {
      this.#refuse(response, 501, "NotImplemented");
      return;
    }
    if (copied === undefined) {
      this.#refuse(response, 404, "NoSuchKey");
      return;
    }
    const original = request.headers["x-amz-copy-source-if-match"];
    if (copied !== null && original !== undefined && this.keepsConditions)
      if (original !== `"${this.#etagOf(decodeURIComponent(source ?? ""), copied.bytes)}"`) {
        this.#refuse(response, 412, "PreconditionFailed");
        return;
      }
    // A PUT with the fate "lostAndDoneLater" takes effect just before the next PUT.
    this.#later?.();
    this.#later = null;
    if (fate === "lostAndDoneLater") this.#later = () => void make();
    const isMade = fate === "done" || fate === "doneAndLost" ? make() : false;
    if (fate === "conflict") this.#refuse(response, 409, "ConditionalRequestConflict");
    else if (fate === "busy") this.#refuse(response, 503, "SlowDown");
    else if (fate === "denied") this.#refuse(response, 403, "AccessDenied");
    else if (fate === "damaged") this.#refuse(response, 400, "BadDigest");
    else if (fate !== "done") request.socket.resetAndDestroy();
    else if (!isMade) this.#refuse(response, 412, "PreconditionFailed");
    else {
      const etag = `"${this.#etagOf(key, copied?.bytes ?? sent)}"`;
      response
        .writeHead(200, { etag })
        .end(copied === null ? "" : `<CopyObjectResult><ETag>${etag}</ETag></CopyObjectResult>`);
    }
  }

  #list(url: URL, response: ServerResponse): void {
    const prefix = url.searchParams.get("prefix") ?? "";
    const isOld = this.keysAtOnce !== null;
    const token = this.keepsTokens ? url.searchParams.get("continuation-token") : null;
    const after = token ?? url.searchParams.get(isOld ? "marker" : "start-after") ?? "";
    const placeOf = (key: string) => (this.hasFolders ? key.replaceAll("/", "\0") : key);
    if (this.hasFolders) response.setHeader("server", "SeaweedFS 30GB 4.18");
    const isShort = Number(url.searchParams.get("max-keys")) < this.removedCount;
    const found = [...(isShort ? [] : this.objects)]
      .filter(([key]) => key.startsWith(prefix) && placeOf(key) > placeOf(after))
      .sort(([left], [right]) => (placeOf(left) < placeOf(right) ? -1 : 1));
    const page = found.slice(0, this.keysAtOnce ?? this.pageKeysMax);
    const isBelow = ([key]: readonly [string, Stored]) =>
      url.searchParams.has("delimiter") && key.indexOf("/", prefix.length) !== -1;
    const prefixes = new Set(
      page.filter(isBelow).map(([key]) => key.slice(0, key.indexOf("/", prefix.length) + 1)),
    );
    const folders = [...prefixes].map(
      (below) => `<CommonPrefixes><Prefix>${below}</Prefix></CommonPrefixes>`,
    );
    const files = page.filter((row) => !isBelow(row));
    const rows = files.map(
      ([key, { bytes, modifiedMs = 0 }]) =>
        `<Contents><Key>${key.replaceAll("\u0001", "\ufffd")}</Key><Size>${bytes.length}</Size><ETag>${this.#etagOf(key, bytes)}</ETag><LastModified>${new Date(modifiedMs).toISOString()}</LastModified></Contents>`,
    );
    const isCut = page.length < found.length;
    const next =
      isCut && !isOld ? `<NextContinuationToken>${page.at(-1)?.[0]}</NextContinuationToken>` : "";
    const encoding = this.hasEncodedKeys ? "<EncodingType>url</EncodingType>" : "";
    response.end(
      `<ListBucketResult>${encoding}<IsTruncated>${isCut}</IsTruncated>${next}${rows.join("")}${folders.join("")}</ListBucketResult>`,
    );
  }

  #refuse(response: ServerResponse, status: number, code: string): void {
    response.writeHead(status, { "content-type": "application/xml" });
    response.end(`<Error><Code>${code}</Code><Message>so it is: topsecret</Message></Error>`);
  }
}

function notesIn(headers: IncomingMessage["headers"]): Record<string, string> {
  const notes = Object.entries(headers).filter(([name]) => name.startsWith(FORMER));
  return Object.fromEntries(notes.map(([name, value]) => [name, String(value)]));
}

/** @param range as "bytes=0-9" */
function within(bytes: Buffer, range: string | undefined): Buffer {
  const [, first = "0", last = String(bytes.length)] =
    /^bytes=(\d+)-(\d+)$/.exec(range ?? "") ?? [];
  return bytes.subarray(Number(first), Number(last) + 1);
}
