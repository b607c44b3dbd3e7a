/**
 * Calls to HDFS through WebHDFS: finds the active name node, and turns its answers into results and
 * errors. Bytes of files are sent to and read from data nodes.
 *
 *     http://NAMENODE/webhdfs/v1/PATH?op=OP&user.name=USER&…   → JSON, or {"RemoteException":{exception, message}}
 *     with noredirect=true: {"Location": "http://DATANODE/…"}, where the bytes are sent to or read from
 *
 * - One of several name nodes is active. A standby answers StandbyException, and then the next one
 *   is asked. So it is after the answer of an observer (`hdfs_observers.ts`). The name node that
 *   answered last is asked first.
 * - A call is tried again, with growing pauses, if it never reached a name node, only reads, or may
 *   be repeated. For other changes whose answer was lost, `UnknownOutcome` is thrown, and the
 *   caller finds out what happened. A router is waited for longer (`hdfs_late_calls.ts`).
 * - `fetch` is not used: data nodes answer every PUT with "100 Continue", and `fetch` takes that
 *   for an error if it was not requested.
 * @module
 */

import { readFileSync } from "node:fs";
import { type ClientRequest, type IncomingMessage, type RequestOptions, request } from "node:http";
import { request as httpsRequest } from "node:https";
import { createSecureContext, type SecureContext } from "node:tls";
import {
  isRockpoolError,
  messageOf,
  RockpoolError,
  type StatusName,
} from "../../base/common/errors.ts";
import { storeQuotaExceeded } from "../../base/common/quota_error.ts";
import { systemCas } from "../../network/tls/system_cas.ts";
import { pauseAfter } from "../attempts.ts";
import { PlainAgent, SecureAgent } from "../http_agents.ts";
import { StoreClock } from "../store_clock.ts";
import { originOf } from "./hadoop_site.ts";
import { limitChange, ROUTER_BEAN } from "./hdfs_late_calls.ts";
import { HdfsLogin, type KerberosLogin } from "./hdfs_login.ts";
import { HdfsObservers, STATE_BEAN } from "./hdfs_observers.ts";
import { LostDataNodes } from "./lost_data_nodes.ts";

export type WebHdfsOptions = {
  /** The name nodes' web servers: host:port for HTTP, https://host:port for HTTPS. */
  readonly nameNodes: readonly string[];
  /** Called for each HTTP request, including retries. */
  readonly onRequest?: (() => void) | undefined;
  /** File in PEM with the CA of HTTPS servers; null: those that the system trusts. */
  readonly caFile?: string | null;
  /** User name for all calls. HDFS without Kerberos does not check it. */
  readonly user: string;
  /** How to log in by Kerberos; null: the user's name is enough. */
  readonly kerberos?: KerberosLogin | null;
  /** Name of the store in messages: hdfs://host:port */
  readonly uri: string;
  /** A call fails when the server owes an answer and sends nothing for this long. Default: 20 s. */
  readonly silenceMaxMs?: number;
};

const STATUS_OF_EXCEPTION: Readonly<Record<string, StatusName>> = {
  FileNotFoundException: "NOT_FOUND",
  FileAlreadyExistsException: "ALREADY_EXISTS",
  AccessControlException: "PERMISSION_DENIED",
  SecurityException: "PERMISSION_DENIED",
  "HTTP 401": "PERMISSION_DENIED",
  PathIsNotEmptyDirectoryException: "FAILED_PRECONDITION",
  ParentNotDirectoryException: "FAILED_PRECONDITION",
  SnapshotAccessControlException: "FAILED_PRECONDITION",
  InvalidPathException: "INVALID_ARGUMENT",
  IllegalArgumentException: "INVALID_ARGUMENT",
  HadoopIllegalArgumentException: "INVALID_ARGUMENT",
  // HttpFS sends it with the status 500 for an operation that it lacks.
  QueryParamException: "FAILED_PRECONDITION",
  NSQuotaExceededException: "RESOURCE_EXHAUSTED",
  DSQuotaExceededException: "RESOURCE_EXHAUSTED",
  QuotaByStorageTypeExceededException: "RESOURCE_EXHAUSTED",
  PathComponentTooLongException: "INVALID_ARGUMENT",
  MaxDirectoryItemsExceededException: "RESOURCE_EXHAUSTED",
};
const KERBEROS =
  "Its name nodes want Kerberos: set alluxio.master.principal and alluxio.master.keytab.file, and the same for workers";
