/**
 * Requests to the process that served this page.
 * @module
 */
import type { Leader, StatusDocument } from "../web/api_types.ts";

const TIMEOUT_MS = 5_000;
/** For answers that may need a listing of the store, a read, or a search. */
export const LONG_TIMEOUT_MS = 60_000;
const ASK_LEADER_MS = 1_000;

/** The process answered with an error. */
export class ApiError extends Error {
  readonly status: number;
  /** The leader, if only that can answer. */
  readonly leader: Leader | null;
  readonly needsLeader: boolean;

  constructor(message: string, status: number, leader: Leader | null, needsLeader: boolean) {
    super(message);
    this.name = "ApiError";
    this.status = status;
    this.leader = leader;
    this.needsLeader = needsLeader;
  }
}

type Failure = {
  readonly error?: string;
  readonly remedy?: string;
  readonly leader?: Leader | null;
};

async function failureOf(response: Response): Promise<ApiError> {
  return failureIn(response.status, response.headers.get("content-type"), await response.text());
}

function failureIn(status: number, contentType: string | null, text: string): ApiError {
  let failure: Failure = { error: text.trim() };
  if ((contentType ?? "").startsWith("application/json")) failure = JSON.parse(text) as Failure; // from our server
  const message = [failure.error, failure.remedy].filter(
    (part) => part !== undefined && part !== "",
  );
  const { leader } = failure;
  const needsLeader = status === 503 && leader !== undefined;
  return new ApiError(
    message.join(". ") || `The answer was ${status}`,
    status,
    leader ?? null,
    needsLeader,
  );
}

/** @throws ApiError; Error when there is no answer */
export async function ask<T>(
  path: string,
  signal?: AbortSignal,
  timeoutMs = TIMEOUT_MS,
): Promise<T> {
  const timeout = AbortSignal.timeout(timeoutMs);
  try {
    const response = await fetch(path, {
      signal: signal === undefined ? timeout : AbortSignal.any([signal, timeout]),
    });
    if (!response.ok) throw await failureOf(response);
    return (await response.json()) as T; // sent by our own server of the same version
  } catch (cause) {
    if (cause instanceof ApiError) throw cause;
    const why = timeout.aborted
      ? `has not answered for ${timeoutMs / 1000} s`
      : "cannot be reached";
    throw new Error(`${location.host} ${why}.`, { cause });
  }
}

/** Names the operation, so that it is carried out once even if the browser sends it again. */
export async function sendJson(
  path: string,
  fields: object,
  signal: AbortSignal | null = null,
): Promise<void> {
  const operation = crypto.getRandomValues(new Uint32Array(4)).join("-");
  const body = JSON.stringify({ ...fields, operation });
  const headers = { "content-type": "application/json" };
  const response = await fetch(path, { method: "POST", headers, body, signal }).catch(
    (cause: unknown) => {
      const look = "The change may be made all the same: look again.";
      throw new Error(`The connection to ${location.host} broke. ${look}`, { cause });
    },
  );
  if (!response.ok) throw await failureOf(response);
}

/**
 * Uploads a file and reports the progress, which `fetch` cannot do.
 * @throws ApiError; Error when it was cancelled or the connection broke
 */
export function sendFile(
  path: string,
  file: File,
  signal: AbortSignal,
  onSent: (sentBytes: number) => void,
): Promise<void> {
  return new Promise((resolve, reject) => {
    if (signal.aborted) throw new Error(`${file.name} was cancelled.`);
    const request = new XMLHttpRequest();
    request.open("POST", path);
    request.setRequestHeader("content-type", "application/octet-stream");
    request.upload.addEventListener("progress", ({ loaded }) => onSent(loaded));
    request.addEventListener("load", () => {
      if (request.status === 200) resolve();
      else
        reject(
          failureIn(
            request.status,
            request.getResponseHeader("content-type"),
            request.responseText,
          ),
        );
    });
    // A master that dies leaves an incomplete file, and a request that is sent may still succeed.
    const look = "Look whether it is listed, and complete.";
    request.addEventListener("error", () =>
      reject(new Error(`The connection broke while ${file.name} was sent. ${look}`)),
    );
    request.addEventListener("abort", () =>
      reject(new Error(`${file.name} was cancelled. ${look}`)),
    );
    signal.addEventListener("abort", () => request.abort());
    request.send(file);
  });
}

export function query(parameters: Readonly<Record<string, string | number>>): string {
  const search = new URLSearchParams();
  for (const [name, value] of Object.entries(parameters)) search.set(name, String(value));
  return `?${search}`;
}

/**
 * The leader as a process of the cluster knows it; null when that does not answer or knows none.
 */
async function leaderBy(web: string): Promise<Leader | null> {
  try {
    const response = await fetch(`${location.protocol}//${web}/leader`, {
      signal: AbortSignal.timeout(ASK_LEADER_MS),
    });
    const said = (await response.json()) as { leader: string | null; web: string | null };
    return said.leader === null || said.web === null ? null : { rpc: said.leader, web: said.web };
  } catch {
    return null; // the process is down, or cannot be reached from this browser
  }
}

/** The first master that claims to lead. */
export async function findLeader(webs: readonly string[]): Promise<Leader | null> {
  const answers = await Promise.all(
    webs.map(async (web) => ({ web, leader: await leaderBy(web) })),
  );
  return answers.find(({ web, leader }) => leader?.web === web)?.leader ?? null;
}

/** Web addresses of all masters in the last status. */
export function masterWebs(status: StatusDocument): readonly string[] {
  if (status.kind === "worker") return status.leader === null ? [] : [status.leader.web];
  return status.master.members.map(({ web }) => web);
}
