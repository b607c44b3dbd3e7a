/**
 * ZooKeeper's operations in one session. Paths are below the chroot of the connect string.
 *
 * Every operation may fail with a `ZooKeeperError`. Its `code` is ZooKeeper's name of the error.
 * After CONNECTIONLOSS it is unknown whether the operation was carried out, so check before you
 * repeat it.
 * This client exists because the available packages either do not notice a stopped server or have
 * no Linux binary (docs/internals/decisions.md).
 * @module
 */
import type { World } from "../../base/world/ports.ts";
import { parseConnectString, requirePath } from "./connect_string.ts";
import type { JuteReader, JuteWriter } from "./jute.ts";
import {
  type CreateMode,
  isZooKeeperError,
  OP,
  readMulti,
  readStat,
  type Stat,
  type Step,
  type StepResult,
  writeCreate,
  writeMulti,
} from "./protocol.ts";
import { type Credentials, Session, type SessionState } from "./session.ts";
import type { Watcher, WatchList } from "./watches.ts";

export type ZooKeeperOptions = {
  /** "host1:2181,host2:2181/chroot" */
  readonly connect: string;
  readonly sessionTimeoutMs: number;
  readonly world: World;
  /** Credentials of the digest scheme, each as "user:password". */
  readonly digests?: readonly string[];
  /** @param reason the server's address when connected, else the cause of the state */
  readonly onState?: (state: SessionState, reason: string) => void;
};

export type Data = { readonly data: Uint8Array; readonly stat: Stat };
export type Children = { readonly names: readonly string[]; readonly stat: Stat };

export const ANY_VERSION = -1;
/** ZooKeeper's number of the error. */
const NO_NODE = -101;

/** A question about a node, and the watch lists that it uses for existing and for missing nodes. */
type Question = {
  readonly type: number;
  readonly what: string;
  readonly list: WatchList;
  readonly ifAbsent?: WatchList;
};

export class ZooKeeper {
  readonly #session: Session;
  readonly #chroot: string;