/** A delegation token that is too old, or that a restarted name node does not know. */
const OLD_TOKEN = /InvalidToken|token .* is expired|can't be found in cache/;
const REMEDIES: Readonly<Partial<Record<StatusName, string>>> = {
  PERMISSION_DENIED:
    "Give the user in the message the right in HDFS, or set rockpool.underfs.hdfs.user to one who has it",
  RESOURCE_EXHAUSTED: "Raise the quota of the directory in HDFS, or free space",
  UNAVAILABLE: "Check that a name node is active and out of safe mode, and that data nodes are up",
  FAILED_PRECONDITION: "Change in HDFS what stands against it, as the message says",
  INVALID_ARGUMENT: 'HDFS takes no names with ":", "." or "..", and none of more than 255 bytes',
};
/** Exceptions after which another name node may do the call, or the same one later. */
const PASSING =
  /^(StandbyException|RetriableException|SafeModeException|ObserverRetryOnActiveException)$/;
/**
 * Calls in which data nodes take part: after a failure others may do them, or the same ones later.
 */
const ON_DATA_NODES = /^(CREATE|OPEN|read|write) /;
/**
 * Hadoop's exceptions for temporary problems with its network, its threads, or files that are being
 * closed. Routers pass them on.
 */
const OF_THE_MOMENT =
  /(Connect|Socket|Timeout|TimedOut|Interrupted|Route|EOF|Unavailable|BeingCreated|Recovery|Lease|Null)\w*Exception$/;

/** Calls that may be repeated without harm. CREATE, as used here, only names a data node. */
const REPEATABLE = /^(CREATE|MKDIRS|SETOWNER|SETPERMISSION)$/;

const NO_RESULT = "an answer with the status 200 and no result";
const WEBHDFS = "/webhdfs/v1";
const SILENCE_MAX_MS = 20_000;
const SOCKETS_MAX = 64;
const JSON_BYTES_MAX = 64 * 1024 * 1024;
const ATTEMPTS_MAX = 8;
const PAUSE_MIN_MS = 50;
const PAUSE_MAX_MS = 3000;
/** How long the state of a name node counts. With Kerberos each question is a login. */
const STATE_MS = { plain: 1000, kerberos: 10_000, alone: 60_000 };

/** The type of each file that HDFS sends. */
const BYTES = "application/octet-stream";

/** The answer to a change was lost, so it is not known whether it was carried out. */
export class UnknownOutcome extends RockpoolError {
  constructor(message: string) {
    super("UNAVAILABLE", message, REMEDIES.UNAVAILABLE);
  }
}

type Verb = "GET" | "PUT" | "POST" | "DELETE";
export type Parameters = Readonly<Record<string, string | number | boolean>>;
type Answer =
  | { readonly kind: "answer"; readonly status: number; readonly value: unknown }
  /** `refused`: the call was not carried out. `lost`: it may have been. */
  | { readonly kind: "refused" | "lost"; readonly why: string };

