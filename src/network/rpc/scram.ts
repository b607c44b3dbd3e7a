/**
 * SCRAM-SHA-256 (RFC 5802 and RFC 7677), without channel binding: client and server prove to each
 * other that they know a password, which never crosses the network.
 * @module
 */
import { createHash, createHmac, pbkdf2Sync, randomBytes, timingSafeEqual } from "node:crypto";
import { BoundedMap } from "../../base/common/bounded_map.ts";

/** The name is of the characters of base64url and dots, so it needs no escapes. */
export type ScramSecret = { readonly name: string; readonly password: string };

/** The RFC's minimum. Passwords are random, so more would add no strength. */
const ITERATIONS = 4096;
/** No channel binding, and no other user. */
const HEADER = "n,,";
const FINAL_HEAD = `c=${Buffer.from(HEADER).toString("base64")}`;
const CLIENT_FIRST = /^n,,n=([\w.-]{1,4096}),r=([^,]{16,128})$/;
const SERVER_FIRST = new RegExp(`^r=([^,]+),s=([^,]+),i=${ITERATIONS}$`);

const hmac = (key: Uint8Array, text: string) => createHmac("sha256", key).update(text).digest();
const sha256 = (data: Uint8Array | string) => createHash("sha256").update(data).digest();
const newNonce = () => randomBytes(18).toString("base64");

const saltedPasswords = new BoundedMap<string, Buffer>(1000);

/** Cached, since it takes milliseconds. */
function saltedPassword(password: string, salt: string): Buffer {
  const id = `${salt} ${password}`;
  const salted =
    saltedPasswords.get(id) ??
    pbkdf2Sync(password, Buffer.from(salt, "base64"), ITERATIONS, 32, "sha256");
  saltedPasswords.set(id, salted);
  return salted;
}

/** The last message of each side, which both can compute from the first ones. */
function finalMessages(password: string, clientFirst: string, serverFirst: string) {
  const [, nonce, salt = ""] = SERVER_FIRST.exec(serverFirst) ?? [];
  const salted = saltedPassword(password, salt);
  const withoutProof = `${FINAL_HEAD},r=${nonce}`;
  const transcript = `${clientFirst.slice(HEADER.length)},${serverFirst},${withoutProof}`;
  const clientKey = hmac(salted, "Client Key");
  const signature = hmac(sha256(clientKey), transcript);
  const proof = Buffer.from(clientKey.map((byte, at) => byte ^ (signature[at] ?? 0)));
  return {
    client: `${withoutProof},p=${proof.toString("base64")}`,
    server: `v=${hmac(hmac(salted, "Server Key"), transcript).toString("base64")}`,
  };
}

const isSame = (one: string, other: string) => timingSafeEqual(sha256(one), sha256(other));

export class ScramClient {
  readonly first: string;
  readonly #password: string;
  readonly #nonce: string;
  #expected: string | null = null;

  constructor({ name, password }: ScramSecret, nonce = newNonce()) {
    this.first = `${HEADER}n=${name},r=${nonce}`;
    this.#password = password;
    this.#nonce = nonce;
  }

  /** @returns null for a message that is no challenge to this client */
  answer(serverFirst: string): string | null {
    if (!SERVER_FIRST.exec(serverFirst)?.[1]?.startsWith(this.#nonce)) return null;
    const { client, server } = finalMessages(this.#password, this.first, serverFirst);
    this.#expected = server;
    return client;
  }

  /** Whether the server has shown that it knows the password. */
  isProvedBy(serverFinal: string): boolean {
    return this.#expected !== null && isSame(serverFinal, this.#expected);
  }
}

/** The name of the secret that a client offers to prove; null for a malformed message. */
export function scramNameIn(clientFirst: string): string | null {
  return CLIENT_FIRST.exec(clientFirst)?.[1] ?? null;
}

export class ScramServer {
  readonly first: string;
  readonly #password: string;
  readonly #clientFirst: string;

  /** @param clientFirst a message that `scramNameIn` accepts */
  constructor(password: string, clientFirst: string) {
    const [, name = "", nonce] = CLIENT_FIRST.exec(clientFirst) ?? [];
    // All servers give a secret the same salt, so that its client derives the keys once.
    const salt = sha256(name).toString("base64", 0, 18);
    this.first = `r=${nonce}${newNonce()},s=${salt},i=${ITERATIONS}`;
    this.#password = password;
    this.#clientFirst = clientFirst;
  }

  /** @returns the server's own proof; null when that of the client is wrong */
  answer(clientFinal: string): string | null {
    const { client, server } = finalMessages(this.#password, this.#clientFirst, this.first);
    return isSame(clientFinal, client) ? server : null;
  }
}
