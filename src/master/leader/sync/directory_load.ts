/**
 * One attempt to list a directory in its under store. Each piece is journaled while the store
 * fetches the next one. Known children that the store has not shown are removed at the end.
 * A piece with a known digest is not compared, which costs several times as much as fetching it.
 * @module
 */
import { createHash } from "node:crypto";
import {
  type TakePiece,
  TEMPORARY_PREFIX,
  type UfsStatus,
} from "../../../ufs/under_file_system.ts";
import { SkippedNames } from "../../model/skipped_names.ts";
import { SYSTEM } from "../proposer.ts";
import type { Finding } from "./difference.ts";
import { type ListingProgress, limitOf } from "./listing_progress.ts";
import { absent, type Observed, OUTDATED, type Reconciler } from "./reconciler.ts";
import type { PageDigest } from "./store_knowledge.ts";
import type { SyncParts } from "./sync_parts.ts";
import type { Prefetched } from "./tree_walks.ts";
import { FACTS_MAX, LINE_MAX, reachable } from "./ufs_facts.ts";

/** Parsing fewer children costs less than a request. */
const VALIDATED_CHILDREN_MIN = 100;
/** Some stores ignore where a page is to begin, or put a request's id into it. */
const FAILED_VALIDATIONS_MAX = 3;

/** All children of a directory, read before they are compared. */
export type Children = Pick<Prefetched, "children" | "begunMs">;

/** For a piece without a digest from its driver. Covers all that a sync compares. */
function digestOf(piece: readonly UfsStatus[], rules: number): string {
  const lines = piece.map(
    ({ name, mode, isDirectory, lengthBytes, lastModifiedMs, fingerprint, ctimeUs }) =>
      isDirectory
        ? `${name}/${mode}`
        : `${name}/${mode}/${lengthBytes}/${lastModifiedMs}/${fingerprint}/${ctimeUs}`,
  );
  return createHash("sha256")
    .update(`${rules}\0${lines.join("\0")}`)
    .digest("base64");
}

export class DirectoryLoad {
  readonly #parts: SyncParts;
  readonly #reconciler: Reconciler;
  readonly #observed: Observed;
  readonly #progress: ListingProgress;
  readonly #isFirst: boolean;
  readonly #skipped = new SkippedNames();
  /** Known children that the store has not shown yet, in order. */
  #unseen = new Set<string>();
  /** The same for the names of earlier lookups, whose answers must not outlive this one. */
  readonly #contested: Set<string>;
  readonly #findings: Finding[] = [];
  #applied = Promise.resolve();
  #shownCount = 0;
  #hasSkipped = false;
  readonly #digests: PageDigest[] = [];
  /** The digests that the directory agreed with at the start, until a piece differs. */
  #expected: readonly PageDigest[] | undefined;
  /** The names of the pieces until then; joined, since each would keep the whole answer. */
  readonly #matched: string[] = [];
  /** The store has promised that no name before this one is left. */
  #limit = "";