export class WebHdfsClient {
  readonly clock = new StoreClock();
  readonly #options: WebHdfsOptions;
  readonly #agent = new PlainAgent({ keepAlive: true, maxSockets: SOCKETS_MAX });
  readonly #secureAgent = new SecureAgent({ keepAlive: true, maxSockets: SOCKETS_MAX });
  readonly #lost = new LostDataNodes(
    async () => (await this.bean("Hadoop:service=NameNode,name=NameNodeInfo"))["LiveNodes"],
  );
  readonly #login: HdfsLogin | null;
  readonly #observers: HdfsObservers;
  readonly #ca: string | undefined;
  /** Made for the first HTTPS call, since parsing all CAs of a system is slow. */
  #secureContext: SecureContext | undefined;
  /** Index of the name node to ask first. */
  #active = 0;

  constructor(options: WebHdfsOptions) {
    this.#options = options;
    const { kerberos = null } = options;
    const { caFile = null } = options;
    this.#login = kerberos === null ? null : new HdfsLogin(kerberos, caFile);
    this.#ca = caFile === null ? undefined : readFileSync(caFile, "utf8");
    const { plain, kerberos: slow, alone } = STATE_MS;
    const keptMs = options.nameNodes.length === 1 ? alone : kerberos === null ? plain : slow;
    const stateOf = async (one: string) => (await this.#beanOf(one, STATE_BEAN))["State"];
    this.#observers = new HdfsObservers(options.nameNodes, stateOf, keptMs);
  }

  get silenceMaxMs(): number {
    return this.#options.silenceMaxMs ?? SILENCE_MAX_MS;
  }

  get uri(): string {
    return this.#options.uri;
  }

  get user(): string {
    return this.#options.user;
  }

  /**
   * @param path within HDFS, not encoded
   * @param isOnce asks one name node, once: what has the path may be another file by the next time
   * @returns the answer's JSON; null when it has none
   */
  async call(
    verb: Verb,
    path: string,
    op: string,
    parameters: Parameters = {},
    isOnce = false,
  ): Promise<unknown> {
    const encoded = path.split("/").map(encodeURIComponent).join("/");
    const mayRepeat = verb === "GET" || REPEATABLE.test(op);
    const attemptsMax = isOnce ? 1 : ATTEMPTS_MAX;
    const ask = (identity: Readonly<Record<string, string>>) => {
      const query = new URLSearchParams({ op, ...identity });
      for (const [name, value] of Object.entries(parameters)) query.set(name, String(value));
      const target = `${WEBHDFS}${encoded}?${query}`;
      return this.#anywhere(`${op} ${path}`, verb, target, mayRepeat, attemptsMax);
    };
    const login = this.#login;
    if (login === null) return ask({ "user.name": this.#options.user });
    const { nameNodes } = this.#options;
    const delegation = await login.token(nameNodes);
    try {
      return await ask({ delegation });
    } catch (error) {
      if (!isRockpoolError(error, "PERMISSION_DENIED") || !OLD_TOKEN.test(error.message))
        throw error;
      await login.refused(delegation);
      return ask({ delegation: await login.token(nameNodes) });
    }
  }

  /** Reads a management bean (JMX) of a name node. */
  async bean(name: string): Promise<Record<string, unknown>> {
    const target = beanPage(name);
    const answer =
      this.#login === null
        ? await this.#anywhere("measure", "GET", target, true)
        : parsed(await this.#login.page(this.#options.nameNodes, target));
    return beanIn(answer);
  }

  /** A bean of one server; empty if it shows none. */
  async #beanOf(
    nameNode: string,
    name: string,
    options: Pick<RequestOptions, "agent"> = {},
  ): Promise<Record<string, unknown>> {
    const path = beanPage(name);
    if (this.#login !== null) return beanIn(parsed(await this.#login.page([nameNode], path)));
    const answer = await this.#ask(nameNode, { ...options, method: "GET", path });
    return answer.kind === "answer" ? beanIn(answer.value) : {};
  }

  /** Asks by a connection of its own: changes that wait may hold all others. */
  async #isRouter(nameNode: string): Promise<boolean> {
    return (await this.#beanOf(nameNode, ROUTER_BEAN, { agent: false }))["name"] === ROUTER_BEAN;
  }

  /** The answer of a name node, unless it is an observer among several. */
  async #askActive(
    nameNode: string,
    method: Verb,
    path: string,
    mayRepeat: boolean,
  ): Promise<Answer> {
    const answer = await this.#ask(nameNode, { method, path }, mayRepeat);
    if (answer.kind !== "answer") return answer;
    // An observer does not know a new token either, and says so before it refuses a change.
    const mayLag =
      (method === "GET" && path.startsWith(WEBHDFS)) ||
      OLD_TOKEN.test(exceptionOf(answer.value)?.message ?? "");
    const isLagging = mayLag && (await this.#observers.has(nameNode));
    return isLagging ? { kind: "refused", why: "it is an observer, or not active" } : answer;
  }

  /** Asks one name node after the other until one carries out the call or refuses it. */
  async #anywhere(
    what: string,
    verb: Verb,
    target: string,
    mayRepeat: boolean,
    attemptsMax = ATTEMPTS_MAX,
  ): Promise<unknown> {
    const reasons = new Map<string, string>();
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      const { nameNodes } = this.#options;
      const at = this.#active % nameNodes.length;
      const nameNode = nameNodes[at] ?? "";
      const answer = await this.#askActive(nameNode, verb, target, mayRepeat);
      if (answer.kind === "answer") return this.#judge(what, answer.status, answer.value);
      const last = `${nameNode}: ${answer.why}`;
      reasons.set(nameNode, last);
      this.#observers.forget(nameNode);
      // The next call begins with the next name node, too: one that hangs would hang again.
      if (this.#active % nameNodes.length === at) this.#active = at + 1;
      if (answer.kind === "lost" && !mayRepeat)
        throw new UnknownOutcome(`Cannot tell what became of ${what} in ${this.uri}: ${last}`);
      // Pauses after all name nodes have failed once.
      if ((attempt + 1) % nameNodes.length === 0)
        await pauseAfter(attempt, PAUSE_MIN_MS, PAUSE_MAX_MS);
    }
    throw new RockpoolError(
      "UNAVAILABLE",
      `Cannot ${what} in ${this.uri}: no name node does it (${[...reasons.values()].join("; ")})`,
      REMEDIES.UNAVAILABLE,
    );
  }

  #request(url: URL, options: RequestOptions): ClientRequest {
    this.#options.onRequest?.();
    if (url.protocol !== "https:") return request(url, { agent: this.#agent, ...options });
    this.#secureContext ??= createSecureContext({ ca: this.#ca ?? systemCas() });
    const secure = { agent: this.#secureAgent, secureContext: this.#secureContext };
    return httpsRequest(url, { ...secure, ...options });
  }

  async #ask(nameNode: string, what: RequestOptions, mayRepeat = true): Promise<Answer> {
    const server = new URL(originOf(nameNode));
    let isSent = false;
    try {
      // `path` is sent as it is, while a URL would drop "." and "..".
      const asked = this.#request(server, { ...what, timeout: this.silenceMaxMs });
      if (!mayRepeat) limitChange(asked, this.silenceMaxMs, () => this.#isRouter(nameNode));
      asked.once("socket", (socket) => {
        if (socket.connecting) socket.once("connect", () => (isSent = true));
        else isSent = true;
      });
      asked.end();
      const askedMs = Date.now();
      const response = await answerTo(asked);
      this.clock.note(Date.parse(response.headers.date ?? ""), askedMs);
      const text = await textOf(response);
      const value = parsed(text);
      const status = response.statusCode ?? 0;
      const exception = exceptionOf(value);
      if (exception !== null && PASSING.test(exception.name))
        return { kind: "refused", why: exception.name };
      if (status >= 500 && exception === null) return { kind: "lost", why: `HTTP ${status}` };
      // A proxy's page, or JSON that broke off. Some changes are answered without a body.
      if (status === 200 && value === null && text.trim() !== "" && what.path?.startsWith(WEBHDFS))
        return { kind: "lost", why: NO_RESULT };
      return { kind: "answer", status, value };
    } catch (error) {
      return { kind: isSent ? "lost" : "refused", why: messageOf(error) };
    }
  }

  #judge(what: string, status: number, value: unknown): unknown {
    if (status >= 200 && status < 300) return value;
    throw this.errorOf(what, status, value);
  }

  errorOf(what: string, status: number, value: unknown): RockpoolError {
    const exception = exceptionOf(value);
    const name = exception?.name ?? `HTTP ${status}`;
    const [line = ""] = (exception?.message ?? "").split("\n");
    // A data node passes these errors on without the exception's name.
    const isBadName = /^(Invalid path name|".*" is a reserved name)/.test(line);
    // The name node decided by itself, without data nodes, and would decide the same again.
    const isVerdict =
      exception !== null &&
      status >= 400 &&
      status < 500 &&
      !ON_DATA_NODES.test(what) &&
      !OF_THE_MOMENT.test(name);
    const code = isBadName
      ? "INVALID_ARGUMENT"
      : (STATUS_OF_EXCEPTION[name] ?? (isVerdict ? "FAILED_PRECONDITION" : "UNAVAILABLE"));
    const text = `Cannot ${what} in ${this.uri} as ${this.user}: ${name}${line === "" ? "" : `: ${line}`}`;
    const remedy = name === "HTTP 401" ? KERBEROS : (REMEDIES[code] ?? "");
    // Writers wait for space only: each open file holds a whole block of it until it is closed.
    if (name === "NSQuotaExceededException") return storeQuotaExceeded(text, remedy);
    return new RockpoolError(code, text, remedy);
  }

  /** Asks for the URL on a data node where a file's bytes are written or read. */
  async location(
    verb: "GET" | "PUT",
    path: string,
    op: string,
    parameters: Parameters,
  ): Promise<URL> {
    const asked = { ...parameters, noredirect: true };
    const excludedatanodes = await this.#lost.excluded();
    let answer: unknown;
    try {
      const rest = excludedatanodes === "" ? {} : { excludedatanodes };
      answer = await this.call(verb, path, op, { ...asked, ...rest });
    } catch (error) {
      if (excludedatanodes === "" || !isRockpoolError(error, "UNAVAILABLE")) throw error;
      this.#lost.forget();
      answer = await this.call(verb, path, op, asked);
    }
    const location = objectOf(answer)["Location"];
    if (typeof location === "string") return new URL(location);
    throw new RockpoolError(
      "UNAVAILABLE",
      `${this.uri} names no data node for ${path}`,
      REMEDIES.UNAVAILABLE,
    );
  }

  /**
   * Begins a request to a data node. Without keep-alive, since a body that is cut off ends the
   * connection.
   */
  toDataNode(
    url: URL,
    method: "GET" | "PUT",
    headers: Readonly<Record<string, string>>,
  ): ClientRequest {
    const options = { method, headers, timeout: this.silenceMaxMs, agent: false };
    const asked = this.#request(url, options);
    asked.once("timeout", () => this.#lost.note(url));
    asked.once("error", (error: NodeJS.ErrnoException) => {
      if (error.syscall === "connect") this.#lost.note(url);
    });
    return asked;
  }
}

/**
 * Reads bytes of a file from a data node. @throws Error when the connection fails; RockpoolError
 * when the data node refuses
 */
export async function openHdfsStream(
  client: WebHdfsClient,
  path: string,
  { first, end }: { readonly first: number; readonly end: number },
): Promise<IncomingMessage> {
  const range = { offset: first, length: end - first };
  const asked = client.toDataNode(await client.location("GET", path, "OPEN", range), "GET", {});
  asked.end();
  const response = await answerTo(asked);
  if (response.statusCode !== 200)
    throw client.errorOf(`read ${path}`, response.statusCode ?? 0, parsed(await textOf(response)));
  const { "content-type": type = BYTES } = response.headers;
  if (type.startsWith(BYTES)) return response;
  response.destroy();
  throw new RockpoolError(
    "UNAVAILABLE",
    `Cannot read ${path} in ${client.uri}: ${NO_RESULT}`,
    "Check the proxy in front of the data nodes",
  );
}

/** Waits for the answer to a request. @throws Error when the connection fails or is silent */
export function answerTo(asked: ClientRequest): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    asked.once("timeout", () => asked.destroy(new Error("silent for too long")));
    asked.once("error", reject);
    asked.once("response", resolve);
  });
}

export async function textOf(response: IncomingMessage): Promise<string> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of response as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes > JSON_BYTES_MAX) throw new Error(`an answer of more than ${JSON_BYTES_MAX} bytes`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString("utf8");
}

/** Parses JSON. Null for other text, such as an empty body or a proxy's error page. */
export function parsed(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch (error) {
    if (error instanceof SyntaxError) return null;
    throw error;
  }
}

/** Any JSON value as an object; an empty one if it is none. */
export function objectOf(value: unknown): Record<string, unknown> {
  return typeof value === "object" && value !== null ? (value as Record<string, unknown>) : {};
}

function beanPage(name: string): string {
  return `/jmx?${new URLSearchParams({ qry: name })}`;
}

function beanIn(page: unknown): Record<string, unknown> {
  const beans = objectOf(page)["beans"];
  return objectOf(Array.isArray(beans) ? beans[0] : null);
}

function exceptionOf(value: unknown): { readonly name: string; readonly message: string } | null {
  const { exception, message } = objectOf(objectOf(value)["RemoteException"]);
  if (typeof exception !== "string") return null;
  return { name: exception, message: typeof message === "string" ? message : "" };
}
