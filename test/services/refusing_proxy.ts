/**
 * A proxy that answers a bucket's changes with one of S3's errors on demand.
 * @module
 */
import type { IncomingMessage, ServerResponse } from "node:http";
import { buffer } from "node:stream/consumers";
import { HttpProxy } from "../fakes/proxy.ts";

const STATUS = { AccessDenied: 403, InternalError: 500 } as const;

export class RefusingProxy extends HttpProxy {
  refusal: keyof typeof STATUS | null = null;
  /** "METHOD URL" of the refused requests. */
  refused: string[] = [];

  protected override async forward(asked: IncomingMessage, answer: ServerResponse): Promise<void> {
    const { refusal } = this;
    if (refusal === null || asked.method === "GET" || asked.method === "HEAD")
      return super.forward(asked, answer);
    await buffer(asked);
    this.refused.push(`${asked.method} ${asked.url}`);
    answer.writeHead(STATUS[refusal]).end(`<Error><Code>${refusal}</Code></Error>`);
  }
}
