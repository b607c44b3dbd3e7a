/**
 * Operations through the S3 API, as signed HTTP requests.
 * @module
 */
import { type ClientRequest, type IncomingMessage, request } from "node:http";
import { connect } from "node:net";
import { buffer } from "node:stream/consumers";
import { signV2 } from "../../../../src/s3/auth/signature_v2.ts";
import {
  ABSENT,
  bytesOf,
  contentOf,
  INCOMPLETE,
  type Operation,
  type Write,
} from "../contract/history.ts";
import type { FrontEnd } from "./client.ts";

export const S3_KEY = { id: "sim", user: "sim", secret: "secret-of-the-simulator" };

function upload(sent: ClientRequest, { content, mode, openMs, aborts }: Write): void {
  const bytes = bytesOf(content);
  sent.setHeader("content-length", bytes.length);
  if (mode === "create") sent.setHeader("if-none-match", "*");
  sent.write(bytes.subarray(0, bytes.length / 2));
  setTimeout(() => (aborts ? sent.destroy() : sent.end(bytes.subarray(bytes.length / 2))), openMs);
}

type Gateway = { readonly host: string; readonly port: number; readonly key: typeof S3_KEY };

function send({ host, port, key }: Gateway, operation: Operation): Promise<IncomingMessage> {
  const { kind, path } = operation;
  const method = kind === "write" ? "PUT" : kind === "read" ? "GET" : "DELETE";
  const date = new Date(Date.now()).toUTCString();
  const authorization = `AWS ${key.id}:${signV2(key, `${method}\n\n\n${date}\n${path}`)}`;
  const createConnection = () => connect({ host, port });
  return new Promise((resolve, reject) => {
    const sent = request(
      { method, path, headers: { date, authorization }, createConnection },
      resolve,
    );
    sent.on("error", reject);
    if (operation.kind === "write") upload(sent, operation);
    else sent.end();
  });
}

export function s3FrontEnd(gateway: Gateway): FrontEnd {
  return async (operation) => {
    try {
      const response = await send(gateway, operation);
      const { statusCode: status = 0 } = response;
      const body = await buffer(response);
      if (operation.kind === "read" && status === 200)
        return { outcome: "ok", seen: [contentOf(body)] };
      if (operation.kind === "read" && status === 404)
        return { outcome: "ok", seen: [ABSENT, INCOMPLETE] };
      if (status < 300) return { outcome: "ok" };
      const error = `${status} ${/<Message>(.*)<\/Message>/.exec(body.toString())?.[1]}`;
      return { outcome: status < 500 ? "rejected" : "unknown", error };
    } catch (error) {
      return { outcome: "unknown", error: String(error) };
    }
  };
}
