/**
 * Changes that pages and programs can make by small requests to the leader: transfer the
 * leadership, and create, delete, rename or refresh files and directories. The guard checks each
 * request before its body is read.
 * @module
 */
import { BoundedMap } from "../../base/common/bounded_map.ts";
import { RockpoolError } from "../../base/common/errors.ts";
import { apiJson } from "./common_api.ts";
import { refusalOf } from "./guard.ts";
import { readBytes, requireUtf8, type WebReply, type WebRequest } from "./server.ts";
import type { MasterSource } from "./sources.ts";

/** Room for two paths of maximum length. */
const BODY_BYTES_MAX = 16 * 1024;
const OUTCOMES_MAX = 1000;
/** Browsers repeat a request within this time. */
const REPEAT_MS = 1000;

type Fields = Readonly<Record<string, unknown>>;
/** @returns the fields of the answer */
type Action = (fields: Fields, source: MasterSource, signal: AbortSignal) => Promise<Fields>;

/** An action that is given up when the last of its requests is. */
type Operation = {
  readonly outcome: Promise<Fields>;
  readonly aborter: AbortController;
  requestCount: number;
};

/** @throws RockpoolError INVALID_ARGUMENT unless the body is a JSON object */
async function fieldsOf({ body }: WebRequest): Promise<Fields> {
  const bytes = await readBytes(body, BODY_BYTES_MAX);
  requireUtf8(bytes);
  try {
    const fields: unknown = JSON.parse(bytes.toString());
    if (typeof fields === "object" && fields !== null) return fields as Fields; // each field is checked where it is used
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
  }
  throw new RockpoolError("INVALID_ARGUMENT", "The body is no JSON object", "Send one");
}

/** @throws RockpoolError INVALID_ARGUMENT */
function idOf({ id }: Fields): bigint | null {
  if (id === undefined) return null;
  if (typeof id === "string" && /^\d{1,19}$/.test(id)) return BigInt(id);
  throw new RockpoolError(
    "INVALID_ARGUMENT",
    "The id is no text of digits",
    "Send the idText of webui_browse",
  );
}

/** @throws RockpoolError INVALID_ARGUMENT */
function textOf(fields: Fields, name: string, remedy: string): string {
  const value = fields[name];
  if (typeof value === "string" && value !== "") return value;
  throw new RockpoolError("INVALID_ARGUMENT", `The body has no ${name}`, remedy);
}

const ACTIONS: Readonly<Record<string, Action>> = {
  async elect(fields, { elect, status }) {
    const remedy = 'Send {"address": "host:port"} with the journal address of a master';
    const address = textOf(fields, "address", remedy);
    await elect(address);
    return { leader: address, term: status().term };
  },
  async mkdir(fields, { files }) {
    const path = textOf(fields, "path", 'Send {"path": "/directory"}');
    await files.createDirectory(path);
    return { path };
  },
  async refresh(fields, { files }, signal) {
    const path = textOf(fields, "path", 'Send {"path": "/directory"}');
    const isRecursive = fields["recursive"] === true;
    await files.refresh(path, isRecursive, signal);
    return { path, recursive: isRecursive };
  },
  async remove(fields, { files }, signal) {
    const path = textOf(
      fields,
      "path",
      'Send {"path": "/file"}, with "recursive": true for all below',
    );
    const isRecursive = fields["recursive"] === true;
    await files.remove(path, isRecursive, signal, idOf(fields));
    return { path, recursive: isRecursive };
  },
  async rename(fields, { files }, signal) {
    const remedy = 'Send {"from": "/old", "to": "/new"}';
    const [from, to] = [textOf(fields, "from", remedy), textOf(fields, "to", remedy)];
    await files.rename(from, to, signal);
    return { from, to };
  },
};

export class MasterActions {
  readonly #source: MasterSource;
  /**
   * Outcomes of the last requests that named an `operation`. Browsers repeat a request by
   * themselves when a reused connection breaks before the answer.
   */
  readonly #outcomes = new BoundedMap<string, Operation>(OUTCOMES_MAX);

  constructor(source: MasterSource) {
    this.#source = source;
  }

  /** @returns null for an unknown action */
  of(name: string, request: WebRequest): (() => Promise<WebReply>) | null {
    const source = this.#source;
    const act = Object.hasOwn(ACTIONS, name) ? ACTIONS[name] : undefined;
    if (act === undefined) return null;
    return async () => {
      const refusal = refusalOf(request, source.guard);
      if (refusal !== null) return refusal;
      const fields = await fieldsOf(request);
      const run = async (signal: AbortSignal) => {
        const done = await act(fields, source, signal);
        source.onAction(name, request.peer, done);
        return done;
      };
      if (typeof fields["operation"] !== "string") return apiJson(await run(request.signal));
      return apiJson(await this.#once(JSON.stringify([name, fields]), request.signal, run));
    };
  }

  #once(
    key: string,
    signal: AbortSignal,
    run: (signal: AbortSignal) => Promise<Fields>,
  ): Promise<Fields> {
    if (signal.aborted) throw new RockpoolError("CANCELLED", "The client is gone");
    const aborter = new AbortController();
    const known = this.#outcomes.get(key);
    const operation = known ?? { outcome: run(aborter.signal), aborter, requestCount: 0 };
    this.#outcomes.set(key, operation);
    operation.requestCount++;
    const leave = () => {
      if (--operation.requestCount === 0) operation.aborter.abort();
    };
    signal.addEventListener("abort", () => setTimeout(leave, REPEAT_MS).unref());
    return operation.outcome;
  }
}
