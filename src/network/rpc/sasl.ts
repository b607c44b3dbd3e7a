/**
 * Authentication: Alluxio's SASL stream, and the users behind each `channel-id`.
 *
 * A client opens `authenticate` and sends one message with a UUID and `authzid NUL authcid NUL
 * password`. Rockpool's clients may then prove a secret by SCRAM, which takes one more round trip.
 * admission.ts decides. The client gets SUCCESS without a `message` field, and keeps the stream
 * open. Calls on the same connection with that UUID as `channel-id` act for authzid (or for
 * authcid, when authzid is empty). Many logins share one connection. When the stream ends, for any
 * reason, the login ends.
 *
 * Rockpool's clients name their former login, which is then refused: a try that a stalled
 * connection delivers after its repeat would undo the changes made since.
 *
 * NOSASL: calls without a login count as one configured user, if their network is trusted.
 * @module
 */

import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import { invariant } from "../../base/common/invariant.ts";
import { VERSION } from "../../base/common/version.ts";
import { deferred, onAbort } from "../../base/world/waiting.ts";
import type { Remote } from "../h2/socket.ts";
import {
  ChannelAuthenticationScheme,
  SaslAuthenticationService,
  type SaslMessage,
  SaslMessageType,
} from "../proto/gen/sasl_server.ts";
import type { Admission, Verified } from "./admission.ts";
import type { Authenticator } from "./call_runner.ts";
import { ScramServer, scramNameIn } from "./scram.ts";
import {
  bidi,
  type CallContext,
  type Caller,
  isOfMember,
  type Outbound,
  type Proof,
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

export type SaslOptions = {
  /** Rules by connection user. */
  readonly impersonation: ReadonlyMap<string, ImpersonationRule>;
  readonly groupsOf: (user: string) => Promise<readonly string[]>;
  readonly admission: Admission;
  /** A master tells members whether the cluster is being upgraded, once it knows. */
  readonly tellUpgrade?: () => boolean | undefined;
  /** The user of calls without a login; left out: they are refused. */
  readonly anonymousUser?: string | undefined;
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
/** No call waits for a check by another server, so the tokens of unused logins are checked, too. */
const IDLE_PROOF_MS = 4000;
const ID_CHARS_MAX = 128;
const NAME_CHARS_MAX = 256;
/** Each journal entry carries its caller's groups. */
const GROUPS_CHARS_MAX = 32_768;

type Login = {
  readonly caller: Caller;
  usedMs: number;
  readonly end: AbortController;
  /** The `channel-id` is no secret, so it counts only on this connection. */
  readonly peer: string;
  readonly verified: Verified;
  checkedMs: number;
};

/**
 * A connection, which many logins share. Alluxio's client ends a login after two minutes without
 * use, but keeps the connection as long as its process lives.
 */
type Connection = {
  readonly presence: { leftMs: number | null };
  logins: number;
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

  callerOf(channelId: string | undefined, from: Remote): Caller {
    if (channelId === undefined) return this.#anonymous(from);
    const login = this.#logins.get(channelId);
    if (login?.peer !== from.peer)
      throw unauthenticated(`Channel: ${channelId} needs to be authenticated`);
    login.usedMs = this.#options.nowMs();
    this.#proveAgain(login, login.usedMs);
    if (login.end.signal.aborted)
      throw unauthenticated(
        `User "${login.caller.connectionUser}" has no valid token or password any more`,
      );
    return login.caller;
  }

  #anonymous(from: Remote): Caller {
    const { anonymousUser: user, admission } = this.#options;
    if (user !== undefined)
      return { user, connectionUser: user, proof: admission.verifyAnonymous(from) };
    throw unauthenticated(
      "Channel is not authenticated: the call has no channel-id",
      "Set alluxio.security.authentication.type to SIMPLE on the client",
    );
  }

  /** Ends a login whose token or password is not valid any more. */
  #proveAgain(login: Login, nowMs = this.#options.nowMs()): void {
    const { isStillValid } = login.verified;
    if (isStillValid === undefined || nowMs - login.checkedMs < PROOF_MS) return;
    login.checkedMs = nowMs;
    const settle = (isValid: boolean) => {
      if (!isValid) login.end.abort();
    };
    try {
      const answer = isStillValid();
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
    { remote }: Pick<CallContext, "remote">,
  ): Promise<void> {
    invariant(remote !== undefined, "a login comes over a connection");
    const { admission, nowMs, tellUpgrade, handshakeMs = HANDSHAKE_MS } = this.#options;
    const { peer } = remote;
    const end = new AbortController();
    const connection = this.#enter(peer);
    const messages = endedBy(requests, end.signal);
    const next = async () => (await messages.next()).value ?? null;
    using cleanUp = new DisposableStack();
    cleanUp.defer(() => this.#leave(peer, connection, end.signal.aborted));
    const timeout = cleanUp.adopt(
      setTimeout(() => end.abort(), handshakeMs),
      clearTimeout,
    );
    const first = await next();
    if (first === null) return;
    const id = loginId(first);
    const checkedMs = nowMs();
    const { verified, scram } = await this.#verify(first, remote, out, next);
    const caller = {
      ...(await this.#callerIn(first, verified.proof)),
      presence: connection.presence,
    };
    if (verified.proof === "upgrade" && !admission.isUpgrading()) return; // it has ended meanwhile
    const login: Login = { caller, usedMs: nowMs(), end, peer, verified, checkedMs };
    clearTimeout(timeout);
    if (verified.isCheckedWhenIdle)
      cleanUp.adopt(
        setInterval(() => this.#proveAgain(login), IDLE_PROOF_MS).unref(),
        clearInterval,
      );
    // Stored before the client gets the answer, because its next call may follow at once.
    cleanUp.defer(this.#store(id, login, first.formerClientId));
    out.send({
      ...{ messageType: SaslMessageType.SUCCESS, version: VERSION },
      ...(scram !== undefined && { scram }),
      ...(tellUpgrade && isOfMember(verified.proof) && { isUpgrading: tellUpgrade() }),
    });
    if ((await next()) !== null) throw unauthenticated(`Channel: ${id} is logged in already`);
  }

  /** @returns a function that removes the login */
  #store(id: string, login: Login, formerId = ""): () => void {
    // Its stream stays, so that the end of its connection is noticed.
    this.#logins.delete(formerId);
    this.#logins.get(id)?.end.abort();
    this.#logins.set(id, login);
    this.#sweep();
    return () => {
      if (this.#logins.get(id) === login) this.#logins.delete(id);
    };
  }

  #enter(peer: string): Connection {
    const known = this.#connections.get(peer);
    const connection = known ?? { presence: { leftMs: null }, logins: 0 };
    if (known === undefined) this.#connections.set(peer, connection);
    connection.logins += 1;
    return connection;
  }

  #leave(peer: string, connection: Connection, isEndedByUs: boolean): void {
    connection.logins -= 1;
    if (connection.logins > 0) return;
    this.#connections.delete(peer);
    // That the server has ended the last login tells nothing about the client.
    if (!isEndedByUs) connection.presence.leftMs = this.#options.nowMs();
  }

  /** @returns also the server's own proof. @throws RockpoolError UNAUTHENTICATED */
  async #verify(
    { message = new Uint8Array(0), scram: offer = "" }: SaslMessage,
    from: Remote,
    out: Outbound<SaslMessage>,
    next: () => Promise<SaslMessage | null>,
  ): Promise<{ readonly verified: Verified; readonly scram?: string }> {
    const { admission } = this.#options;
    const { connectionUser: user } = parsePlain(message);
    const secretName = scramNameIn(offer);
    const secret = secretName === null ? null : await admission.secretOf(secretName, user, from);
    if (secret === null) {
      const [, , password = ""] = Buffer.from(message).toString("utf8").split("\0");
      return { verified: await admission.verify({ user, password, secretName, from }) };
    }
    const server = new ScramServer(secret.password, offer);
    out.send({ messageType: SaslMessageType.CHALLENGE, scram: server.first });
    const scram = server.answer((await next())?.scram ?? "");
    if (scram !== null) return { verified: secret, scram };
    throw unauthenticated(`User "${user}" has not proved its key or token`);
  }

  async #callerIn(message: SaslMessage, proof: Proof): Promise<Caller> {
    const names = parsePlain(message.message ?? new Uint8Array(0));
    const { user, connectionUser } = names;
    const rule = this.#options.impersonation.get(connectionUser);
    if (user !== connectionUser && !(rule !== undefined && (await this.#isAllowed(rule, user))))
      throw unauthenticated(
        `User "${connectionUser}" may not impersonate user "${user}"`,
        `Set alluxio.master.security.impersonation.${connectionUser}.users or .groups`,
      );
    const groups = trustedGroups(message, proof, rule);
    return { ...names, ...namesIn(message), ...(groups.length > 0 && { groups }), proof };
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

/**
 * A claimed group counts if the client could get its rights anyway: it may give any name, or a rule
 * lets it impersonate the group's members.
 */
function trustedGroups(
  { groups = "" }: SaslMessage,
  proof: Proof,
  rule: ImpersonationRule | undefined,
): readonly string[] {
  if (groups.length > GROUPS_CHARS_MAX) throw unauthenticated("A login names too many groups");
  const claimed = groups.split("\0").filter((group) => group !== "");
  if (proof !== "user" || rule?.users.includes("*") || rule?.groups.includes("*")) return claimed;
  return claimed.filter((group) => rule?.groups.includes(group));
}

function loginId(message: SaslMessage): string {
  const { SIMPLE, CUSTOM } = ChannelAuthenticationScheme;
  const scheme = message.authenticationScheme;
  if (scheme !== SIMPLE && scheme !== CUSTOM)
    throw unauthenticated(
      "This server takes logins of the schemes SIMPLE and CUSTOM only",
      "Set alluxio.security.authentication.type to SIMPLE on the client",
    );
  const id = message.clientId;
  if (id === undefined || id === "" || id.length > ID_CHARS_MAX)
    throw unauthenticated("A login needs the id of its channel");
  return id;
}

/** The same messages until `signal` fires. Then the stream ends without an error. */
async function* endedBy<T>(
  messages: AsyncIterable<T>,
  signal: AbortSignal,
): AsyncGenerator<T, undefined> {
  const ended = deferred<IteratorResult<T, undefined>>();
  using _ = onAbort(signal, () => ended.resolve({ value: undefined, done: true }));
  const iterator = messages[Symbol.asyncIterator]();
  for (;;) {
    const next = await Promise.race([iterator.next(), ended.promise]);
    if (next.done === true) return;
    yield next.value;
  }
}

/** Every caller is `user`: for a Unix socket that only the owner of the process can open. */
export function trustingAuthenticator(user: string): Authenticator {
  const caller: Caller = { user, connectionUser: user };
  return { callerOf: () => caller };
}