  constructor(parts: SyncParts, reconciler: Reconciler, observed: Observed, to: ListingProgress) {
    const inode = parts.state.view.existing(observed.id);
    this.#parts = parts;
    this.#reconciler = reconciler;
    this.#observed = observed;
    this.#progress = to;
    this.#isFirst = inode.kind === "directory" && !inode.isListed;
    this.#contested = new Set(reconciler.observations.lookupsBeside(observed.observation));
    if (!this.#isFirst) this.#expected = reconciler.known.of(observed.id).digests;
  }

  /**
   * @param isAhead whether nobody has asked for the listing yet, so that it does not count
   * @returns whether the store has the directory
   */
  async run(prefetch: () => Promise<Children | null>, isAhead = false): Promise<boolean> {
    const { id, directory } = this.#observed;
    const { known } = this.#reconciler;
    await this.#reconciler.restrictMountPoint(this.#observed);
    if (this.#expected === undefined) await this.#beginComparing();
    const window = await prefetch();
    const isValidated = window === null && (await this.#revalidate());
    const exists = isValidated || (await this.#read(window).finally(() => this.#applied));
    if (this.#shownCount > 0 && !exists) throw OUTDATED; // it has vanished half way
    if (isValidated || (exists && this.#digests.length === this.#expected?.length)) {
      if (!isValidated && known.of(id).digests === this.#expected)
        known.note(id, { digests: this.#digests, isChanging: false });
      // Also without findings, since it outdates older flat listings.
      await this.#reconciler.apply(this.#observed, this.#lastFindings());
      return true;
    }
    if (this.#expected !== undefined) await this.#beginComparing();
    if (this.#unseen.size > 0) await (exists ? directory.requireDisk() : directory.requireRoot());
    else if (this.#isFirst) await (exists ? directory.requireDisk() : directory.requireStore());
    await this.#journalSkipped();
    // A missing folder may still appear, so it does not count as listed.
    const isListed = exists && !isAhead;
    await this.#reconciler.apply(this.#observed, this.#lastFindings(), isListed);
    if (isListed && this.agreesWithListing()) this.#keepDigests();
    return exists;
  }

  /** Earlier digests that no change has dropped have differed without a cause. */
  #keepDigests(): void {
    const { digests, failedCount } = this.#reconciler.known.of(this.#observed.id);
    this.#reconciler.known.note(this.#observed.id, {
      digests: this.#digests,
      isChanging: !this.#isFirst,
      failedCount: digests === undefined ? 0 : failedCount + 1,
    });
  }

  /**
   * Has the driver compare the digests. If one differs, the directory is requested twice.
   * @returns whether the store shows the expected pieces. Contested names need their rows.
   */
  async #revalidate(): Promise<boolean> {
    const { id, directory } = this.#observed;
    const { digests, isChanging, failedCount } = this.#reconciler.known.of(id);
    if (digests !== this.#expected || !digests?.every((page) => "after" in page)) return false;
    const inode = this.#parts.state.view.inode(id);
    if (inode?.kind !== "directory" || inode.childCount < VALIDATED_CHILDREN_MIN) return false;
    if (isChanging || this.#contested.size > 0) return false;
    if (failedCount >= FAILED_VALIDATIONS_MAX) return false;
    const isSame = await directory.store.isListedAs(directory.within, digests);
    this.#reconciler.known.note(id, { failedCount: isSame ? 0 : failedCount + 1 });
    return isSame;
  }

  #lastFindings(): Finding[] {
    const missing = new Set([...this.#unseen, ...this.#contested]);
    return [...this.#findings, ...Array.from(missing, absent)];
  }

  /** From now on, pieces are compared with the inodes. */
  async #beginComparing(): Promise<void> {
    this.#expected = undefined;
    this.#unseen = await this.#reconciler.settledNames(this.#observed);
    for (const names of this.#matched.splice(0))
      for (const name of names.split("/")) this.#unseen.delete(name);
  }

  /** Whether the directory has exactly the children that the listing has shown. */
  agreesWithListing(): boolean {
    const { id, observation } = this.#observed;
    const inode = this.#parts.state.view.inode(id);
    const { isVoid, isContradicted, changed } = observation;
    const isWhole = !isVoid && !isContradicted && changed.size === 0 && !this.#hasSkipped;
    return isWhole && inode?.kind === "directory" && inode.childCount === this.#shownCount;
  }

  async #read(window: Children | null): Promise<boolean> {
    const { directory, observation } = this.#observed;
    const expected = this.#expected?.map(({ digest }) => digest).join();
    if (window !== null && expected !== undefined && this.#digestOf(window.children) !== expected)
      await this.#beginComparing();
    // Some servers omit keys from flat listings, so these remove nothing.
    const shown = new Set(window?.children.map(({ name }) => name));
    if (window === null || ![...this.#unseen].every((name) => shown.has(name)))
      return directory.store.listInPieces(directory.within, this.#take);
    observation.begunMs = Math.min(observation.begunMs, window.begunMs);
    await this.#take(window.children);
    return true;
  }

  readonly #take: TakePiece = async (piece, before, validator) => {
    const { store, within } = this.#observed.directory;
    if (this.#observed.observation.isVoid) throw OUTDATED;
    this.#shownCount += piece.length;
    const { failedCount } = this.#reconciler.known.of(this.#observed.id);
    const ofDriver = failedCount < FAILED_VALIDATIONS_MAX ? validator : undefined;
    if (this.#matches(piece, ofDriver ?? { digest: this.#digestOf(piece) })) return;
    if (this.#expected !== undefined) await this.#beginComparing();
    for (const child of await reachable(store, within, piece, this.#skip)) this.#add(child);
    if (before !== undefined && this.#isFirst) this.#advance(before);
    else if (this.#findings.length < FACTS_MAX) return;
    const limit = this.#limit;
    await this.#applied;
    const applying = this.#reconciler.apply(this.#observed, this.#findings.splice(0));
    this.#applied = applying.then(() => this.#progress.reach(limit));
    this.#applied.catch(() => {}); // reported at the next await
  };

  /** A new feature level may compare more. */
  #digestOf(piece: readonly UfsStatus[]): string {
    return digestOf(piece, this.#parts.state.view.rules());
  }

  /** Notes a piece. @returns whether the namespace is known to agree with it */
  #matches(piece: readonly UfsStatus[], page: PageDigest): boolean {
    const position = this.#digests.push(page) - 1;
    if (page.digest !== this.#expected?.[position]?.digest) return false;
    this.#matched.push(piece.map(({ name }) => name).join("/"));
    for (const child of piece) if (this.#contested.has(child.name)) this.#add(child);
    return true;
  }

  #add(child: UfsStatus): void {
    const { name } = child;
    const fact = this.#observed.directory.factOf(child);
    if (fact === null) return void this.#skip(name);
    if (name < this.#limit) this.#progress.noteDisorder();
    const isKnown = this.#unseen.delete(name);
    const isContested = this.#contested.delete(name);
    this.#findings.push({ name, fact, onlyAdds: !isKnown && !isContested });
  }

  /** Readers wait at the first unseen child, since it may be removed at the end. */
  #advance(before: string): void {
    const [unseen = before] = this.#unseen;
    this.#limit = [limitOf(before), limitOf(unseen)].sort()[0] ?? "";
    for (const name of this.#contested)
      if (name < this.#limit && this.#contested.delete(name)) this.#findings.push(absent(name));
  }

  readonly #skip = (name: string): void => {
    const { ufsPath } = this.#observed.directory;
    this.#hasSkipped = true;
    if (!name.startsWith(TEMPORARY_PREFIX)) this.#skipped.add(name);
    if (this.#isFirst)
      this.#parts.onEvent({ kind: "ufsNameSkipped", ufsPath, name: name.slice(0, LINE_MAX) });
  };

  /** Precedes the last entry, so that no reader takes the directory for complete. */
  async #journalSkipped(): Promise<void> {
    const { state, proposer } = this.#parts;
    const inode = state.view.chainOf(this.#observed.id)?.at(-1);
    if (inode?.kind !== "directory" || this.#observed.observation.isVoid) throw OUTDATED;
    const command = this.#skipped.commandFor(inode);
    if (command !== null) await proposer.propose(SYSTEM, command);
  }
}
