/**
 * Looks at namespace and store between rounds, through a client that no fault hits.
 * @module
 */
import { setTimeout as sleep } from "node:timers/promises";
import { isRockpoolError } from "../../../src/base/common/errors.ts";
import { orNull } from "../../../src/base/common/or_null.ts";
import type { FileStatus, FileSystem, LoadMetadata } from "../../../src/client/file_system.ts";
import {
  ABSENT,
  bytesOf,
  type Content,
  contentOf,
  DIRECTORY,
  INCOMPLETE,
  isData,
  symlinkTo,
  UNREADABLE,
  version,
} from "./contract/content.ts";
import {
  aliasesOf,
  type Entry,
  FILES,
  type History,
  isConflictName,
  isWithin,
  ROOT,
  type Snapshot,
  storedAt,
} from "./contract/history.ts";
import { LABEL, list, versionOf } from "./front_ends/client.ts";
import { METADATA_KEY } from "./front_ends/s3.ts";
import type { Round } from "./scenario.ts";
import type { Store } from "./stores/store.ts";

const SYNC_AFTER_MS = 2000;
const CONFLICT = /exist|others|changed|not a file|gone|NoSuchKey/i;
const SETTLE_MAX_MS = 120_000;
/** Above the numbers of a scenario's own versions. */
const FIRST_VERSION = 1000;

const textOf = (bytes?: Uint8Array | null) => Buffer.from(bytes ?? []).toString();

const isExpiring = ({ ttlMs, ttlAction }: FileStatus) => ttlMs >= 0 && ttlAction !== "FREE";

function isSound({ namespace, store }: Snapshot, path: string): boolean {
  const entry = namespace.get(path);
  if (entry === undefined) return !store.has(path);
  const { content, persistence } = entry;
  if (!isData(content) || persistence === "TO_BE_PERSISTED") return false;
  return storedAt(store, path) === (persistence === "PERSISTED" ? content : ABSENT);
}

export class Auditor {
  readonly #files: FileSystem;
  readonly #store: Store;
  readonly #note: (line: string) => void;
  /** Contents that need not be read again. One without a version comes fresh from the store. */
  readonly #known = new Map<string, { content: Content; version?: string }>();
  /** Paths of overwrites that a Java or killed client has left open, which no status shows. */
  #leased: readonly string[] = [];
  #conflictCount = 0;
  #version = FIRST_VERSION;

  constructor(files: FileSystem, store: Store, note: (line: string) => void) {
    this.#files = files;
    this.#store = store;
    this.#note = note;
  }

  /** Makes the next snapshot read these files. */
  distrust(paths: readonly string[]): void {
    for (const path of paths) this.#known.delete(path);
  }

  noteLeases(round: Pick<History, "calls" | "before" | "faults">): void {
    const { calls, before, faults } = round;
    const isRevoked = (path: string) =>
      !before.namespace.has(path) ||
      calls.some(
        (call) =>
          /write|delete/.test(call.kind) && call.outcome === "ok" && isWithin(path, call.path),
      );
    const abandoned = calls
      .filter((call) => call.kind === "write" && call.mode === "overwrite" && call.outcome !== "ok")
      .filter(({ actor }) => actor.startsWith("java") || faults.includes(`killClient ${actor}`));
    const paths = [
      ...this.#leased.filter((path) => !isRevoked(path)),
      ...abandoned.map(({ path }) => path),
    ];
    this.#leased = [...new Set(paths.flatMap((path) => aliasesOf(round, path)))];
  }

  /** An eviction by TTL waits for writers and persists. It must not strike in a later round. */
  async #cancelBlockedEvictions(): Promise<void> {
    const files = await this.#list("NEVER");
    const unfinished = files.filter(
      (file) => !file.isCompleted || file.persistence === "TO_BE_PERSISTED",
    );
    const blockers = [...this.#leased, ...unfinished.map(({ path }) => path)];
    for (const { path, ttlMs, ttlAction } of files)
      if (
        ttlMs >= 0 &&
        ttlAction === "DELETE_ALLUXIO" &&
        blockers.some((one) => isWithin(one, path))
      )
        await this.#files.setAttribute(path, { ttlMs: -1 });
  }

