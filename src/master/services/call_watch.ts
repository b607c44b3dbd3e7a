/**
 * Records the calls of clients to the namespace: command, user, result, and where the time was
 * spent.
 *
 * It wraps the handlers of a service table, and reports each call at its end to listeners, such as
 * the audit log and the log of slow operations.
 * @module
 */

import { isRockpoolError } from "../../base/common/errors.ts";
import type { InodeId } from "../../base/common/ids.ts";
import type { ProposalTimes } from "../../consensus/journal/api/journal_system.ts";
import type {
  CallContext,
  Method,
  Outbound,
  ServerStreamHandler,
  ServiceTable,
  UnaryHandler,
} from "../../network/rpc/service.ts";

/**
 * Time spent in the parts of a change. The rest of the total went into checks, locks and loading of
 * metadata.
 */
export class OperationTimes implements ProposalTimes {
  queueMs = 0;
  journalMs = 0;
  applyMs = 0;
  underStoreMs = 0;
  /** The part of the rest in which metadata was loaded, or a file persisted. */
  storeWaitMs = 0;
  readonly #nowMs: () => number;
  #countedUntilMs = -Infinity;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  /** Waits may overlap. */
  addStoreWait(work: Promise<unknown>): void {
    const begunMs = this.#nowMs();
    const end = () => {
      const fromMs = Math.max(begunMs, this.#countedUntilMs);
      this.#countedUntilMs = this.#nowMs();
      this.storeWaitMs += this.#countedUntilMs - fromMs;
    };
    work.then(end, end);
  }
}

export type WatchedCall = {
  /** Name of the command in Alluxio's audit log. */
  readonly command: string;
  readonly source: string | null;
  readonly destination: string | null;
  /** Set if the call names its file by id. */
  readonly fileId: InodeId | null;
  readonly user: string;
  readonly peer: string;
  /** The service that asked for the user; null when the client named none. */
  readonly via: string | null;
  readonly succeeded: boolean;
  /** False when the call was refused by permissions or authentication. */
  readonly allowed: boolean;
  readonly permission: string | null;
  readonly tookMs: number;
  /** All waits for under stores. */
  readonly storeMs: number;
  readonly times: OperationTimes;
};

export type CallWatchOptions = {
  readonly nowMs: () => number;
  /** Calls on a standby, which refuses all of them, are not reported. */
  readonly isServing: () => boolean;
  /**
   * "owner:group:rwxr-xr-x" of the inode at a path; null when there is none, or when it is not
   * needed.
   */
  readonly permissionOf: (path: string) => string | null;
  readonly onCall: (call: WatchedCall) => void;
};

type Source = Pick<CallContext, "caller" | "peer" | "noteStoreWait"> & { [TIMES]?: OperationTimes };

/** Command names that differ from the method's name. */
const COMMANDS: Readonly<Record<string, string>> = {
  GetStatus: "getFileInfo",
  ListStatusPartial: "listStatus",
  CreateDirectory: "mkdir",
  Remove: "delete",
  Begin: "beginEdit",
  Renew: "renewEdit",
  Abort: "abortEdit",
  Commit: "commitEdit",
};

/** The times are kept on the call's context: a WeakMap would slow down every garbage collection. */
const TIMES = Symbol("times");

/** Object in which handlers sum the times of a recorded call; undefined for other calls. */
export function operationTimes(context: Source): OperationTimes | undefined {
  return context[TIMES];
}

function commandOf(path: string): string {
  const method = path.slice(path.lastIndexOf("/") + 1);
  return COMMANDS[method] ?? `${method.slice(0, 1).toLowerCase()}${method.slice(1)}`;
}

function textField(request: unknown, names: readonly string[]): string | null {
  // Requests have many types; only strings in these fields are read.
  const fields = request as Readonly<Record<string, unknown>>;
  for (const name of names) {
    const value = fields[name];
    if (typeof value === "string" && value !== "") return value;
  }
  return null;
}

function fileIdOf(request: unknown): InodeId | null {
  const { fileId, nodeId } = request as { readonly fileId?: InodeId; readonly nodeId?: InodeId }; // as above
  return fileId ?? nodeId ?? null;
}

export type WatchedRequest = {
  /** Ends with the name of the method in Alluxio's service. */
  readonly path: string;
  readonly request: { readonly path: string; readonly dstPath?: string };
  readonly context: Source;
};

class CallWatch {
  readonly #options: CallWatchOptions;

