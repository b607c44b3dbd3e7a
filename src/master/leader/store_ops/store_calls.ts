/**
 * Carries out journaled changes in the under stores. An earlier leader may have done a change
 * already, so each of them can be repeated.
 * @module
 */
import { dirname } from "node:path/posix";
import { dateOf } from "../../../common/dated_version.ts";
import { isRockpoolError, RockpoolError } from "../../../common/errors.ts";
import { type InodeId, isFileId } from "../../../common/ids.ts";
import { unreachable } from "../../../common/invariant.ts";
import { LIST_BATCH } from "../../../common/limits.ts";
import { isFinal } from "../../../ufs/store_error.ts";
import { pathWithinStore, type UfsRegistry } from "../../../ufs/ufs_uri.ts";
import type { Confirm, UfsCopy, UfsMoving, UfsStatus } from "../../../ufs/under_file_system.ts";
import {
  type FileInode,
  type Inode,
  type IntentAction,
  type MoveAction,
  ufsPathsOf,
} from "../../model/inode.ts";
import type { NamespaceView } from "../../model/inode_tree.ts";
import type { StoreVersion } from "../../model/store_version.ts";
import { LINE_MAX, OF_OBJECTS } from "../sync/ufs_facts.ts";
import { GIVEN_UP, keepTrying } from "./intent_answers.ts";
import { isOneOf, isVersionOf } from "./known_version.ts";
import { type Attempt, removeFrom } from "./store_removals.ts";
import { isVersionAt } from "./stored_version.ts";

/** Directories in which a file is searched. */
const LOOKED_AT_MAX = 100;
/** A first attempt within this time replaces a persisted file by its name. */
const PROMPT_MS = 1000;

type Commit = Extract<IntentAction, { kind: "commitFile" }>;
type Versions = readonly StoreVersion[];
/** The end of a rename: its copy, if the store has made one and named its version. */
type Moved = { readonly copy?: UfsCopy };
/** How a rename treats a file at its new name. */
type Replacing = UfsMoving & { readonly replaces: boolean };

function takenByOthers(ufsPath: string): RockpoolError {
  return new RockpoolError(
    "ALREADY_EXISTS",
    `Others have just written ${ufsPath}, which stays as it is`,
    "Move one of the two files away",
  );
}

/** The versions that a file is to replace. */
function replacedBy(inode: Inode | null): Versions {
  return inode?.kind === "file" ? inode.replaces : [];
}

export class StoreCalls {
  readonly #ufs: UfsRegistry;
  readonly #view: NamespaceView;

  constructor(ufs: UfsRegistry, view: NamespaceView) {
    this.#ufs = ufs;
    this.#view = view;
  }

