/**
 * Calls that need no session: a token and one request, as plain HTTP carries them.
 * @module
 */
import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import { type MemoryBudget, Overloaded } from "./memory_budget.ts";
import { type Downloader, type OpenRead, openRead } from "./open_read.ts";
import type { EdgeFiles } from "./ports.ts";
import { confined } from "./scope.ts";
import { type Bearer, tenantOf } from "./tokens.ts";
import type { EdgeFailure, EdgeStatus, ReadRequest, Routing } from "./words.ts";

export type Caller = {
  readonly token: string | null;
  /** Another process has passed the call on, so this one must not. */
  readonly isForwarded: boolean;
  readonly signal: AbortSignal;
  /** Closes its connection, to end a download. */
  readonly disconnect: () => void;
};

/** @param caller whose token has been accepted */
export function downloaderOf(caller: Caller, memory: MemoryBudget): Downloader {
  const { token, signal, disconnect: onEvict } = caller;
  return { memory, tenant: tenantOf(token), signal, onEvict };
}

/** Every call may throw a RockpoolError. */
export interface SingleCalls {
  status(caller: Caller, path: string): Promise<EdgeStatus>;
  read(caller: Caller, request: ReadRequest): Promise<OpenRead>;
}

/** The parts that serve the HTTP routes of a process. */
export type CallTarget = { readonly calls: SingleCalls; readonly routing: Routing };

export function leaderCalls(
  all: EdgeFiles,
  memory: MemoryBudget,
  identify: (token: string | null) => Bearer,
): SingleCalls {
  return {
    async status({ token }, path) {
      const { user, scope } = identify(token);
      return confined(all, scope).status(user, path);
    },
    async read(caller, request) {
      const { user, scope, expiresMs } = identify(caller.token);
      const files = confined(all, scope);
      return openRead(request, { ...downloaderOf(caller, memory), files, user, expiresMs });
    },
  };
}

export function failureOf(error: RockpoolError): EdgeFailure {
  const { status, message, remedy } = error;
  return { status, message, remedy, ...(error instanceof Overloaded && { isFinal: true }) };
}

/** An unexpected error goes to the log, and not to the client. */
export function publicError(error: unknown, log: (error: unknown) => void): RockpoolError {
  if (isRockpoolError(error)) return error;
  log(error);
  return new RockpoolError("INTERNAL", "The gateway failed", "Its log says why");
}
