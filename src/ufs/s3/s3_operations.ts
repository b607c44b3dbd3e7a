/**
 * The small operations on a bucket. Each runs whole on the request thread, which signs its requests
 * and reads their answers, so it costs the main thread one message each way (s3_dispatcher.ts).
 *
 * They know only the usual answers. A result of null leaves the operation to the SDK, and means
 * that nothing was changed.
 * @module
 */
import type { HeadObjectCommandOutput } from "@aws-sdk/client-s3";
import { META } from "../../base/common/object_headers.ts";
import type { Service } from "../../data_plane/thread_protocol.ts";
import { ahead } from "../attempts.ts";
import type { WholeAnswer } from "../http_answers.ts";
import type { Failure, SmallOutcome } from "../http_connection.ts";
import { TEMPORARY_PREFIX } from "../under_file_system.ts";
import { isProxyPage } from "./s3_errors.ts";
import { Exchange, type PermitEvents } from "./s3_exchange.ts";
import { type HeadedObject, needsCorrection, objectOf } from "./s3_heads.ts";
import { bare, pageOf, queryOf } from "./s3_listing.ts";
import { parseListing } from "./s3_listing_xml.ts";
import { type Headers, routeById } from "./s3_route.ts";
import { endsListingsEarly } from "./s3_short_listings.ts";

/**
 * What has a name. "noObject" leaves open whether a directory has it, and "tree" is a directory
 * whose first keys are in subdirectories.
 */
export type Found = HeadedObject | "directory" | "tree" | "missing" | "noObject";
/** An answer to a change that is no success. */
export type Rejection = { readonly status: number; readonly body: string };
/** A string is the etag of a success; "" when the store tells none. */
export type ChangeResult = string | Rejection | Failure;

const OPERATIONS = { head, list, lookUp, put, remove, removeIfUnchanged };

export type OperationName = keyof typeof OPERATIONS;
export type ValuesOf<Name extends OperationName> =
  Parameters<(typeof OPERATIONS)[Name]> extends [Exchange, ...infer Values] ? Values : never;
export type ResultOf<Name extends OperationName> = Awaited<ReturnType<(typeof OPERATIONS)[Name]>>;

/** @param sendByMs the end of the permit for a change; Infinity if it needs none */
export type Order = [route: number, name: OperationName, sendByMs: number, ...values: unknown[]];
export type OperationCommands = Pick<Exchange, "permit" | "cancel">;
export type OperationEvents = PermitEvents & {
  /** @param storeMs the time of the store's latest answer to a read; NaN for none */
  done(result: unknown, requestCount: number, hasAnswer: boolean, storeMs: number): void;
};

/** @returns null, after `done`, for a route that this thread does not know */
export function startOperation(order: Order, caller: OperationEvents): OperationCommands | null {
  const [routeId, name, sendByMs, ...values] = order;
  const route = routeById(routeId);
  if (route === undefined) {
    caller.lapsed();
    caller.done(null, 0, false, Number.NaN);
    return null;
  }
  const exchange = new Exchange(route, caller);
  const finish = (result: unknown) => {
    exchange.lapse();
    caller.done(result, exchange.requestCount, exchange.hasAnswer, Date.parse(exchange.date));
  };
  const run = OPERATIONS[name] as (exchange: Exchange, ...values: unknown[]) => Promise<unknown>;
  exchange.permit(sendByMs);
  // The SDK's own attempt reports what is wrong, such as a key that cannot be encoded.
  run(exchange, ...values).then(finish, (error: unknown) =>
    finish(exchange.hasSentChange ? { code: "EPROTO", message: String(error) } : null),
  );
  return exchange;
}

export const BUCKET_OPERATION: Service<Order, OperationCommands, OperationEvents> = {
  name: "bucketOperation",
  start(main, order) {
    const running = startOperation(order, {
      lapsed: () => main.send("lapsed"),
      renew: () => main.send("renew"),
      done(...outcome) {
        main.send("done", ...outcome);
        main.close();
      },
    });
    if (running !== null) main.listen(running);
  },
};

async function head(exchange: Exchange, key: string): Promise<HeadedObject | "missing" | null> {
  const answer = await exchange.read({ method: "HEAD", key, query: "" });
  if (!isAnswer(answer)) return null;
  if (answer.status === 404) return "missing";
  const fields = headFieldsOf(answer);
  return fields && objectOf(fields);
}

