/**
 * Finds the users of tokens of all kinds, with the configuration of a process.
 * @module
 */
import { statSync } from "node:fs";
import { isRockpoolError } from "../base/common/errors.ts";
import type { Configuration } from "../base/conf/configuration.ts";
import { EdgeKeys } from "../base/conf/edge_keys.ts";
import { loginTokenHash, tokenIdIn, tokenSecret } from "../base/world/login_token.ts";
import { WatchedFile } from "../base/world/watched_file.ts";
import {
  type Bearer,
  hasClaims,
  identify,
  isForEdgeOnly,
  parseTokens,
  type TokenRules,
  type TokenTable,
  withSignature,
} from "../front_ends/edge/tokens.ts";
import type { WebUser } from "../front_ends/web/login.ts";
import type { LoginTokens } from "../master/leader/login_tokens.ts";
import type { DaemonContext } from "./daemon.ts";
import { edgeSecret } from "./edge_secret.ts";

/** The tokens in the file. Without a file there are none. */
function tokenTable(configuration: Configuration): () => TokenTable {
  const path = configuration.get(EdgeKeys.edgeTokensPath);
  const file = new WatchedFile<TokenTable>(path, (bytes) =>
    parseTokens(bytes.toString("utf8"), path),
  );
  const isMissing = () => statSync(path, { throwIfNoEntry: false }) === undefined;
  // A file that was named is meant to be there.
  const mayMiss = configuration.source(EdgeKeys.edgeTokensPath.key) === "DEFAULT";
  return () => (mayMiss && isMissing() ? new Map() : file.get());
}

type Holder = WebUser & { readonly hash: Uint8Array };
type Found<T> = T | null | Promise<T | null>;

/** Finds the holder of a token by its SHA-256, or by the bytes of its id. */
export type HolderOf = (hash: Uint8Array) => Found<Holder>;

/** Tokens that the cluster knows, as this master has them. */
export function holderIn(tokens: Pick<LoginTokens, "find">) {
  return (hash: Uint8Array): (Bearer & Holder) | null => {
    const token = tokens.find(hash);
    if (token === null) return null;
    const { user, canWrite, endsMs } = token;
    return { user, canWrite, hash: token.hash, ...(endsMs === null ? {} : { expiresMs: endsMs }) };
  };
}

export function tokenRules(
  configuration: Configuration,
  holderOf?: (hash: Uint8Array) => Bearer | null,
): () => TokenRules {
  const tokens = tokenTable(configuration);
  const secret = edgeSecret(configuration);
  const anonymousUser = configuration.get(EdgeKeys.edgeAnonymousUser);
  const known = holderOf === undefined ? {} : { holderOf };
  return () => ({ tokens: tokens(), secret: secret?.() ?? null, anonymousUser, ...known });
}

/** The user of a token, and the token's password for SCRAM. */
type NamedToken = WebUser & { readonly password: string };

const withPassword = (holder: Holder | null): NamedToken | null =>
  holder && { ...holder, password: Buffer.from(holder.hash).toString("hex") };

/** A master answers at once, so that a removed token ends before its next call. */
export class TokenUsers {
  readonly #rules: () => TokenRules;
  readonly #holderOf: HolderOf;
  readonly #nowMs: () => number;

  constructor({ configuration, world }: DaemonContext, holderOf: HolderOf) {
    this.#rules = tokenRules(configuration);
    this.#holderOf = holderOf;
    this.#nowMs = () => world.clock.wallMs();
  }

  of(token: string): Found<WebUser> {
    const own = this.#identified(token);
    const hash = loginTokenHash(token);
    return own ?? (hash === null ? null : this.#holderOf(hash));
  }

  /** @param name see `tokenSecret` */
  named(name: string): Found<NamedToken> {
    const { tokens, secret } = this.#rules();
    const id = tokenIdIn(name);
    if (id === null) {
      if (secret === null || !hasClaims(name)) return null;
      const token = withSignature(name, secret);
      const user = this.#identified(token);
      return user && { ...user, password: tokenSecret(token).password };
    }
    const [password, inFile] = tokens.entries().find(([hash]) => hash.startsWith(id)) ?? [];
    if (password !== undefined && inFile !== undefined) return { ...inFile, password };
    const holder = this.#holderOf(Buffer.from(id, "hex"));
    return holder instanceof Promise ? holder.then(withPassword) : withPassword(holder);
  }

  /** The user of a signed token, or of one in the file. */
  #identified(token: string): WebUser | null {
    try {
      const bearer = identify(token, this.#rules(), this.#nowMs());
      return isForEdgeOnly(bearer) ? null : bearer;
    } catch (error) {
      if (isRockpoolError(error, "UNAUTHENTICATED")) return null;
      throw error;
    }
  }
}
