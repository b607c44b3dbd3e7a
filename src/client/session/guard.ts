/**
 * Conditions that the masters check atomically with each call of a client.
 * @module
 */
import type { MasterPort } from "../ports.ts";

export type OperationId = {
  readonly mostSignificantBits: bigint;
  readonly leastSignificantBits: bigint;
};

/** See `Session.announce`. */
export type Announcement = {
  readonly sessionId: bigint;
  readonly path: string;
  readonly stamp: number;
};

export type Guard = {
  /** Changes fail with the reason SESSION_ENDED once this session has ended. */
  readonly sessionId?: bigint | undefined;
  /** Calls fail with the reason NODE_MOVED unless each path leads to that `FileStatus.nodeId`. */
  readonly nodes?: readonly { readonly path: string; readonly nodeId: bigint }[];
  /** In place of a random id: of the changes of one kind that carry it, only the first is made. */
  readonly operationId?: OperationId | undefined;
  readonly announcement?: Announcement | undefined;
};

type Options = { readonly options?: Options; readonly commonOptions?: object };

/** Requests have their common options at different depths, or none. */
function withGuard<T>(request: T, guard: Guard | null): T {
  if (guard === null) return request;
  const { options, commonOptions } = request as Options;
  if (commonOptions !== undefined) {
    if ("guard" in commonOptions) return request;
    const { operationId } = guard;
    return {
      ...request,
      commonOptions: { guard, ...commonOptions, ...(operationId && { operationId }) },
    };
  }
  return options === undefined ? request : { ...request, options: withGuard(options, guard) };
}

/** A guard that a request has already stays. @param guard null leaves it to `port` */
export function guardedPort(port: MasterPort, guard: () => Guard | null): MasterPort {
  return {
    unary: (method, request, signal, settleMs) =>
      port.unary(method, withGuard(request, guard()), signal, settleMs),
    stream: (method, request, signal) => port.stream(method, withGuard(request, guard()), signal),
    leaderAddress: () => port.leaderAddress(),
    close: () => port.close(),
  };
}
