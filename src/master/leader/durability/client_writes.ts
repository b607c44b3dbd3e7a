/**
 * The files that each client has written and that are still to be persisted. A client is one
 * connection to this leader.
 *
 * This is soft state. A new leader does not know who wrote the files that it finds pending, and
 * counts them for every client of their owner.
 * @module
 */
import type { InodeId } from "../../../common/ids.ts";
import type { Call } from "../../model/api.ts";
import type { FileInode } from "../../model/inode.ts";
import type { LeaderParts } from "../leader_parts.ts";
import { filesOf, pendingFiles } from "./pending_persists.ts";

/** A list is pruned when it has doubled, and grown by this many. */
const SLACK = 256;

type Writes = { readonly fileIds: Set<InodeId>; prunedCount: number };

export class ClientWrites {
  readonly #parts: LeaderParts;
  readonly #byClient = new WeakMap<object, Writes>();
  /** Null until the first delete of this term needs them. */
  #inherited: Writes | null = null;
  #electedMs: number;

  constructor(parts: LeaderParts) {
    this.#parts = parts;
    this.#electedMs = parts.world.clock.wallMs();
    parts.journal.onLeadership(() => {
      this.#inherited = null;
      this.#electedMs = parts.world.clock.wallMs();
    });
  }

  add({ client }: Call, fileId: InodeId): void {
    if (client === undefined) return;
    const writes = this.#byClient.get(client) ?? { fileIds: new Set(), prunedCount: 0 };
    this.#byClient.set(client, writes);
    if (writes.fileIds.add(fileId).size > 2 * writes.prunedCount + SLACK) this.#prune(writes);
  }

  async pendingOf({ client, principal }: Call): Promise<readonly FileInode[]> {
    const inherited = this.#inherited ?? (await this.#findInherited());
    this.#inherited = inherited;
    const owned = this.#prune(inherited).filter(({ owner }) => owner === principal.user);
    const writes = client && this.#byClient.get(client);
    return writes === undefined ? owned : [...owned, ...this.#prune(writes)];
  }

  /** Later deletes do not wait for this file again. */
  forget({ client }: Call, fileId: InodeId): void {
    this.#inherited?.fileIds.delete(fileId);
    if (client !== undefined) this.#byClient.get(client)?.fileIds.delete(fileId);
  }

  async #findInherited(): Promise<Writes> {
    const fileIds = new Set<InodeId>();
    for await (const files of pendingFiles(this.#parts.state, this.#parts.pause))
      for (const { id, modifiedMs } of files) if (modifiedMs < this.#electedMs) fileIds.add(id);
    return { fileIds, prunedCount: 0 };
  }

  /** @returns the files that stay */
  #prune(writes: Writes): FileInode[] {
    const rows = Array.from(writes.fileIds, (fileId) => ({ fileId }));
    const files = filesOf(this.#parts.state.view, rows);
    writes.fileIds.clear();
    for (const { id } of files) writes.fileIds.add(id);
    writes.prunedCount = files.length;
    return files;
  }
}
