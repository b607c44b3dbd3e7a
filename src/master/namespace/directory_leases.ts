/**
 * Grants directory leases: a page of children with all that opening them needs, which holds until
 * it is recalled (leader/sessions/cache_leases.ts) or a sync is due.
 * @module
 */
import { childOf, type Path } from "../../base/common/path.ts";
import { CALLS_PER_PAGE } from "../../base/common/renewal_policy.ts";
import type { Sessions } from "../leader/sessions/sessions.ts";
import { freshnessFor } from "../leader/sync/ufs_loader.ts";
import type { Call, DirectoryLease, LeaseOptions } from "../model/api.ts";
import type { DirectoryInode } from "../model/inode.ts";
import { targetOf } from "../model/inode_tree.ts";
import { childNow, type Listed } from "../model/listing.ts";
import { nodeIdOf } from "../model/node_index.ts";
import { EXECUTE, mayAccess, mayTraverse, READ } from "../model/permissions.ts";
import { SkippedNames } from "../model/skipped_names.ts";
import { coveredOf, grantsOf, leasedChildren } from "./leased_children.ts";
import type { NamespaceParts } from "./namespace_reader.ts";

const PAGE_CHILDREN = 1000;
const PAGE_BLOCKS = 10_000;
/** Bounds the age of the caller's groups. */
const LEASE_MS = 60_000;
const REFUSED: DirectoryLease = { children: [], durationMs: 0 };

type Parts = NamespaceParts & {
  readonly sessions: Pick<Sessions, "watch" | "cover" | "grantSigner" | "whenVisible">;
  readonly leasesDirectories: boolean;
};

/** The first entries, and at least one. */
function withinBlockLimit(entries: readonly Listed[]): Listed[] {
  let blockCount = 0;
  return entries.filter(({ inode }, position) => {
    blockCount += inode.kind === "file" ? inode.blockCount : 0;
    return position === 0 || blockCount <= PAGE_BLOCKS;
  });
}

