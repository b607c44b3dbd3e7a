/**
 * Tokens by which users log in: those that the cluster knows, those in a file, and those signed
 * with the cluster's secret.
 *
 * The file has one token per line, and may contain comments:
 *
 *     # who, what they may do, and the token: at least 16 characters without blanks
 *     reports  read   3c9f...
 *     uploads  write  b17a...
 *
 * A signed token contains its user: `rp1.<base64url of JSON {user, write, expiresMs}>.<base64url of
 * HMAC-SHA256>`. The signature covers everything before the last dot. Comparisons take constant
 * time. A token for one `folder` or `file` names it among the claims, and begins with `rp2`, so
 * that masters that would ignore the limit refuse it. One with `writeBytesMax` begins with `rp3`
 * for the same reason.
 * @module
 */

import { createHash, createHmac, timingSafeEqual } from "node:crypto";
import { requireDecoded } from "../../base/common/decode_text.ts";
import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import { parsePath } from "../../base/common/path.ts";
import { loginTokenHash } from "../../base/world/login_token.ts";
import type { Scope } from "./scope.ts";

const TOKEN_LENGTH_MIN = 16;
const SECRET_BYTES_MIN = 32;
const SIGNED_PREFIX = "rp1";
const SCOPED_PREFIX = "rp2";
const SIZED_PREFIX = "rp3";
const SIGNED_TOKEN = /^rp[123]\./;
const USER = /^[A-Za-z0-9_][A-Za-z0-9_.@-]{0,255}$/;

/** The user of a token. */
export type Bearer = {
  readonly user: string;
  readonly canWrite: boolean;
  /** End of a signed token's validity. */
  readonly expiresMs?: number;
  readonly scope?: Scope;
  /** Longest upload. */
  readonly writeBytesMax?: number;
};

/** Only the edge gateway enforces a token's limits, so all other services must refuse it. */
export const isForEdgeOnly = ({ scope, writeBytesMax }: Bearer) =>
  scope !== undefined || writeBytesMax !== undefined;

/**
 * Keyed by the SHA-256 of the token, so that the time of a look-up tells nothing about other
 * tokens.
 */
export type TokenTable = ReadonlyMap<string, Bearer>;

const digest = (token: string) => createHash("sha256").update(token).digest("hex");

/** @throws RockpoolError INVALID_ARGUMENT for a name that no token can have */
export function requireUserName(user: string): void {
  if (USER.test(user)) return;
  throw new RockpoolError(
    "INVALID_ARGUMENT",
    `${JSON.stringify(user)} is no name of a user`,
    "Use up to 256 letters, digits and _ . @ - and begin with a letter, a digit or _",
  );
}

/** Parses a token file. @throws RockpoolError INVALID_ARGUMENT, which names the line */
export function parseTokens(text: string, where: string): TokenTable {
  const table = new Map<string, Bearer>();
  for (const [at, line] of text.split(/\r\n|\r|\n/).entries()) {
    const words = line.trim().split(/\s+/);
    if (words[0] === "" || words[0]?.startsWith("#")) continue;
    requireDecoded(line, where, at + 1);
    const [user = "", right, token = ""] = words;
    const isLine = words.length === 3 && (right === "read" || right === "write");
    if (!isLine || !USER.test(user) || token.length < TOKEN_LENGTH_MIN)
      throw new RockpoolError(
        "INVALID_ARGUMENT",
        `Line ${at + 1} of ${where} is no token`,
        `Write "<user> read <token>" or "<user> write <token>", with a token of at least ${TOKEN_LENGTH_MIN} characters`,
      );
    table.set(digest(token), { user, canWrite: right === "write" });
  }
  return table;
}

/** The same text without the tokens of a user. */
export function tokensWithout(text: string, user: string): string {
  const lines = text.split(/\r\n|\r|\n/);
  return lines.filter((line) => line.trim().split(/\s+/, 1)[0] !== user).join("\n");
}

/** Whether a text was made as a token, by the cluster or with its secret. */
export function isToken(text: string): boolean {
  return loginTokenHash(text) !== null || SIGNED_TOKEN.test(text);
}

/** The token in the `Authorization` header. */
export function bearerOf({ authorization = "" }: { readonly authorization?: string | undefined }) {
  return /^Bearer +([^\s]+)$/i.exec(authorization)?.[1] ?? null;
}

/** The secret in a file, without surrounding white space. @throws RockpoolError INVALID_ARGUMENT */
export function secretOf(content: Buffer, path: string): Uint8Array {
  const secret = Buffer.from(content.toString("latin1").trim(), "latin1");
  if (secret.length >= SECRET_BYTES_MIN) return secret;
  throw new RockpoolError(
    "INVALID_ARGUMENT",
    `The secret in ${path} has ${secret.length} bytes, fewer than ${SECRET_BYTES_MIN}`,
    "Make one with: head -c 48 /dev/urandom | base64",
  );
}

export type TokenClaims = Bearer & { readonly expiresMs: number };

const macOf = (text: string, secret: Uint8Array) =>
  createHmac("sha256", secret).update(text).digest();

