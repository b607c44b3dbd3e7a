/**
 * Errors with a status and a remedy.
 *
 * There are three kinds of failure (docs/internals/architecture.md, "Errors and limits"). An
 * expected one is a {@link RockpoolError}, with a status for callers and a remedy for people. A
 * fatal state of the environment ends the process with one of {@link EXIT}. A bug is a broken
 * invariant.
 * @module
 */

/** gRPC status codes; the numbers are fixed by the gRPC protocol. */
export const STATUS_CODES = {
  OK: 0,
  CANCELLED: 1,
  UNKNOWN: 2,
  INVALID_ARGUMENT: 3,
  DEADLINE_EXCEEDED: 4,
  NOT_FOUND: 5,
  ALREADY_EXISTS: 6,
  PERMISSION_DENIED: 7,
  RESOURCE_EXHAUSTED: 8,
  FAILED_PRECONDITION: 9,
  ABORTED: 10,
  OUT_OF_RANGE: 11,
  UNIMPLEMENTED: 12,
  INTERNAL: 13,
  UNAVAILABLE: 14,
  DATA_LOSS: 15,
  UNAUTHENTICATED: 16,
} as const;
export type StatusName = Exclude<keyof typeof STATUS_CODES, "OK">;

const NAMES = new Map<number, StatusName>(
  Object.entries(STATUS_CODES)
    .filter(([name]) => name !== "OK")
    .map(([name, code]) => [code, name as StatusName]),
);

/** The name of a gRPC status number; UNKNOWN for numbers that gRPC does not define. */
export function statusName(code: number): StatusName {
  return NAMES.get(code) ?? "UNKNOWN";
}

/** Failures that callers must tell from others with the same status. The names are on the wire. */
export const ERROR_REASONS = [
  "QUOTA_EXCEEDED",
  "EDIT_EXPIRED",
  "NOT_EDITABLE",
  "STORE_FULL",
  "STORE_DAMAGED",
  "ARCHIVED",
  "CROSS_MOUNT",
  "NOT_PERMITTED",
  "NOT_EMPTY",
  "TOO_MANY_LINKS",
  "PARENT_IS_FILE",
  "IS_DIRECTORY",
  "RESEND",
  /** No reachable worker has a block of a file that is not persisted. */
  "NO_REPLICA",
  "DIRECTORY_REPLACED",
  "ENTRIES_OMITTED",
  "NO_LEADER",
  "SESSION_ENDED",
  "NODE_MOVED",
  "LOCKED",
  "RESERVED",
  "EXTERNAL_CHANGE",
  "STALE_VERSION",
  /** The change would destroy a version that nobody has seen. Only its user may repeat it. */
  "UNSHOWN_VERSION",
  /** Bytes were damaged in transit, so another attempt may succeed. */
  "CHECKSUM_MISMATCH",
  /** One of the two processes is too old for the other. */
  "VERSION_MISMATCH",
  /** The store lacks what renames and deletes need. */
  "UNSUITABLE_STORE",
] as const;
export type ErrorReason = (typeof ERROR_REASONS)[number];

export type RockpoolErrorOptions = ErrorOptions & {
  /** Defaults to the reason of a cause with the same status, so rewording an error keeps it. */
  readonly reason?: ErrorReason | null;
};

/**
 * An expected failure. `message` is sent to clients and shown to users unchanged. `remedy` says
 * what to do; Rockpool's own tools log and show it. Code never parses either.
 */
export class RockpoolError extends Error {
  override readonly name = "RockpoolError";
  readonly status: StatusName;
  readonly remedy: string;
  readonly reason: ErrorReason | null;

  constructor(status: StatusName, message: string, remedy = "", options?: RockpoolErrorOptions) {
    super(message, options);
    this.status = status;
    this.remedy = remedy;
    const { cause, reason = isRockpoolError(cause, status) ? cause.reason : null } = options ?? {};
    this.reason = reason;
  }

  /** Whether it goes back to the answer of an under store's server. */
  get isOfStore(): boolean {
    return this.cause instanceof RockpoolError && this.cause.isOfStore;
  }
}

/** Makes a frequent error whose stack would tell nothing, and cost more than all else about it. */
export function withoutStack<E extends Error>(make: () => E): E {
  const { stackTraceLimit } = Error;
  Reflect.set(Error, "stackTraceLimit", 0); // which may be frozen
  try {
    return make();
  } finally {
    Reflect.set(Error, "stackTraceLimit", stackTraceLimit);
  }
}

/** True for a RockpoolError; if `status` is given, only with that status. */
export function isRockpoolError(error: unknown, status?: StatusName): error is RockpoolError {
  return error instanceof RockpoolError && (status === undefined || error.status === status);
}

/** For `catch`: turns a RockpoolError into null; if statuses are given, only one with those. */
export function ignoring(...statuses: StatusName[]): (error: unknown) => null {
  return (error) => {
    if (isRockpoolError(error) && (statuses.length === 0 || statuses.includes(error.status)))
      return null;
    throw error;
  };
}

export function hasReason(error: unknown, reason: ErrorReason): boolean {
  return isRockpoolError(error) && error.reason === reason;
}

/** The message of any thrown value. */
export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** The code of an error of the system or a library, such as "ENOENT"; "" when it has none. */
export function codeOf(error: unknown): string {
  // In a context of `node:vm`, as in Jest, the errors of Node are no instances of Error.
  const code = typeof error === "object" && error !== null && "code" in error ? error.code : null;
  return String(code ?? "");
}

/** Advice for errors of the operating system that users can mend, by code. */
const SYSTEM_REMEDIES: Readonly<Record<string, string>> = {
  ENOSPC: "Free some room on that disk (`df -h` shows how full it is), and try again",
  EDQUOT: "Free some of this user's quota on that disk (`quota` shows it), and try again",
  EROFS: "Mount that disk for writing, or choose another folder",
  EMFILE: "Raise this user's limit of open files (`ulimit -n`), and try again",
  ENFILE: "Raise the limit of open files of this machine (`sysctl fs.file-max`), and try again",
};

/** The remedy for any thrown value; "" when none is known. */
export function remedyOf(error: unknown): string {
  if (error instanceof RockpoolError) return error.remedy;
  return SYSTEM_REMEDIES[codeOf(error)] ?? "";
}

/**
 * Exit codes of the daemons. Each fatal condition has its own, so that a supervisor can distinguish
 * them.
 */
export const EXIT = {
  ok: 0,
  /** Wrong command line, property value, or environment. */
  usage: 1,
  /** The journal was never formatted, or belongs to another cluster. */
  notFormatted: 65,
  /** A port is in use, or a directory cannot be created or written. */
  cannotStart: 69,
  /**
   * A write or fdatasync of the journal failed. What is on the disk is unknown until the next start
   * reads it.
   */
  journalIo: 70,
  /** Acknowledged journal bytes are damaged and no copy is left to repair them from. */
  journalDamaged: 71,
  /** This master was removed from the journal. It must not take part under its old identity. */
  expelled: 73,
  /**
   * Rows of the metadata store are damaged. The next start rebuilds it from the checkpoint and the
   * journal.
   */
  metadataDamaged: 74,
  /** A broken invariant: a bug in Rockpool. */
  invariant: 72,
} as const;

/** A predicate for errors that have one of the statuses. */
export function withStatus(...statuses: readonly StatusName[]): (error: unknown) => boolean {
  return (error) => isRockpoolError(error) && statuses.includes(error.status);
}
