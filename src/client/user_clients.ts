/**
 * Clients of the cluster, one for each user that a gateway acts for.
 * @module
 */
import { RockpoolError } from "../base/common/errors.ts";
import type { FileSystem } from "./file_system.ts";

/** Users with requests at the same time; each has connections of its own. */
const CLIENTS_MAX = 256;

/** Groups of the calling process; see `ConnectOptions.groups`. */
type Groups = readonly string[];
type Connect = (user: string, groups: Groups) => Promise<FileSystem>;
type Entry = { readonly client: Promise<FileSystem>; uses: number };

/** A client that stays open until it is released. */
export type HeldClient = { readonly files: FileSystem; readonly release: () => void };

export class UserClients {
  readonly #connect: Connect;
  /** The most recently used is last. */
  readonly #entries = new Map<string, Entry>();

  constructor(connect: Connect) {
    this.#connect = connect;
  }

  /** @throws RockpoolError RESOURCE_EXHAUSTED when too many users have requests */
  async hold(user: string, groups: Groups = []): Promise<HeldClient> {
    const key = [user, ...groups].join("\0");
    const entry = this.#entries.get(key) ?? { client: this.#connect(user, groups), uses: 0 };
    if (!this.#entries.delete(key) && this.#entries.size >= CLIENTS_MAX) this.#dropIdle();
    this.#entries.set(key, entry);
    entry.uses += 1;
    const release = () => {
      entry.uses -= 1;
    };
    try {
      return { files: await entry.client, release };
    } catch (error) {
      // The next request tries again.
      if (this.#entries.get(key) === entry) this.#entries.delete(key);
      throw error;
    }
  }

  /** Runs work with the client of a user, which stays open until the work has ended. */
  async use<T>(
    user: string,
    work: (files: FileSystem) => Promise<T>,
    groups: Groups = [],
  ): Promise<T> {
    const { files, release } = await this.hold(user, groups);
    try {
      return await work(files);
    } finally {
      release();
    }
  }

  #dropIdle(): void {
    const [key, entry] = [...this.#entries].find(([, { uses }]) => uses === 0) ?? [];
    if (key === undefined || entry === undefined)
      throw new RockpoolError(
        "RESOURCE_EXHAUSTED",
        `More than ${CLIENTS_MAX} users have requests at once`,
        "Try again later",
      );
    this.#entries.delete(key);
    void entry.client.then((client) => client.close());
  }

  async close(): Promise<void> {
    const clients = [...this.#entries.values()].map(({ client }) => client);
    this.#entries.clear();
    await Promise.all(clients.map(async (client) => (await client).close()));
  }
}
