/**
 * A bucket with contents and selectable capabilities. It takes the inputs of the AWS SDK's commands.
 * @module
 */
import { createHash } from "node:crypto";
import { Readable } from "node:stream";
import { ABSENT, bytesOf, type Content } from "../contract/content.ts";
import { FILES, type Stored } from "../contract/history.ts";
import type { Setup } from "../scenario.ts";
import { isHidden, type Store, storedContentOf } from "./store.ts";

type Metadata = Readonly<Record<string, string>>;
type Item = {
  readonly bytes: Buffer;
  readonly content: Content;
  readonly ETag: string;
  readonly LastModified: Date;
  readonly Metadata: Metadata;
};
type Upload = { readonly Key: string; readonly Metadata: Metadata; readonly parts: Buffer[] };
type Text =
  | "Key"
  | "IfMatch"
  | "IfNoneMatch"
  | "Range"
  | "CopySource"
  | "CopySourceIfMatch"
  | "CopySourceRange"
  | "UploadId"
  | "Prefix"
  | "Delimiter"
  | "StartAfter"
  | "ContinuationToken";
export type Input = { readonly [name in Text]?: string | undefined } & {
  readonly Body?: Uint8Array;
  readonly Metadata?: Metadata;
  readonly PartNumber?: number;
  readonly MultipartUpload?: { readonly Parts: readonly { PartNumber: number }[] };
  readonly MaxKeys?: number;
  readonly Delete?: { readonly Objects: readonly { Key: string; ETag?: string }[] };
};

const md5 = (data: string | Uint8Array) => createHash("md5").update(data).digest("hex");

export function s3Failure(httpStatusCode: number, name: string): Error {
  return Object.assign(new Error(name), { name, $metadata: { httpStatusCode } });
}

export class Bucket implements Store {
  readonly isConditional: boolean;
  readonly renamesByCopy = true;
  /** Bytes of objects that were read. */
  sentBytes = 0;
  /** So many of the next bodies break off halfway. */
  brokenBodies = 0;
  readonly #setup: Setup;
  readonly #objects = new Map<string, Item>();
  readonly #uploads = new Map<string, Upload>();
  #puts = 0;

  constructor(setup: Setup) {
    this.#setup = setup;
    this.isConditional = setup.isConditional;
  }

