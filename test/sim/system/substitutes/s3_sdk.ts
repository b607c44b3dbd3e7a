/**
 * Replaces src/ufs/s3/s3_sdk.ts: the AWS SDK's retries and middleware, without signing, XML and HTTP.
 * @module
 */
import { setTimeout as sleep } from "node:timers/promises";
import { invariant } from "../../../../src/base/common/invariant.ts";
import { flatBytesOf } from "../../../../src/ufs/s3/upload_body.ts";
import type { Nemesis } from "../nemesis.ts";
import { type Bucket, type Input, s3Failure } from "../stores/bucket.ts";

type Handler = (args: { input: Input }) => Promise<{ output: object; response: object }>;
type Middleware = (next: Handler, context: { commandName: string }) => Handler;

const ERRORS = {
  lost: () => s3Failure(0, "TimeoutError"),
  denied: () => s3Failure(403, "AccessDenied"),
  full: () => s3Failure(507, "XMinioStorageFull"),
};

let endpoint: { readonly bucket: Bucket; readonly nemesis: Nemesis } | null = null;

export function serveBucket(bucket: Bucket, nemesis: Nemesis): void {
  endpoint = { bucket, nemesis };
}

class MiddlewareStack {
  readonly #added: { middleware: Middleware; step: string }[] = [];

  add(middleware: Middleware, { step }: { step: string }): void {
    this.#added.push({ middleware, step });
  }

  around(step: string, commandName: string, handler: Handler): Handler {
    return this.#added
      .filter((one) => one.step === step)
      .reduceRight((next, { middleware }) => middleware(next, { commandName }), handler);
  }
}

const commandOf = (name: string) =>
  class {
    readonly name = name;
    readonly middlewareStack = new MiddlewareStack();
    readonly input: Input;

    constructor(input: Input) {
      this.input = input;
    }
  };

async function transmit(command: string, input: Input, signal?: AbortSignal) {
  invariant(endpoint !== null, "a bucket is served");
  const { bucket, nemesis } = endpoint;
  const { Body } = input;
  const sent = Body === undefined ? input : { ...input, Body: Buffer.from(flatBytesOf(Body)) };
  const { CopySource, Key, Prefix, IfMatch, IfNoneMatch, Delete } = input;
  const words = [
    command,
    CopySource,
    Key,
    Prefix,
    Delete?.Objects.map((one) => one.Key),
    IfMatch && "if-match",
    IfNoneMatch && "if-absent",
  ];
  const output = await nemesis.send({
    label: words.filter(Boolean).join(" "),
    paths: (Delete?.Objects ?? [{ Key: Key ?? Prefix }]).map((one) => `/${one.Key}`),
    isChange: !/^(Get|Head|List)/.test(command),
    apply: () => bucket.execute(command, sent),
    takesSpace: /^(Put|Copy|Upload)/.test(command),
    signal: command === "PutObject" ? signal : undefined,
    error: (kind) => ERRORS[kind](),
  });
  return { output, response: { headers: {} } };
}

class S3Client {
  readonly middlewareStack = new MiddlewareStack();
  readonly config: { readonly maxAttempts: number };

  constructor(config: S3Client["config"]) {
    this.config = config;
  }

  async send(
    { name, input, middlewareStack }: InstanceType<ReturnType<typeof commandOf>>,
    { abortSignal }: { abortSignal?: AbortSignal } = {},
  ) {
    const once = middlewareStack.around("deserialize", name, (args) =>
      transmit(name, args.input, abortSignal),
    );
    const retrying: Handler = async (args) => {
      for (let attempt = 1; ; attempt++)
        try {
          return await once(args);
        } catch (error) {
          if ((error as Error).name !== "TimeoutError" || attempt >= this.config.maxAttempts)
            throw error;
          await sleep(Math.random() * 50 * 2 ** attempt);
        }
    };
    return (await this.middlewareStack.around("initialize", name, retrying)({ input })).output;
  }
}

export const s3 = new Proxy<Record<string, unknown>>(
  { S3Client },
  {
    get(known, name: string) {
      known[name] ??= commandOf(name.replace(/Command$/, ""));
      return known[name];
    },
  },
);
