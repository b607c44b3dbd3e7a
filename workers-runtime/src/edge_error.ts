/**
 * Errors with the masters' status, message and remedy. Test `status`, and show the other two.
 * @module
 */
import type { EdgeFailure } from "../../src/front_ends/edge/words.ts";

export class EdgeError extends Error {
  /** A gRPC status: NOT_FOUND, PERMISSION_DENIED, UNAVAILABLE, … */
  readonly status: string;
  readonly remedy: string;
  /** Set when an overloaded process has refused the call. */
  declare readonly isFinal?: boolean;

  constructor(status: string, message: string, remedy = "") {
    super(message);
    this.status = status;
    this.remedy = remedy;
  }
}

/** The error that a master has sent. */
export const errorOf = ({ status, message, remedy, isFinal }: EdgeFailure) =>
  Object.assign(new EdgeError(status, message, remedy), isFinal && { isFinal });

/** An error of this connection. Another connection may work. */
export const unavailable = (message: string) => new EdgeError("UNAVAILABLE", message);