  /**
   * @returns the fingerprint of the file that `commitFile` made or a rename moved; "" when the
   * known one stays
   */
  async carryOut(action: IntentAction, attempt: Attempt): Promise<string> {
    if (attempt.mayBeDone) await this.#syncPlaces(action);
    await attempt.confirm();
    switch (action.kind) {
      case "makeDirectory": {
        const { ufsPath, owner, group, mode } = action;
        const store = this.#ufs(ufsPath);
        const path = pathWithinStore(ufsPath);
        const { confirm, mayBeDone } = attempt;
        await keepTrying(store.createDirectory(path, { owner, group, mode, confirm, mayBeDone }));
        return "";
      }
      case "remove":
      case "removeFile":
      case "removeKnown":
      case "removeVersions":
        await removeFrom(this.#ufs(action.ufsPath), this.#view, action, attempt);
        return "";
      case "renameNew":
      case "renameOver":
      case "renameOverVersions":
      case "rename":
        return this.#move(action, attempt);
      case "commitFile":
        return this.#commitFile(action, attempt);
      case "setAttributes":
        await this.#applyAttributes(action.ufsPath, action);
        return "";
      default:
        return unreachable(action);
    }
  }

  /**
   * The fingerprint of a file that may have got its name before the store refused a later step, or
   * its persisting was dropped; "" for none.
   * @param mayBeDone whether there was an attempt before the refused one
   */
  async leftBy(action: IntentAction, refusal: RockpoolError, mayBeDone: boolean): Promise<string> {
    if (action.kind !== "commitFile" || refusal.status === "ALREADY_EXISTS") return "";
    const file = this.#view.inode(action.fileId);
    if (file?.kind !== "file") return "";
    if (refusal === GIVEN_UP) return file.ufsFingerprint;
    try {
      // Only buckets name a file in several steps.
      if (!mayBeDone && !OF_OBJECTS.test(this.#ufs(action.ufsPath).type)) return "";
      return (await this.#hasVersion(file, action.ufsPath)) ? file.ufsFingerprint : "";
    } catch {
      return file.ufsFingerprint; // the store does not tell
    }
  }

  /** An earlier attempt may have ended before its sync, and what it did is not done again. */
  async #syncPlaces(action: IntentAction): Promise<void> {
    const { kind } = action;
    const isNameOnly =
      kind !== "makeDirectory" && kind !== "commitFile" && kind !== "setAttributes";
    for (const ufsPath of ufsPathsOf(action))
      try {
        await this.#ufs(ufsPath).sync?.(pathWithinStore(ufsPath), { isNameOnly });
      } catch (error) {
        // The change itself decides what a refused path means.
        if (!isFinal(error)) throw error;
      }
  }

  async #move(move: MoveAction, attempt: Attempt): Promise<string> {
    const { inodeId, fromUfsPath, toUfsPath } = move;
    if (fromUfsPath === toUfsPath) return ""; // the way back, after the way there was refused
    const store = this.#ufs(toUfsPath);
    const inode = this.#view.inode(inodeId);
    if (inode?.kind === "file" && !inode.isInUfs) {
      await this.#moveReplaced(move, inode, attempt);
      return "";
    }
    if (await this.#hasFileInstead(move)) {
      if (!attempt.mayBeDone) await this.#requireWayTo(toUfsPath);
      return "";
    }
    const replacing = await this.#replacing(move, inode, attempt);
    const isDone =
      attempt.mayBeDone && inode?.kind === "file" && (await this.#isMoved(move, inode));
    const { onVisible, mayBeDone } = attempt;
    const kind = isFileId(inodeId) ? "file" : "directory";
    const options: UfsMoving = { kind, isFirst: !mayBeDone, ...replacing, onVisible };
    const isCopied = inode?.kind === "file" && OF_OBJECTS.test(store.type);
    // A copy has another time, by which such a version cannot be recognized any more.
    const isDated = isCopied && dateOf(inode.ufsFingerprint) !== null;
    const isKnown = isDated && (await this.#hasVersion(inode, fromUfsPath));
    let done: Moved | null = {};
    try {
      if (!isDone) done = await this.#rename(fromUfsPath, toUfsPath, options);
    } catch (error) {
      // Others may have made a directory of the old name since this one was moved.
      const mayBeMoved = mayBeDone && isRockpoolError(error, "ALREADY_EXISTS");
      if (!mayBeMoved || inode === null || !(await this.#isMoved(move, inode))) throw error;
    }
    if (done === null && inode?.kind === "directory") await this.#requireNoneUnlisted(move);
    if (done === null && !mayBeDone) {
      await this.#requireReplaced(move, inode);
      await this.#requireWayTo(toUfsPath);
    }
    const copy = done?.copy;
    // The etag may be another one, as in S3 for an object of several parts.
    if (copy !== undefined && inode?.kind === "file")
      return isVersionOf(inode, copy.original) ? copy.fingerprint.slice(0, LINE_MAX) : "";
    if (!isCopied) return "";
    const moved = await store.status(pathWithinStore(toUfsPath));
    if (moved?.lengthBytes !== inode.lengthBytes) return "";
    // Others may have written the file since it was loaded: then it must count as changed.
    const isOurs = isKnown || (await this.#isVersion(inode, toUfsPath, moved));
    return isOurs ? moved.fingerprint.slice(0, LINE_MAX) : "";
  }

  /**
   * Whether a file of others has the old name of a directory, which the store therefore lacks, and
   * the new name is free. A bucket can have a file and a directory of one name.
   */
  async #hasFileInstead({ inodeId, fromUfsPath, toUfsPath }: MoveAction): Promise<boolean> {
    const store = this.#ufs(fromUfsPath);
    if (isFileId(inodeId) || OF_OBJECTS.test(store.type)) return false;
    const isFile = (await store.status(pathWithinStore(fromUfsPath)))?.isDirectory === false;
    return isFile && (await store.status(pathWithinStore(toUfsPath))) === null;
  }

  /**
   * Checks the new name of a rename for which the store has nothing to move.
   * @throws RockpoolError ALREADY_EXISTS when a file stands where a directory above it has to be
   */
  async #requireWayTo(ufsPath: string): Promise<void> {
    const store = this.#ufs(ufsPath);
    const mount = this.#view.mounts().holding(ufsPath);
    if (mount === null || OF_OBJECTS.test(store.type)) return;
    const top = pathWithinStore(mount.ufsUri);
    for (let at = dirname(pathWithinStore(ufsPath)); at.length > top.length; at = dirname(at)) {
      const found = await store.status(at);
      if (found?.isDirectory === true) return;
      if (found !== null)
        throw new RockpoolError(
          "ALREADY_EXISTS",
          `${at} is a file in the under store, so there can be no ${ufsPath}`,
          "Move that file away, or choose another directory",
        );
    }
  }

  /**
   * Called when the first attempt of a rename has found nothing at the old name.
   * @throws RockpoolError FAILED_PRECONDITION when it was to replace a file, which stays
   */
  async #requireReplaced(move: MoveAction, inode: Inode | null): Promise<void> {
    const { kind, fromUfsPath, toUfsPath } = move;
    if (kind !== "renameOver" && kind !== "renameOverVersions") return;
    if (inode?.kind !== "file") return;
    // A store's client may have repeated a call whose answer was lost.
    const found = await this.#ufs(toUfsPath).status(pathWithinStore(toUfsPath));
    if (found?.lengthBytes === inode.lengthBytes) {
      if (await this.#isVersion(inode, toUfsPath, found)) return;
      // A copy may have another etag, and no note of the former one.
      const isCopied = OF_OBJECTS.test(this.#ufs(toUfsPath).type);
      if (isCopied && !(await this.#isAny(this.#replacedIn(move), toUfsPath, found))) return;
    }
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `${fromUfsPath} is gone from the under store, so ${toUfsPath} is not replaced`,
      "Write the file again",
    );
  }

  /**
   * Called when a store has no directory to move. Some buckets keep objects that they do not list.
   * @throws RockpoolError FAILED_PRECONDITION when its first file is only at the old name
   */
  async #requireNoneUnlisted({ inodeId, fromUfsPath, toUfsPath }: MoveAction): Promise<void> {
    if (!OF_OBJECTS.test(this.#ufs(fromUfsPath).type)) return;
    const [file, below] = this.#firstFileIn(inodeId);
    if (file === null || !(await this.#hasVersion(file, fromUfsPath + below))) return;
    if (await this.#hasVersion(file, toUfsPath + below)) return;
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `Cannot move ${fromUfsPath}: the store has ${fromUfsPath}${below}, and does not list it`,
      "Remove the versions of removed files there, or move the files one by one",
    );
  }

  /** Whether the old name of a file has another file by now, or none. */
  async #isReused(fromUfsPath: string, inode: Inode | null): Promise<boolean> {
    if (inode?.kind !== "file" || inode.ufsFingerprint === "") return false;
    return !(await this.#hasVersion(inode, fromUfsPath));
  }

  /** The versions that a rename may replace, as far as they are known. */
  #replacedIn(move: MoveAction): Versions {
    if (move.kind === "renameOverVersions") return move.versions;
    // The store may have an older version of a file that only workers have.
    return move.kind === "renameOver" ? replacedBy(this.#view.inode(move.replacedId)) : [];
  }

  async #replacing(move: MoveAction, inode: Inode | null, attempt: Attempt): Promise<Replacing> {
    const { fromUfsPath, toUfsPath } = move;
    const { confirm, mayBeDone, waitedMs } = attempt;
    if (move.kind === "renameNew" || move.kind === "renameOver")
      return this.#inPlaceOf(this.#replacedIn(move), toUfsPath, confirm);
    const replaces = !(mayBeDone && (await this.#isReused(fromUfsPath, inode)));
    if (move.kind === "rename" || !replaces) return { replaces, confirm, confirmStep: confirm };
    const { versions, isExact } = move;
    // Without `replaces` a store still goes on from its own copy.
    if (isExact || mayBeDone || waitedMs() > PROMPT_MS)
      return { ...(await this.#inPlaceOf(versions, toUfsPath, confirm)), isFirst: false };
    const guards = this.#guards(versions, toUfsPath, confirm);
    // A store that hangs makes a first attempt late, too.
    return { ...guards, confirm: () => (waitedMs() > PROMPT_MS ? guards.confirm?.() : confirm()) };
  }

  /** Replaces the file at a path if it has one of these versions, and no other. */
  async #inPlaceOf(versions: Versions, ufsPath: string, confirm: Confirm): Promise<Replacing> {
    if (await this.#hasAny(versions, ufsPath)) return this.#guards(versions, ufsPath, confirm);
    return { replaces: false, confirm, confirmStep: confirm };
  }

  /** Has a store check right before it replaces a file that no other version is there. */
  #guards(versions: Versions, ufsPath: string, confirm: Confirm): Replacing {
    const confirmAll = async () => {
      await confirm();
      // Others may have written the file while this was prepared.
      const found = await this.#ufs(ufsPath).status(pathWithinStore(ufsPath));
      if (found !== null && !(await this.#isAny(versions, ufsPath, found)))
        throw takenByOthers(ufsPath);
      await confirm();
    };
    return { replaces: true, confirm: confirmAll, confirmStep: confirm, isExact: true };
  }

  /** Takes what the store has at a file's path along, when only workers have the file itself. */
  async #moveReplaced(move: MoveAction, file: FileInode, { confirm }: Attempt): Promise<void> {
    const { kind, fromUfsPath, toUfsPath } = move;
    const store = this.#ufs(toUfsPath);
    if (file.replaces.length === 0) {
      // The store refused the file before it was renamed: what is at the old name is not ours.
      const to = pathWithinStore(toUfsPath);
      if (kind === "rename") await store.remove(to, false, { confirm });
      const versions = this.#replacedIn(move);
      if (versions.length > 0)
        await store.remove(to, false, { confirm, isMeant: isOneOf(versions) });
      return;
    }
    if (!(await this.#hasAny(file.replaces, fromUfsPath))) {
      await this.#requireStore(fromUfsPath);
      // The store may have come back since the first look.
      if (!(await this.#hasAny(file.replaces, fromUfsPath))) return;
    }
    // It has bytes of others that its version does not show.
    if (await store.isBeingWritten?.(pathWithinStore(fromUfsPath))) return;
    if (kind === "renameNew" || !(await this.#hasAny(file.replaces, toUfsPath))) {
      // A file that was set aside on its way to the store still replaces what its rename meant.
      const replacing = await this.#inPlaceOf(this.#replacedIn(move), toUfsPath, confirm);
      await this.#rename(fromUfsPath, toUfsPath, replacing);
      return;
    }
    // The file now replaces the one at its new path, which stays there until then.
    const isMeant = isOneOf(file.replaces);
    await store.remove(pathWithinStore(fromUfsPath), false, { confirm, isMeant });
  }

  /** @throws RockpoolError UNAVAILABLE while the disk of a path, or its store's folder, is away */
  async #requireStore(ufsPath: string): Promise<void> {
    const store = this.#ufs(ufsPath);
    const disk = (await store.missingDisk?.(pathWithinStore(ufsPath))) ?? null;
    if (disk === null) return store.requireFolder?.();
    throw new RockpoolError(
      "UNAVAILABLE",
      `The folder of ${ufsPath} is empty, and the disk of ${disk} is not there`,
      "Mount that disk again",
    );
  }

  /** Whether the store has one of these versions at a path. */
  async #hasAny(versions: Versions, ufsPath: string): Promise<boolean> {
    if (versions.length === 0) return false;
    const found = await this.#ufs(ufsPath).status(pathWithinStore(ufsPath));
    return found !== null && this.#isAny(versions, ufsPath, found);
  }

  /** @param found the status at the path */
  async #isAny(versions: Versions, ufsPath: string, found: UfsStatus): Promise<boolean> {
    for (const version of versions) if (await this.#isVersion(version, ufsPath, found)) return true;
    return false;
  }

  /**
   * Whether a file, or the first one in a directory, has its new name already, while the old name
   * is free or has a file of another program.
   */
  async #isMoved({ fromUfsPath, toUfsPath }: MoveAction, inode: Inode): Promise<boolean> {
    const [file, below] = inode.kind === "file" ? [inode, ""] : this.#firstFileIn(inode.id);
    if (file === null || file.ufsFingerprint === "") return false;
    const isAt = (ufsPath: string) => this.#hasVersion(file, ufsPath + below);
    return !(await isAt(fromUfsPath)) && (await isAt(toUfsPath));
  }

  async #hasVersion(known: StoreVersion, ufsPath: string): Promise<boolean> {
    const found = await this.#ufs(ufsPath).status(pathWithinStore(ufsPath));
    return found !== null && this.#isVersion(known, ufsPath, found);
  }

  /** @param found the status at the path */
  #isVersion(known: StoreVersion, ufsPath: string, found: UfsStatus): Promise<boolean> {
    return isVersionAt(this.#ufs(ufsPath), pathWithinStore(ufsPath), known, found);
  }

  /** A file in the store at or below a directory, and its path from there. */
  #firstFileIn(directoryId: InodeId): readonly [FileInode, string] | readonly [null, ""] {
    const directories = [{ id: directoryId, path: "" }];
    for (let left = LOOKED_AT_MAX; left > 0; left--) {
      const at = directories.pop();
      if (at === undefined) break;
      for (const { id, name } of this.#view.children(at.id, null, LIST_BATCH)) {
        const inode = this.#view.existing(id);
        if (!inode.isInUfs) continue;
        const path = `${at.path}/${name}`;
        if (inode.kind === "file") return [inode, path];
        directories.push({ id, path });
      }
    }
    return [null, ""];
  }

  /** @returns null when nothing is left at the old name, and this call has not moved it */
  async #rename(fromUfsPath: string, toUfsPath: string, options: UfsMoving): Promise<Moved | null> {
    const store = this.#ufs(toUfsPath);
    const from = pathWithinStore(fromUfsPath);
    let moved: Moved = {};
    const onCopied = (copy: UfsCopy) => {
      moved = { copy };
    };
    try {
      await keepTrying(store.rename(from, pathWithinStore(toUfsPath), { ...options, onCopied }));
      return moved;
    } catch (error) {
      // An earlier leader has renamed the file, maybe just now, or somebody has removed it.
      // Otherwise a parent folder was missing; the next attempt makes it, or does without it.
      const isMissing = isRockpoolError(error) && isRockpoolError(error.cause, "NOT_FOUND");
      const isFull = isRockpoolError(error, "RESOURCE_EXHAUSTED");
      const mayBeDone = isMissing || isFull || isRockpoolError(error, "ALREADY_EXISTS");
      if (!mayBeDone || (await store.status(from)) !== null) throw error;
      // A store that has gone away meanwhile lacks the old name, too. It may be back by now.
      await this.#requireStore(fromUfsPath);
      if ((await store.status(from)) !== null) throw error;
      return null;
    }
  }

  async #commitFile(action: Commit, attempt: Attempt): Promise<string> {
    const { fileId, tempUfsPath, ufsPath, lengthBytes, owner, group, mode } = action;
    const store = this.#ufs(ufsPath);
    const path = pathWithinStore(ufsPath);
    const file = this.#view.inode(fileId);
    const guards = await this.#inPlaceOf(replacedBy(file), ufsPath, attempt.confirm);
    if (tempUfsPath === null) return this.#makeEmpty(action, guards, attempt);
    const known = { ufsFingerprint: file?.ufsFingerprint ?? "", lengthBytes };
    const options = { ...guards, isFirst: !attempt.mayBeDone };
    const moved = await this.#nameFile(tempUfsPath, ufsPath, known, options);
    const ours = { lengthBytes, ufsFingerprint: moved?.copy?.fingerprint ?? known.ufsFingerprint };
    // Buckets keep no owners or modes.
    if (moved?.copy !== undefined && OF_OBJECTS.test(store.type)) return ours.ufsFingerprint;
    const status = await store.status(path);
    // Others may have changed the file since it got its name, be it a moment ago.
    if (status !== null && (await this.#isVersion(ours, ufsPath, status))) {
      await this.#applyAttributes(ufsPath, { owner, group, mode });
      return status.fingerprint;
    }
    // Others have taken it as soon as it appeared: written again, it would reach them twice.
    if (moved !== null) return ours.ufsFingerprint;
    // A store that has just gone away hides the file, which would be in the way of the next copy.
    await this.#requireStore(ufsPath);
    throw new RockpoolError(
      "NOT_FOUND",
      `${tempUfsPath}, which was to become ${ufsPath}, is gone`,
      "Persist the file again",
    );
  }

  /** Empty files look alike, so one that this change may have made counts as its own. */
  async #makeEmpty(action: Commit, guards: Replacing, attempt: Attempt): Promise<string> {
    const { ufsPath, owner, group, mode } = action;
    const store = this.#ufs(ufsPath);
    const path = pathWithinStore(ufsPath);
    const emptyFile = async () => {
      const there = await store.status(path);
      return there !== null && !there.isDirectory && there.lengthBytes === 0 ? there : null;
    };
    const before = await emptyFile();
    if (before !== null && attempt.mayBeDone) return before.fingerprint;
    try {
      const { replaces, isExact } = guards;
      const options = { owner, group, mode, replaces, isExact, confirm: attempt.confirm };
      const writer = await keepTrying(store.create(path, options));
      try {
        await guards.confirm?.();
      } catch (error) {
        await writer.abort();
        throw error;
      }
      return (await keepTrying(writer.commit())).fingerprint;
    } catch (error) {
      // An earlier leader may have made it just now, or a call whose answer was lost.
      const mayBeOurs = before === null && isRockpoolError(error, "ALREADY_EXISTS");
      const there = mayBeOurs ? await emptyFile() : null;
      if (there === null) throw error;
      return there.fingerprint;
    }
  }

  /**
   * Moves a temporary file to its name. Does not replace a file that others put there: ours then
   * stays in the cache, and the caller gets the error.
   * @returns null when this call has not moved it
   */
  async #nameFile(
    tempUfsPath: string,
    ufsPath: string,
    known: StoreVersion,
    options: UfsMoving,
  ): Promise<Moved | null> {
    try {
      return await this.#rename(tempUfsPath, ufsPath, options);
    } catch (error) {
      // A file of others with the same bytes may have the same etag.
      if (options.isFirst === true && isRockpoolError(error, "ALREADY_EXISTS")) throw error;
      // A bucket may take the copy and refuse to remove the temporary file, which is hidden.
      const mayBeNamed = isFinal(error) && known.ufsFingerprint !== "";
      if (mayBeNamed && (await this.#hasVersion(known, ufsPath))) return null;
      throw error;
    }
  }

  /**
   * Sets owner, group and mode. Ignores the refusal of stores that do not support them: the
   * namespace keeps the values in any case.
   */
  async #applyAttributes(
    ufsPath: string,
    attributes: {
      readonly owner: string | null;
      readonly group: string | null;
      readonly mode: number | null;
    },
  ): Promise<void> {
    const { owner, group, mode } = attributes;
    const store = this.#ufs(ufsPath);
    const path = pathWithinStore(ufsPath);
    try {
      if (mode !== null) await store.setMode(path, mode);
      if (owner !== null || group !== null) await store.setOwner(path, owner ?? "", group ?? "");
    } catch (error) {
      // A named file does not go back to the queue because its disk is full: its name is taken.
      if (isRockpoolError(error, "RESOURCE_EXHAUSTED"))
        throw new RockpoolError("UNAVAILABLE", error.message, error.remedy, { cause: error });
      if (!isFinal(error)) throw error;
      // The file may have gone away with its store.
      if (error.status === "NOT_FOUND") await this.#requireStore(ufsPath);
    }
  }
}