  contents(paths = FILES): Stored {
    const contents = new Map<string, Content>();
    for (const [key, { content }] of this.#objects)
      if (paths.includes(`/${key}`)) contents.set(`/${key}`, content);
    return contents;
  }

  leftovers(): string[] {
    const uploads = Array.from(this.#uploads, ([id, { Key }]) => `${id} of ${Key}`);
    return [...uploads, ...[...this.#objects.keys()].filter(isHidden)];
  }

  etagOf(path: string): string | undefined {
    return this.#objects.get(path.slice(1))?.ETag;
  }

  set(path: string, content: Content): void {
    if (content === ABSENT) this.#objects.delete(path.slice(1));
    else this.#put({ Key: path.slice(1), Body: bytesOf(content) });
  }

  execute(command: string, input: Input): object {
    switch (command) {
      case "HeadObject":
      case "GetObject":
        return this.#read(input, command === "GetObject");
      case "PutObject":
        return this.#put(input);
      case "CopyObject": {
        const { bytes, Metadata } = this.#source(input);
        return { CopyObjectResult: this.#put({ Metadata, ...input, Body: bytes }) };
      }
      case "DeleteObject":
        if (!this.#delete(input.Key ?? "", input.IfMatch))
          throw s3Failure(412, "PreconditionFailed");
        return {};
      case "DeleteObjects": {
        if (!this.#setup.hasAllCalls) throw s3Failure(501, "NotImplemented");
        const kept = input.Delete?.Objects.filter(({ Key, ETag }) => !this.#delete(Key, ETag));
        return { Errors: kept?.map(({ Key }) => ({ Key, Code: "PreconditionFailed" })) };
      }
      case "ListObjectAnnotations":
        return {};
      case "ListObjectsV2":
        return this.#list(input);
      case "CreateMultipartUpload": {
        const UploadId = `upload-${++this.#puts}`;
        this.#uploads.set(UploadId, {
          Key: input.Key ?? "",
          Metadata: input.Metadata ?? {},
          parts: [],
        });
        return { UploadId };
      }
      default:
        if (input.UploadId === undefined) throw s3Failure(501, "NotImplemented");
        return this.#continueUpload(command, input.UploadId, input);
    }
  }

  #continueUpload(command: string, id: string, input: Input): object {
    const upload = this.#uploads.get(id);
    if (upload === undefined || upload.Key !== input.Key) throw s3Failure(404, "NoSuchUpload");
    const { parts, Metadata } = upload;
    const putPart = (bytes: Buffer) => {
      parts[input.PartNumber ?? 0] = bytes;
      return { ETag: `"${md5(bytes)}"` };
    };
    if (command === "UploadPart") return putPart(Buffer.from(input.Body ?? []));
    if (command === "UploadPartCopy") {
      if (!this.#setup.hasAllCalls) throw s3Failure(501, "NotImplemented");
      const [first, last = 0] = input.CopySourceRange?.match(/\d+/g)?.map(Number) ?? [];
      return { CopyPartResult: putPart(this.#source(input).bytes.subarray(first, last + 1)) };
    }
    const chosen = input.MultipartUpload?.Parts.flatMap(
      ({ PartNumber }) => parts[PartNumber] ?? [],
    );
    const made =
      chosen && this.#put({ Metadata, Body: Buffer.concat(chosen), ...input }, `-${chosen.length}`);
    this.#uploads.delete(id); // completed or aborted
    return made ?? {};
  }

  #source({ CopySource = "", CopySourceIfMatch }: Input): Item {
    return this.#existing(
      decodeURIComponent(CopySource).replace(/^[^/]*\//, ""),
      CopySourceIfMatch,
    );
  }

  #existing(key: string, etag: string | undefined): Item {
    const object = this.#objects.get(key);
    if (object === undefined) throw s3Failure(404, "NoSuchKey");
    if (etag !== undefined && etag !== object.ETag) throw s3Failure(412, "PreconditionFailed");
    return object;
  }

  #read({ Key = "", IfMatch, Range }: Input, hasBody: boolean): object {
    const { bytes, ...object } = this.#existing(Key, IfMatch);
    if (!hasBody) return { ...object, ContentLength: bytes.length };
    const [first = 0, last = bytes.length] = Range?.match(/\d+/g)?.map(Number) ?? [];
    if (Range !== undefined && first >= bytes.length) throw s3Failure(416, "InvalidRange");
    const part = Buffer.from(bytes.subarray(first, last + 1));
    this.sentBytes += part.length;
    return {
      ...object,
      ContentLength: part.length,
      ContentRange: Range && `bytes ${first}-${first + part.length - 1}/${bytes.length}`,
      Body: Readable.from(this.#bodyOf(part), { objectMode: false }),
      $metadata: { httpStatusCode: Range === undefined ? 200 : 206 },
    };
  }

  *#bodyOf(bytes: Buffer): Iterable<Buffer> {
    const half = bytes.length >> 1;
    yield bytes.subarray(0, half);
    if (this.brokenBodies > 0) {
      this.brokenBodies -= 1;
      throw Object.assign(new Error("aborted"), { code: "ECONNRESET" });
    }
    yield bytes.subarray(half);
  }

  #put(
    { Key = "", Body = new Uint8Array(), Metadata = {}, IfMatch, IfNoneMatch }: Input,
    suffix = "",
  ): Item {
    if (IfNoneMatch !== undefined && this.#objects.has(Key))
      throw s3Failure(412, "PreconditionFailed");
    if (IfMatch !== undefined && this.isConditional) this.#existing(Key, IfMatch);
    const hashed = this.#setup.hasDigestEtags ? Body : String(++this.#puts);
    const ETag = `"${md5(hashed)}${suffix}"`;
    const LastModified = new Date(Date.now() - (Date.now() % 1000));
    const object = {
      bytes: Buffer.from(Body),
      content: storedContentOf(Body),
      ETag,
      LastModified,
      Metadata,
    };
    this.#objects.set(Key, object);
    return object;
  }

  #delete(key: string, etag: string | undefined): boolean {
    const isMeant =
      !this.isConditional || etag === undefined || (this.#objects.get(key)?.ETag ?? etag) === etag;
    if (isMeant) this.#objects.delete(key);
    return isMeant;
  }

  #list({
    Prefix = "",
    Delimiter,
    StartAfter = "",
    ContinuationToken = "",
    MaxKeys = 1000,
  }: Input): object {
    const slashIn = (key: string) =>
      Delimiter === undefined ? -1 : key.indexOf("/", Prefix.length);
    const keys = [...this.#objects.keys()].filter(
      (key) => key.startsWith(Prefix) && key > StartAfter,
    );
    const grouped = keys.map((key) => (slashIn(key) < 0 ? key : key.slice(0, slashIn(key) + 1)));
    const names = [...new Set(grouped)].filter((name) => name > ContinuationToken).sort();
    const page = names.slice(0, Math.min(MaxKeys, this.#setup.pageKeys));
    return {
      Contents: page
        .filter((name) => slashIn(name) < 0)
        .map((Key) => {
          const { bytes, ETag, LastModified } = this.#existing(Key, undefined);
          return { Key, Size: bytes.length, ETag, LastModified };
        }),
      CommonPrefixes: page.filter((name) => slashIn(name) >= 0).map((name) => ({ Prefix: name })),
      IsTruncated: page.length < names.length,
      NextContinuationToken: page.at(-1),
    };
  }
}
