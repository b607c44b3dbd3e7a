/**
 * Checks the names of a log's objects; log_store.ts describes them.
 * @module
 */
import { invariant } from "../base/common/invariant.ts";

const NAME = /^[A-Za-z0-9._-]+(\/[A-Za-z0-9._-]+)*$/;

/**
 * @param name of an object or folder. Only Rockpool's code makes them, so an invalid one is a
 * bug
 */
export function requireLogName(name: string): void {
  invariant(NAME.test(name) && !/(^|\/)\.{1,2}(\/|$)/.test(name), "a log's names are plain");
}
