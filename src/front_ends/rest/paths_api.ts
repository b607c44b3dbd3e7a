/**
 * Alluxio's REST API of the process `proxy`: `/api/v1/paths/PATH/ACTION` and
 * `/api/v1/streams/ID/ACTION`.
 * @module
 */

import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import type { FileStatus } from "../../client/file_status.ts";
import type { FileSystem } from "../../client/file_system.ts";
import type { OpenedFile } from "../../client/read/opened_file.ts";
import { jsonText } from "../web/json_text.ts";
import {
  pathParameter,
  plainText,
  readBody,
  type WebReply,
  type WebRequest,
} from "../web/server.ts";
import { uriStatus } from "./file_info.ts";
import { RestOptions } from "./options.ts";
import type { OpenStreams } from "./streams.ts";

const PATHS = "/api/v1/paths/";
const STREAMS = "/api/v1/streams/";
const OPTIONS_BYTES_MAX = 1024 * 1024;
const BYTES = "application/octet-stream";
const WRITE_TYPES = ["MUST_CACHE", "CACHE_THROUGH", "THROUGH", "ASYNC_THROUGH"] as const;
const READ_TYPES = ["NO_CACHE", "CACHE", "CACHE_PROMOTE"] as const;
const LOAD_TYPES = ["NEVER", "ONCE", "ALWAYS"] as const;
const TTL_ACTIONS = ["FREE", "DELETE", "DELETE_ALLUXIO"] as const;

/** True for paths of this API, with the query or without. */
export const isRestPath = (url: string) => url.startsWith(PATHS) || url.startsWith(STREAMS);

type Call = {
  readonly files: FileSystem;
  readonly streams: OpenStreams;
  readonly path: string;
  readonly options: RestOptions;
  readonly request: WebRequest;
  /** Fires when the client is gone. Its change would then meet what it has written since. */
  readonly signal: AbortSignal;
};

/** Value for the answer; undefined for an empty one. */
type Action = (call: Call) => Promise<unknown>;

/** Leaves out what was not given, so that the client's own defaults count. */
function given<T extends object>(options: T): { [K in keyof T]?: Exclude<T[K], undefined> } {
  const entries = Object.entries(options).filter(([, value]) => value !== undefined);
  return Object.fromEntries(entries) as { [K in keyof T]?: Exclude<T[K], undefined> };
}

function required(request: WebRequest, name: string): string {
  const value = pathParameter(request, name);
  if (value !== "") return value;
  throw new RockpoolError("INVALID_ARGUMENT", `?${name}= is missing`, `Add ?${name}=/path`);
}

const timeToLive = (options: RestOptions) =>
  options.nested("commonOptions", (common) => ({
    ttlMs: common.integer("ttl"),
    ttlAction: common.word("ttlAction", TTL_ACTIONS),
  }));

async function listed(call: Call): Promise<unknown> {
  const wanted = given({
    isRecursive: call.options.flag("recursive"),
    loadMetadata: call.options.word("loadMetadataType", LOAD_TYPES),
  });
  call.options.end();
  const found: FileStatus[] = [];
  for await (const status of call.files.listStatus(call.path, wanted)) found.push(status);
  return found.map(uriStatus);
}

async function created({ files, streams, path, options, signal }: Call): Promise<number> {
  const wanted = given({
    isRecursive: options.flag("recursive"),
    blockSizeBytes: options.integer("blockSizeBytes"),
    writeType: options.word("writeType", WRITE_TYPES),
    replicationMin: options.integer("replicationMin"),
    replicationMax: options.integer("replicationMax"),
    isOverwrite: options.flag("overwrite"),
    mode: options.mode(),
    ...timeToLive(options),
  });
  options.end();
  const how = { isRecursive: false, ...wanted, isStaged: wanted.isOverwrite === true, signal };
  return streams.create(() => files.createFile(path, how));
}

const ACTIONS: Readonly<Record<string, Action>> = {
  async "create-directory"({ files, path, options }) {
    const wanted = given({
      isRecursive: options.flag("recursive"),
      allowExists: options.flag("allowExists"),
      writeType: options.word("writeType", WRITE_TYPES),
      mode: options.mode(),
      ...timeToLive(options),
    });
    options.end();
    await files.createDirectory(path, { isRecursive: false, ...wanted });
  },
  "create-file": created,
  async delete({ files, path, options, signal }) {
    const wanted = given({
      isRecursive: options.flag("recursive"),
      isAlluxioOnly: options.flag("alluxioOnly"),
      isUnchecked: options.flag("unchecked"),
      unmounts: options.flag("deleteMountPoint"),
    });
    options.end();
    await files.delete(path, { ...wanted, signal });
  },
  async exists({ files, path, options }) {
    options.end();
    return files.exists(path);
  },
  async free({ files, path, options, signal }) {
    options.flag("recursive"); // what is below a directory is always freed
    const wanted = given({ isForced: options.flag("forced") });
    options.end();
    await files.free(path, { ...wanted, signal });
  },
  async "get-status"({ files, path, options }) {
    const wanted = given({ loadMetadata: options.word("loadMetadataType", LOAD_TYPES) });
    options.end();
    return uriStatus(await files.getStatus(path, wanted));
  },
  "list-status": listed,
  async mount({ files, path, options, request, signal }) {
    const wanted = given({
      isReadOnly: options.flag("readOnly"),
      isShared: options.flag("shared"),
      properties: options.texts("properties"),
    });
    options.end();
    await files.mount(path, required(request, "src"), { ...wanted, signal });
  },
  async unmount({ files, path, options, signal }) {
    options.end();
    await files.unmount(path, { signal });
  },
  async "open-file"({ files, streams, path, options }) {
    const wanted = given({ readType: options.word("readType", READ_TYPES) });
    options.end();
    return streams.addReader(await files.openFile(path, wanted));
  },
  async rename({ files, path, options, request, signal }) {
    options.end();
    await files.rename(path, required(request, "dst"), { signal });
  },
  async "set-attribute"({ files, path, options, signal }) {
    const attributes = given({
      owner: options.text("owner"),
      group: options.text("group"),
      mode: options.mode(),
      isPinned: options.flag("pinned"),
      replicationMin: options.integer("replicationMin"),
      replicationMax: options.integer("replicationMax"),
      ...timeToLive(options),
    });
    const isRecursive = options.flag("recursive") ?? false;
    options.end();
    await files.setAttribute(path, attributes, { isRecursive, signal });
  },
};

