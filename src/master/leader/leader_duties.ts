/**
 * Starts and ends the leader's background work on the namespace, and initializes the namespace of a
 * new cluster.
 *
 * A new cluster is initialized by its first leader, or filled from a backup. Until then, and during
 * a restore, there is no namespace: calls are refused, the under store is not changed, and no
 * worker's blocks are deleted.
 * @module
 */

import { messageOf, RockpoolError } from "../../base/common/errors.ts";
import { ROOT_PATH } from "../../base/common/path.ts";
import { SingleFlight } from "../../base/world/concurrency.ts";
import { restoreRefusal, restoreText } from "../commands/restore.ts";
import type { MountRow } from "../model/inode.ts";
import { RULES } from "../model/rules.ts";
import type { LeaderParts } from "./leader_parts.ts";
import { storeIfUsable } from "./mounts/mounted_stores.ts";
import { SYSTEM } from "./proposer.ts";

/** Settings for the namespace of a new cluster. */
export type InitialNamespaceOptions = {
  /** The under store of the root directory, which cannot be changed later: URI or absolute path. */
  readonly rootUfsUri: string;
  /** Also changes an existing cluster. Null: as the journal has it, and at first writable. */
  readonly isRootUfsReadOnly: boolean | null;
  readonly isRootUfsShared: boolean;
  /** Owner and group of "/": the user that runs the master. */
  readonly rootOwner: string;
  readonly rootGroup: string;
  readonly rootMode: number;
  /** The first id is a random one of so many. 0: files are numbered from 1. */
  readonly firstIdChoices: number;
  /** Do not initialize the namespace: a `Restorer` fills it, and calls are refused until then. */
  readonly awaitsRestore: boolean;
};

export type LeaderDutiesParts = LeaderParts & {
  /** Runs while this master leads, and has a namespace. */
  readonly background: readonly { start(): void; stop(): void }[];
  readonly options: InitialNamespaceOptions;
};

export class LeaderDuties {
  readonly #parts: LeaderDutiesParts;
  readonly #initialization = new SingleFlight();
  readonly #rootUpdate = new SingleFlight();
  #isLeading = false;

  constructor(parts: LeaderDutiesParts) {
    this.#parts = parts;
    const { journal } = parts;
    journal.onLeadership((event) => (event.kind === "gained" ? this.#gained() : this.#lost()));
    if (journal.isServing()) this.#gained();
  }

  /** @throws RockpoolError UNAVAILABLE unless this master leads and there is a namespace */
  async begin(): Promise<void> {
    const { journal, state, options } = this.#parts;
    if (!journal.isServing())
      throw new RockpoolError("UNAVAILABLE", "This master does not lead", "Ask another master");
    const restoring = state.view.restoring();
    if (restoring !== null) throw restoreRefusal(restoring);
    if (state.view.isInitialized()) {
      if (this.#isRootOutdated()) await this.#updateRoot();
      return;
    }
    if (options.awaitsRestore)
      throw new RockpoolError(
        "UNAVAILABLE",
        "This cluster waits for its backup",
        "Try again when it is restored",
      );
    await this.#initialize();
  }

  isReady(): boolean {
    const { view } = this.#parts.state;
    return view.restoring() === null && view.isInitialized();
  }

  /** Called when all rows of a backup are restored. */
  restored(): void {
    if (!this.#isLeading) return;
    this.#endWork();
    this.#beginWork();
  }

  #gained(): void {
    if (this.#isLeading) return;
    this.#isLeading = true;
    const { state, options, onEvent } = this.#parts;
    const restoring = state.view.restoring();
    if (restoring !== null)
      onEvent({ kind: "restoreInterrupted", progress: restoreText(restoring) });
    else if (state.view.isInitialized()) this.#beginWork();
    else if (!options.awaitsRestore)
      this.#initialize().catch((error: unknown) => {
        const what = "initialize the namespace";
        onEvent({ kind: "backgroundFailed", what, message: messageOf(error) });
      });
  }

  #lost(): void {
    this.#isLeading = false;
    this.#endWork();
  }

  #beginWork(): void {
    // It is in the log before any time to live ends. After a failure, the next call repeats it.
    if (this.#isRootOutdated()) this.#updateRoot().catch(() => {});
    for (const work of this.#parts.background) work.start();
  }

  #endWork(): void {
    for (const work of this.#parts.background) work.stop();
  }

  #root(): MountRow {
    return this.#parts.state.view.mounts().resolve(ROOT_PATH).mount;
  }

  #isRootOutdated(): boolean {
    const wanted = this.#parts.options.isRootUfsReadOnly;
    return wanted !== null && wanted !== this.#root().isReadOnly;
  }

  /** Journals whether the root is read-only; concurrent calls share one attempt. */
  #updateRoot(): Promise<unknown> {
    const { proposer, onEvent } = this.#parts;
    const { isReadOnly, isShared, properties } = this.#root();
    const change = { path: ROOT_PATH, isReadOnly: !isReadOnly, isShared, properties };
    return this.#rootUpdate.run(async () => {
      await proposer.propose(SYSTEM, { kind: "updateMount", ...change });
      onEvent({ kind: "mountUpdated", path: ROOT_PATH });
    });
  }

  /** Proposes the first entries of a new cluster; concurrent calls share one attempt. */
  #initialize(): Promise<void> {
    return this.#initialization.run(() => this.#proposeInitialization());
  }

  async #proposeInitialization(): Promise<void> {
    const { proposer, options, world, openUfs, onEvent } = this.#parts;
    const { rootOwner, rootGroup, rootMode, rootUfsUri } = options;
    const words = Array.from({ length: 4 }, () =>
      world.random.uint32().toString(16).padStart(8, "0"),
    );
    // The cluster does not wait for a store that hangs.
    const begun = storeIfUsable(
      (uri) => openUfs(uri, null),
      rootUfsUri,
    )?.capabilities.root?.beginAnew();
    begun?.catch((error: unknown) => {
      const what = "make the folder of the under store";
      onEvent({ kind: "backgroundFailed", what, message: messageOf(error) });
    });
    // All masters of a new cluster run the same build, so the newest rules apply at once.
    await proposer.propose(SYSTEM, { kind: "adoptRules", rules: RULES });
    if (options.firstIdChoices > 0) {
      const nextContainerId = 1 + (world.random.uint32() % options.firstIdChoices);
      await proposer.propose(SYSTEM, { kind: "skipIds", nextContainerId });
    }
    await proposer.propose(SYSTEM, {
      kind: "initializeNamespace",
      rootOwner,
      rootGroup,
      rootMode,
      rootUfsUri,
      isRootReadOnly: options.isRootUfsReadOnly ?? false,
      isRootShared: options.isRootUfsShared,
      clusterId: words.join(""),
    });
    onEvent({ kind: "namespaceInitialized", rootUfsUri });
    if (this.#isLeading) this.#beginWork();
  }
}
