/**
 * Makes tokens and links with the cluster's secret, without asking the cluster. Whoever has the
 * secret can act as any user, so keep it on servers. `src/front_ends/edge/tokens.ts` has the format.
 * @module
 */
import { EdgeError } from "./edge_error.ts";

export type SignOptions = {
  /** The content of the file `rockpool.edge.secret.path`. */
  readonly secret: string | Uint8Array;
  readonly user: string;
  /** How long it is valid. */
  readonly ttlMs: number;
};

export type TokenOptions = SignOptions & {
  /** Default: it may only read. */
  readonly write?: boolean;
  /** Limits it to everything below this directory. */
  readonly folder?: string;
  /** Limits it to this file. */
  readonly file?: string;
  /** Limits each of its uploads to this length, and it to edge clients. */
  readonly writeBytesMax?: number;
};

const SECRET_BYTES_MIN = 32;
/** The root, or names that are neither empty nor dots: `/users/${id}` must not become `/users`. */
const EXACT_PATH = /^(\/|(\/(?!\.\.?(\/|$))[^/]+)+)$/;
const utf8 = (text: string) => new TextEncoder().encode(text);
const latin1 = (bytes: Uint8Array) => String.fromCharCode(...bytes);
const base64url = (bytes: Uint8Array) =>
  btoa(latin1(bytes)).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");

function need(holds: boolean, message: string): void {
  if (!holds) throw new EdgeError("INVALID_ARGUMENT", message);
}

/** @throws EdgeError INVALID_ARGUMENT */
export async function signToken(options: TokenOptions): Promise<string> {
  const { secret, user, ttlMs, write = false, folder, file, writeBytesMax } = options;
  // A limit that is undefined by mistake must not give a token for everything.
  const limits = (["folder", "file"] as const).filter((name) => name in options);
  need(limits.length < 2, "Give a folder or a file, not both");
  for (const name of limits)
    need(
      EXACT_PATH.test(options[name] ?? ""),
      `The ${name} must be an absolute path without ".", "..", and empty names, also at its end`,
    );
  const isSized = "writeBytesMax" in options;
  need(
    !isSized || (Number.isSafeInteger(writeBytesMax) && Number(writeBytesMax) >= 0),
    "writeBytesMax must be a whole number from 0 on",
  );
  need(/^\w[\w.@-]{0,255}$/.test(user ?? ""), `"${user}" is no name of a user`);
  need(ttlMs > 0 && Number.isFinite(ttlMs), "ttlMs must be a positive number");
  // As the cluster reads its file.
  const text = latin1(typeof secret === "string" ? utf8(secret) : (secret ?? [])).trim();
  need(text.length >= SECRET_BYTES_MIN, `The secret must have ${SECRET_BYTES_MIN} bytes or more`);
  const expiresMs = Math.round(Date.now() + ttlMs);
  const claims = { user, write, expiresMs, folder, file, writeBytesMax };
  const prefix = isSized ? "rp3" : limits.length > 0 ? "rp2" : "rp1";
  const signed = `${prefix}.${base64url(utf8(JSON.stringify(claims)))}`;
  const bytes = Uint8Array.from(text, (character) => character.charCodeAt(0));
  const hmac = { name: "HMAC", hash: "SHA-256" };
  const key = await crypto.subtle.importKey("raw", bytes, hmac, false, ["sign"]);
  const signature = await crypto.subtle.sign(hmac, key, utf8(signed));
  return `${signed}.${base64url(new Uint8Array(signature))}`;
}

/**
 * A link by which anybody can read one file until it expires.
 * @param base URL of a master, a worker, or a proxy in front of them
 */
export async function signUrl(base: string, path: string, options: SignOptions): Promise<string> {
  const { secret, user, ttlMs } = options;
  const token = await signToken({ secret, user, ttlMs, file: path });
  const encoded = path.split("/").map(encodeURIComponent).join("/");
  return `${base.replace(/(\/edge)?\/?$/, "")}/edge/files${encoded}?token=${token}`;
}
