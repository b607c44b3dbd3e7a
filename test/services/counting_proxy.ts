/**
 * A proxy that counts the requests and round trips to a bucket. It can also enforce the conditions
 * of copies and deletes as Amazon S3 does, which the servers that run here ignore.
 * @module
 */

import { once } from "node:events";
import { Agent, type IncomingMessage, request, type ServerResponse } from "node:http";
import { buffer } from "node:stream/consumers";
import type { S3Bucket } from "../../src/ufs/s3/s3_client.ts";
import { HttpProxy } from "../fakes/proxy.ts";

/** A round ends when all its requests have their answers, and no other has come for so long. */
const QUIET_MS = 120;
const UNMET = "<Error><Code>PreconditionFailed</Code></Error>";

const keyOf = ({ url = "" }: IncomingMessage) =>
  decodeURIComponent(url.replace(/^\/[^/]*\/|\?.*/g, ""));

export class CountingProxy extends HttpProxy {
  requests: string[] = [];
  sentBytes = 0;
  /** While this is a number, answers are held back, and released in rounds that it counts. */
  rounds: number | null = null;
  /** The bucket, reached directly, if PUTs are to ignore If-None-Match, as some stores do. */
  overwritten: S3Bucket | null = null;
  readonly #agent = new Agent({ keepAlive: true });
  readonly #target: string;
  readonly #enforced: S3Bucket | null;
  readonly #held: (() => void)[] = [];
  #runningCount = 0;
  #timer: NodeJS.Timeout | undefined;

  /** @param enforced the bucket whose conditions to enforce, reached directly */
  constructor(target: string, enforced: S3Bucket | null) {
    super(Number(new URL(target).port));
    this.#target = target;
    this.#enforced = enforced;
  }

  /** @returns the endpoint */
  async start(): Promise<string> {
    return (await this.listen()).endpoint;
  }

  override stop(): void {
    this.#agent.destroy();
    super.stop();
  }

  protected override async forward(asked: IncomingMessage, answer: ServerResponse): Promise<void> {
    this.requests.push(`${asked.method} ${asked.url}`);
    clearTimeout(this.#timer);
    this.#runningCount++;
    const { status, headers, body } = await this.#fetch(asked).finally(() => this.#runningCount--);
    this.#held.push(() => answer.writeHead(status, headers).end(body));
    if (this.rounds === null) this.#release();
    else if (this.#runningCount === 0) this.#timer = setTimeout(() => this.#release(), QUIET_MS);
  }

  #release(): void {
    if (this.rounds !== null) this.rounds++;
    for (const send of this.#held.splice(0)) send();
  }

  async #fetch(asked: IncomingMessage) {
    const { method, url: path, headers } = asked;
    const sent = await buffer(asked);
    this.sentBytes += sent.length;
    if (await this.#isUnmet(asked)) return { status: 412, headers: {}, body: UNMET };
    if (method === "PUT" && headers["if-none-match"]) await this.overwritten?.remove(keyOf(asked));
    const passed = request(this.#target, { method, path, headers, agent: this.#agent }).end(sent);
    const [response] = (await once(passed, "response")) as [IncomingMessage];
    return {
      status: response.statusCode ?? 502,
      headers: response.headers,
      body: await buffer(response),
    };
  }

  async #isUnmet(asked: IncomingMessage): Promise<boolean> {
    const { method, headers } = asked;
    const { "if-match": wanted, "if-none-match": none, "x-amz-copy-source": source } = headers;
    if (this.#enforced === null || !(wanted || none) || !(source || method === "DELETE"))
      return false;
    const there = await this.#enforced.head(keyOf(asked));
    return there !== null && wanted !== `"${there.etag}"`;
  }
}
