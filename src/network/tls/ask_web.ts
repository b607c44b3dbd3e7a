/**
 * Asks the web port of a daemon, with or without TLS.
 * @module
 */

import { request as send } from "node:http";
import { codeOf } from "../../base/common/errors.ts";
import { dial, type Encryption } from "./dial.ts";

/** How a program gets into a web port. */
export type WebAccess = {
  readonly tls: Encryption;
  /** Left out: the port asks for none, or the certificate or key is enough. */
  readonly token?: string | undefined;
};

export type WebQuestion = WebAccess & {
  readonly host: string;
  readonly port: number;
  /** With its query. */
  readonly path: string;
  /** JSON for a POST; left out: a GET. */
  readonly body?: string | undefined;
  readonly timeoutMs: number;
  readonly bytesMax: number;
};

export type WebAnswer = { readonly status: number; readonly text: string };

/**
 * A port that refuses the cluster key, as one of the release before does, is asked without it.
 * @throws Error when there is no whole answer in time
 */
export async function askWeb(question: WebQuestion): Promise<WebAnswer> {
  try {
    return await askOnce(question);
  } catch (error) {
    if (typeof question.tls !== "object" || !/^(ERR_SSL_|EPROTO$)/.test(codeOf(error))) throw error;
    return askOnce({ ...question, tls: undefined, token: undefined });
  }
}

function askOnce(question: WebQuestion): Promise<WebAnswer> {
  const { host, port, path, body, timeoutMs, bytesMax, tls, token } = question;
  return new Promise((resolve, reject) => {
    const address = { host: host.replace(/^\[|\]$/g, ""), port };
    const request = send({
      ...{ ...address, path, createConnection: () => dial(address, tls) },
      method: body === undefined ? "GET" : "POST",
      headers: {
        ...(body === undefined ? {} : { "content-type": "application/json" }),
        ...(token === undefined ? {} : { authorization: `Bearer ${token}` }),
      },
    });
    const timer = setTimeout(
      () => request.destroy(new Error(`no answer in ${timeoutMs} ms`)),
      timeoutMs,
    );
    request.once("close", () => clearTimeout(timer));
    request.on("error", reject);
    request.on("response", (response) => {
      let text = "";
      response.setEncoding("utf8");
      response.on("data", (piece: string) => {
        text += piece;
        if (text.length > bytesMax) request.destroy(new Error("the answer is too long"));
      });
      response.on("error", reject);
      response.on("end", () => resolve({ status: response.statusCode ?? 0, text }));
    });
    request.end(body);
  });
}