/** @returns the XML */
async function list(exchange: Exchange, query: string): Promise<Buffer | null> {
  const answer = await exchange.read({ method: "GET", key: "", query });
  if (!isAnswer(answer) || answer.status !== 200) return null;
  return endsListingsEarly(answer.headers.get("server")) ? null : answer.body;
}

/** @param listsAhead whether to ask for a directory before it is known that there is no object */
async function lookUp(exchange: Exchange, key: string, listsAhead: boolean): Promise<Found | null> {
  const headed = head(exchange, key);
  const listed = listsAhead ? ahead(lookBelow(exchange, `${key}/`)) : null;
  const object = await headed;
  if (object !== "missing" && (object?.lengthBytes !== 0 || object.isRecoded)) return object;
  const below = await (listed ?? lookBelow(exchange, `${key}/`));
  // A directory hides an empty object of its name.
  if (object === "missing" || below === "directory" || below === "tree") return below;
  return below === "missing" ? object : null;
}

async function lookBelow(exchange: Exchange, prefix: string): Promise<Found> {
  const xml = await list(exchange, queryOf({ EncodingType: "url", MaxKeys: 2, Prefix: prefix }));
  const listed = xml && parseListing(xml.toString());
  if (listed === null) return "noObject";
  const { objects } = pageOf(listed);
  const keys = objects.filter(({ key }) => !key.startsWith(TEMPORARY_PREFIX, prefix.length));
  const below = keys.filter(({ key }) => key !== prefix); // without the directory's marker
  if (below.length > 0 && below.every(({ key }) => key.includes("/", prefix.length))) return "tree";
  if (keys.length > 0) return "directory";
  return listed.IsTruncated === true ? "noObject" : "missing";
}

async function put(exchange: Exchange, key: string, headers: Headers, body: Uint8Array) {
  const query = "x-id=PutObject";
  return resultOf(await exchange.change({ method: "PUT", key, query, headers, body }));
}

/** @param ifMatch null: any version */
async function remove(exchange: Exchange, key: string, ifMatch: string | null) {
  const headers = ifMatch === null ? {} : { "if-match": ifMatch };
  const query = "x-id=DeleteObject";
  return resultOf(await exchange.change({ method: "DELETE", key, query, headers }));
}

/** For stores that may ignore the condition: looks first, and leaves any other version alone. */
async function removeIfUnchanged(
  exchange: Exchange,
  key: string,
  ifMatch: string | null,
  etag: string,
  lengthBytes: number,
) {
  const found = await head(exchange, key);
  if (found === null || found === "missing" || needsCorrection(found)) return null;
  const isUnchanged = found.etag === etag && found.lengthBytes === lengthBytes;
  return isUnchanged ? remove(exchange, key, ifMatch) : null;
}

function isAnswer(outcome: SmallOutcome): outcome is WholeAnswer {
  return outcome !== null && "status" in outcome;
}

function resultOf(outcome: SmallOutcome): ChangeResult | null {
  if (!isAnswer(outcome)) return outcome;
  const { status, headers } = outcome;
  const body = outcome.body.toString();
  // A store may fail after it has sent the status 200. The SDK takes that for a 503.
  if (status < 300 && body.trimEnd().endsWith("</Error>")) return { status: 503, body };
  const isDone = status < 300 && (body === "" || !isProxyPage(headers, false));
  return isDone ? bare(headers.get("etag")) : { status, body };
}

/** Null for an answer that does not describe an object, such as the page of a proxy. */
function headFieldsOf({ status, headers }: WholeAnswer): HeadObjectCommandOutput | null {
  const LastModified = new Date(headers.get("last-modified") ?? "");
  if (status !== 200 || Number.isNaN(LastModified.getTime())) return null;
  const Metadata: Record<string, string> = {};
  for (const [name, value] of headers)
    if (name.startsWith(META)) Metadata[name.slice(META.length)] = value;
  const length = headers.get("content-length");
  const ContentLength = length === undefined ? undefined : Number(length);
  const [ETag, VersionId] = [headers.get("etag"), headers.get("x-amz-version-id")];
  return { ETag, ContentLength, LastModified, VersionId, Metadata, $metadata: {} };
}
