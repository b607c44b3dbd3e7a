/**
 * The minimum rules version (rules.ts) of each journal command. Pure.
 *
 * A master exits at an entry that it cannot decode, so the leader proposes a command only once the
 * cluster has adopted its version. A new command needs a version that no released build knows:
 * raise `RULES`, and enter that number here. Existing entries never change.
 * @module
 */
import { type Command, innerOf } from "./command.ts";

const MINIMUM_RULES: Readonly<Record<Command["kind"], number>> = {
  adoptRules: 0, // raises the version, so rules_adoption.ts asks the masters instead
  commitBlock: 0,
  completeFile: 0,
  createDirectory: 0,
  createFile: 0,
  expire: 0,
  filePersisted: 0,
  free: 0,
  initializeNamespace: 0,
  intentsDone: 0,
  loadedFromUfs: 0,
  mount: 0,
  newBlock: 0,
  putLoadJob: 0,
  reclaim: 0,
  remove: 0,
  removePathConfiguration: 0,
  rename: 0,
  restoreBegin: 0,
  restoreEnd: 0,
  restoreRows: 0,
  schedulePersist: 0,
  setAcl: 0,
  setAttribute: 0,
  setPathConfiguration: 0,
  syncedWithUfs: 0,
  unmount: 0,
  updateMount: 0,
  addToken: 11,
  byWriter: 11,
  createWithParents: 11,
  endRestore: 11,
  finishFile: 11,
  ifUnchanged: 11,
  persistLater: 11,
  removeAbandoned: 11,
  removeTokens: 11,
  removeUnchecked: 11,
  setFolderQuota: 11,
  setMedia: 11,
  setUserQuota: 11,
  setXattr: 11,
  settleRefusals: 11,
  skipIds: 11,
  renameToPersist: 11,
  replaceFile: 11,

  openSession: 12,
  endSession: 12,
  setLock: 12,
  abortEdit: 12,
  beginEdit: 12,
  commitEdit: 12,
  handOver: 12,
  link: 12,
  makeSpecial: 12,
  setPosixAttributes: 12,
  addBlock: 12,
  openFile: 12,
  publishFile: 12,
  revokeLease: 12,
  intentsResolved: 12,
  fileStaged: 12,
  partlyDeleted: 12,
  filesCopied: 12,

  publishDeferred: 13,
  reserveIds: 13,
  openReserved: 13,

  yieldName: 14,
  amendFile: 14,
  publishWithAttributes: 14,

  noteTime: 15,
};

export function minimumRules(command: Command): number {
  const inner = innerOf(command);
  if ("madeMs" in inner || (inner.kind === "publishFile" && "revision" in inner)) return 14;
  if ("replacesDirectory" in inner) return 12;
  const ofFields = "ttlAction" in command && command.ttlAction === "DELETE_ALLUXIO" ? 11 : 0;
  return Math.max(MINIMUM_RULES[command.kind], ofFields);
}
