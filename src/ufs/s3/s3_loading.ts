/**
 * Loads the AWS SDK, and sets up its clients and commands.
 * @module
 */

import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import type { S3ClientConfig } from "@aws-sdk/client-s3";
import { RockpoolError } from "../../base/common/errors.ts";
import { Semaphore } from "../../base/world/concurrency.ts";
import { startRequestThread } from "../../data_plane/request_thread.ts";
import { StoreClock } from "../store_clock.ts";
import type { Confirm } from "../under_file_system.ts";
import { accessConfig, hideNodeWarning, SOCKETS_MAX, setup } from "./s3_access.ts";
import { type StoreRequest, speak } from "./s3_dialect.ts";
import { DirectChanges } from "./s3_direct_changes.ts";
import { DirectParts } from "./s3_direct_parts.ts";
import { DirectReads } from "./s3_direct_reads.ts";
import { errorOfAnswer, isProxyPage } from "./s3_errors.ts";
import { BucketRegion, DEFAULT_REGION } from "./s3_region.ts";
import type { s3 } from "./s3_sdk.ts";
import { widenListings } from "./s3_short_listings.ts";
import { Templates } from "./s3_template.ts";
import { retryWhileThrottled } from "./s3_throttling.ts";
import type { S3Options } from "./s3_types.ts";

type Sdk = typeof s3;
type Client = InstanceType<Sdk["S3Client"]>;
/** `client` repeats failed calls, and `once` does not. */
export type Loaded = {
  readonly sdk: Sdk;
  readonly client: Client;
  readonly once: Client;
  /** Null where the store has a signer of its own. */
  readonly reads: DirectReads | null;
  readonly templates: Templates;
  readonly parts: DirectParts;
  readonly changes: DirectChanges;
  readonly clock: StoreClock;
};

type Command = {
  readonly middlewareStack: {
    add(
      middleware: <A, R>(next: (args: A) => Promise<R>) => (args: A) => Promise<R>,
      place: { readonly step: "deserialize" },
    ): void;
  };
};

type Answer = {
  readonly statusCode: number;
  readonly headers: Readonly<Record<string, string>>;
  body: Readable;
};

const ATTEMPTS_MAX = 4;
const BEYOND_ASCII = /\P{ASCII}/u;
const ASKS_FOR_SUBRESOURCE = /^(GetObjectTagging|ListObjectAnnotations)/;
const ASKS_FOR_OBJECT = /^(GetObject|HeadObject|GetObjectAnnotation)Command$/;
/** Their callers look for the fields of the result. */
const HAS_DOCUMENT = /^(CreateMultipartUpload|GetObjectTagging)Command$/;
const ANSWERED_IN_XML = /^(Copy|UploadPartCopy|Complete|DeleteObjects|List)/;
/** The name of the first element of a document. */
const ROOT = /<(?:\w+:)?(\w+)/;
const RESULT = /^(Copy|Upload|Complete|Delete|List)/;

/** The first call blocks the event loop for some tenths of a second. */
export function loadSdk(): Promise<{ readonly s3: typeof s3 }> {
  hideNodeWarning();
  return import("./s3_sdk.ts");
}

export async function load(options: S3Options): Promise<Loaded> {
  const [{ s3: sdk }] = await Promise.all([loadSdk(), startRequestThread()]);
  const { dialect = null, onRequest } = options;
  const endpoint = options.endpoint ?? (await (await setup()).overlookedEndpoint());
  const { isBucketEndpoint = false, attemptsMax = ATTEMPTS_MAX } = options;
  const region = new BucketRegion(options.region ?? (await regionOfEnvironment(sdk)));
  const config: S3ClientConfig = {
    ...accessConfig(options),
    maxAttempts: attemptsMax,
    region: region.provider,
    // Some stores send wrong checksums for ranges. Rockpool checks what it reads by other means.
    responseChecksumValidation: "WHEN_REQUIRED",
    ...(dialect === null ? {} : { requestChecksumCalculation: "WHEN_REQUIRED" as const }),
    ...(endpoint === null ? {} : { endpoint }),
  };
  const client = new sdk.S3Client(config);
  const { requestHandler } = client.config;
  const once = new sdk.S3Client({ ...config, requestHandler, maxAttempts: 1 });
  const slots = new Semaphore(options.socketsMax ?? SOCKETS_MAX);
  for (const one of [client, once]) {
    takeSlots(one, slots);
    noticeErrors(one);
    sendHeadersAsUtf8(one);
    if (onRequest !== undefined) beforeSending(one, onRequest);
    if (options.paysRequests === true) beforeSigning(one, acceptCharges);
    if (isBucketEndpoint) beforeSigning(one, dropBucketFromPath);
    if (dialect === null) region.followIn(one);
    else speak(sdk, one, dialect);
  }
  widenListings(client);
  if (attemptsMax > 1) retryWhileThrottled(client);
  const clock = new StoreClock();
  readDates(client, clock);
  const templates = new Templates(client, { clock, onRequest: onRequest ?? (() => {}) }, slots);
  const listeners = [onRequest, options.onModeChange] as const;
  return {
    sdk,
    client,
    once,
    clock,
    templates,
    reads: dialect?.sign ? null : new DirectReads(client, templates, ...listeners),
    parts: new DirectParts(client, templates, ...listeners),
    // A dialect has other conditions, so its requests teach nothing.
    changes: new DirectChanges(
      dialect === null ? [client, once] : [],
      templates,
      options.onModeChange,
    ),
  };
}

