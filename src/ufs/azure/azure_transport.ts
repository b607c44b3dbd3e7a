/**
 * The HTTP transport below Azure's SDK. Unlike the SDK's own, it limits connections, has an idle
 * timeout, follows no redirects, and rejects a proxy's page that has the status 200.
 * @module
 */
import type { IncomingMessage } from "node:http";
import { text } from "node:stream/consumers";
import type { IHttpClient } from "@azure/storage-blob";
import { ask } from "../http_ask.ts";
import { s3Agents } from "../s3/s3_agents.ts";
import { errorOfAnswer } from "../s3/s3_errors.ts";

export type AzureLimits = {
  readonly socketsMax?: number;
  /** A call fails when the server sends nothing for this long. */
  readonly silenceMaxMs?: number;
  /** Called for each HTTP request, including retries. */
  readonly onRequest?: (() => void) | undefined;
};

const SOCKETS_MAX = 64;
const SILENCE_MAX_MS = 20_000;
/** S3's error codes for those of Azure. */
const CODES: Readonly<Record<string, string>> = {
  BlobNotFound: "NoSuchKey",
  ContainerNotFound: "NoSuchBucket",
  BlobAlreadyExists: "ObjectAlreadyExists",
  PathAlreadyExists: "ObjectAlreadyExists",
  ConditionNotMet: "PreconditionFailed",
  TargetConditionNotMet: "PreconditionFailed",
  SourceConditionNotMet: "PreconditionFailed",
  // Also for an expired signature, so changes wait for a new one.
  AuthenticationFailed: "CredentialsProviderError",
  InvalidAuthenticationInfo: "CredentialsProviderError",
  AuthorizationFailure: "AccessDenied",
  InsufficientAccountPermissions: "AccessDenied",
  Md5Mismatch: "BadDigest",
  BlobArchived: "InvalidObjectState",
  BlobBeingRehydrated: "InvalidObjectState",
};

/** @param token the current bearer token; null where the SDK signs, or the URL has a signature */
export async function azureTransport(
  { socketsMax = SOCKETS_MAX, silenceMaxMs = SILENCE_MAX_MS, onRequest }: AzureLimits,
  token: () => string | null,
): Promise<IHttpClient> {
  const { toHttpHeadersLike } = await import("@azure/core-http-compat");
  const { createHttpHeaders } = await import("@azure/core-rest-pipeline");
  const agents = s3Agents(socketsMax);
  return {
    async sendRequest(request) {
      const { method, body, abortSignal } = request;
      const bearer = token();
      onRequest?.();
      const answer = await ask({
        method,
        url: new URL(request.url),
        headers: {
          ...request.headers.toJson(),
          ...(bearer !== null && { authorization: `Bearer ${bearer}` }),
        },
        body: typeof body === "string" ? Buffer.from(body) : body,
        signal: abortSignal instanceof AbortSignal ? abortSignal : undefined,
        agents,
        silenceMaxMs,
      });
      const status = await requireSuccess(answer);
      const headers = toHttpHeadersLike(createHttpHeaders());
      for (const [name, value] of Object.entries(answer.headers)) headers.set(name, String(value));
      // For the SDK, Infinity stands for every status.
      return [status, Infinity].some((code) => request.streamResponseStatusCodes?.has(code))
        ? { request, status, headers, readableStreamBody: answer }
        : { request, status, headers, bodyAsText: await text(answer) };
    },
  };
}

/**
 * @returns the HTTP status
 * @throws an error in the form that `s3Error` reads
 */
async function requireSuccess(answer: IncomingMessage): Promise<number> {
  const { statusCode = 0, headers } = answer;
  // Every response of Azure has headers of its own.
  if (statusCode === 200 && !Object.keys(headers).some((name) => name.startsWith("x-ms-"))) {
    answer.destroy();
    throw errorOfAnswer("");
  }
  if (statusCode < 300) return statusCode;
  const code = String(headers["x-ms-error-code"] ?? "");
  const message = /<Message>([^<\n]*)/.exec(await text(answer))?.[1] ?? `HTTP ${statusCode}`;
  const name = CODES[code] ?? (code === "" && statusCode === 404 ? "NoSuchKey" : code);
  throw Object.assign(new Error(message), { name, $metadata: { httpStatusCode: statusCode } });
}
