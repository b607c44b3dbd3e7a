/**
 * A server for tests with one bucket in memory, which speaks S3's protocol as Google, Alibaba
 * Cloud, Tencent Cloud or Huawei Cloud document it. It checks signatures, and refuses or ignores
 * what these stores refuse or ignore.
 * @module
 */
import { createHash, createHmac } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingMessage, ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { gunzipSync } from "node:zlib";
import { canonicalRequest, checkSignature, sha256Hex } from "../../front_ends/s3/auth/signature.ts";
import { parameter, parseRequest, type S3Request } from "../../front_ends/s3/request.ts";

export const KEYS = { accessKeyId: "vendor-key", secretAccessKey: "vendor-secret-key" };
export const TOKEN = "token-of-a-service-account";

type Stored = {
  readonly bytes: Buffer;
  readonly notes: ReadonlyMap<string, string>;
  readonly etag: string;
  readonly generation: number;
  readonly modifiedMs: number;
};
type Upload = { readonly notes: Stored["notes"]; readonly parts: Map<number, Buffer> };
export type Vendor = "gs" | "oss" | "cos" | "obs";

/** Each store's header for new objects, its value, and the answer when the name is taken. */
const NEW_ONLY = {
  gs: ["x-goog-if-generation-match", "0", 412, "PreconditionFailed"],
  oss: ["x-oss-forbid-overwrite", "true", 409, "FileAlreadyExists"],
  cos: ["x-cos-forbid-overwrite", "true", 409, "FileAlreadyExists"],
  obs: ["x-amz-forbid-overwrite", "true", 409, "ObjectAlreadyExists"],
} as const;

class Refusal extends Error {
  readonly status: number;
  readonly code: string;
  constructor(status: number, code: string, text = code) {
    super(text);
    this.status = status;
    this.code = code;
  }
}

