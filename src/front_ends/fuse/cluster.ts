/**
 * The mount's connection to the cluster: a client for each identity, and one session.
 *
 * The changes of a user who holds locks are fenced by the session of those locks. If that expires,
 * the mount opens another one, but this user's changes fail until the lost locks are released.
 * @module
 */

import { isRockpoolError } from "../../base/common/errors.ts";
import type { FileSystem } from "../../client/file_system.ts";
import { CurrentSession } from "../../client/session/current_session.ts";
import type { Guard } from "../../client/session/guard.ts";
import type { Session, SessionOptions } from "../../client/session/session.ts";
import type { HeldClient, UserClients } from "../../client/user_clients.ts";
import type { Identity } from "./host/identities.ts";
import { ONLY, type Recorder, singleRow } from "./recovery/rows.ts";

export type LockHolder = { readonly identity: Identity; readonly session: Session };

export class Cluster {
  /** The user that runs the mount. */
  readonly own: Identity;
  /** Oldest first. */
  readonly lockHolders = new Set<LockHolder>();
  readonly #clients: UserClients;
  readonly #options: SessionOptions;
  readonly #session: CurrentSession;

  constructor(clients: UserClients, ownUser: string, options: SessionOptions, recorder: Recorder) {
    this.own = { uid: -1, user: ownUser, groups: [], key: ownUser };
    this.#clients = clients;
    this.#options = options;
    this.#session = new CurrentSession(
      // The client is held for as long as the mount runs.
      async () => (await this.hold(this.own)).files.sessions.open(options),
      () => recorder.touch("session", ONLY),
    );
    recorder.register(
      "session",
      singleRow(() => this.#session.last?.id),
    );
  }

  session(): Session | Promise<Session> {
    return this.#session.get();
  }

  /** Continues the session of the previous process. @returns a way to find that, or an older one */
  async resume(sessionId: bigint): Promise<(id: bigint) => Session> {
    const { sessions } = (await this.hold(this.own)).files;
    const current = sessions.resume(sessionId, this.#options);
    this.#session.last = current;
    return (id) => (id === sessionId ? current : sessions.resume(id));
  }

  /** The session that must live for a change by this user; undefined without locks. */
  fenceOf({ uid }: Identity): bigint | undefined {
    for (const { identity, session } of this.lockHolders)
      if (identity.uid === uid) return session.id;
    return undefined;
  }

  hold({ user, groups }: Identity): Promise<HeldClient> {
    return this.#clients.hold(user, groups);
  }

  as<T>(
    identity: Identity,
    call: (files: FileSystem) => Promise<T>,
    given: Guard = {},
  ): Promise<T> {
    const { sessionId = this.fenceOf(identity), nodes = [], operationId } = given;
    const isPlain = sessionId === undefined && nodes.length === 0 && operationId === undefined;
    const guarded = (files: FileSystem) => call(files.guarded({ sessionId, nodes, operationId }));
    return this.#clients.use(identity.user, isPlain ? call : guarded, identity.groups);
  }

  /** Permissions were checked at the open. If its user has lost them, the mount's own acts. */
  async asOpener<T>(opener: Identity, call: (identity: Identity) => Promise<T>): Promise<T> {
    try {
      return await call(opener);
    } catch (error) {
      if (!isRockpoolError(error, "PERMISSION_DENIED") || opener.user === this.own.user)
        throw error;
      return call(this.own);
    }
  }

  async close(): Promise<void> {
    await this.#session.last?.close();
  }
}
