/**
 * Makes sure that the masters see a file which a worker has written to a local under store.
 *
 * A host on which the shared folder is not mounted takes such files, too: they then lie on the
 * host's own disk. The namespace would show them until somebody compares it with the store.
 *
 * Other programs may take files away as soon as they appear. That changes the file's folder, which
 * the masters see, and no worker finds the file either. A worker that does has it on its own disk.
 *
 * Alluxio's client also completes a file whose write has failed, and then names no version. Such a
 * file must be in its store, of whichever kind, with its whole length. After a write that has timed
 * out, it names a version that lacks some of the bytes which it has counted.
 * @module
 */
import { isRockpoolError, RockpoolError } from "../../../common/errors.ts";
import { type Path, parentOf } from "../../../common/path.ts";
import { pathWithinStore, type UfsRegistry } from "../../../ufs/ufs_uri.ts";
import type { UfsStatus } from "../../../ufs/under_file_system.ts";
import type { World } from "../../../world/ports.ts";
import type { MasterState } from "../../commands/state_machine.ts";
import type { Call, Principal } from "../../model/api.ts";
import type { Command, CommandOf } from "../../model/command.ts";
import { isStored } from "../../model/inode.ts";
import { targetOf } from "../../model/inode_tree.ts";
import type { Proposer } from "../proposer.ts";
import type { UfsIntents } from "../store_ops/ufs_intents.ts";
import type { AskedStore, StorePatience } from "../sync/store_patience.ts";
import { OF_OBJECTS } from "../sync/ufs_facts.ts";
import type { LeftVersions } from "./left_versions.ts";
import { persistDirectory, privateParentOf } from "./parents_in_store.ts";
import type { StoreFile } from "./worker_views.ts";

/** Pauses before a file that is not there is looked for again: NFS may show it late. */
const AGAIN_MS = [100, 400, 1500];
/** The longest steps in which file systems keep times, always of whole seconds. */
const COARSE_MS = 2000;

type Completion = Pick<CommandOf<"completeFile">, "path" | "ufsLengthBytes" | "contentHash">;
/** Only Rockpool's clients make sure that the worker has got all bytes. */
type Told = Completion & { readonly isLengthSure: boolean };

type Parts = {
  readonly state: Pick<MasterState, "view">;
  readonly proposer: Pick<Proposer, "check" | "propose">;
  readonly intents: Pick<UfsIntents, "whenClear">;
  readonly left: LeftVersions;
  readonly ufs: UfsRegistry;
  readonly patience: StorePatience;
  readonly timers: World["timers"];
  /** Whether a worker sees a file. */
  readonly isSeenByWorkers: (file: StoreFile) => Promise<boolean>;
};

function unseen(ufsPath: string): RockpoolError {
  return new RockpoolError(
    "FAILED_PRECONDITION",
    `The masters do not find ${ufsPath}, which a worker has just written: mount the same shared folder there on all masters and workers`,
    "Then write the file again",
  );
}

function unwritten(ufsPath: string, lengthBytes: number | null): RockpoolError {
  return new RockpoolError(
    "FAILED_PRECONDITION",
    `${ufsPath} is not in the under store with the ${lengthBytes} bytes that were written`,
    "Remove the incomplete file, and write it again",
  );
}

/**
 * Whether a file of that length is there. A store that does not let the masters look is believed to
 * have it; one that is away is not, since that may have failed the write.
 */
async function hasLength(store: AskedStore, path: Path, lengthBytes: number | null) {
  try {
    const found = await store.status(path);
    return found?.isDirectory === false && found.lengthBytes === lengthBytes;
  } catch (error) {
    if (isRockpoolError(error, "PERMISSION_DENIED")) return true;
    throw error;
  }
}

/** Whether a folder is there and has changed since a time. */
async function hasChanged(store: AskedStore, folder: string, sinceMs: number): Promise<boolean> {
  const found = await store.status(folder);
  if (found?.isDirectory !== true) return false;
  const stepMs = found.lastModifiedMs % 1000 === 0 ? COARSE_MS : 0;
  return found.lastModifiedMs + stepMs >= sinceMs;
}

type Version = Pick<UfsStatus, "fingerprint" | "lengthBytes">;
const UNKNOWN: Version = { fingerprint: "", lengthBytes: 0 };

/**
 * The version of a file that a store has. UNKNOWN when it had the file. A store that cannot tell is
 * believed to have had it.
 * @returns null when the store never had the file
 */
