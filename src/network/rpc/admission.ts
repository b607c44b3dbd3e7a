/**
 * Decides who a caller is. The same rules hold on the RPC ports of masters and workers, in order:
 *
 * 1. A certificate of the cluster, or its key, makes a member, who may give any name.
 * 2. A token or a password proves its user.
 * 3. On a local cluster, a connection proves its account. The owner and root count as members.
 * 4. From a trusted network, any name is believed, but proves nothing (method_rules.ts).
 *
 * While a cluster is upgraded from a release without keys, all callers count as members.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import { accountName, addressOf, isOwnerUid, peerUid } from "../../base/world/peer_account.ts";
import type { Remote } from "../h2/socket.ts";
import type { ClusterKey } from "../tls/cluster_key.ts";
import { keyName, NO_PASSWORD } from "./login_exchange.ts";
import type { Proof } from "./service.ts";

/** The result of a successful check. */
export type Verified = {
  readonly proof: Proof;
  /**
   * Repeats the check while the login lasts; left out where it cannot end.
   * @throws RockpoolError when it cannot be checked now
   */
  readonly isStillValid?: () => boolean | Promise<boolean>;
  /**
   * Whether that is also done for an unused login. Not so for passwords: after a change, the failed
   * binds of all servers would lock an LDAP account.
   */
  readonly isCheckedWhenIdle?: boolean;
};

/** A secret that the server knows, and what its holder is. */
export type KnownSecret = Verified & { readonly password: string };

export type Claim = {
  readonly user: string;
  readonly password: string;
  /** The name of a secret that the client has, and the server does not know. */
  readonly secretName: string | null;
  readonly from: Remote;
};

export interface Admission {
  /** The secret that a client offers to prove by SCRAM; null: it is judged by `verify`. */
  secretOf(name: string, user: string, from: Remote): Promise<KnownSecret | null>;
  /** @throws RockpoolError UNAUTHENTICATED */
  verify(claim: Claim): Promise<Verified>;
  /** For a call without a login. @throws RockpoolError UNAUTHENTICATED */
  verifyAnonymous(from: Remote): Proof;
  isUpgrading(): boolean;
}

export type AdmissionRules = {
  readonly key: () => ClusterKey | null;
  /** The token of a user that SCRAM knows by this name. */
  readonly tokenNamed: (name: string, user: string) => Promise<KnownSecret | null>;
  /** Checks a token or password that was sent as it is. */
  readonly checkPassword: (user: string, password: string) => Promise<Verified | null>;
  /** For messages: "token", or "token or password". */
  readonly passwordName: string;
  readonly provesAccounts: boolean;
  /** Null where all users must log in. */
  readonly isTrusted: ((address: string) => boolean) | null;
  readonly isUpgrading: () => boolean;
};

export const TRUSTED_HOSTS = "rockpool.security.trusted.hosts";
const LOG_IN =
  "Log in with `rockpool login`; an administrator makes tokens with `rockpool token add USER`";

const refusal = (message: string, remedy = "") =>
  new RockpoolError("UNAUTHENTICATED", message, remedy);

export class CheckedAdmission implements Admission {
  readonly #rules: AdmissionRules;

  constructor(rules: AdmissionRules) {
    this.#rules = rules;
  }

  isUpgrading(): boolean {
    return this.#rules.isUpgrading();
  }

  async secretOf(name: string, user: string, { trust }: Remote): Promise<KnownSecret | null> {
    if (trust === "member") return null;
    const key = this.#rules.key();
    if (key !== null && name === keyName(key)) return { password: key.password, proof: "key" };
    // The hash in the journal is a token's password for SCRAM. With TLS, only the token counts.
    if (trust !== "plain" || this.isUpgrading()) return null;
    return this.#rules.tokenNamed(name, user);
  }

  async verify(claim: Claim): Promise<Verified> {
    const { user, password, from } = claim;
    const { checkPassword, provesAccounts } = this.#rules;
    if (from.trust === "member") return { proof: "key" };
    if (this.isUpgrading()) return { proof: this.verifyAnonymous(from) };
    const byPassword = password === NO_PASSWORD ? null : await checkPassword(user, password);
    if (byPassword !== null) return byPassword;
    const uid = provesAccounts ? await peerUid(from) : null;
    if (isOwnerUid(uid)) return { proof: "owner" };
    const account = uid === null ? null : await accountName(uid);
    if (account === user) return { proof: "user" };
    if (this.#isTrusted(from)) return { proof: "name" };
    if (account !== null)
      throw refusal(
        `The account "${account}" may not act as user "${user}" without its token`,
        LOG_IN,
      );
    throw this.#refusalOf(claim);
  }

  verifyAnonymous(from: Remote): Proof {
    if (from.trust === "member") return "key";
    // With TLS, members have always needed a certificate.
    if (this.isUpgrading()) return from.trust === "plain" ? "upgrade" : "name";
    if (this.#isTrusted(from)) return "name";
    throw refusal(`A call without a login is refused. ${howToTrust(from)}`);
  }

  #isTrusted({ peer }: Remote): boolean {
    return this.#rules.isTrusted?.(addressOf(peer)) === true;
  }

  /** Alluxio's client shows only the message, so that includes the remedy. */
  #refusalOf({ user, password, secretName, from }: Claim): RockpoolError {
    const { isTrusted, passwordName } = this.#rules;
    if (secretName?.startsWith(keyName({ id: "" })))
      return refusal(
        `${addressOf(from.peer)} has another cluster key than this server. Copy secrets.key in rockpool.security.dir from a master`,
      );
    if (isTrusted === null || secretName !== null || password !== NO_PASSWORD)
      return refusal(`User "${user}" has no valid ${passwordName}`, LOG_IN);
    return refusal(`User "${user}" has given only a name. ${howToTrust(from)}`, LOG_IN);
  }
}

function howToTrust({ peer }: Remote): string {
  return `To believe all accounts of that host, set this on masters and workers: ${TRUSTED_HOSTS}=${addressOf(peer)}`;
}
