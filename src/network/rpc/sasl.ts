/**
 * Authentication: Alluxio's SASL stream, and the users behind each `channel-id`.
 *
 * SIMPLE and CUSTOM: a client opens `authenticate` and sends one message with a UUID and `authzid
 * NUL authcid NUL password`: any password for SIMPLE, a token or a real one for CUSTOM. It gets
 * SUCCESS without a `message` field, and keeps the stream open. Calls with that UUID as
 * `channel-id` act for authzid (or for authcid, when authzid is empty). Many logins share one
 * connection. When the stream ends, for any reason, the login ends.
 *
 * Rockpool's clients name their former login, which is then refused: a try that a stalled
 * connection delivers after its repeat would undo the changes made since.
 *
 * NOSASL: there is no service and no check. Every caller is treated as one configured user.
 * @module
 */

import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import { VERSION } from "../../base/common/version.ts";
import { loginTokenHash } from "../../base/world/login_token.ts";
import { deferred, onAbort } from "../../base/world/waiting.ts";
import {
  ChannelAuthenticationScheme,
  SaslAuthenticationService,
  type SaslMessage,
  SaslMessageType,
} from "../proto/gen/sasl_server.ts";
import type { Authenticator } from "./call_runner.ts";
import {
  bidi,
  type CallContext,
  type Caller,
  type Outbound,
  type ServiceTable,
  VIA,
} from "./service.ts";

/**
 * Whether a connection user may act for another user: `alluxio.master.security.impersonation.*`.
 */
export type ImpersonationRule = {
  /** "*" allows everyone. */
  readonly users: readonly string[];
  readonly groups: readonly string[];
};

/**
 * Checks the password of a user, at the login and from time to time while that lasts.
 * @throws RockpoolError when it cannot be checked now
 */
export type PasswordCheck = (user: string, password: string) => boolean | Promise<boolean>;

export type SaslOptions = {
  /** Rules by connection user. */
  readonly impersonation: ReadonlyMap<string, ImpersonationRule>;
  readonly groupsOf: (user: string) => Promise<readonly string[]>;
  /** Left out: users are believed, as those with a certificate of the cluster always are. */
  readonly isRight?: PasswordCheck | undefined;
  /** What proves a user, for messages; default: a token. */
  readonly proofName?: string | undefined;
  /**
   * A login that is unused for this long is ended: `alluxio.security.stale.channel.purge.interval`.
   */
  readonly staleMs: number;
  /** Time limit for the login on a new stream; default: 30 s, as long as Alluxio's client waits. */
  readonly handshakeMs?: number;
  readonly nowMs: () => number;
};

const HANDSHAKE_MS = 30_000;
const VIA_NAME = new RegExp(`^${VIA}([a-z0-9-]{1,16})$`);
/** How long a login may be used after its password became invalid. */
const PROOF_MS = 1000;
/**
 * No call waits for a check by another server, so the tokens of unused logins are checked, too.
 * Passwords are not: after a change, the failed binds of all servers would lock an LDAP account.
 */
const IDLE_PROOF_MS = 4000;
const ID_CHARS_MAX = 128;
const NAME_CHARS_MAX = 256;
/** Each journal entry carries its caller's groups. */
const GROUPS_CHARS_MAX = 32_768;

type Login = {
  readonly caller: Caller;
  usedMs: number;
  readonly end: AbortController;
  /** Null for a caller who needed no password. */
  readonly proof: Proof | null;
};

type Proof = { readonly user: string; readonly password: string; checkedMs: number };

/**
 * A connection, which many logins share. Alluxio's client ends a login after two minutes without
 * use, but keeps the connection as long as its process lives.
 */
type Connection = {
  readonly presence: { leftMs: number | null };
  logins: number;
  /** True when the server ended the last login. That tells nothing about the client. */
  isEndedByUs: boolean;
};

/** Parses `authzid NUL authcid NUL password`. @throws RockpoolError UNAUTHENTICATED */
export function parsePlain(bytes: Uint8Array): Caller {
  const parts = Buffer.from(bytes).toString("utf8").split("\0");
  const [authorized, connection, password] = parts;
  if (parts.length !== 3 || !connection || !password)
    throw unauthenticated("A login needs the form authzid NUL authcid NUL password");
  if (connection.length > NAME_CHARS_MAX || (authorized ?? "").length > NAME_CHARS_MAX)
    throw unauthenticated("A user name of a login is too long");
  return { user: authorized || connection, connectionUser: connection };
}

function namesIn({ channelRef = "", instanceId }: SaslMessage): Pick<Caller, "via" | "instanceId"> {
  const [, via] = VIA_NAME.exec(channelRef) ?? [];
  return {
    ...(via && { via }),
    ...(instanceId && { instanceId: instanceId.slice(0, ID_CHARS_MAX) }),
  };
}

