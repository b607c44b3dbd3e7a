/**
 * The version of this build, and of the oldest build that it works with. Pure.
 * @module
 */

/** `npm version` copies it from package.json. */
export const VERSION = "0.8.0";

/** The release before this one, so that a cluster can be upgraded by a rolling restart. */
export const OLDEST_PEER_VERSION = "0.7.0";