const jsonReply = (value: unknown, status = 200): WebReply => ({
  status,
  contentType: "application/json",
  body: value === undefined ? "" : jsonText(value),
});

/** An answer of bytes that are read while they are sent. */
export const bytesReply = (
  pieces: AsyncIterable<Uint8Array>,
  facts: Pick<WebReply, "lengthBytes" | "isChunked" | "headers"> & {
    readonly status?: number;
  } = {},
): WebReply => ({
  status: 200,
  contentType: BYTES,
  body: { pieces, close: () => Promise.resolve() },
  ...facts,
});

/**
 * An answer with a whole file. Without its length, clients and proxies of HTTP/1.0 would take one
 * that breaks off for complete.
 */
async function wholeReply(file: OpenedFile, pieces: AsyncGenerator<Uint8Array>): Promise<WebReply> {
  // The first bytes settle which version is read, and so the length.
  const first = await pieces.next();
  async function* all() {
    if (first.done !== true) yield first.value;
    yield* pieces;
  }
  const close = async () => void (await pieces.return(undefined));
  const body = { pieces: all(), close };
  return { status: 200, contentType: BYTES, lengthBytes: file.lengthBytes, body };
}

/** Alluxio answers nearly all errors with 500, and names the kind in the body. */
function refusalOf(error: unknown): WebReply {
  if (!isRockpoolError(error)) throw error;
  const message = error.remedy === "" ? error.message : `${error.message} (${error.remedy})`;
  const status = error.status === "INVALID_ARGUMENT" ? 400 : 500;
  return jsonReply({ message, statusCode: error.status }, status);
}

function mustBe(method: string, request: WebRequest): WebReply | null {
  if (request.method === method) return null;
  return { ...plainText(405, `Use ${method}`), headers: { allow: method } };
}

export class PathsApi {
  readonly #files: () => Promise<FileSystem>;
  readonly #streams: OpenStreams;

  constructor(files: () => Promise<FileSystem>, streams: OpenStreams) {
    this.#files = files;
    this.#streams = streams;
  }

  async handle(request: WebRequest): Promise<WebReply | null> {
    const isStream = request.path.startsWith(STREAMS);
    const rest = request.path.slice((isStream ? STREAMS : PATHS).length);
    const at = rest.lastIndexOf("/");
    const [subject, action] = [rest.slice(0, Math.max(at, 0)), rest.slice(at + 1)];
    try {
      return await (isStream
        ? this.#onStream(Number(subject), action, request)
        : this.#onPath(subject, action, request));
    } catch (error) {
      return refusalOf(error);
    }
  }

  async #onPath(subject: string, name: string, request: WebRequest): Promise<WebReply | null> {
    const files = await this.#files();
    // `/api/v1/paths//list-status` is the root.
    const path = subject === "" ? "/" : subject;
    if (name === "download-file") {
      const refusal = mustBe("GET", request);
      if (refusal !== null) return refusal;
      const file = await files.openFile(path);
      return wholeReply(file, file.chunks({ signal: request.signal }));
    }
    const action = Object.hasOwn(ACTIONS, name) ? ACTIONS[name] : undefined;
    if (action === undefined) return null;
    const refusal = mustBe("POST", request);
    if (refusal !== null) return refusal;
    const options = RestOptions.parse(await readBody(request.body, OPTIONS_BYTES_MAX));
    const { signal } = request;
    return jsonReply(
      await action({ files, streams: this.#streams, path, options, request, signal }),
    );
  }

  async #onStream(id: number, action: string, request: WebRequest): Promise<WebReply | null> {
    if (!["read", "write", "close"].includes(action)) return null;
    const refusal = mustBe("POST", request);
    if (refusal !== null) return refusal;
    if (action === "write") return jsonReply(await this.#streams.write(id, request.body));
    if (action === "read") {
      const read = this.#streams.read(id, request.signal);
      if (read === null) return { status: 200, contentType: BYTES, body: "" };
      return wholeReply(read.file, read.pieces);
    }
    await this.#streams.close(id, request.signal);
    return jsonReply(undefined);
  }
}