async function versionAt(
  store: AskedStore,
  path: Path,
  wasThere: () => Promise<boolean>,
): Promise<Version | null> {
  try {
    return (await store.status(path)) ?? ((await wasThere()) ? UNKNOWN : null);
  } catch (error) {
    if (isRockpoolError(error)) return UNKNOWN;
    throw error;
  }
}

/** Whether two fingerprints of a local store differ at most in the inode number, at their end. */
function isSameButInode(one: string, other: string): boolean {
  return one.replace(/\d+$/, "") === other.replace(/\d+$/, "");
}

/**
 * When a file was written, by its fingerprint; null for other fingerprints. The clock is that of
 * the file server, which also dates the folder.
 */
function writtenMsOf(fingerprint: string): number | null {
  const [, modifiedMs] = /^(\d+)(?:\.\d+)?-\d+-\d+$/.exec(fingerprint) ?? [];
  return modifiedMs === undefined ? null : Number(modifiedMs);
}

export class WrittenFiles {
  readonly #parts: Parts;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /**
   * Called before a file is completed that is in its store already. A command that fails anyway is
   * left to the caller.
   * @param completion with the worker's fingerprint; "" when the client does not tell it
   * @returns the fingerprint to keep. Some shared folders show each host other inode numbers: then
   * it is the one that the masters see, by which they recognize the file later
   * @throws RockpoolError FAILED_PRECONDITION when the store never had the file, as far as the
   * masters see
   */
  async prepare(call: Call, command: Command, completion: Told): Promise<string> {
    const fingerprint = await this.#require(call, command, completion);
    await this.#persistParents(call.principal, command, completion.path);
    return fingerprint;
  }