/** The SDK and the small requests that bypass it have their own connections, but one limit. */
function takeSlots(client: Client, slots: Semaphore): void {
  // Within an attempt's confirmation, which may send a request of its own.
  client.middlewareStack.add((next) => (args) => slots.run(() => next(args)), {
    step: "deserialize",
    priority: "low",
    name: "slotTaker",
  });
}

function beforeSending(client: Client, notify: () => void): void {
  client.middlewareStack.add(
    (next) => (args) => {
      notify();
      return next(args);
    },
    { step: "deserialize", name: "requestCounter", priority: "low" },
  );
}

/** Signers hash a header as UTF-8, while Node sends each of its characters as one byte. */
function sendHeadersAsUtf8(client: Client): void {
  client.middlewareStack.add(
    (next) => (args) => {
      const request = args.request as Unsigned; // as all of the SDK's
      const wide = Object.entries(request.headers).filter(([, text]) => BEYOND_ASCII.test(text));
      if (wide.length === 0) return next(args);
      const encoded = wide.map(([name, text]) => [name, Buffer.from(text).toString("latin1")]);
      // A copy, since a retry signs the original again.
      const headers = { ...request.headers, ...Object.fromEntries(encoded) };
      const copy = Object.assign(Object.create(Object.getPrototypeOf(request)), request, {
        headers,
      });
      return next({ ...args, request: copy });
    },
    { step: "deserialize", name: "headerEncoder", priority: "low" },
  );
}

function readDates(client: Client, clock: StoreClock): void {
  client.middlewareStack.add(
    (next) => async (args) => {
      const askedMs = Date.now();
      const result = await next(args);
      clock.note(Date.parse((result.response as Answer).headers["date"] ?? ""), askedMs);
      return result;
    },
    { step: "deserialize", name: "dateReader" },
  );
}

/** By the AWS chain: variables, the profile, the machine. */
async function regionOfEnvironment(sdk: Sdk): Promise<string> {
  const { region } = await (await setup()).awsProfile();
  return region ?? new sdk.S3Client({}).config.region().catch(() => DEFAULT_REGION);
}

type Unsigned = Pick<StoreRequest, "headers"> & { path: string };

function beforeSigning(client: Client, change: (request: Unsigned) => void): void {
  client.middlewareStack.add(
    (next) => (args) => {
      change(args.request as Unsigned); // as all of the SDK's
      return next(args);
    },
    { step: "build" },
  );
}

function acceptCharges({ headers }: Unsigned): void {
  headers["x-amz-request-payer"] = "requester";
}

function dropBucketFromPath(request: Unsigned): void {
  request.path = request.path.replace(/^\/[^/]*\/?/, "/");
}

/**
 * Turns an answer with the status 200 into a failure unless its body is a result. A store may send
 * the status before it begins to work, and a proxy may send a page of its own. The SDK takes any
 * well-formed document for a success, and an empty body for an empty listing.
 */
function noticeErrors(client: Client): void {
  client.middlewareStack.add(
    (next, { commandName = "" }) =>
      async (args) => {
        const result = await next(args);
        const response = result.response as Answer; // as in Node
        if (response.statusCode !== 200) return result;
        // A server without tags or annotations may send the object instead.
        if (ASKS_FOR_SUBRESOURCE.test(commandName) && "etag" in response.headers) {
          response.body.destroy();
          throw new RockpoolError("UNIMPLEMENTED", "The store does not know this call");
        }
        if (!ANSWERED_IN_XML.test(commandName)) {
          const headers = new Map(Object.entries(response.headers));
          const isOfObject = ASKS_FOR_OBJECT.test(commandName);
          const hasDocument =
            HAS_DOCUMENT.test(commandName) && !/html/i.test(headers.get("content-type") ?? "");
          if (hasDocument || !isProxyPage(headers, isOfObject)) return result;
          response.body.destroy();
          throw errorOfAnswer("");
        }
        const bytes = await buffer(response.body);
        response.body = Readable.from([bytes]);
        // Some stores say nothing when they have removed all objects.
        if (bytes.length === 0 && commandName.startsWith("Delete")) return result;
        const body = bytes.toString();
        if (!RESULT.test(ROOT.exec(body)?.[1] ?? "")) throw errorOfAnswer(body);
        return result;
      },
    { step: "deserialize", name: "errorNoticer", priority: "low" },
  );
}

/** Has `confirm` called each time that a command is sent, also when the SDK repeats it. */
export function confirmed<T extends Command>(command: T, confirm: Confirm | undefined): T {
  if (confirm === undefined) return command;
  command.middlewareStack.add(
    (next) => async (args) => {
      await confirm();
      return next(args);
    },
    { step: "deserialize" },
  );
  return command;
}