  /**
   * Starts to connect. Operations wait for the connection. @throws RockpoolError INVALID_ARGUMENT
   * for an invalid connect string
   */
  constructor({ connect, sessionTimeoutMs, world, digests = [], onState }: ZooKeeperOptions) {
    const { servers, chroot } = parseConnectString(connect);
    this.#chroot = chroot;
    this.#session = new Session({
      servers,
      timeoutMs: sessionTimeoutMs,
      world,
      credentials: digests.map((id): Credentials => ({ scheme: "digest", id })),
      onState: onState ?? (() => {}),
      local: (path) => this.#local(path),
      full: (path) => this.#full(path),
    });
    this.#session.start();
  }

  get state(): SessionState {
    return this.#session.state;
  }

  get sessionId(): bigint {
    return this.#session.id;
  }

  /** The timeout that the servers granted. */
  get sessionTimeoutMs(): number {
    return this.#session.timeoutMs;
  }

  /** @returns the path, including the number of a sequential node */
  async create(path: string, data: Uint8Array, mode: CreateMode = {}): Promise<string> {
    requirePath(mode.isSequential === true ? `${path}0` : path);
    const reader = await this.#ask(OP.create, `create ${path}`, (writer) =>
      writeCreate(writer, this.#full(path), data, mode),
    );
    return this.#local(reader.text());
  }

  /** As create, but also returns the new node's metadata. */
  async create2(
    path: string,
    data: Uint8Array,
    mode: CreateMode = {},
  ): Promise<{ readonly path: string; readonly stat: Stat }> {
    requirePath(mode.isSequential === true ? `${path}0` : path);
    const reader = await this.#ask(OP.create2, `create ${path}`, (writer) =>
      writeCreate(writer, this.#full(path), data, mode),
    );
    return { path: this.#local(reader.text()), stat: readStat(reader) };
  }

  /** Creates the node and its missing parents, also those of the chroot, empty and persistent. */
  async ensurePath(path: string): Promise<void> {
    requirePath(path);
    await this.#ensureFull(this.#full(path));
  }

  async #ensureFull(full: string): Promise<void> {
    if (full === "/") return;
    const exists = this.#ask(OP.exists, `exists ${full}`, (writer) => {
      writer.text(full);
      writer.bool(false);
    });
    try {
      await exists;
      return;
    } catch (error) {
      // Newer servers refuse this question about a node that this client may not read.
      if (isZooKeeperError(error, "NOAUTH")) return;
      if (!isZooKeeperError(error, "NONODE")) throw error;
    }
    await this.#ensureFull(full.slice(0, full.lastIndexOf("/")) || "/");
    try {
      await this.#ask(OP.create, `create ${full}`, (writer) =>
        writeCreate(writer, full, new Uint8Array(), {}),
      );
    } catch (error) {
      if (!isZooKeeperError(error, "NODEEXISTS")) throw error;
    }
  }

  async delete(path: string, version = ANY_VERSION): Promise<void> {
    requirePath(path);
    await this.#ask(OP.delete, `delete ${path}`, (writer) => {
      writer.text(this.#full(path));
      writer.int(version);
    });
  }

  /**
   * @param watcher called when the node is created, changed or deleted @returns null when it does
   * not exist
   */
  async exists(path: string, watcher?: Watcher): Promise<Stat | null> {
    requirePath(path);
    try {
      const asked = { type: OP.exists, what: "exists", list: "data", ifAbsent: "exists" } as const;
      return readStat(await this.#askAbout(asked, path, watcher));
    } catch (error) {
      if (!isZooKeeperError(error, "NONODE")) throw error;
      return null;
    }
  }

  /** @param watcher called when the data changes or the node is deleted */
  async getData(path: string, watcher?: Watcher): Promise<Data> {
    requirePath(path);
    const asked = { type: OP.getData, what: "getData", list: "data" } as const;
    const reader = await this.#askAbout(asked, path, watcher);
    return { data: reader.buffer(), stat: readStat(reader) };
  }

  /** @param version the expected current version; -1 for any @throws BADVERSION */
  async setData(path: string, data: Uint8Array, version = ANY_VERSION): Promise<Stat> {
    requirePath(path);
    const reader = await this.#ask(OP.setData, `setData ${path}`, (writer) => {
      writer.text(this.#full(path));
      writer.buffer(data);
      writer.int(version);
    });
    return readStat(reader);
  }

  /**
   * The names have no order. @param watcher called when a child appears or disappears, or the node
   * is deleted
   */
  async getChildren(path: string, watcher?: Watcher): Promise<Children> {
    requirePath(path);
    const asked = { type: OP.getChildren2, what: "getChildren", list: "children" } as const;
    const reader = await this.#askAbout(asked, path, watcher);
    return { names: reader.texts(), stat: readStat(reader) };
  }

  /**
   * Carries out all steps in one transaction, or none. @throws ZooKeeperError of the first step
   * that failed
   */
  async multi(steps: readonly Step[]): Promise<readonly StepResult[]> {
    for (const step of steps)
      requirePath(
        step.kind === "create" && step.isSequential === true ? `${step.path}0` : step.path,
      );
    const reader = await this.#ask(OP.multi, `multi of ${steps.length}`, (writer) =>
      writeMulti(writer, steps, (path) => this.#full(path)),
    );
    return readMulti(reader, steps, (path) => this.#local(path));
  }

  /**
   * Waits until the connected server knows all earlier changes, so that later reads are not older.
   */
  async sync(path: string): Promise<void> {
    requirePath(path);
    await this.#ask(OP.sync, `sync ${path}`, (writer) => writer.text(this.#full(path)));
  }

  /** Ends the session. Its ephemeral nodes are removed at once if a server can be reached. */
  close(): Promise<void> {
    return this.#session.close();
  }

  /**
   * Registers the watcher before any packet after the answer is handled, because that may already
   * report the change.
   */
  #askAbout(
    { type, what, list, ifAbsent }: Question,
    path: string,
    watcher?: Watcher,
  ): Promise<JuteReader> {
    const leave = (error: number) => {
      const kind = error === 0 ? list : error === NO_NODE ? ifAbsent : undefined;
      if (watcher !== undefined && kind !== undefined)
        this.#session.watches.add(kind, path, watcher);
    };
    const write = (writer: JuteWriter) => {
      writer.text(this.#full(path));
      writer.bool(watcher !== undefined);
    };
    return this.#ask(type, `${what} ${path}`, write, leave);
  }

  #ask(...request: Parameters<Session["request"]>): Promise<JuteReader> {
    return this.#session.request(...request);
  }

  #full(path: string): string {
    if (this.#chroot === "") return path;
    return path === "/" ? this.#chroot : `${this.#chroot}${path}`;
  }

  #local(path: string): string {
    if (this.#chroot === "" || !path.startsWith(this.#chroot)) return path;
    return path.length === this.#chroot.length ? "/" : path.slice(this.#chroot.length);
  }
}
