/**
 * Sends the parts of uploads past the SDK and Node's HTTP client, which would take a quarter of the
 * main thread's time for them.
 *
 * As in s3_direct_reads.ts, a part that the SDK has sent is the template for the next ones. After
 * any failure the SDK sends the part again, which replaces what the store may have got.
 * @module
 */
import type { S3Client, UploadPartCommandOutput } from "@aws-sdk/client-s3";
import { ENCRYPTION } from "../../base/common/object_headers.ts";
import { uriEncode } from "../../base/common/uri_encode.ts";
import type { ResponseHead } from "../http_answers.ts";
import { type BodyIntegrity, UNSIGNED_PAYLOAD } from "./s3_integrity.ts";
import { type OnModeChange, StoreFeature } from "./s3_mode.ts";
import { BODY_CRC, BODY_HASH } from "./s3_signer.ts";
import { onAccepted, signedBy, type Template, type Templates } from "./s3_template.ts";
import type { UploadBody } from "./upload_body.ts";

/** Statuses that may blame a request's form, if the SDK's succeeds. 0 is that of no HTTP. */
const REFUSALS = [0, 400, 403, 405, 411, 501];
/** A timeout or a damaged body gets 400, too. So it takes this many refusals in a row. */
const REFUSALS_MAX = 2;

export type DirectPart = {
  readonly key: string;
  readonly uploadId: string;
  readonly number: number;
  readonly body: UploadBody;
  readonly signal: AbortSignal;
};
type Answer = Pick<UploadPartCommandOutput, "ETag"> & {
  readonly ServerSideEncryption?: string | undefined;
};

export class DirectParts {
  readonly #onRequest: () => void;
  #template: Template | null = null;
  #isSecure = false;
  #refusalCount = 0;
  /** Each part would be sent twice to a store that takes only those of the SDK. */
  readonly #direct: StoreFeature;

  constructor(
    client: S3Client,
    templates: Templates,
    onRequest = () => {},
    onModeChange?: OnModeChange,
  ) {
    this.#direct = new StoreFeature("directParts", onModeChange);
    this.#onRequest = onRequest;
    onAccepted(client, /^UploadPartCommand$/, (sent, key) => {
      if (!(BODY_CRC in sent.headers)) return;
      this.#template ??= templates.of(sent, key);
      this.#isSecure = sent.protocol === "https:";
    });
  }

  async send(part: DirectPart, integrity: BodyIntegrity, bySdk: () => Promise<Answer>) {
    const template = this.#template;
    if (template === null || !this.#direct.isUsed) return bySdk();
    const isUnsigned = this.#isSecure && integrity.mayBeUnsigned;
    // The SDK's own attempt reports what is wrong.
    const head = await this.#put(template, part, isUnsigned).catch(() => null);
    const ETag = head?.status === 200 ? head.headers.get("etag") : undefined;
    if (head === null || ETag === undefined) return this.#repeat(template, head, bySdk);
    this.#refusalCount = 0;
    const isEchoed = head.headers.get(BODY_CRC) === (await part.body.crc32c());
    if (this.#isSecure && !integrity.noteAnswer(isUnsigned, isEchoed)) return bySdk();
    return { ETag, ServerSideEncryption: head.headers.get(ENCRYPTION) };
  }

  async #repeat(failed: Template, head: ResponseHead | null, bySdk: () => Promise<Answer>) {
    // Parts that fail at the same time count once.
    const isRefusal = failed === this.#template && head !== null && REFUSALS.includes(head.status);
    this.#template = null;
    const answer = await bySdk();
    if (isRefusal && ++this.#refusalCount >= REFUSALS_MAX)
      this.#direct.avoid(`status ${head.status}`);
    return answer;
  }

  async #put(template: Template, part: DirectPart, isUnsigned: boolean) {
    const { key, uploadId, number, body, signal } = part;
    const head = await signedBy(template, {
      method: "PUT",
      key,
      query: `partNumber=${number}&uploadId=${uriEncode(uploadId)}&x-id=UploadPart`,
      headers: {
        "content-length": `${body.length}`,
        [BODY_CRC]: await body.crc32c(),
        [BODY_HASH]: isUnsigned ? UNSIGNED_PAYLOAD : await body.sha256(),
      },
    });
    const pieces = body.pieces.map(({ bytes }) => bytes);
    const request = { ...head, signal, onSend: this.#onRequest };
    return (await template.parts.put(request, pieces)).head;
  }
}