  /**
   * Waits for queued changes, persisting and TTLs.
   * @param isShared the store may have files that the masters do not know, so the work may need a sync to end
   * @returns the work that does not end
   */
  async settle(isShared: boolean): Promise<string | undefined> {
    for (let waitMs = 300; ; waitMs *= 2) {
      const pending = await this.#pending(
        isShared && waitMs > SYNC_AFTER_MS ? "ALWAYS" : "NEVER",
      ).catch(String);
      if (pending === undefined || waitMs > SETTLE_MAX_MS / 2) return pending;
      if (waitMs > SETTLE_MAX_MS / 4) await this.#cancelBlockedEvictions();
      await sleep(waitMs);
    }
  }

  /** Leaves out open multipart uploads, which stay until their client aborts them. */
  async #list(load: LoadMetadata): Promise<FileStatus[]> {
    const files = await list(this.#files, ROOT, load);
    return files.filter(({ path }) => !path.startsWith(`${ROOT}/.rockpool-s3-upload-`));
  }

  async #pending(load: "ALWAYS" | "NEVER"): Promise<string | undefined> {
    const unfinished = await this.#files.admin.unfinishedInStores();
    const { changes, pendingCount = 0, files: unpersisted } = unfinished;
    if (pendingCount > 0) return JSON.stringify({ pendingCount, changes });
    const files = await this.#list(load);
    // Only an external change can keep a file from being persisted for good.
    const failing = files.filter(({ path }) =>
      unpersisted.some((file) => file.path === path && CONFLICT.test(file.reason ?? "")),
    );
    const isBlocked = ({ nodeId }: FileStatus) =>
      load === "ALWAYS" && failing.some((file) => file.nodeId === nodeId);
    const isQueued = (file: FileStatus) =>
      file.isCompleted && this.#persistenceOf(file) === "TO_BE_PERSISTED";
    const busy = files.find((file) => !isBlocked(file) && (isExpiring(file) || isQueued(file)));
    return busy && JSON.stringify({ path: busy.path, ttlMs: busy.ttlMs, unpersisted });
  }

  /** All names of a file show the state of one, whose place in the store is `ufsPath`. */
  #persistenceOf({ path, ufsPath, persistence }: FileStatus): string {
    if (persistence !== "PERSISTED" || ufsPath.endsWith(path)) return persistence;
    const primary = ufsPath.slice(ufsPath.lastIndexOf(ROOT));
    const store = this.#store.contents([path, primary]);
    const isCopied = store.get(path) === store.get(primary);
    return isCopied ? persistence : "TO_BE_PERSISTED";
  }

  /** The paths of the conflicts that were reported since the last call. */
  async newConflicts(): Promise<string[]> {
    const { changes } = await this.#files.admin.unfinishedInStores();
    const paths = changes.flatMap(
      ({ reason }) => /^Others have written (\S+)/.exec(reason ?? "")?.[1] ?? [],
    );
    const added = paths.slice(this.#conflictCount);
    this.#conflictCount = paths.length;
    return added;
  }

  async snapshot(load: "ONCE" | "ALWAYS"): Promise<Snapshot> {
    const namespace = new Map<string, Entry>();
    for (const file of await this.#list(load)) namespace.set(file.path, await this.#entryOf(file));
    return { namespace, store: this.#store.contents() };
  }

  async #entryOf(file: FileStatus): Promise<Entry> {
    const version = versionOf(file);
    const known = this.#known.get(file.path);
    const isKnown = known !== undefined && (known.version ?? version) === version;
    const content = isKnown ? known.content : await this.#read(file);
    const isCopy =
      !file.ufsPath.endsWith(file.path) && this.#store.contents().get(file.path) === content;
    if (isData(content)) this.#known.set(file.path, { content, version });
    return {
      version,
      node: String(file.nodeId),
      content,
      persistence: isCopy ? "PERSISTED" : this.#persistenceOf(file),
      bits: file.mode,
      label: textOf(file.xattr.get(LABEL)),
      hasMetadata: textOf(file.xattr.get("rockpool.s3")).includes(METADATA_KEY),
    };
  }

  async #read(file: FileStatus): Promise<Content> {
    if (file.isDirectory) return DIRECTORY;
    if (file.type === "symlink") return symlinkTo(textOf(file.linkTarget));
    if (!file.isCompleted) return INCOMPLETE;
    const opened = this.#files.openKnown(file, "NO_CACHE");
    return opened.readAt(0, file.lengthBytes).then(contentOf, (error: unknown) => {
      this.#note(`${file.path} is unreadable: ${error}`);
      return UNREADABLE;
    });
  }

  /** @returns false if the cache is full */
  async #cache(path: string, content: Content): Promise<boolean> {
    try {
      await this.#files.writeFile(path, bytesOf(content), { writeType: "MUST_CACHE" });
      return true;
    } catch (error) {
      if (!isRockpoolError(error, "RESOURCE_EXHAUSTED")) throw error;
      return false;
    }
  }

  /** Removes the remains of failed writers and of conflicts, and provides what a round starts from. */
  async prepare(snapshot: Snapshot, given: Round["given"]): Promise<Snapshot> {
    // A delete hands a conflict on to the file's other names, so those go afterwards.
    const nodeOf = (path: string) => snapshot.namespace.get(path)?.node;
    const blocked = FILES.filter(
      (path) => snapshot.namespace.get(path)?.persistence === "TO_BE_PERSISTED",
    ).map(nodeOf);
    const unwanted = [
      ...[...snapshot.namespace.keys()].filter(isConflictName),
      ...FILES.filter((path) => !isSound(snapshot, path)),
      ...FILES.filter((path) => isSound(snapshot, path) && blocked.includes(nodeOf(path))),
      ...[...snapshot.namespace.keys()].filter((path) => (given[path] ?? "present") !== "present"),
    ];
    const missing = FILES.filter(
      (path) =>
        (given[path] ?? "absent") !== "absent" &&
        (!snapshot.namespace.has(path) || unwanted.some((top) => isWithin(path, top))),
    );
    if (unwanted.length + missing.length === 0) return snapshot;
    for (const path of unwanted) {
      await orNull(this.#files.delete(path, { isRecursive: true, isUnchecked: true }));
      if (FILES.includes(path)) this.#store.set(path, ABSENT);
    }
    for (const path of missing) {
      const content = version(this.#version, this.#version++ % 3 === 0 ? 8 : 2);
      const isCached = given[path] === "cacheOnly" && (await this.#cache(path, content));
      if (!isCached) this.#store.set(path, content);
      this.#known.set(path, { content });
      await sleep(2); // a folder tells versions apart by their times
    }
    return this.snapshot("ALWAYS");
  }
}