export function signToken(given: TokenClaims, secret: Uint8Array): string {
  const { user, canWrite: write, expiresMs, scope, writeBytesMax } = given;
  const claims = JSON.stringify({
    user,
    write,
    expiresMs,
    ...(scope && { [scope.kind]: scope.path }),
    writeBytesMax,
  });
  const unsized = scope === undefined ? SIGNED_PREFIX : SCOPED_PREFIX;
  const prefix = writeBytesMax === undefined ? unsized : SIZED_PREFIX;
  return withSignature(`${prefix}.${Buffer.from(claims).toString("base64url")}`, secret);
}

/** Completes a signed token. @param text its prefix and claims */
export function withSignature(text: string, secret: Uint8Array): string {
  return `${text}.${macOf(text, secret).toString("base64url")}`;
}

/** Null unless the claims name exactly one valid path. */
function scopeOf({ folder, file }: Readonly<Record<string, unknown>>): Scope | null {
  const path = folder ?? file;
  if (typeof path !== "string" || (folder !== undefined && file !== undefined)) return null;
  try {
    return { kind: folder === undefined ? "file" : "folder", path: parsePath(path) };
  } catch (error) {
    if (isRockpoolError(error)) return null;
    throw error;
  }
}

const fieldsOf = (claims: string): Readonly<Record<string, unknown>> =>
  JSON.parse(Buffer.from(claims, "base64url").toString());

/** Whether a stranger's text is a signed token without its signature, with readable claims. */
export function hasClaims(text: string): boolean {
  const [, claims = "", ...rest] = text.split(".");
  try {
    return SIGNED_TOKEN.test(text) && rest.length === 0 && fieldsOf(claims)["user"] !== undefined;
  } catch {
    return false;
  }
}

/** Null unless the claims have all the limits that their prefix promises. */
function limitsOf(prefix: string, fields: Readonly<Record<string, unknown>>) {
  if (prefix === SIGNED_PREFIX) return {};
  const { folder, file, writeBytesMax } = fields;
  const scope = scopeOf(fields);
  if (prefix === SCOPED_PREFIX) return scope && { scope };
  if (typeof writeBytesMax !== "number" || writeBytesMax < 0) return null;
  if (folder === undefined && file === undefined) return { writeBytesMax };
  return scope && { scope, writeBytesMax };
}

/** Checks a signed token. @returns null when the signature is wrong or the token has expired */
export function verifyToken(token: string, secret: Uint8Array, nowMs: number): Bearer | null {
  const [prefix = "", claims = "", signature = "", ...rest] = token.split(".");
  if (!SIGNED_TOKEN.test(token) || rest.length > 0) return null;
  const given = Buffer.from(signature, "base64url");
  const wanted = macOf(`${prefix}.${claims}`, secret);
  if (given.length !== wanted.length || !timingSafeEqual(given, wanted)) return null;
  // The signature proves that its maker has the secret.
  const fields = fieldsOf(claims);
  const { user, write, expiresMs } = fields;
  if (typeof user !== "string" || !USER.test(user)) return null;
  if (typeof expiresMs !== "number" || expiresMs <= nowMs) return null;
  const limits = limitsOf(prefix, fields);
  return limits && { user, canWrite: write === true, expiresMs, ...limits };
}

/**
 * Names the tenant whose share of memory an accepted token uses. Signed tokens for the same user
 * and path are one tenant, since a visitor can often get any number of them.
 */
export function tenantOf(token: string | null): string {
  if (token === null || !SIGNED_TOKEN.test(token)) return digest(token ?? "");
  try {
    const { user, folder, file } = fieldsOf(token.split(".")[1] ?? "");
    return `${user} ${folder ?? file ?? ""}`;
  } catch {
    return digest(token); // a token of the file may have any form
  }
}

export type TokenRules = {
  readonly tokens: TokenTable;
  /** Null: signed tokens are not accepted. */
  readonly secret: Uint8Array | null;
  /** User for connections without a token, which may only read; null: they are refused. */
  readonly anonymousUser: string | null;
  /** Finds the holder of a token of the cluster by its SHA-256; left out: there are none. */
  readonly holderOf?: (hash: Uint8Array) => Bearer | null;
};

/** @throws RockpoolError UNAUTHENTICATED */
export function identify(token: string | null, rules: TokenRules, nowMs: number): Bearer {
  const { tokens, secret, anonymousUser, holderOf } = rules;
  if (token === null) {
    if (anonymousUser !== null) return { user: anonymousUser, canWrite: false };
    throw new RockpoolError(
      "UNAUTHENTICATED",
      "The edge gateway takes nobody without a token",
      "Send a token of rockpool.edge.tokens.path, or let everybody read by rockpool.edge.anonymous.user",
    );
  }
  const hash = holderOf === undefined ? null : loginTokenHash(token);
  const known =
    (hash === null ? null : holderOf?.(hash)) ??
    tokens.get(digest(token)) ??
    (secret === null ? null : verifyToken(token, secret, nowMs));
  if (known !== null) return known;
  throw new RockpoolError(
    "UNAUTHENTICATED",
    "The token is not known here, or its time is over",
    "Use a token of rockpool.edge.tokens.path, or one that is signed with the cluster's secret",
  );
}
