/**
 * Operations through the S3 API, as signed HTTP requests.
 * @module
 */
import { type ClientRequest, type IncomingMessage, request } from "node:http";
import { buffer } from "node:stream/consumers";
import { signV2 } from "../../../../src/front_ends/s3/auth/signature_v2.ts";
import { dial } from "../../../../src/network/tls/dial.ts";
import { ABSENT, bytesOf, contentOf, halvesOf, INCOMPLETE } from "../contract/content.ts";
import type { Operation, Result } from "../contract/history.ts";
import type { FrontEnd } from "./client.ts";

export const S3_KEY = { id: "sim", user: "sim", secret: "secret-of-the-simulator" };
export const METADATA_KEY = "wrapped-key";

export type Gateway = {
  readonly host: string;
  readonly port: number;
  readonly key: typeof S3_KEY;
  readonly tls?: string | undefined;
};
type Headers = Readonly<Record<string, string>>;
type Body = (sent: ClientRequest) => void;

export class Refusal extends Error {}

export async function send(
  { host, port, key, tls }: Gateway,
  line: string,
  given: Headers = {},
  sendBody: Body = (sent) => sent.end(),
) {
  const [method, path] = line.split(" ");
  const resource = path?.replace(/\?prefix=.*/, "");
  const date = new Date(Date.now()).toUTCString();
  const signed = Object.entries(given)
    .filter(([name]) => name.startsWith("x-amz-"))
    .map((header) => header.join(":"));
  const authorization = `AWS ${key.id}:${signV2(key, [method, "", "", date, ...signed, resource].join("\n"))}`;
  const headers = { date, authorization, ...given };
  const createConnection = () => dial({ host, port }, tls);
  const response = await new Promise<IncomingMessage>((resolve, reject) =>
    sendBody(request({ method, path, headers, createConnection }, resolve).on("error", reject)),
  );
  const { statusCode: status = 0 } = response;
  const body = await buffer(response);
  if (status < 300 && !body.includes("<Error>")) return { body, etag: response.headers.etag ?? "" };
  const message = `${status} ${/<Message>(.*)<\/Message>/.exec(body.toString())?.[1]}`;
  throw status >= 400 && status < 500 ? new Refusal(message) : new Error(message);
}

async function write(gateway: Gateway, operation: Operation<"write">, ifMatch: Headers) {
  const { path, content, mode, openMs, aborts, inParts, hasMetadata } = operation;
  const condition = mode === "create" ? { "if-none-match": "*" } : ifMatch;
  const metadata = hasMetadata ? { [`x-amz-meta-${METADATA_KEY}`]: "1" } : {};
  const [head, tail] = halvesOf(content);
  const sendBody: Body = (sent) => {
    sent.setHeader("content-length", bytesOf(content).length + (aborts ? 1 : 0));
    sent.write(bytesOf(head));
    setTimeout(() => (aborts ? sent.destroy() : sent.end(bytesOf(tail))), openMs);
  };
  if (!inParts) return send(gateway, `PUT ${path}`, { ...condition, ...metadata }, sendBody);
  // One part, since all but the last must have 5 MiB.
  const { body } = await send(gateway, `POST ${path}?uploads`, metadata);
  const upload = `uploadId=${/<UploadId>(.*)<\/UploadId>/.exec(body.toString())?.[1]}`;
  try {
    const { etag } = await send(gateway, `PUT ${path}?partNumber=1&${upload}`, {}, sendBody);
    const parts = `<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>${etag}</ETag></Part></CompleteMultipartUpload>`;
    return await send(gateway, `POST ${path}?${upload}`, condition, (sent) => sent.end(parts));
  } catch (error) {
    await send(gateway, `DELETE ${path}?${upload}`).catch(() => {}); // the first error counts
    throw error;
  }
}

export function s3FrontEnd(gateway: Gateway): FrontEnd {
  return async (operation) => {
    const { kind, path } = operation;
    let read: Pick<Result, "seen"> = {};
    let ifMatch = {};
    try {
      if (kind === "read" || "ifUnchanged" in operation) {
        const { body, etag } = await send(gateway, `GET ${path}`);
        read = { seen: [contentOf(body)] };
        ifMatch = { "if-match": etag };
      }
      if (kind === "write") await write(gateway, operation, ifMatch);
      if (kind === "delete") await send(gateway, `DELETE ${path}`, ifMatch);
      return { outcome: "ok", ...read };
    } catch (error) {
      if (!(error instanceof Refusal)) return { outcome: "unknown", error: String(error), ...read };
      if (kind === "read" && error.message.startsWith("404"))
        return { outcome: "ok", seen: [ABSENT, INCOMPLETE] };
      return { outcome: "rejected", error: error.message };
    }
  };
}