  async #require(
    { principal }: Call,
    command: Command,
    { path, contentHash, ufsLengthBytes, isLengthSure }: Told,
  ): Promise<string> {
    const { state, ufs, patience, timers, isSeenByWorkers } = this.#parts;
    const { mount, ufsPath } = state.view.mounts().resolve(path);
    const store = ufs(mount.ufsUri);
    const isLocal = store.type === "local";
    const isNamed = !isLocal && contentHash !== "";
    if (isNamed && (isLengthSure || patience.isSilent(mount.ufsUri))) return contentHash;
    const asked = patience.askable(store, mount.ufsUri);
    const writtenMs = writtenMsOf(contentHash) ?? 0;
    const within = pathWithinStore(ufsPath) as Path; // paths of stores have the same form
    const isElsewhere = () => isSeenByWorkers({ mountId: BigInt(mount.mountId), ufsPath });
    const wasThere = async () =>
      isNamed || ((await hasChanged(asked, parentOf(within), writtenMs)) && !(await isElsewhere()));
    const look = async () => {
      if (contentHash !== "") return versionAt(asked, within, wasThere);
      return (await hasLength(asked, within, ufsLengthBytes)) ? UNKNOWN : null;
    };
    for (const pauseMs of [...(isLocal ? AGAIN_MS : []), null]) {
      const seen = await look();
      if (seen !== null) {
        const { fingerprint, lengthBytes } = seen;
        const isSame = isLocal
          ? isSameButInode(fingerprint, contentHash)
          : fingerprint === contentHash;
        if (seen === UNKNOWN || !isSame) return contentHash;
        if (lengthBytes === ufsLengthBytes || !this.#isAllowed(principal, command))
          return fingerprint;
        throw unwritten(ufsPath, ufsLengthBytes);
      }
      if (!this.#isAllowed(principal, command)) return contentHash;
      if (pauseMs === null) break;
      await new Promise<void>((resolve) => void timers.after(pauseMs, resolve));
    }
    // A file of another length is one that others have put there, which workers see, too.
    const isMissing = async () => (await asked.status(within)) === null;
    const isUnseen =
      contentHash !== "" || (isLocal && (await isMissing()) && (await isElsewhere()));
    throw isUnseen ? unseen(ufsPath) : unwritten(ufsPath, ufsLengthBytes);
  }

  /**
   * The version that the leader has removed for an incomplete file may be that of its writer.
   * @throws RockpoolError FAILED_PRECONDITION
   */
  async requireKept({ principal }: Call, command: Command, completion: Completion): Promise<void> {
    const { state, intents, ufs, patience } = this.#parts;
    const { path, ufsLengthBytes } = completion;
    const file = targetOf(state.view.walk(path));
    if (file?.kind !== "file" || file.replaces.length === 0) return;
    const { mount, ufsPath } = state.view.mounts().resolve(path);
    await intents.whenClear([ufsPath]);
    const store = patience.askable(ufs(mount.ufsUri), mount.ufsUri);
    const isKept = await hasLength(store, pathWithinStore(ufsPath) as Path, ufsLengthBytes);
    if (!isKept && this.#isAllowed(principal, command)) throw unwritten(ufsPath, ufsLengthBytes);
  }

  /**
   * Has a bucket make objects for the directories above a file. A worker writes only the file's
   * key, so they would vanish with their last file.
   */
  async #persistParents(principal: Principal, command: Command, path: Path): Promise<void> {
    const { state, ufs, proposer } = this.#parts;
    if (!OF_OBJECTS.test(ufs(state.view.mounts().resolve(path).mount.ufsUri).type)) return;
    if (targetOf(state.view.walk(parentOf(path)))?.isInUfs !== false) return;
    if (this.#isAllowed(principal, command)) await persistDirectory(proposer, parentOf(path));
  }

  /**
   * Does the work of `begin` before the file is made, which then is not left behind while the
   * store is away.
   * @returns false when directories may come with the file, and `begin` is still needed
   */
  async beginEarly({ principal }: Call, command: Command, path: Path): Promise<boolean> {
    const { state, proposer, intents } = this.#parts;
    const directory = privateParentOf(state.view, path);
    if (directory === null || !this.#isAllowed(principal, command)) return false;
    const hasParent = state.view.walk(parentOf(path)).missing.length === 0;
    await persistDirectory(proposer, directory);
    await intents.whenClear([state.view.mounts().resolve(path).ufsPath]);
    return hasParent;
  }

  /**
   * Called before an overwrite removes a stored file.
   * @throws RockpoolError ALREADY_EXISTS when the store would refuse the new one
   */
  async checkOverwrite(path: Path): Promise<void> {
    const { state, ufs, patience } = this.#parts;
    const old = targetOf(state.view.walk(path));
    if (old === null || !isStored(old)) return;
    const { mount, ufsPath } = state.view.mounts().resolve(path);
    const store = patience.askable(ufs(mount.ufsUri), mount.ufsUri);
    try {
      await store.requireNoFileAbove?.(pathWithinStore(ufsPath));
    } catch (error) {
      // The removal waits for a store that is away.
      if (!isRockpoolError(error) || error.status === "ALREADY_EXISTS") throw error;
    }
  }

  /** Has the store make the private directories above a file, which a worker would open to all. */
  async begin(path: Path): Promise<void> {
    const { state, proposer } = this.#parts;
    const directory = privateParentOf(state.view, path);
    if (directory !== null) await persistDirectory(proposer, directory);
  }

  /**
   * Called when the completion of a file was refused. If another client has overwritten or moved
   * it, its worker may still have put it into the store, where a new file could not get that name.
   * @throws the error
   */
  async refused(
    { principal, writtenFileId: fileId }: Call,
    { path, ufsLengthBytes, contentHash }: Completion,
    error: unknown,
  ): Promise<never> {
    const { view } = this.#parts.state;
    if (fileId === undefined || !isRockpoolError(error, "NOT_FOUND")) throw error;
    const now = view.pathOf(fileId);
    const file = view.inode(fileId);
    const isMovedUnfinished = now !== path && file?.kind === "file" && !file.isCompleted;
    if (now !== null && !isMovedUnfinished) throw error;
    if (ufsLengthBytes === null || contentHash === "" || view.rules() < 5) throw error;
    const removal = { kind: "remove", path, isRecursive: false, isAlluxioOnly: false } as const;
    const version = { fileId, fingerprint: contentHash, lengthBytes: ufsLengthBytes };
    await this.#parts.left.discard(path, version, () => {
      const there = targetOf(view.walk(path));
      const isAwaited = there?.kind === "file" && there.persistence !== "PERSISTED";
      return isAwaited && this.#isAllowed(principal, removal);
    });
    throw error;
  }

  #isAllowed(principal: Principal, command: Command): boolean {
    try {
      this.#parts.proposer.check(principal, command);
      return true;
    } catch (error) {
      if (isRockpoolError(error)) return false;
      throw error;
    }
  }
}
