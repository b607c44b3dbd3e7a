/**
 * Notices that the journal was formatted anew, moved or removed while masters are running. Nobody
 * would ever read what they append after that.
 *
 * `init format` refuses while masters are registered in ZooKeeper. This watch ends the masters when
 * ZooKeeper did not answer then, or when the store was emptied by other means. The new journal has
 * a folder of its own, so the old masters do not touch it meanwhile.
 *
 * While the identity is missing, nothing is written. The masters go on, since the leader may have
 * the only copy of the metadata, and can still make a backup.
 * @module
 */
import { EXIT } from "../../base/common/errors.ts";
import type { Timer, World } from "../../base/world/ports.ts";
import { type LogStore, missingJournal } from "../../ufs/log_store.ts";
import type { JournalEvent } from "../journal/api/journal_protocol.ts";
import { hex64 } from "../journal/api/member_ids.ts";
import { IDENTITY_NAME, readIdentity, type SharedIdentity } from "./identity.ts";

/** Data acknowledged within this time may be lost with the old journal. */
const LOOK_EVERY_MS = 5000;

export type IdentityWatchOptions = {
  readonly store: LogStore;
  readonly groupId: bigint;
  readonly timers: World["timers"];
  readonly onEvent: (event: JournalEvent) => void;
  readonly everyMs?: number;
};

export class IdentityWatch {
  readonly #options: IdentityWatchOptions;
  #timer: Timer | null = null;
  #isEnded = false;
  #isMissing = false;

  constructor(options: IdentityWatchOptions) {
    this.#options = options;
  }

  /** @throws RockpoolError when the journal was gone at the last look */
  requirePresent(): void {
    if (this.#isMissing) throw missingJournal(this.#options.store.uri);
  }

  begin(): void {
    if (this.#isEnded) return;
    const { timers, store, everyMs = LOOK_EVERY_MS } = this.#options;
    this.#timer = timers.after(everyMs, () => {
      readIdentity(store).then(
        (found) => this.#judge(found),
        () => this.begin(), // the log and the next start report what is wrong
      );
    });
  }

  end(): void {
    this.#isEnded = true;
    this.#timer?.cancel();
  }

  /** The store, but it refuses new objects while the identity is missing. */
  guardedStore(): LogStore {
    const { store } = this.#options;
    return {
      uri: store.uri,
      create: (name, bytes) => this.#ifPresent(() => store.create(name, bytes)),
      createFromFile: (name, path) => this.#ifPresent(() => store.createFromFile(name, path)),
      read: (name) => store.read(name),
      readToFile: (name, path) => store.readToFile(name, path),
      list: (folder, after) => store.list(folder, after),
      remove: (name) => store.remove(name),
      probe: () => store.probe(),
    };
  }

  async #ifPresent<T>(create: () => Promise<T>): Promise<T> {
    const { store, groupId } = this.#options;
    if (this.#isMissing) this.#isMissing = (await readIdentity(store))?.groupId !== groupId;
    this.requirePresent();
    return create();
  }

  /** A missing identity ends nobody, because a format removes it first. */
  #judge(found: SharedIdentity | null): void {
    const { groupId, store, onEvent } = this.#options;
    this.#isMissing = found === null;
    if (found === null || found.groupId === groupId) this.begin();
    else if (!this.#isEnded)
      onEvent({
        kind: "fatal",
        exitCode: EXIT.notFormatted,
        message: `The journal ${store.uri} was formatted anew while this master ran: ${IDENTITY_NAME} names the group ${hex64(found.groupId)}, and this master's is ${hex64(groupId)}`,
        remedy:
          "Start this master again: it takes part in the new one. What was written since is not in it; for what was before, restore a backup",
      });
  }
}
