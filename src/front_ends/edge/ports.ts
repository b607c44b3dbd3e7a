/**
 * The gateway's ports to its master, so that tests can use fakes.
 * @module
 */
import type { Path } from "../../base/common/path.ts";
import type { EdgeEvent, EdgePlaces, EdgeStatus, Place } from "./words.ts";

/** A part of a listing. */
export type EdgePage = {
  readonly entries: readonly EdgeStatus[];
  readonly isTruncated: boolean;
  /** Null when the path is a file. */
  readonly directoryId: string | null;
};

/** Verified bytes of a file. They are lent until the next chunk is asked for. */
export type EdgeChunk = {
  readonly bytes: Uint8Array;
  /** The CRC-32C of each page, counted from the first byte; null when they are not known. */
  readonly crcs: Uint32Array | null;
};

export type EdgeChunks = AsyncGenerator<EdgeChunk, void, undefined>;

/** An open file. Its user may read it. */
export interface EdgeFile {
  readonly status: EdgeStatus;
  /** Changes with the content only. */
  readonly version: string;
  /** The headers that were stored with it; null while its store does not tell them. */
  headers(): Promise<Readonly<Record<string, string>> | null>;
  /** The bytes in order, exactly as many as requested. The range must be within the file. */
  chunks(offsetBytes: number, lengthBytes: number, signal: AbortSignal): EdgeChunks;
  /** URLs from which the bytes can be read without this master, at most until `expiresMs`. */
  places(expiresMs?: number): EdgePlaces;
  /** The same for as much of a range, from its beginning, as workers can serve. */
  placesOf(offsetBytes: number, lengthBytes: number, expiresMs?: number): Promise<readonly Place[]>;
}

export type EdgeBody = { readonly chunks: AsyncIterable<Uint8Array> };

export type EdgeWriteOptions = {
  readonly isOverwrite: boolean;
  /**
   * 32 hexadecimal digits, the same for all retries; null when the client sent none. Counts only
   * with `isOverwrite`.
   */
  readonly operation: string | null;
  /** The ETag of the file that is replaced; with another, the write fails with ABORTED. */
  readonly ifMatch?: string | undefined;
  readonly headers?: Readonly<Record<string, string>> | undefined;
  /** Its token has a scope, so the file must not become a link. */
  readonly isConfined?: boolean;
  readonly signal: AbortSignal;
};

/**
 * Files and their metadata, with the permissions of a user. Every call may throw a RockpoolError.
 */
export interface EdgeFiles {
  /** The native links of directory stores, which all other calls follow. */
  readonly storeLinks: {
    /** Also true for a link whose target is missing. */
    isLinkOutOf(path: Path, directory: Path): Promise<boolean>;
    /** At the path, or at any depth below it. */
    holdsLink(path: Path): Promise<boolean>;
  };
  status(user: string, path: string): Promise<EdgeStatus>;
  list(user: string, path: string, after: string, limit: number): Promise<EdgePage>;
  /**
   * @param id of a file that is opened instead, if the user may find it
   * @param follows whether it may be opened at the path that it has now
   * @throws RockpoolError PERMISSION_DENIED; FAILED_PRECONDITION for a directory or a file still
   * being written
   */
  open(
    user: string,
    path: string,
    id?: string,
    follows?: (path: string) => boolean,
  ): Promise<EdgeFile>;
  /**
   * Fails when the user may not list the directory.
   * @returns a function that tells whether the user may see a name below it, by the permissions of
   * the directories above
   */
  watchable(user: string, path: string): Promise<(path: string) => boolean>;
  /** Creates a file, which gets its name only when it is complete. */
  create(
    user: string,
    path: string,
    body: EdgeBody,
    options: EdgeWriteOptions,
  ): Promise<EdgeStatus>;
  /**
   * @param operation 32 hexadecimal digits, the same for all retries; null when the client sent
   * none
   */
  remove(
    user: string,
    path: string,
    options: { readonly isRecursive: boolean } & EdgeAttempt,
  ): Promise<void>;
  rename(
    user: string,
    path: string,
    to: string,
    options: { readonly isOverwrite: boolean } & EdgeAttempt,
  ): Promise<void>;
}

/** The leadership as this master knows it. */
export interface EdgeLeadership {
  serves(): boolean;
  term(): number;
  /** Web address of the leader; null when it is unknown, or when this master leads. */
  leader(): string | null;
  masters(): readonly string[];
}

/**
 * A committed and applied change of the namespace. `missed` stands for changes at any names below
 * its path.
 */
export type EdgeChange = EdgeEvent & {
  /** True when the change may also have created parent directories. */
  readonly mayMakeParents: boolean;
  /** True when it concerns all paths below, too, as removals and renames always do. */
  readonly reachesBelow?: boolean;
};

/** The signal fires when the client gives the change up. */
export type EdgeAttempt = { readonly operation: string | null; readonly signal?: AbortSignal };

/** An open WebSocket. */
export interface EdgeWire {
  /** "host:port" of the client, for logs. */
  readonly peer: string;
  /** Bytes that the client has not read yet. */
  bufferedBytes(): number;
  /** Messages that were given to `send`. */
  queuedCount(): number;
  /** Messages that have left the buffer. */
  sentCount(): number;
  /**
   * Sends a message. The caller must not change the bytes afterwards.
   * @param payload second part of the same message, which may lie in the buffer pool
   */
  send(bytes: Uint8Array, payload?: Uint8Array): void;
  /** Closes the socket. Data sent before is still delivered if the client reads it soon. */
  close(code: number, reason: string): void;
  /** Resolves when buffered data was sent, or the socket is closed. */
  drained(): Promise<void>;
  /**
   * Resolves when all that the client has sent until now is received, or the socket is closed.
   * @returns false when that takes too long, as behind a transfer on a slow link
   */
  roundTrip(): Promise<boolean>;
}

export type EdgeLimits = {
  readonly connectionsMax: number;
  /** Requests of one connection that run at once, without long reads that have begun. */
  readonly requestsMax: number;
  readonly watchesMax: number;
  readonly writeBytesMax: number;
  /** A connection whose client is silent for this long is closed. */
  readonly idleMs: number;
  /** A connection whose client reads nothing of the buffered data for this long is closed. */
  readonly stallMs: number;
  /**
   * A read that waits for credit this long is ended, to make room for others. The client may
   * continue it later.
   */
  readonly creditWaitMs: number;
};

export const EDGE_LIMITS: EdgeLimits = {
  connectionsMax: 10_000,
  requestsMax: 64,
  watchesMax: 64,
  writeBytesMax: Number.MAX_SAFE_INTEGER,
  idleMs: 60_000,
  stallMs: 30_000,
  creditWaitMs: 60_000,
};

export type EdgeGatewayEvent =
  | { readonly kind: "edgeConnected"; readonly peer: string; readonly user: string }
  | {
      readonly kind: "edgeDisconnected";
      readonly peer: string;
      readonly user: string;
      readonly code: number;
      readonly reason: string;
    }
  | { readonly kind: "edgeRefused"; readonly peer: string; readonly reason: string }
  | { readonly kind: "edgeFailed"; readonly peer: string; readonly error: unknown };

/** Counters for metrics. */
export type EdgeCounters = {
  connections: number;
  requests: number;
  failures: number;
  bytesSent: number;
  bytesReceived: number;
  /** Bytes whose checksum was computed from a stored one. */
  bytesWithStoredChecksums: number;
};

export function edgeCounters(): EdgeCounters {
  return {
    connections: 0,
    requests: 0,
    failures: 0,
    bytesSent: 0,
    bytesReceived: 0,
    bytesWithStoredChecksums: 0,
  };
}