export class DirectoryLeases {
  readonly #parts: Parts;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** After a refusal, the client's next lookup or listing tells what is wrong. */
  async grant(call: Call, path: Path, options: LeaseOptions): Promise<DirectoryLease> {
    const { state, world, loader, sessions, leasesDirectories } = this.#parts;
    if (!leasesDirectories) return REFUSED;
    const calledMs = world.clock.monotonicMs();
    const window = await this.#sync(call, path, options);
    const found = this.#listable(call, path);
    if (found === null) return REFUSED;
    const { inode, chain } = found;
    if (SkippedNames.of(inode).count > 0) return REFUSED;
    const freshMs = Math.min(LEASE_MS, loader.freshForMs(found, freshnessFor(call)));
    const windowMs = window?.remainingMs() ?? 0;
    if (freshMs <= 0 && options.purpose === "lookups") return REFUSED;
    const isWhole = (inode.isListed && inode.isInUfs) || windowMs > 0;
    if (options.purpose === "ahead" && !(isWhole && freshMs > 0)) return REFUSED;
    const tookMs = world.clock.monotonicMs() - calledMs;
    const durationMs = Math.max(0, Math.floor(freshMs + tookMs));
    const sign =
      call.needsGrants === true && inode.childCount > 0
        ? sessions.grantSigner(call.principal, chain)
        : null;
    const absenceMs = Math.floor(
      Math.min(LEASE_MS, loader.absentForMs(inode, path, freshnessFor(call))),
    );
    const emptyAt = absenceMs > 0 && inode.childCount === 0 ? options.stamp : undefined;
    sessions.watch(options.watch.sessionId, chain, options.watch.durationMs, {
      emptyAt,
      ...options,
    });
    const { entries, isTruncated, directoryId } = await this.#page(call, path, inode, options);
    if (directoryId !== inode.id) return REFUSED;
    // The watch covers these children only from now on, so they are read in this turn.
    const current = entries.flatMap((entry) => {
      const child = childNow(state.view, inode.id, entry);
      return child === null ? [] : { inode: child, path: childOf(path, entry.name) };
    });
    const shown = withinBlockLimit(current);
    if (options.purpose !== "ahead") this.#parts.shown.noteLeased(inode.id, durationMs);
    const children = leasedChildren(this.#parts, call, shown);
    const grants = sign === null ? undefined : grantsOf(children, sign);
    const recalledMax = Math.floor(inode.childCount / PAGE_CHILDREN) * CALLS_PER_PAGE;
    sessions.cover(options.watch.sessionId, inode.id, coveredOf(shown, children), recalledMax);
    const last = isTruncated ? entries.at(-1) : undefined;
    // The caller must hear of what the sync has found before it extends its lease.
    await sessions.whenVisible(path);
    return {
      children,
      grants,
      durationMs,
      absenceMs,
      aheadMs: windowMs > 0 ? Math.floor(windowMs + tookMs) : undefined,
      nodeId: nodeIdOf(inode),
      rights: [call.principal.isSuperuser, ...call.principal.groups].join(),
      isListed: inode.isListed && inode.isInUfs,
      childCount: inode.childCount,
      mountId: state.view.mounts().resolve(path).mount.mountId,
      nextAfter: (shown.length < current.length ? shown.at(-1)?.inode : last)?.name,
    };
  }

  /** Has a directory count as listed, unless its window has ended. */
  async reportListed(call: Call, path: Path): Promise<void> {
    await this.#parts.begin();
    await this.#loadFromWindow(call, path, true);
    const found = this.#listable(call, path);
    if (found === null) return;
    const freshMs = this.#parts.loader.freshForMs(found, freshnessFor(call));
    this.#parts.shown.noteLeased(found.inode.id, Math.min(LEASE_MS, freshMs));
    this.#parts.shown.noteListedToEnd(found.inode.id);
  }

  async #loadFromWindow(call: Call, path: Path, isReached: boolean) {
    const found = this.#listable(call, path);
    return found && this.#parts.loader.loadFromWindow(found, freshnessFor(call), isReached);
  }

  #listable({ principal }: Call, path: Path) {
    const walk = this.#parts.state.view.walk(path);
    const inode = targetOf(walk);
    if (inode?.kind !== "directory" || !mayTraverse(principal, walk)) return null;
    return mayAccess(principal, inode, READ | EXECUTE) ? { inode, path, chain: walk.inodes } : null;
  }

  /**
   * Precedes the watch, which the children that it loads would recall.
   * @returns the window from which they were loaded ahead
   */
  async #sync(call: Call, path: Path, { purpose, startAfter }: LeaseOptions) {
    const { begin, journal, reader, loader } = this.#parts;
    if (purpose === "listing" && startAfter === "") {
      await loader.follow((await reader.beginListing(call, path, "once")).id, freshnessFor(call));
      return null;
    }
    await begin();
    await journal.readBarrier();
    if (purpose === "ahead") return this.#loadFromWindow(call, path, false);
    const found = purpose === "listing" ? null : this.#listable(call, path);
    if (found === null) return null;
    if (purpose === "renewal") await loader.listAhead(found, freshnessFor(call), LEASE_MS);
    else await loader.listForLease(found, freshnessFor(call));
    return null;
  }

  async #page(
    call: Call,
    path: Path,
    directory: DirectoryInode,
    { purpose, startAfter }: LeaseOptions,
  ) {
    const { state, reader } = this.#parts;
    const directoryId = directory.id;
    if (purpose === "renewal") return { entries: [], isTruncated: false, directoryId };
    if (purpose === "listing") {
      const page = await reader.entriesAfter(call, path, startAfter, PAGE_CHILDREN);
      return { ...page, entries: page.entries.map(({ inode }) => inode) };
    }
    const children = state.view.children(directoryId, startAfter || null, PAGE_CHILDREN + 1);
    const entries = children.slice(0, PAGE_CHILDREN);
    return { entries, isTruncated: children.length > entries.length, directoryId };
  }
}