function unauthenticated(message: string, remedy = ""): RockpoolError {
  return new RockpoolError("UNAUTHENTICATED", message, remedy);
}

function notProved(user: string, proofName = "token"): RockpoolError {
  return unauthenticated(
    `User "${user}" has no valid ${proofName}`,
    "Log in with `rockpool login`; an administrator makes tokens with `rockpool token add USER`",
  );
}

/** The logins of one server. */
export class SaslAuthentication implements Authenticator {
  readonly #options: SaslOptions;
  readonly #logins = new Map<string, Login>();
  /** By the peer's address and port. */
  readonly #connections = new Map<string, Connection>();
  #sweptMs: number;

  constructor(options: SaslOptions) {
    this.#options = options;
    this.#sweptMs = options.nowMs();
  }

  get loginCount(): number {
    return this.#logins.size;
  }

  /** Ends all logins. Their clients log in again. */
  endLogins(): void {
    for (const { end } of this.#logins.values()) end.abort();
  }

  /** The authentication service, to be added to the server whose calls it authenticates. */
  table(): ServiceTable {
    return {
      name: SaslAuthenticationService.name,
      isAuthenticated: false,
      methods: [
        bidi(SaslAuthenticationService.methods.authenticate, (requests, out, context) =>
          this.#authenticate(requests, out, context),
        ),
      ],
    };
  }

  callerOf(channelId: string | undefined): Caller {
    if (channelId === undefined)
      throw unauthenticated(
        "Channel is not authenticated: the call has no channel-id",
        "Set alluxio.security.authentication.type to SIMPLE on the client",
      );
    const login = this.#logins.get(channelId);
    if (login === undefined)
      throw unauthenticated(`Channel: ${channelId} needs to be authenticated`);
    login.usedMs = this.#options.nowMs();
    this.#proveAgain(login, login.usedMs);
    if (login.end.signal.aborted)
      throw notProved(login.caller.connectionUser, this.#options.proofName);
    return login.caller;
  }

  /** Ends a login whose password is not valid any more. */
  #proveAgain({ proof, end }: Login, nowMs = this.#options.nowMs()): void {
    if (proof === null || nowMs - proof.checkedMs < PROOF_MS) return;
    proof.checkedMs = nowMs;
    const settle = (isRight: boolean) => {
      if (!isRight) end.abort();
    };
    try {
      const answer = this.#options.isRight?.(proof.user, proof.password) ?? true;
      if (typeof answer === "boolean") settle(answer);
      // While it cannot be checked, the login goes on.
      else answer.then(settle, () => {});
    } catch (error) {
      if (!isRockpoolError(error)) throw error;
    }
  }

  async #authenticate(
    requests: AsyncIterable<SaslMessage>,
    out: Outbound<SaslMessage>,
    { peer, isMember }: Pick<CallContext, "peer" | "isMember">,
  ): Promise<void> {
    let channelId: string | null = null;
    const end = new AbortController();
    const connection = this.#enter(peer);
    const { presence } = connection;
    let login: Login | null = null;
    let checks: NodeJS.Timeout | undefined;
    const timeout = setTimeout(() => end.abort(), this.#options.handshakeMs ?? HANDSHAKE_MS);
    try {
      for await (const message of endedBy(requests, end.signal)) {
        if (channelId !== null) throw unauthenticated(`Channel: ${channelId} is logged in already`);
        const id = loginId(message, this.#options.isRight !== undefined);
        const proof = isMember ? null : await this.#verify(message);
        const named = namesIn(message);
        const admitted = await this.#admit(message);
        const groups = this.#trustedGroups(message, proof);
        const caller = { ...admitted, ...named, ...(groups.length > 0 && { groups }), presence };
        login = { caller, usedMs: this.#options.nowMs(), end, proof };
        clearTimeout(timeout);
        if (proof !== null && loginTokenHash(proof.password) !== null)
          checks = setInterval(this.#proveAgain.bind(this, login), IDLE_PROOF_MS).unref();
        channelId = id;
        // Its stream stays, so that the end of its connection is noticed.
        this.#logins.delete(message.formerClientId ?? "");
        // Stored before the client gets the answer, because its next call may follow at once.
        this.#logins.get(id)?.end.abort();
        this.#logins.set(id, login);
        this.#sweep();
        out.send({ messageType: SaslMessageType.SUCCESS, version: VERSION });
      }
    } finally {
      clearTimeout(timeout);
      clearInterval(checks);
      connection.isEndedByUs = end.signal.aborted;
      this.#leave(peer, connection);
      if (channelId !== null && this.#logins.get(channelId) === login)
        this.#logins.delete(channelId);
    }
  }

  #enter(peer: string): Connection {
    const known = this.#connections.get(peer);
    const connection = known ?? { presence: { leftMs: null }, logins: 0, isEndedByUs: false };
    if (known === undefined) this.#connections.set(peer, connection);
    connection.logins += 1;
    return connection;
  }

  #leave(peer: string, connection: Connection): void {
    connection.logins -= 1;
    if (connection.logins > 0) return;
    this.#connections.delete(peer);
    if (!connection.isEndedByUs) connection.presence.leftMs = this.#options.nowMs();
  }

  /** @throws RockpoolError UNAUTHENTICATED when the password is not that of the user who logs in */
  async #verify({ message = new Uint8Array(0) }: SaslMessage): Promise<Proof | null> {
    const { isRight, proofName, nowMs } = this.#options;
    if (isRight === undefined) return null;
    const { connectionUser: user } = parsePlain(message);
    const [, , password = ""] = Buffer.from(message).toString("utf8").split("\0");
    const checkedMs = nowMs();
    if (await isRight(user, password)) return { user, password, checkedMs };
    throw notProved(user, proofName);
  }

  async #admit(message: SaslMessage): Promise<Caller> {
    const caller = parsePlain(message.message ?? new Uint8Array(0));
    if (caller.user === caller.connectionUser) return caller;
    const rule = this.#options.impersonation.get(caller.connectionUser);
    if (rule !== undefined && (await this.#isAllowed(rule, caller.user))) return caller;
    throw unauthenticated(
      `User "${caller.connectionUser}" may not impersonate user "${caller.user}"`,
      `Set alluxio.master.security.impersonation.${caller.connectionUser}.users or .groups`,
    );
  }

  /**
   * A claimed group counts if the client could get its rights anyway: without a proof it can log in
   * as anybody, and with one it needs a rule that lets it impersonate the group's members.
   */
  #trustedGroups({ groups = "" }: SaslMessage, proof: Proof | null): readonly string[] {
    if (groups.length > GROUPS_CHARS_MAX) throw unauthenticated("A login names too many groups");
    const claimed = groups.split("\0").filter((group) => group !== "");
    if (proof === null) return claimed;
    const rule = this.#options.impersonation.get(proof.user);
    if (rule?.users.includes("*") || rule?.groups.includes("*")) return claimed;
    return claimed.filter((group) => rule?.groups.includes(group));
  }

  async #isAllowed(rule: ImpersonationRule, user: string): Promise<boolean> {
    if (rule.users.includes("*") || rule.users.includes(user) || rule.groups.includes("*"))
      return true;
    if (rule.groups.length === 0) return false;
    const groups = await this.#options.groupsOf(user);
    return groups.some((group) => rule.groups.includes(group));
  }

  /** Ends unused logins. Runs at most twice per `staleMs`. */
  #sweep(): void {
    const now = this.#options.nowMs();
    if (now - this.#sweptMs < this.#options.staleMs / 2) return;
    this.#sweptMs = now;
    for (const login of this.#logins.values())
      if (now - login.usedMs > this.#options.staleMs) login.end.abort();
  }
}

function loginId(message: SaslMessage, mayBeCustom: boolean): string {
  const { SIMPLE, CUSTOM } = ChannelAuthenticationScheme;
  const scheme = message.authenticationScheme;
  if (scheme !== SIMPLE && !(mayBeCustom && scheme === CUSTOM))
    throw unauthenticated(
      "This server takes logins of the scheme SIMPLE only",
      "Set alluxio.security.authentication.type to SIMPLE on the client",
    );
  const id = message.clientId;
  if (id === undefined || id === "" || id.length > ID_CHARS_MAX)
    throw unauthenticated("A login needs the id of its channel");
  return id;
}

/** The same messages until `signal` fires. Then the stream ends without an error. */
async function* endedBy<T>(messages: AsyncIterable<T>, signal: AbortSignal): AsyncGenerator<T> {
  const ended = deferred<IteratorResult<T, undefined>>();
  using _ = onAbort(signal, () => ended.resolve({ value: undefined, done: true }));
  const iterator = messages[Symbol.asyncIterator]();
  for (;;) {
    const next = await Promise.race([iterator.next(), ended.promise]);
    if (next.done === true) return;
    yield next.value;
  }
}

/** NOSASL: every caller is `user`, normally the user who runs the server. */
export function trustingAuthenticator(user: string): Authenticator {
  const caller: Caller = { user, connectionUser: user };
  return { callerOf: () => caller };
}
