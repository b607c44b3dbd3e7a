/**
 * Types of the JSON in the frames of the edge protocol (docs/reference/edge_protocol.md). Gateway
 * and client share them.
 *
 * Only types, so that they add nothing to the client's size. 64-bit ids are strings.
 * @module
 */

/** The first frame of a client. */
export type Hello = {
  readonly version: number;
  /** Left out when the request's headers contain it. */
  readonly token?: string;
  /** Largest payload of DATA frames that the client wants. */
  readonly frameBytes?: number;
};

/** The leader's first frame. */
export type Welcome = {
  readonly version: number;
  readonly user: string;
  readonly canWrite: boolean;
  readonly term: number;
  /** Largest payload of DATA frames in both directions. */
  readonly frameBytes: number;
  /** Bytes that a client may upload before it gets more credit. */
  readonly windowBytes: number;
  /** Maximum length of a file for `write`. */
  readonly writeBytesMax: number;
  /** Optional parts of the protocol that this master supports. Clients ignore unknown names. */
  readonly capabilities: readonly string[];
  /** Web addresses ("host:port") of all masters. */
  readonly masters: readonly string[];
};

/** Sent by a master that is not the leader (any more). */
export type Moved = {
  /** Web address of the leader; null when none is known. */
  readonly leader: string | null;
  readonly masters: readonly string[];
};

export type EdgeStatus = {
  readonly id: string;
  readonly path: string;
  readonly name: string;
  readonly isDirectory: boolean;
  /** False while a file is being written. */
  readonly isCompleted: boolean;
  readonly lengthBytes: number;
  readonly blockSizeBytes: number;
  readonly createdMs: number;
  readonly modifiedMs: number;
  readonly owner: string;
  readonly group: string;
  readonly mode: number;
  readonly persistence: string;
  /** Share of the bytes that workers hold, 0 to 100. */
  readonly cachedPercent: number;
  /** Changes with the file's content. Includes the quotes, as in HTTP. */
  readonly etag: string;
};

export type Range = {
  readonly path: string;
  readonly offset: number;
  readonly length: number;
  /** If set, the read fails when the file's etag differs. */
  readonly etag?: string;
};

/** The method of an HTTP request, and its conditional and range headers by lower-case name. */
export type Selection = { readonly method?: string; readonly [name: string]: string | undefined };

export type ReadRequest = {
  readonly op: "read";
  readonly path: string;
  readonly offset?: number;
  /** Default: to the end of the file. */
  readonly length?: number;
  /** Reads so many bytes at the end, instead of `offset` and `length`. */
  readonly suffix?: number;
  /** Reads what the answer to an HTTP request begins with, instead of any other range. */
  readonly select?: Selection;
  /** If set, the read fails when the file's etag differs. */
  readonly etag?: string;
  /** With `version`, continues a read, also of a file that was moved. `etag` is then ignored. */
  readonly id?: string;
  readonly version?: string;
  /** Asks for the headers that were stored with the file. */
  readonly headers?: boolean;
  /** A longer range may be answered with `places` instead of data. */
  readonly directAbove?: number;
  /** A longer range is answered without its data. */
  readonly dataUpTo?: number;
};

/** A range of a block, and signed URLs of that block. */
export type Place = {
  readonly urls: readonly string[];
  readonly start: number;
  readonly length: number;
};

/** The answer to `read`. */
export type ReadHead = {
  readonly status: EdgeStatus;
  readonly offset: number;
  readonly length: number;
  /** Names the content, whatever its path and times. */
  readonly version: string;
  /** By lower-case name. User metadata begins with `x-amz-meta-`. */
  readonly headers?: Readonly<Record<string, string>>;
  /** The store has not told the headers, so an answer without them must not be cached. */
  readonly lacksHeaders?: boolean;
  /** No data follows: these hold the beginning of the range, in order. */
  readonly places?: readonly Place[];
};

/** The body of `POST /edge`. */
export type SingleCall = {
  readonly version: number;
  readonly token?: string;
  readonly isForwarded?: boolean;
  readonly request: Extract<EdgeRequest, { op: "status" | "read" }>;
};

/** Where a client should ask next time. `leader` is null if it may stay. */
export type Routing = Moved;

/** The beginning of the answer to `POST /edge`. */
export type SingleAnswer<T> = Routing &
  ({ readonly result: T } | { readonly failure: EdgeFailure });

export type EdgeRequest =
  | { readonly op: "status"; readonly path: string }
  | {
      readonly op: "list";
      readonly path: string;
      /** Only entries after this name, or after the page that had it as `next`. */
      readonly after?: string;
      readonly limit?: number;
    }
  | ReadRequest
  | { readonly op: "readMany"; readonly ranges: readonly Range[] }
  | {
      readonly op: "locate";
      readonly path: string;
      /** Locates the file of this id instead, if the user may find it. */
      readonly id?: string;
    }
  | {
      readonly op: "write";
      readonly path: string;
      /** Left out: the body ends with its last frame. */
      readonly length?: number;
      readonly overwrite?: boolean;
      /** Replaces only the file with this ETag. */
      readonly ifMatch?: string;
      /** Stored with the file, by lower-case name. */
      readonly headers?: Readonly<Record<string, string>>;
      /** Counts only with `overwrite`. */
      readonly operation?: string;
    }
  | {
      readonly op: "delete";
      readonly path: string;
      readonly recursive?: boolean;
      readonly operation?: string;
    }
  | {
      readonly op: "rename";
      readonly path: string;
      readonly to: string;
      readonly overwrite?: boolean;
      readonly operation?: string;
    }
  | { readonly op: "watch"; readonly path: string; readonly recursive?: boolean };

/** The answer to `list`. */
export type EdgeListing = {
  readonly entries: readonly EdgeStatus[];
  /** The value for `after` in the next request; null at the end. */
  readonly next: string | null;
};

/** The answer to `locate`: URLs from which browsers can read a file's bytes. */
export type EdgePlaces = {
  readonly status: EdgeStatus;
  /** In the order of the file. Blocks without URLs must be read over the socket. */
  readonly blocks: readonly {
    readonly offset: number;
    readonly length: number;
    readonly urls: readonly string[];
  }[];
};

/**
 * `missed`: events may have been lost since the watch began, or since its last event. Read the
 * state again.
 */
export type EdgeEvent = {
  readonly kind: "created" | "completed" | "deleted" | "renamed" | "changed" | "missed";
  readonly path: string;
  /** For `renamed`: the new path. */
  readonly to?: string;
};

export type EdgeFailure = {
  readonly status: string;
  readonly message: string;
  readonly remedy: string;
  /** The process is overloaded: report that, instead of trying again. */
  readonly isFinal?: boolean;
};
