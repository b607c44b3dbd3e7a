/**
 * Works around listings of SeaweedFS that end too early. It reads about `max-keys` entries of each
 * folder, also removed versions and emptied folders, which give no key, and then says that there
 * are no more. So it is asked for larger pages than Amazon's store gives.
 * @module
 */
import type { S3Client } from "@aws-sdk/client-s3";

/** Parsing a longer answer would hold a master up. */
const WIDE_KEYS = 10_000;
/** Calls for so few keys only ask whether there are any. */
const PROBE_KEYS = 2;

/** The header `Server` of an answer that the SDK has got. */
export function serverOf(response: unknown): string | undefined {
  return (response as { headers: Record<string, string> }).headers["server"]; // as in Node
}

export function endsListingsEarly(server: string | undefined): boolean {
  return server?.startsWith("SeaweedFS") === true;
}

export function widenListings(client: S3Client): void {
  let isSeaweed = false;
  client.middlewareStack.add(
    (next, { commandName = "" }) =>
      async (args) => {
        const { input } = args;
        if (!commandName.startsWith("ListObjects") || !("MaxKeys" in input)) return next(args);
        const isProbe = (input.MaxKeys ?? 0) <= PROBE_KEYS;
        if (isProbe || !isSeaweed) {
          const result = await next(args);
          isSeaweed ||= endsListingsEarly(serverOf(result.response));
          const hasMore = "IsTruncated" in result.output && result.output.IsTruncated === true;
          if (!isSeaweed || (isProbe && hasMore)) return result;
        }
        return next({ ...args, input: { ...input, MaxKeys: WIDE_KEYS } });
      },
    { step: "initialize", name: "listingWidener" },
  );
}
