/**
 * Finds the region of a bucket. A store refuses a request that is signed for another region, and
 * names the right one. That is remembered, so only the first requests are sent twice.
 * @module
 */
import type { S3Client } from "@aws-sdk/client-s3";
import { regionNamedBy } from "./s3_errors.ts";

/** Amazon's global endpoint, and the default of most other stores. */
export const DEFAULT_REGION = "us-east-1";
const IN_HOST_NAME = /(?:^|\.)s3[.-](?:[a-z]+[.-])*?([a-z]{2}(?:-[a-z]+)+-\d+)\./;

/** The region in a name such as `s3.eu-west-1.amazonaws.com`; null when there is none. */
export function regionOfEndpoint(endpoint: string): string | null {
  if (!URL.canParse(endpoint)) return null;
  return IN_HOST_NAME.exec(new URL(endpoint).hostname)?.[1] ?? null;
}

export class BucketRegion {
  #name: string;

  constructor(firstGuess: string) {
    this.#name = firstGuess;
  }

  /** For the configuration of a client, which calls it for each request. */
  readonly provider = async (): Promise<string> => this.#name;

  /** Resends requests that were refused for their region. They had no effect, so that is safe. */
  followIn(client: S3Client): void {
    client.middlewareStack.add(
      (next) => async (args) => {
        const used = this.#name;
        try {
          return await next(args);
        } catch (error) {
          const named = regionNamedBy(error);
          if (named === null || named === used) throw error;
          this.#name = named;
          return next(args);
        }
      },
      { step: "initialize", name: "regionFollower" },
    );
  }
}