  constructor(options: CallWatchOptions) {
    this.#options = options;
  }

  /** Runs a call and reports its end. */
  async watch<T>(
    command: string,
    request: unknown,
    context: Source,
    run: () => T | Promise<T>,
  ): Promise<T> {
    const end = this.#begin(command, request, context);
    try {
      const answer = await run();
      end(null);
      return answer;
    } catch (error) {
      end(error);
      throw error;
    }
  }

  #begin(command: string, request: unknown, context: Source): (error: unknown) => void {
    const { nowMs, isServing, permissionOf, onCall } = this.#options;
    if (!isServing()) return () => {};
    const startedMs = nowMs();
    const times = new OperationTimes(nowMs);
    context[TIMES] = times;
    const source = textField(request, ["path", "alluxioPath", "ufsUri", "ufsPath"]);
    const destination = textField(request, ["dstPath"]);
    // Read before the call, which may remove the path.
    const permission = source?.startsWith("/") === true ? permissionOf(source) : null;
    return (error) => {
      const isRefused =
        isRockpoolError(error, "PERMISSION_DENIED") || isRockpoolError(error, "UNAUTHENTICATED");
      const tookMs = nowMs() - startedMs;
      const storeMs = Math.min(tookMs, times.underStoreMs + times.storeWaitMs);
      if (storeMs > 0) context.noteStoreWait?.(storeMs);
      onCall({
        command,
        source,
        destination,
        fileId: source === null ? fileIdOf(request) : null,
        user: context.caller?.user ?? "",
        peer: context.peer,
        via: context.caller?.via ?? null,
        succeeded: error === null,
        allowed: !isRefused,
        permission: permission ?? (source?.startsWith("/") === true ? permissionOf(source) : null),
        tookMs,
        storeMs,
        times,
      });
    };
  }

  method(method: Method): Method {
    const command = commandOf(method.shape.path);
    // Service tables have no message types; the wrapper passes messages through unchanged.
    if (method.kind === "unary") {
      const inner = method.handle as unknown as UnaryHandler<unknown, unknown>;
      const handle: UnaryHandler<unknown, unknown> = (request, context) =>
        this.watch(command, request, context, () => inner(request, context));
      return { ...method, handle: handle as unknown as typeof method.handle };
    }
    if (method.kind === "bidi") return method;
    const inner = method.handle as unknown as ServerStreamHandler<unknown, unknown>;
    const handle: ServerStreamHandler<unknown, unknown> = (
      request,
      out: Outbound<unknown>,
      context,
    ) => this.watch(command, request, context, () => inner(request, out, context));
    return { ...method, handle: handle as unknown as typeof method.handle };
  }
}

/** Reports a call that came by another way than a service table. */
export function recorded<T>(
  options: CallWatchOptions,
  call: WatchedRequest,
  run: () => Promise<T>,
): Promise<T> {
  return new CallWatch(options).watch(commandOf(call.path), call.request, call.context, run);
}

/** Returns the same table with a wrapper that reports every call. */
export function watched(
  table: ServiceTable,
  options: CallWatchOptions,
  exceptPaths: readonly string[] = [],
): ServiceTable {
  const watch = new CallWatch(options);
  return {
    ...table,
    methods: table.methods.map((method) =>
      exceptPaths.includes(method.shape.path) ? method : watch.method(method),
    ),
  };
}
