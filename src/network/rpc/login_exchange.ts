/**
 * The client's side of a login (sasl.ts), without its transport.
 *
 * The first message is Alluxio's. It also offers to prove a token or the cluster key by SCRAM. A
 * server that knows the secret answers with a challenge, and in the end proves it, too.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import { tokenSecret } from "../../base/world/login_token.ts";
import {
  ChannelAuthenticationScheme,
  type SaslMessage,
  SaslMessageType,
} from "../proto/gen/sasl_server.ts";
import { type ClusterKey, clusterKeyIn } from "../tls/cluster_key.ts";
import { ScramClient } from "./scram.ts";
import { VIA } from "./service.ts";

/** Alluxio's server requires a password, and its client always sends this one. */
export const NO_PASSWORD = "noPassword";

export const keyName = ({ id }: Pick<ClusterKey, "id">) => `key.${id}`;

/** How a master or worker sees the upgrade of its cluster from a release without keys. */
export interface UpgradeState {
  isUpgrading(): boolean;
  /** A master that has proved its membership has told its own view. */
  hear(isUpgrading: boolean): void;
}

export type UserCredentials = {
  readonly kind: "simple";
  readonly user: string;
  readonly impersonate?: string;
  readonly groups?: readonly string[] | undefined;
  /** Proves the user. */
  readonly token?: string | undefined;
  /** The folder with the cluster key, which is used where there is no token. */
  readonly securityDir?: string | undefined;
  /** The service that asks for the user, for the audit log. */
  readonly via?: string | undefined;
  /** Lets the server recognize the client on a new connection. */
  readonly instanceId?: string | undefined;
  /** NOSASL: a server that offers no login is called without one. */
  readonly isLoginOptional?: boolean;
  /** Given by masters and workers, which call a server without the key only in an upgrade. */
  readonly upgrade?: UpgradeState | undefined;
};

export type LoginOutcome = {
  /** False for a server that states no version. */
  readonly isVersionChecked: boolean;
  /** Whether the server has the same cluster key. */
  readonly isKeyShared: boolean;
  /** Whether the server admits everybody: it is of a release without keys, or in the upgrade. */
  readonly isOpen: boolean;
};

export class LoginExchange {
  readonly #auth: UserCredentials & { readonly tls?: string | undefined };
  readonly #address: string;
  readonly #scram: ScramClient | null;
  readonly #hasKey: boolean;

  /** @throws RockpoolError INVALID_ARGUMENT for a damaged key file */
  constructor(auth: UserCredentials & { readonly tls?: string | undefined }, address: string) {
    const { token, securityDir, tls } = auth;
    const key = token || securityDir === undefined ? null : clusterKeyIn(securityDir);
    const ofToken = token && tls === undefined ? tokenSecret(token) : null;
    const secret = key === null ? ofToken : { name: keyName(key), password: key.password };
    this.#auth = auth;
    this.#address = address;
    this.#scram = secret === null ? null : new ScramClient(secret);
    this.#hasKey = key !== null;
  }

  first(clientId: string, formerClientId: string | undefined): SaslMessage {
    const { user, impersonate = "", token, tls, via, groups, instanceId } = this.#auth;
    const password = (tls !== undefined && token) || NO_PASSWORD;
    return {
      messageType: SaslMessageType.CHALLENGE,
      authenticationScheme: ChannelAuthenticationScheme.SIMPLE,
      message: Buffer.from(`${impersonate}\0${user}\0${password}`, "utf8"),
      groups: groups?.join("\0"),
      channelRef: via === undefined ? clientId : `${VIA}${via}`,
      scram: this.#scram?.first,
      ...{ clientId, instanceId, formerClientId },
    };
  }

  /** @throws RockpoolError UNAUTHENTICATED */
  answer({ scram = "" }: SaslMessage): SaslMessage {
    const final = this.#scram?.answer(scram) ?? null;
    if (final !== null) return { messageType: SaslMessageType.CHALLENGE, scram: final };
    throw new RockpoolError(
      "UNAUTHENTICATED",
      `${this.#address} asks for an unknown kind of proof`,
    );
  }

  /**
   * @param success null when the server offers no login
   * @throws RockpoolError UNAUTHENTICATED when this daemon must not trust the server
   */
  conclude(success: SaslMessage | null): LoginOutcome {
    const { upgrade, tls } = this.#auth;
    const isKeyShared = this.#hasKey && this.#scram?.isProvedBy(success?.scram ?? "") === true;
    const isProved = isKeyShared || tls !== undefined;
    if (isProved && success?.isUpgrading !== undefined) upgrade?.hear(success.isUpgrading);
    if (!isProved && upgrade?.isUpgrading() === false)
      throw new RockpoolError(
        "UNAUTHENTICATED",
        `${this.#address} has not proved that it has this host's cluster key`,
        "Give all hosts the same key with `rockpool security key`. In an upgrade, restart a master first",
      );
    const isVersionChecked = success?.version !== undefined;
    return { isVersionChecked, isKeyShared, isOpen: success?.isUpgrading ?? !isVersionChecked };
  }
}
