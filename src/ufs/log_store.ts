/**
 * Interface to a folder of a shared store that holds a log: named objects that are made once, never
 * changed, and removed in the end.
 *
 * Its safety rests on one guarantee: when several processes create the same name, one succeeds, and
 * the others learn that the object exists. Local folders (also NFS and GlusterFS), S3 and HDFS
 * implement it, and all pass the same contract test.
 * @module
 */
import { RockpoolError } from "../base/common/errors.ts";

/** Names are relative: "log/0000000000000001". Components are letters, digits, ".", "-" and "_". */
export interface LogStore {
  /** Location of the folder for messages, without credentials. */
  readonly uri: string;
  /**
   * Makes an object unless the name exists. Atomic: no reader ever sees a part of it. Durable when
   * the promise resolves.
   * @returns "exists" when the name was taken, by any process
   * @throws RockpoolError UNAVAILABLE when the object may have been made, or may still be made
   * later; after any other status it was not made and never will be
   */
  create(name: string, bytes: Uint8Array): Promise<"created" | "exists">;
  /** Like `create`, with the content of a local file of any size. */
  createFromFile(name: string, localPath: string): Promise<"created" | "exists">;
  /**
   * Reads an object; null when there is none. Sees every object that was created before the call.
   */
  read(name: string): Promise<Uint8Array | null>;
  /** Copies an object into a new local file. False when there is no such object. */
  readToFile(name: string, localPath: string): Promise<boolean>;
  /**
   * Names of the objects directly in a folder, without the folder's name, in byte order. Empty when
   * there is no such folder.
   * @param after only names that come after this one
   */
  list(folder: string, after?: string): Promise<readonly string[]>;
  /** Removes an object. No error when there is none. */
  remove(name: string): Promise<void>;
  /**
   * Tests whether the store keeps these guarantees, with objects that it removes again.
   * @throws RockpoolError FAILED_PRECONDITION when it does not keep them, with the reason;
   * PERMISSION_DENIED, UNAVAILABLE
   */
  probe(): Promise<void>;
}

/** The refusal of an object for a journal that was there, and is gone. */
export function missingJournal(uri: string): RockpoolError {
  return new RockpoolError(
    "FAILED_PRECONDITION",
    `The journal ${uri} was moved or removed while this master ran: no change is made`,
    "Bring it back. If it is gone for good, keep the leader running, run `bin/rockpool fsadmin backup`, and restore that backup",
  );
}
