/**
 * Listings behind a proxy. Only the SDK knows the way there, but its XML parser takes eight times
 * the CPU of s3_listing_xml.ts, and gives no digests. So it is left only the unusual answers.
 * @module
 */
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import type { ListObjectsV2Command, S3Client } from "@aws-sdk/client-s3";
import type { Listed } from "./s3_listing.ts";
import { scanListing } from "./s3_listing_xml.ts";
import { endsListingsEarly, serverOf } from "./s3_short_listings.ts";

const NO_ROWS = Buffer.from("<ListBucketResult></ListBucketResult>");

export async function listByProxy(client: S3Client, command: ListObjectsV2Command) {
  const scanned: { page: Listed | null } = { page: null };
  command.middlewareStack.add(
    (next) => async (args) => {
      const result = await next(args);
      const response = result.response as { statusCode: number; body: Readable }; // as in Node
      if (response.statusCode !== 200 || endsListingsEarly(serverOf(response))) return result;
      const xml = await buffer(response.body);
      scanned.page = scanListing(xml, command.input);
      response.body = Readable.from([scanned.page === null ? xml : NO_ROWS]);
      return result;
    },
    { step: "deserialize", priority: "low" },
  );
  const parsed: Listed = await client.send(command);
  return scanned.page ?? parsed;
}
