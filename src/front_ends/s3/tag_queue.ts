/**
 * Brings the tags that the masters have for an object to its bucket. A request waits briefly for
 * that. The rest is retried in the background for as long as this gateway runs.
 * @module
 */

import { setMaxListeners } from "node:events";
import { ignoring, withStatus } from "../../base/common/errors.ts";
import { backgroundTimers } from "../../base/world/node_world.ts";
import { retry, settlesWithin } from "../../base/world/waiting.ts";
import type { FileStatus } from "../../client/file_status.ts";
import type { FileSystem } from "../../client/file_system.ts";
import { AS_KNOWN } from "../../client/options.ts";
import type { UserClients } from "../../client/user_clients.ts";
import { ATTRIBUTE, decodeAttributes } from "./attributes.ts";
import { isInBucket } from "./stored_headers.ts";

const WAIT_MS = 3000;
const RETRY_MS = 2000;
/** Further requests wait for their bucket. */
const PENDING_MAX = 10_000;

/** Sends them again if another request has changed them meanwhile. */
async function storeTags(files: FileSystem, path: string, signal: AbortSignal): Promise<void> {
  const options = { ...AS_KNOWN, awaitsPersist: true, signal };
  for (let sent = ""; ;) {
    const status = await files.getStatus(path, options).catch(ignoring("NOT_FOUND"));
    if (status?.isPersisted !== true || !status.xattr.has(ATTRIBUTE)) return;
    const tags = Object.entries(decodeAttributes(status.xattr).tags);
    if (JSON.stringify(tags) === sent) return;
    sent = JSON.stringify(tags);
    await files.bucketHeaders
      .setTags(status, new Map(tags))
      .catch(ignoring("UNIMPLEMENTED", "PERMISSION_DENIED"));
  }
}

export class TagQueue {
  readonly #clients: UserClients;
  readonly #onFailure: (error: unknown) => void;
  readonly #pending = new Set<Promise<void>>();
  readonly #closed = new AbortController();

  /** @param onFailure the bucket keeps an object's old tags */
  constructor(clients: UserClients, onFailure: (error: unknown) => void) {
    this.#clients = clients;
    this.#onFailure = onFailure;
    setMaxListeners(0, this.#closed.signal); // each pending object listens
  }

  async add(user: string, object: FileStatus): Promise<void> {
    if (!isInBucket(object)) return;
    const sending: Promise<void> = this.#clients
      .use(user, (files) => this.#send(files, object.path))
      .catch(this.#onFailure)
      .finally(() => this.#pending.delete(sending));
    this.#pending.add(sending);
    await (this.#pending.size > PENDING_MAX ? sending : settlesWithin(sending, WAIT_MS));
  }

  #send(files: FileSystem, path: string): Promise<void> {
    const { signal } = this.#closed;
    const isOutage = withStatus("UNAVAILABLE", "DEADLINE_EXCEEDED");
    const retryIf = (error: unknown) => isOutage(error) && !signal.aborted;
    const retries = { attemptsMax: Infinity, retryIf, delayMs: () => RETRY_MS };
    return retry({ ...retries, timers: backgroundTimers }, () => storeTags(files, path, signal));
  }

  async close(): Promise<void> {
    await settlesWithin(Promise.all(this.#pending), WAIT_MS);
    this.#closed.abort();
  }
}
