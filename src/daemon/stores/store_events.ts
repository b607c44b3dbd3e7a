/**
 * Receives S3 event notifications on a master: from SQS queues while it leads, and by a webhook.
 * @module
 */

import { createHash, timingSafeEqual } from "node:crypto";
import { setMaxListeners } from "node:events";
import { isRockpoolError, messageOf, RockpoolError, remedyOf } from "../../base/common/errors.ts";
import { MasterKeys } from "../../base/conf/master_keys.ts";
import type { Reading } from "../../base/telemetry/metrics.ts";
import { sleepUnlessAborted } from "../../base/world/waiting.ts";
import {
  plainText,
  readBody,
  type WebHandler,
  type WebReply,
  type WebRequest,
} from "../../front_ends/web/server.ts";
import { underStoreOptions } from "../../ufs/configured/under_stores.ts";
import type { SqsMessage, SqsQueue } from "../../ufs/s3/sqs_queue.ts";
import type { DaemonContext } from "../daemon.ts";
import { watchedToken } from "../edge_secret.ts";
import type { EventSync } from "./event_sync.ts";

const WEBHOOK_PATH = "/api/v1/rockpool/store_events";
const BODY_BYTES_MAX = 1024 * 1024;
/** Each takes ten messages in a round trip. */
const CONSUMERS_PER_QUEUE = 8;
const STANDBY_PAUSE_MS = 500;
const RETRY_MS = 5000;
const LOG_EVERY_MS = 60_000;

const digestOf = (secret: string | Uint8Array) => createHash("sha256").update(secret).digest();

function queueUrl(text: string): URL {
  if (/^https?:\/\//.test(text) && URL.canParse(text)) return new URL(text);
  throw new RockpoolError(
    "INVALID_ARGUMENT",
    `"${text}" in ${MasterKeys.eventQueues.key} is no URL of a queue`,
    "Write https://sqs.REGION.amazonaws.com/ACCOUNT/NAME",
  );
}

export class StoreEvents {
  readonly #context: DaemonContext;
  readonly #sync: EventSync;
  readonly #queues: readonly URL[];
  readonly #token: (() => Uint8Array) | null;
  readonly #closed = new AbortController();
  #handledCount = 0;
  #failureCount = 0;
  #loggedMs = Number.NEGATIVE_INFINITY;

  /** @throws RockpoolError for a wrong URL or token file */
  constructor(context: DaemonContext, sync: EventSync) {
    const tokenPath = context.configuration.get(MasterKeys.eventTokenPath);
    this.#context = context;
    this.#sync = sync;
    this.#queues = context.configuration.get(MasterKeys.eventQueues).map(queueUrl);
    this.#token = tokenPath === null ? null : watchedToken(tokenPath);
    this.#token?.();
    setMaxListeners(0, this.#closed.signal);
  }

  readings(): readonly Reading[] {
    return [
      {
        name: "Rockpool.StoreEvents",
        help: "Event notifications that were handled",
        kind: "counter",
        read: () => this.#handledCount,
      },
      {
        name: "Rockpool.StoreEventErrors",
        help: "Failures to receive or handle an event notification",
        kind: "counter",
        read: () => this.#failureCount,
      },
    ];
  }

  /** The webhook has a token of its own, which allows nothing else, so it precedes the login. */
  withWebhook(others: WebHandler): WebHandler {
    return (request) => (request.path === WEBHOOK_PATH ? this.#answer(request) : others(request));
  }

  async consumeQueues(isLeader: () => boolean): Promise<void> {
    for (const url of this.#queues) {
      const { SqsQueue } = await import("../../ufs/s3/sqs_queue.ts");
      const queue = new SqsQueue(url, underStoreOptions(this.#context.configuration).s3 ?? {});
      for (let count = 0; count < CONSUMERS_PER_QUEUE; count++) void this.#consume(queue, isLeader);
    }
  }

  close(): void {
    this.#closed.abort();
  }

  async #answer({ method, headers, body, signal }: WebRequest): Promise<WebReply> {
    if (this.#token === null)
      return plainText(404, `There is no webhook: set ${MasterKeys.eventTokenPath.key}`);
    const given = (headers.authorization ?? "").replace(/^Bearer /i, "");
    if (!timingSafeEqual(digestOf(given), digestOf(this.#token())))
      return plainText(401, "Send the webhook's token as Authorization: Bearer TOKEN");
    try {
      if (method === "POST") await this.#handle(await readBody(body, BODY_BYTES_MAX), signal);
      return plainText(200, "OK");
    } catch (error) {
      this.#noteFailure(error);
      return plainText(isRockpoolError(error, "INVALID_ARGUMENT") ? 400 : 503, messageOf(error));
    }
  }

  async #consume(queue: SqsQueue, isLeader: () => boolean): Promise<void> {
    const { signal } = this.#closed;
    while (!signal.aborted)
      try {
        if (isLeader()) await this.#consumeBatch(queue, signal);
        else await sleepUnlessAborted(STANDBY_PAUSE_MS, signal);
      } catch (error) {
        this.#noteFailure(error);
        await sleepUnlessAborted(RETRY_MS, signal);
      }
  }

  /** A message whose sync fails stays in the queue, which delivers it again. */
  async #consumeBatch(queue: SqsQueue, signal: AbortSignal): Promise<void> {
    const done: SqsMessage[] = [];
    const take = async (message: SqsMessage) => {
      try {
        await this.#handle(message.body, signal);
      } catch (error) {
        this.#noteFailure(error);
        if (!isRockpoolError(error, "INVALID_ARGUMENT")) return;
      }
      done.push(message);
    };
    await Promise.all((await queue.receive(signal)).map(take));
    await queue.delete(done, signal);
  }

  async #handle(notification: string, signal: AbortSignal): Promise<void> {
    await this.#sync.handle(notification, signal);
    this.#handledCount++;
  }

  #noteFailure(error: unknown): void {
    const { world, telemetry } = this.#context;
    this.#failureCount++;
    if (this.#closed.signal.aborted || world.clock.monotonicMs() - this.#loggedMs < LOG_EVERY_MS)
      return;
    this.#loggedMs = world.clock.monotonicMs();
    telemetry.logger.log("warn", "main", "cannot handle events of a store", {
      error: messageOf(error),
      remedy: remedyOf(error),
    });
  }
}
