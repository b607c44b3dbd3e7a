/**
 * Keeps a writer whose file was displaced from the next file at its path. Pure.
 *
 * Alluxio's clients name an open file by its path alone, and may come back on a connection that
 * tells nothing about them. So once an open file has left a path, later files there take calls only
 * from the process that has created them, while its connection stands.
 *
 * Two connections count as one process once each has completed a file of the other: one of them
 * alone may be a displaced writer. Until then the refused call may be of the creator, so the file
 * after a refusal is not contested.
 *
 * A new leader does not know the creator of a contested file. The first process that calls may go
 * on until another one calls, too. Then both are refused, since either may have got a block.
 * @module
 */
import { BoundedMap } from "../../../common/bounded_map.ts";
import type { InodeId } from "../../../common/ids.ts";
import type { Path } from "../../../common/path.ts";
import type { Call } from "../../model/api.ts";

type Client = NonNullable<Call["client"]>;

/** The last file that was written at a path. */
type Opened = {
  readonly id: InodeId;
  /** Null when it was created under another leader. */
  readonly creator: Client | null;
  readonly isContested: boolean;
  hasRefused: boolean;
  /** The first caller for a contested file without a known creator. */
  heir?: Client;
};

export class ContestedPaths {
  readonly #opened: BoundedMap<Path, Opened>;
  /** Leads from each connection to the one that stands for its process. */
  readonly #kin = new WeakMap<Client, Client>();
  /** By process: the others whose files it has completed. */
  readonly #helped = new WeakMap<Client, WeakSet<Client>>();

  constructor(pathsMax: number) {
    this.#opened = new BoundedMap(pathsMax);
  }

  /** Notes an open file that may have been created under another leader. */
  noteOpen(path: Path, id: InodeId, isContested = false): void {
    if (this.#opened.get(path) === undefined)
      this.#opened.set(path, { id, creator: null, isContested, hasRefused: false });
  }

  /** Whether a file is contested, and was created under another leader. */
  isInherited(path: Path, id: InodeId): boolean {
    const last = this.#opened.get(path);
    return last?.id === id && last.isContested && last.creator === null;
  }

  noteCreated(path: Path, id: InodeId, client: Client): void {
    const last = this.#opened.get(path);
    const isRepeated = last?.id === id;
    const isContested = isRepeated ? last.isContested : last?.hasRefused === false;
    this.#opened.delete(path);
    this.#opened.set(path, { id, creator: client, isContested, hasRefused: false });
  }

  noteCompleted(path: Path, id: InodeId, client: Client | undefined): void {
    const last = this.#opened.get(path);
    if (last?.id !== id || last.isContested) return;
    this.#opened.delete(path);
    if (client === undefined || last.creator?.leftMs !== null) return;
    const [one, other] = [this.#processOf(client), this.#processOf(last.creator)];
    if (one === other) return;
    if (this.#helped.get(other)?.has(one) === true) this.#kin.set(one, other);
    else this.#helped.set(one, (this.#helped.get(one) ?? new WeakSet()).add(other));
  }

  #processOf(client: Client): Client {
    let first = client;
    for (let next = this.#kin.get(first); next !== undefined; next = this.#kin.get(first))
      first = next;
    if (first !== client) this.#kin.set(client, first);
    return first;
  }

  /** Whether the process of a connection has created the file at a path. */
  isCreator(path: Path, id: InodeId, client: Client): boolean {
    const last = this.#opened.get(path);
    if (last?.id !== id || last.creator === null) return false;
    return this.#processOf(last.creator) === this.#processOf(client);
  }

  /** Whether the file at a path takes a call of an unknown connection. Notes a refusal. */
  admits(path: Path, id: InodeId, client: Client): boolean {
    const last = this.#opened.get(path);
    if (last?.id !== id || !last.isContested) return true;
    if (last.creator === null) {
      last.heir ??= client;
      if (!last.hasRefused && this.#processOf(last.heir) === this.#processOf(client)) return true;
    } else if (last.creator.leftMs !== null) return true;
    last.hasRefused = true;
    return false;
  }

  clear(): void {
    this.#opened.clear();
  }
}
