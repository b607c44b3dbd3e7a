/**
 * Mounts and unmounts under stores on the leader: checks what only the stores know, then proposes
 * the command.
 *
 * Before a mount it checks that the folder is reachable with the given properties, and that the
 * parent's store has nothing at the mount point, which would be hidden. Before an unmount it waits
 * for pending changes to the store, and searches for files that only the cache has.
 * @module
 */

import { isRockpoolError, RockpoolError } from "../../../base/common/errors.ts";
import { type Path, parentOf } from "../../../base/common/path.ts";
import { canonicalLocation } from "../../../base/common/store_location.ts";
import { orTimeout, sleep } from "../../../base/world/waiting.ts";
import { pathWithinStore } from "../../../ufs/ufs_uri.ts";
import type { RootMode, UfsStatus } from "../../../ufs/under_file_system.ts";
import { invalid } from "../../commands/context.ts";
import { checkUpdateMount, pendingIn } from "../../commands/mount.ts";
import type { Call, MountOptions, RemoveOptions } from "../../model/api.ts";
import type { CommandOf } from "../../model/command.ts";
import type { MountRow } from "../../model/inode.ts";
import { targetOf } from "../../model/inode_tree.ts";
import { subtree } from "../../model/listing.ts";
import { checkSuperuser } from "../../model/permissions.ts";
import { mountPointMode, sharingOf } from "../../model/shared_modes.ts";
import type { CallParts } from "../call_parts.ts";
import { checkEvictable, checkUnmountable } from "../durability/object_metadata.ts";
import { checkPersisted } from "../durability/pending_persists.ts";
import { isMissing } from "../store_ops/store_attempt.ts";
import { INTENT_WAIT_MS } from "../store_ops/ufs_intents.ts";
import { checkNoAlias } from "./mount_aliases.ts";
import { storeIfUsable } from "./mounted_stores.ts";

/** Interval at which an unmount checks for pending changes. */
const LOOK_INTERVAL_MS = 50;
/** Timeout for the first answer of a store; shorter than that of clients. */
const STORE_WAIT_MS = 20_000;

/**
 * @returns the location in the form that the mount table uses, without extra slashes
 * @throws RockpoolError INVALID_ARGUMENT
 */
function checkedLocation(ufsUri: string): string {
  const remedy = "Use an absolute path, hdfs://host:port/path or s3://bucket/path";
  if (!/^(\/|[a-z][a-z0-9+.-]*:\/)/i.test(ufsUri))
    throw invalid(`The under store location "${ufsUri}" is not absolute`, remedy);
  const { store, names } = canonicalLocation(ufsUri);
  if (ufsUri.includes("\0") || names.includes(".") || names.includes(".."))
    throw invalid(`The under store location "${ufsUri}" has "." or ".." in it`, remedy);
  // Azure's containers stand before the "@".
  if (store.includes("@") && !/^(wasb|abfs):/.test(store))
    throw invalid(
      `The under store location of ${store.replace(/\/\/.*@/, "//***@")} names a user`,
      "Give credentials by --option, since all users can see the location",
    );
  const [root] = /^(?:[a-z][a-z0-9+.-]*:(?:\/\/[^/]*)?)?/i.exec(ufsUri) ?? [""]; // as it was written
  if (names.length > 0) return `${root}/${names.join("/")}`;
  // The root of the local file system needs a slash, a bucket does not.
  return store === "file://" ? `${root}/` : root;
}

function propertiesIn({ properties }: MountOptions): MountRow["properties"] {
  return [...properties]
    .map(([name, value]) => ({ name, value }))
    .sort((one, other) => (one.name < other.name ? -1 : 1));
}

type Folder = UfsStatus & RootMode;

export class Mounter {
  readonly #parts: CallParts;

  constructor(parts: CallParts) {
    this.#parts = parts;
  }

