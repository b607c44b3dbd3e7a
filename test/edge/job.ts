/**
 * A job for a runtime, and its result.
 * @module
 */
export type Job = {
  readonly what:
    | "digest"
    | "range"
    | "refused"
    | "many"
    | "respond"
    | "cached"
    | "direct"
    | "change"
    | "swallow";
  readonly masters: readonly string[];
  readonly token: string;
  readonly path: string;
  readonly offset?: number;
  readonly length?: number;
  /** How many times the file is read. */
  readonly times?: number;
  /** A URL to request after this many bytes. The read continues after the answer. */
  readonly checkpoint?: { readonly bytes: number; readonly url: string };
  readonly options?: Readonly<Record<string, unknown>>;
};

export type Outcome = {
  readonly bytes?: number;
  readonly sha256?: string;
  readonly status?: string;
  readonly longestGapMs?: number;
  readonly connects?: number;
  readonly damaged?: number;
  readonly tookMs?: number;
  readonly facts?: unknown;
  readonly error?: string;
};
