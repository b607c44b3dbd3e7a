/**
 * Intents: journaled changes that the leader has to make in an under store. Pure.
 *
 * ```
 * 06 intentId:8 → u8 version, action, time, refusal
 *                 version 2: the namespace does not show the refused change
 *                 version 3: followed by the held entry, the reserved paths, and `isExpiry`
 * ```
 * @module
 */

import {
  bool,
  list,
  nullable,
  row,
  struct,
  text,
  uint,
  union,
  type ValueOf,
} from "../../base/common/codec.ts";
import { stagedReference } from "../../base/common/staging.ts";
import { inodeId, journalEntry } from "./command.ts";
import { storeVersions } from "./store_version.ts";

const places = { inodeId, fromUfsPath: text, toUfsPath: text };
const ownership = { owner: text, group: text, mode: uint };

const intentAction = union({
  makeDirectory: [1, struct({ ufsPath: text, ...ownership })],
  /** Deletes a temporary file or an empty directory; with `isRecursive`, a tree unconditionally. */
  remove: [2, struct({ ufsPath: text, isRecursive: bool })],
  /** Gives a persisted file its name; with a null `tempUfsPath`, creates an empty file. */
  commitFile: [
    4,
    struct({
      fileId: inodeId,
      tempUfsPath: nullable(text),
      ufsPath: text,
      lengthBytes: uint,
      ...ownership,
    }),
  ],
  setAttributes: [
    5,
    struct({ ufsPath: text, owner: nullable(text), group: nullable(text), mode: nullable(uint) }),
  ],
  /** Deletes the versions that the namespace has below a directory, and then the directory. */
  removeKnown: [6, struct({ directoryId: inodeId, ufsPath: text })],
  /** Deletes a file if it has one of these versions. */
  removeVersions: [10, struct({ ufsPath: text, versions: storeVersions })],
  /** Gives staged bytes a name that is free, or has one of the target versions. */
  publish: [
    20,
    struct({
      fileId: inodeId,
      staged: stagedReference,
      stagingPaths: list(text),
      ufsPath: text,
      target: storeVersions,
      lengthBytes: uint,
      ...ownership,
    }),
  ],
  move: [
    12,
    struct({
      ...places,
      /** The known versions of a file, by which a retry recognizes it under either name. */
      source: storeVersions,
      /** The new name must be free, or have one of these versions. */
      target: storeVersions,
      /** The source is a version that an unpersisted file replaces. No other one is moved. */
      isSuperseded: bool,
    }),
  ],

  // Only rules before 12 journal the following kinds (migration/).
  /** Replaces any file. */
  rename: [3, struct(places)],
  renameNew: [7, struct(places)],
  removeFile: [
    8,
    struct({ ufsPath: text, ufsFingerprint: text, lengthBytes: uint, isExact: bool }),
  ],
  /** Replaces an unpersisted file, whose inode is kept for a rollback. */
  renameOver: [9, struct({ inodeId, replacedId: inodeId, fromUfsPath: text, toUfsPath: text })],
  renameOverVersions: [11, struct({ ...places, versions: storeVersions, isExact: bool })],
});
export type IntentAction = ValueOf<typeof intentAction>;
export type ActionOf<K extends IntentAction["kind"]> = Extract<IntentAction, { kind: K }>;
export type MoveAction = Extract<IntentAction, { toUfsPath: string }>;
/** The kinds that the leader executes. */
export type StoreAction = Exclude<IntentAction, { kind: `rename${string}` | "removeFile" }>;

export function isMove(action: IntentAction): action is MoveAction {
  return "toUfsPath" in action;
}

/** The paths in under stores that an action changes. */
export function ufsPathsOf(action: IntentAction): string[] {
  if (isMove(action)) return [action.fromUfsPath, action.toUfsPath];
  const tempUfsPath = action.kind === "commitFile" ? action.tempUfsPath : null;
  return tempUfsPath === null ? [action.ufsPath] : [tempUfsPath, action.ufsPath];
}

/** An entry that is applied once the store has carried out the action. */
const held = struct({ entry: journalEntry, ufsPaths: list(text), isExpiry: bool });
export type HeldEntry = ValueOf<typeof held>;

const TAKEN_BACK_VERSION = 2;
const HOLDING_VERSION = 3;
const intent = { action: intentAction, madeMs: uint, refusal: nullable(text) };
const plainIntent = row(struct(intent));
const takenBackIntent = row(struct(intent), TAKEN_BACK_VERSION);
const holdingIntent = row(struct({ ...intent, held }), HOLDING_VERSION);

export type IntentRow = ReturnType<typeof plainIntent.decode> & {
  readonly isTakenBack?: boolean;
  readonly held?: HeldEntry;
};

export const intentRow = {
  encode(value: IntentRow): Uint8Array {
    if (value.held !== undefined) return holdingIntent.encode({ ...value, held: value.held });
    return (value.isTakenBack === true ? takenBackIntent : plainIntent).encode(value);
  },
  decode(bytes: Uint8Array): IntentRow {
    if (bytes[0] === HOLDING_VERSION) return holdingIntent.decode(bytes);
    if (bytes[0] !== TAKEN_BACK_VERSION) return plainIntent.decode(bytes);
    return { ...takenBackIntent.decode(bytes), isTakenBack: true };
  },
};