  async mount(
    call: Call,
    path: Path,
    { ufsUri, isRemount, ...options }: MountOptions & { ufsUri: string; isRemount: boolean },
  ): Promise<void> {
    await this.#parts.begin();
    checkSuperuser(call.principal);
    const location = checkedLocation(ufsUri);
    await this.#checkNothingHidden(path);
    const { owner, group, ...root } = await this.#folderAt(location, options);
    await this.#checkNoAlias(path, location, options);
    const { isReadOnly, isShared } = options;
    const properties = propertiesIn(options);
    const command = {
      kind: "mount" as const,
      ...{ path, ufsUri: location, isReadOnly, isShared, isRemount, owner, group },
      properties,
      mode: mountPointMode(sharingOf({ isShared, path, properties }), root),
    };
    if (isRemount) await this.#changeKept(call, command);
    else await this.#parts.change(call, command);
    this.#parts.onEvent({ kind: "mounted", path, ufsUri: location });
    if (isRemount) this.#parts.reclaimer.wake();
  }

  /**
   * @param removal the removal that unmounts, and gives up files that only the cache has. One from
   * the cluster alone is refused for files on their way to the store.
   * @param isUnchecked whether an unmount without a removal may discard metadata
   */
  async unmount(
    call: Call,
    path: Path,
    removal: RemoveOptions | null,
    isUnchecked = false,
  ): Promise<void> {
    const { begin, state, pause } = this.#parts;
    await begin();
    checkSuperuser(call.principal);
    const command = { kind: "unmount", path } as const;
    // Below a read-only mount, no other removal gives a file up.
    const isGivenUp = removal?.isUnchecked === true && state.view.mounts().at(path)?.isReadOnly;
    if (removal === null)
      await this.#changeKept(call, command, () => this.#checkKeeps(path, isUnchecked));
    else if (removal.isAlluxioOnly && isGivenUp !== true)
      await this.#changeKept(call, command, async () => {
        await checkPersisted(state, path, pause);
        if (removal.isUnchecked !== true) await checkEvictable(state.view, path, pause);
      });
    else {
      await this.#whenSettled(path);
      await this.#parts.change(call, command);
    }
    this.#parts.onEvent({ kind: "unmounted", path });
    this.#parts.reclaimer.wake();
  }

  async updateMount(call: Call, path: Path, options: MountOptions): Promise<void> {
    const { begin, state, change, onEvent } = this.#parts;
    await begin();
    const { view } = state;
    const { principal } = call;
    const row = checkUpdateMount({ view, mounts: view.mounts(), principal }, { path });
    await this.#folderAt(row.ufsUri, options);
    const { isReadOnly, isShared } = options;
    const properties = propertiesIn(options);
    await change(call, { kind: "updateMount", path, isReadOnly, isShared, properties });
    onEvent({ kind: "mountUpdated", path });
  }

  /**
   * @throws RockpoolError NOT_FOUND; FAILED_PRECONDITION for an unreachable store (after
   * UNAVAILABLE, clients would try another master); other errors of the store, such as those about
   * credentials
   */
  async #folderAt(ufsUri: string, { properties, isReadOnly }: MountOptions): Promise<Folder> {
    const store = this.#parts.openUfs(ufsUri, properties);
    const ask = async () => {
      const status = await store.status(pathWithinStore(ufsUri));
      if (!isReadOnly) await store.capabilities.objects?.requireSafeChanges();
      const root = await store.capabilities.access?.rootMode();
      return status && { ...status, closedBits: 0, ...root };
    };
    const folder = await this.#inTime(ask()).catch((error: unknown) => {
      if (!isRockpoolError(error, "UNAVAILABLE")) throw error;
      throw new RockpoolError(
        "FAILED_PRECONDITION",
        `The under store ${ufsUri} cannot be reached: ${error.message}`,
        "Check its address, the mount's options, and that masters and workers reach it",
        { cause: error },
      );
    });
    if (folder?.isDirectory === true) return folder;
    throw new RockpoolError(
      "NOT_FOUND",
      `Ufs path ${ufsUri} does not exist`,
      "Create the folder there first. A local folder must have the same path on all masters and workers",
    );
  }

  /** Leaves out the mount at the path: it is replaced, or is that of an earlier try of the call. */
  #checkNoAlias(path: Path, ufsUri: string, { properties }: MountOptions): Promise<void> {
    const { state, ufs, openUfs, world } = this.#parts;
    const mounted = state.view
      .mounts()
      .rows.filter((row) => row.path !== path)
      .map((row) => ({
        ...row,
        store: storeIfUsable(ufs, row.ufsUri)?.capabilities.disks ?? null,
      }));
    const wanted = { path, ufsUri, store: openUfs(ufsUri, properties).capabilities.disks ?? null };
    return checkNoAlias(wanted, mounted, world.timers);
  }

  /** A wrong address often leads to a host that never answers. */
  async #inTime<T>(answer: Promise<T>): Promise<T> {
    if (await orTimeout(Promise.allSettled([answer]), STORE_WAIT_MS, this.#parts.world))
      return answer;
    throw new RockpoolError("UNAVAILABLE", `No answer within ${STORE_WAIT_MS} ms`);
  }

  /**
   * @throws RockpoolError when the parent's under store has an entry at the mount point, which the
   * mount would hide
   */
  async #checkNothingHidden(path: Path): Promise<void> {
    const { state, loader, intents, ufs } = this.#parts;
    await loader.ensureLoaded(parentOf(path));
    // An existing path is left to the command's check, which also recognizes a retry of this call.
    if (targetOf(state.view.walk(path)) !== null) return;
    const { ufsPath } = state.view.mounts().resolve(path);
    await intents.whenClear([ufsPath]);
    // A store that is away has no names, either.
    if (await isMissing({ store: ufs(ufsPath) }, ufsPath)) return;
    throw new RockpoolError(
      "ALREADY_EXISTS",
      `Mount path ${path} shadows an existing path in the parent underlying filesystem`,
      `${ufsPath} is there: choose another mount point`,
    );
  }

  /**
   * Waits some time until all changes are written to the mount's store. If some remain, the
   * command's check refuses the unmount.
   */
  async #whenSettled(path: Path): Promise<void> {
    const { state, world } = this.#parts;
    const untilMs = world.clock.monotonicMs() + INTENT_WAIT_MS;
    while (world.clock.monotonicMs() < untilMs) {
      const mounts = state.view.mounts();
      const row = mounts.at(path);
      if (row === null || path === "/" || pendingIn(state.view, mounts, row) === null) return;
      await sleep(LOOK_INTERVAL_MS, world);
    }
  }

  /**
   * Removes or replaces a mount, unless that would lose a file. No file is completed between the
   * check and the change.
   */
  async #changeKept(
    call: Call,
    command: CommandOf<"mount" | "unmount">,
    check = () => this.#checkKeeps(command.path, false),
  ): Promise<void> {
    const { path } = command;
    await this.#whenSettled(path);
    await this.#parts.proposer.hold([path], async () => {
      await check();
      await this.#parts.change(call, command);
    });
  }

  /** @throws RockpoolError FAILED_PRECONDITION for a file or metadata that only the cluster has */
  async #checkKeeps(path: Path, isUnchecked: boolean): Promise<void> {
    const { state, pause } = this.#parts;
    const { view } = state;
    if (path === "/" || !view.mounts().isMountPoint(path)) return;
    for await (const batch of subtree({ view, pause }, path))
      for (const { path: file, inode } of batch)
        if (inode.kind === "file" && inode.isCompleted && inode.persistence === "NOT_PERSISTED")
          throw new RockpoolError(
            "FAILED_PRECONDITION",
            `Cannot unmount ${path}: ${file} is not persisted, and would be lost`,
            `Persist it first, with \`rockpool fs persist ${path}\`; \`rockpool fs rm -R -m ${path}\` unmounts and deletes such files`,
          );
    await checkUnmountable(view, path, pause, isUnchecked);
  }
}