const md5 = (bytes: Buffer) => createHash("md5").update(bytes);
const escaped = (text: string) => text.replace(/[&<>]/g, (one) => `&#${one.charCodeAt(0)};`);
const unescaped = (text: string) =>
  text
    .replace(/&#x([0-9a-f]+);/gi, (_, code: string) =>
      String.fromCharCode(Number.parseInt(code, 16)),
    )
    .replace(/&#(\d+);/g, (_, code: string) => String.fromCharCode(Number(code)))
    .replace(/&lt;/g, "<")
    .replace(/&gt;/g, ">")
    .replace(/&quot;/g, '"')
    .replace(/&apos;/g, "'")
    .replace(/&amp;/g, "&");

export class VendorS3 {
  readonly objects = new Map<string, Stored>();
  readonly refused: string[] = [];
  /** Picks calls that are carried out, but answered by 503. */
  losesAnswer: (method: string, key: string) => boolean = () => false;
  readonly #vendor: Vendor;
  readonly #prefix: string;
  readonly #uploads = new Map<string, Upload>();
  #count = 0;
  readonly #server = createServer((request, response) => void this.#take(request, response));

  constructor(vendor: Vendor) {
    this.#vendor = vendor;
    this.#prefix = vendor === "gs" ? "x-goog-" : "x-amz-";
  }

  async start(): Promise<void> {
    await once(this.#server.listen(0, "127.0.0.1"), "listening");
  }

  get endpoint(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`; // it listens on TCP
  }

  get unfinishedCount(): number {
    return this.#uploads.size;
  }

  /** Stores an object of another program, with `Content-Encoding: gzip`. */
  putPacked(key: string, bytes: Buffer): void {
    this.#store(key, bytes, new Map([["content-encoding", "gzip"]]));
  }

  stop(): void {
    this.#server.closeAllConnections();
    this.#server.close();
  }

  async #take(incoming: IncomingMessage, response: ServerResponse): Promise<void> {
    const chunks: Buffer[] = [];
    for await (const chunk of incoming as AsyncIterable<Buffer>) chunks.push(chunk);
    const { method = "", url = "", rawHeaders } = incoming;
    try {
      const request = parseRequest(method, url, rawHeaders, []);
      this.#check(request, Buffer.concat(chunks));
      const isLost = this.losesAnswer(method, request.key ?? "");
      const target = isLost ? new ServerResponse(incoming) : response;
      this.#answer(request, Buffer.concat(chunks), target);
      if (isLost) throw new Refusal(503, "ServiceUnavailable");
    } catch (error) {
      const { status, code } = error instanceof Refusal ? error : new Refusal(403, String(error));
      this.refused.push(`${method} ${url.replace(/\?.*/, "")} ${code}`);
      response.writeHead(status, { "content-type": "application/xml" });
      response.end(method === "HEAD" ? "" : `<Error><Code>${code}</Code></Error>`);
    }
  }

  /** Who asks, and whether the store knows the headers. */
  #check(request: S3Request, body: Buffer): void {
    const { headers, method } = request;
    const names = [...headers.keys()];
    if (this.#vendor === "gs") {
      if (names.some((name) => name.startsWith("x-amz-")))
        throw new Refusal(400, "ExcessHeaderValues");
      this.#checkGoogle(request);
    } else {
      const keyOf = (id: string) =>
        id === KEYS.accessKeyId ? { id, user: "u", secret: KEYS.secretAccessKey } : null;
      checkSignature(request, { keyOf, region: null, nowMs: Date.now() });
      const hash = headers.get("x-amz-content-sha256");
      if (hash !== sha256Hex(body)) throw new Refusal(400, "XAmzContentSHA256Mismatch");
    }
    if (
      names.some((name) => /checksum|trailer/.test(name)) ||
      /chunked/.test(headers.get("content-encoding") ?? "")
    )
      throw new Refusal(400, "InvalidArgument");
    const isWrite = method !== "GET" && method !== "HEAD";
    const isConditional = headers.has("if-none-match") || headers.has("if-match");
    if (this.#vendor === "oss" && isWrite && isConditional)
      throw new Refusal(501, "NotImplemented");
    const sum = headers.get("content-md5");
    if (sum !== undefined && sum !== md5(body).digest("base64"))
      throw new Refusal(400, "BadDigest");
  }

  /** An independent reading of Google's rules for its signatures. */
  #checkGoogle(request: S3Request): void {
    const given = request.headers.get("authorization") ?? "";
    if (given === `Bearer ${TOKEN}`) return;
    const [, id, scope = "", names = "", signature] =
      /^GOOG4-HMAC-SHA256 Credential=([^/]+)\/(\S+), SignedHeaders=(\S+), Signature=(\w+)$/.exec(
        given,
      ) ?? [];
    if (id !== KEYS.accessKeyId) throw new Refusal(401, "InvalidAccessKeyId");
    const signed = names.split(";");
    const unsigned = [...request.headers.keys()].filter(
      (name) => name.startsWith("x-goog-") && !signed.includes(name),
    );
    if (unsigned.length > 0) throw new Refusal(403, "AccessDenied");
    const hash = request.headers.get("x-goog-content-sha256") ?? "";
    const date = request.headers.get("x-goog-date") ?? "";
    const text = [
      "GOOG4-HMAC-SHA256",
      date,
      scope,
      sha256Hex(canonicalRequest(request, signed, hash)),
    ];
    let key: string | Buffer = `GOOG4${KEYS.secretAccessKey}`;
    for (const part of scope.split("/")) key = createHmac("sha256", key).update(part).digest();
    const wanted = createHmac("sha256", key).update(text.join("\n")).digest("hex");
    if (wanted !== signature) throw new Refusal(403, "SignatureDoesNotMatch");
  }

  #answer(request: S3Request, body: Buffer, response: ServerResponse): void {
    const { method, bucket, key } = request;
    const uploadId = parameter(request, "uploadId");
    if (bucket !== "bucket") throw new Refusal(404, "NoSuchBucket");
    if (key === null || key === "") {
      if (method === "POST") response.end(this.#removeMany(request, body.toString()));
      else response.end(this.#list(request));
    } else if (uploadId !== null || parameter(request, "uploads") !== null)
      this.#takeUpload(request, { key, uploadId, body }, response);
    else if (method === "PUT") this.#put(request, key, body, response);
    else if (method === "DELETE") {
      this.#checkConditions(request, key);
      this.objects.delete(key);
      response.writeHead(204).end();
    } else this.#get(request, key, response);
  }

  #checkConditions({ headers }: S3Request, key: string): void {
    const there = this.objects.get(key);
    const [name, value, status, code] = NEW_ONLY[this.#vendor];
    const given = headers.get(name);
    if (given === undefined) return;
    const isFree = given === value && there === undefined;
    const isVersion = this.#vendor === "gs" && given === String(there?.generation);
    if (!isFree && !isVersion) throw new Refusal(status, code);
  }

  #notesOf({ headers }: S3Request): Stored["notes"] {
    const isKept = (name: string) =>
      name === "content-encoding" || name.startsWith(`${this.#prefix}meta-`);
    return new Map([...headers].filter(([name]) => isKept(name)));
  }

  #store(key: string, bytes: Buffer, notes: Stored["notes"], etag?: string): Stored {
    const generation = ++this.#count;
    const made = { bytes, notes, generation, etag: etag ?? md5(bytes).digest("hex") };
    const stored = { ...made, modifiedMs: Date.now() };
    this.objects.set(key, stored);
    return stored;
  }

  #put(request: S3Request, key: string, body: Buffer, response: ServerResponse): void {
    this.#checkConditions(request, key);
    const source = request.headers.get(`${this.#prefix}copy-source`);
    if (source === undefined) {
      const { etag } = this.#store(key, body, this.#notesOf(request));
      response.writeHead(200, { etag: `"${etag}"` }).end();
      return;
    }
    const from = this.objects.get(decodeURIComponent(source).replace(/^\/?bucket\//, ""));
    if (from === undefined) throw new Refusal(404, "NoSuchKey");
    const isNew = request.headers.get(`${this.#prefix}metadata-directive`) === "REPLACE";
    const { etag } = this.#store(key, from.bytes, isNew ? this.#notesOf(request) : from.notes);
    response.end(`<CopyObjectResult><ETag>"${etag}"</ETag></CopyObjectResult>`);
  }

  #get(request: S3Request, key: string, response: ServerResponse): void {
    const found = this.objects.get(key);
    if (found === undefined) throw new Refusal(404, "NoSuchKey");
    const wanted = request.headers.get("if-match");
    if (wanted !== undefined && wanted !== `"${found.etag}"`)
      throw new Refusal(412, "PreconditionFailed");
    const isPacked = found.notes.get("content-encoding") === "gzip";
    if (isPacked && !request.headers.get("accept-encoding")?.includes("gzip")) {
      // Unpacked on the way: whole, and without length and etag.
      response.writeHead(200).end(request.method === "HEAD" ? undefined : gunzipSync(found.bytes));
      return;
    }
    const [range, first, last] =
      /^bytes=(\d+)-(\d+)$/.exec(request.headers.get("range") ?? "") ?? [];
    const bytes =
      range === undefined ? found.bytes : found.bytes.subarray(Number(first), Number(last) + 1);
    response.writeHead(range === undefined ? 200 : 206, {
      // Google may stream packed objects.
      ...(!isPacked && { "content-length": bytes.length }),
      "last-modified": new Date(found.modifiedMs).toUTCString(),
      etag: `"${found.etag}"`,
      ...(range && { "content-range": `bytes ${first}-${last}/${found.bytes.length}` }),
      ...(this.#vendor === "gs" && {
        "x-goog-generation": found.generation,
        "x-goog-stored-content-length": found.bytes.length,
      }),
      ...Object.fromEntries(found.notes),
    });
    response.end(request.method === "HEAD" ? undefined : bytes);
  }

  #takeUpload(
    request: S3Request,
    { key, uploadId, body }: { key: string; uploadId: string | null; body: Buffer },
    response: ServerResponse,
  ): void {
    const { method, headers } = request;
    if (
      this.#vendor === "gs" &&
      [...headers.keys()].some((name) => /^x-goog-(if|copy)-/.test(name))
    )
      throw new Refusal(400, "InvalidArgument");
    if (uploadId === null) {
      const id = `upload-${++this.#count}`;
      this.#uploads.set(id, { notes: this.#notesOf(request), parts: new Map() });
      response.end(
        `<InitiateMultipartUploadResult><UploadId>${id}</UploadId></InitiateMultipartUploadResult>`,
      );
      return;
    }
    const upload = this.#uploads.get(uploadId);
    if (upload === undefined) throw new Refusal(404, "NoSuchUpload");
    if (method === "PUT") {
      upload.parts.set(Number(parameter(request, "partNumber")), body);
      response.writeHead(200, { etag: `"${md5(body).digest("hex")}"` }).end();
      return;
    }
    if (method === "POST") this.#checkConditions(request, key);
    this.#uploads.delete(uploadId);
    if (method === "POST") {
      const bytes = Buffer.concat(
        [...upload.parts].sort(([a], [b]) => a - b).map(([, one]) => one),
      );
      // Google's etags of such objects say nothing about the parts.
      const digest = md5(bytes).digest(this.#vendor === "gs" ? "base64url" : "hex");
      const etag = this.#vendor === "gs" ? `C${digest}` : `${digest}-${upload.parts.size}`;
      this.#store(key, bytes, upload.notes, etag);
    }
    response.end("<CompleteMultipartUploadResult/>");
  }

  #removeMany({ headers }: S3Request, xml: string): string {
    if (!headers.has("content-md5")) throw new Refusal(400, "MissingContentMD5");
    if (xml.includes("<ETag>")) throw new Refusal(400, "MalformedXML");
    for (const [, key = ""] of xml.matchAll(/<Key>(.*?)<\/Key>/gs))
      this.objects.delete(unescaped(key));
    return "<DeleteResult/>";
  }

  #list(request: S3Request): string {
    const asked = (name: string) => parameter(request, name) ?? "";
    const [prefix, delimiter] = [asked("prefix"), asked("delimiter")];
    const after = asked("continuation-token") || asked("start-after");
    const atOnce = Math.min(1000, Number(asked("max-keys") || 1000));
    const order = (a: string, b: string) => Buffer.compare(Buffer.from(a), Buffer.from(b));
    const rows = new Map<string, string>();
    for (const key of [...this.objects.keys()].sort(order)) {
      if (!key.startsWith(prefix) || order(key, after) <= 0) continue;
      const end = delimiter === "" ? -1 : key.indexOf(delimiter, prefix.length);
      const name = end < 0 ? key : key.slice(0, end + 1);
      if (order(name, after) <= 0 && name !== key) continue; // a prefix that was listed before
      const { bytes, etag, modifiedMs } = this.objects.get(key) as Stored; // it is a key of the map
      const shown = asked("encoding-type") === "url" ? encodeURIComponent(name) : escaped(name);
      rows.set(
        name,
        end >= 0
          ? `<CommonPrefixes><Prefix>${shown}</Prefix></CommonPrefixes>`
          : `<Contents><Key>${shown}</Key><Size>${bytes.length}</Size><ETag>"${etag}"</ETag>` +
              `<LastModified>${new Date(modifiedMs).toISOString()}</LastModified></Contents>`,
      );
    }
    const page = [...rows].slice(0, atOnce);
    const isCut = page.length < rows.size;
    const token = `<NextContinuationToken>${escaped(page.at(-1)?.[0] ?? "")}</NextContinuationToken>`;
    const encoding = asked("encoding-type") === "url" ? "<EncodingType>url</EncodingType>" : "";
    return `<ListBucketResult>${encoding}<IsTruncated>${isCut}</IsTruncated>${isCut ? token : ""}${page.map(([, row]) => row).join("")}</ListBucketResult>`;
  }
}
