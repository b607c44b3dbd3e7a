/**
 * One HTTP request with its headers exactly as given, and an answer that is not decompressed.
 * @module
 */
import { request as httpRequest, type IncomingMessage } from "node:http";
import { request as httpsRequest } from "node:https";
import type { s3Agents } from "./s3/s3_agents.ts";

export type HttpQuestion = {
  readonly method: string;
  readonly url: URL;
  /** Names in lower case. */
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: Uint8Array | undefined;
  readonly signal?: AbortSignal | undefined;
  readonly agents: ReturnType<typeof s3Agents>;
  /** The call fails when the server sends nothing for this long. */
  readonly silenceMaxMs: number;
};

/** @returns the answer, whose body must be read or destroyed */
export function ask(question: HttpQuestion): Promise<IncomingMessage> {
  const { method, url, headers, body, signal, agents, silenceMaxMs } = question;
  const isSecure = url.protocol === "https:";
  return new Promise((resolve, reject) => {
    const call = (isSecure ? httpsRequest : httpRequest)(
      url,
      {
        ...{ method, headers, timeout: silenceMaxMs },
        agent: isSecure ? agents.httpsAgent : agents.httpAgent,
        ...(signal !== undefined && { signal }),
      },
      resolve,
    );
    call.on("error", reject);
    call.on("timeout", () => {
      const error = new Error(`nothing came for ${silenceMaxMs} ms`);
      call.destroy(Object.assign(error, { code: "ETIMEDOUT" }));
    });
    call.end(body);
  });
}
