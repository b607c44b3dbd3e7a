/**
 * Keeps a writer whose file was displaced from the next file at its path. Pure.
 *
 * Alluxio's clients name an open file by its path alone, and may come back on a connection that
 * tells nothing about them. So once an open file has left a path, later files there take calls only
 * from the connection that has created them, while that stands. The refused call may also be of a
 * creator with several connections: the file after a refusal takes all calls, so that its next try
 * succeeds.
 * @module
 */
import { BoundedMap } from "../../common/bounded_map.ts";
import type { InodeId } from "../../common/ids.ts";
import type { Path } from "../../common/path.ts";
import type { Call } from "../model/api.ts";

type Client = NonNullable<Call["client"]>;

/** The last file that was written at a path. */
type Opened = {
  readonly id: InodeId;
  /** The only connection that may write it; null when the path is not contested. */
  readonly owner: Client | null;
  hasRefused: boolean;
};

export class ContestedPaths {
  readonly #opened: BoundedMap<Path, Opened>;

  constructor(pathsMax: number) {
    this.#opened = new BoundedMap(pathsMax);
  }

  /** Notes an open file that may have been created under another leader. */
  noteOpen(path: Path, id: InodeId): void {
    if (this.#opened.get(path) === undefined)
      this.#opened.set(path, { id, owner: null, hasRefused: false });
  }

  noteCreated(path: Path, id: InodeId, client: Client): void {
    const last = this.#opened.get(path);
    const isRepeated = last?.id === id;
    const isContested = isRepeated ? last.owner !== null : last?.hasRefused === false;
    this.#opened.delete(path);
    this.#opened.set(path, { id, owner: isContested ? client : null, hasRefused: false });
  }

  noteCompleted(path: Path, id: InodeId): void {
    const last = this.#opened.get(path);
    if (last?.id === id && last.owner === null) this.#opened.delete(path);
  }

  /** Whether a connection may write the file at a path. Notes a refusal. */
  admits(path: Path, id: InodeId, client: Client): boolean {
    const last = this.#opened.get(path);
    if (last?.id !== id || last.owner === client || last.owner?.leftMs !== null) return true;
    last.hasRefused = true;
    return false;
  }

  clear(): void {
    this.#opened.clear();
  }
}
