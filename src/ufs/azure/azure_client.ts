/**
 * Runs calls of Azure's SDK, which is loaded on demand, against one container.
 *
 * The SDK sends each request once. Only the caller knows whether a write may be retried after a
 * lost response, and a master must confirm that it still leads right before each attempt. For the
 * same reason the login precedes that confirmation, instead of running inside the SDK's pipeline.
 * @module
 */

import type { ContainerClient, Pipeline } from "@azure/storage-blob";
import type { RockpoolError } from "../../base/common/errors.ts";
import { retry } from "../../base/world/waiting.ts";
import { cachedTokens } from "../access_tokens.ts";
import { storeRetries } from "../attempts.ts";
import { isThrottling, s3Error } from "../s3/s3_errors.ts";
import { despiteThrottling } from "../s3/s3_throttling.ts";
import type { Confirm } from "../under_file_system.ts";
import { type AzureIdentity, azureLogin } from "./azure_login.ts";
import { type AzureLimits, azureTransport } from "./azure_transport.ts";

export type AzureCredentials =
  | { readonly kind: "key"; readonly key: string }
  /** A shared access signature: query parameters that are added to each URL. */
  | { readonly kind: "sas"; readonly token: string }
  | AzureIdentity;

export type AzureAccount = AzureLimits & {
  readonly account: string;
  readonly container: string;
  /** URL of the account's Blob service, without "/" at the end. */
  readonly endpoint: string;
  /** URL of its Data Lake service, if that is another one. */
  readonly dfsEndpoint?: string;
  readonly credentials: AzureCredentials;
  readonly attemptsMax?: number;
};

export type Retry = {
  /** Whether the call must not be retried when its response is lost. */
  readonly isOnce?: boolean;
  /** Called before each attempt. */
  readonly confirm?: Confirm | undefined;
};

type Loaded = { readonly container: ContainerClient; readonly pipeline: Pipeline };

const ATTEMPTS_MAX = 4;
const PAUSE_MIN_MS = 50;

const encodePath = (path: string) => path.split("/").map(encodeURIComponent).join("/");

export class AzureClient {
  readonly #options: AzureAccount;
  readonly #secrets: readonly string[] = [];
  readonly #login: (() => Promise<string>) | null = null;
  #token: string | null = null;
  #loaded: Promise<Loaded> | null = null;

  constructor(options: AzureAccount) {
    this.#options = options;
    const { credentials } = options;
    if (credentials.kind === "key") this.#secrets = [credentials.key];
    else if (credentials.kind === "sas") this.#secrets = [credentials.token];
    else this.#login = cachedTokens(() => azureLogin(credentials));
  }

  /** The URL of a blob, or of the container for "". It includes a shared access signature. */
  urlOf(name: string, endpoint = this.#options.endpoint): string {
    const { container, credentials } = this.#options;
    const path = encodePath(name === "" ? container : `${container}/${name}`);
    return `${endpoint}/${path}${credentials.kind === "sas" ? `?${credentials.token}` : ""}`;
  }

  error(what: string, error: unknown): RockpoolError {
    const keys = this.#login === null ? "fs.azure.account.key.HOST" : "fs.azure.account.oauth2.*";
    return s3Error(what, error, this.#secrets, { keys, endpoint: "the account in the URI" });
  }

  async call<T>(
    what: string,
    send: (container: ContainerClient, pipeline: Pipeline) => Promise<T>,
    { isOnce = false, confirm }: Retry = {},
  ): Promise<T> {
    const { attemptsMax = ATTEMPTS_MAX } = this.#options;
    if (this.#login !== null) this.#token = await this.#login();
    this.#loaded ??= this.#load();
    const loaded = this.#loaded;
    const retries = storeRetries(isOnce ? 1 : attemptsMax, PAUSE_MIN_MS);
    const retryIf = (error: unknown) =>
      !isThrottling(error) && retries.retryIf(this.error(what, error));
    return retry({ ...retries, retryIf }, async () => {
      const { container, pipeline } = await loaded;
      return despiteThrottling(async () => {
        await confirm?.();
        return send(container, pipeline);
      });
    }).catch((error: unknown) => {
      throw this.error(what, error);
    });
  }

  /** Moves one version of a path to a free name, in a hierarchical namespace. Not retried. */
  async rename(
    what: string,
    { from, to, etag }: { readonly from: string; readonly to: string; readonly etag: string },
    confirm?: Confirm,
  ): Promise<void> {
    const { DataLakePathClient } = await import("@azure/storage-file-datalake");
    const { container, dfsEndpoint } = this.#options;
    const source = this.urlOf(from, dfsEndpoint);
    const options = {
      conditions: { ifMatch: `"${etag}"` },
      destinationConditions: { ifNoneMatch: "*" },
    };
    await this.call(
      what,
      (_, pipeline) =>
        new DataLakePathClient(source, pipeline).move(container, encodePath(to), options),
      { isOnce: true, confirm },
    );
  }

  async #load(): Promise<Loaded> {
    const sdk = await import("@azure/storage-blob");
    const { account, credentials } = this.#options;
    const signer =
      credentials.kind === "key"
        ? new sdk.StorageSharedKeyCredential(account, credentials.key)
        : new sdk.AnonymousCredential();
    const httpClient = await azureTransport(this.#options, () => this.#token);
    const pipeline = sdk.newPipeline(signer, { httpClient, retryOptions: { maxTries: 1 } });
    return { container: new sdk.ContainerClient(this.urlOf(""), pipeline), pipeline };
  }
}
