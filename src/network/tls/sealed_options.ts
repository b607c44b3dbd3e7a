/**
 * Encrypts secret options of mounts, such as `s3a.secretKey`, wherever they are kept: in journals,
 * checkpoints and backups. A sealed value is text and stands in the place of the plain one:
 *
 * ```
 * sealed:1:<key>:<data>
 *   key   the first 16 hex digits of the SHA-256 of the key
 *   data  base64 of nonce (12 bytes), ciphertext, and tag (16 bytes): AES-256-GCM with the
 *         option's name as additional data
 * ```
 *
 * The keys are in a file that all masters and workers have: 64 hex digits a line. The first key
 * seals, and all of them open, so that a new one can be put in front.
 * @module
 */
import { createCipheriv, createDecipheriv, createHash, randomBytes } from "node:crypto";
import { RockpoolError } from "../../base/common/errors.ts";

/** The file in `rockpool.security.dir`, whose first line is the cluster key. */
export const SECRETS_FILE = "secrets.key";

const PREFIX = "sealed:1:";
const CIPHER = "aes-256-gcm";
const NONCE_BYTES = 12;
const TAG_BYTES = 16;

type Options = ReadonlyMap<string, string>;

export type SealingKey = { readonly id: string; readonly key: Uint8Array };

/** The text of a new file of keys. */
export function newKeyFile(): string {
  return `${randomBytes(32).toString("hex")}\n`;
}

/**
 * Joins the files of several hosts, so that no key is lost. The first key is the one that most of
 * `leading` begin with, unless one of them has replaced it. Other text is left out.
 * @param leading the files of the masters; `others` decide only if those have no key
 * @returns "" when there is no key
 */
export function joinKeyFiles(leading: readonly string[], others: readonly string[] = []): string {
  const keysOf = (text: string) => text.match(/^[0-9a-f]{64}$/gim) ?? [];
  const files = leading.map(keysOf).filter((keys) => keys.length > 0);
  if (files.length === 0) return others.length === 0 ? "" : joinKeyFiles(others);
  const replaced = files.flatMap((keys) => keys.slice(1));
  const votesFor = ([first = ""]: readonly string[]) =>
    replaced.includes(first) ? 0 : files.filter(([key]) => key === first).length;
  const ranked = files.toSorted((one, other) => votesFor(other) - votesFor(one));
  const lines = [...ranked, ...others.map(keysOf)].flat();
  return [...new Set(lines)].map((line) => `${line}\n`).join("");
}

/** @throws RockpoolError INVALID_ARGUMENT */
export function parseKeyFile(text: string, path: string): readonly SealingKey[] {
  const lines = text.split(/\s+/).filter((line) => line !== "");
  return lines.map((line, at) => {
    if (!/^[0-9a-f]{64}$/i.test(line))
      throw new RockpoolError(
        "INVALID_ARGUMENT",
        `Key ${at + 1} in ${path} is not 64 hex digits`,
        "Copy the file from another master",
      );
    const key = Buffer.from(line, "hex");
    const id = createHash("sha256").update(key).digest("hex").slice(0, 16);
    return { id, key };
  });
}

/** Encrypts the secret ones among options. Without a key they stay as they are. */
export function sealOptions(
  options: Options,
  keys: readonly SealingKey[],
  isSecret: (name: string, value: string) => boolean,
): Options {
  const [first] = keys;
  if (first === undefined) return options;
  return mapped(options, (name, value) =>
    isSecret(name, value) && !value.startsWith(PREFIX) ? seal(name, value, first) : value,
  );
}

/** @throws RockpoolError FAILED_PRECONDITION when the key is missing or does not fit */
export function openOptions(
  options: Options,
  keys: () => readonly SealingKey[],
  path: string,
): Options {
  return mapped(options, (name, value) =>
    value.startsWith(PREFIX) ? open(name, value, keys(), path) : value,
  );
}

function mapped(options: Options, change: (name: string, value: string) => string): Options {
  return new Map([...options].map(([name, value]) => [name, change(name, value)]));
}

function seal(name: string, value: string, { id, key }: SealingKey): string {
  const nonce = randomBytes(NONCE_BYTES);
  const cipher = createCipheriv(CIPHER, key, nonce).setAAD(Buffer.from(name));
  const data = [nonce, cipher.update(value, "utf8"), cipher.final(), cipher.getAuthTag()];
  return `${PREFIX}${id}:${Buffer.concat(data).toString("base64")}`;
}

function open(name: string, value: string, keys: readonly SealingKey[], path: string): string {
  const [id = "", text = ""] = value.slice(PREFIX.length).split(":");
  const found = keys.find((one) => one.id === id);
  if (found === undefined)
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `The mount's option ${name} is encrypted with key ${id}, which ${path} does not have`,
      "Copy that file from another master, or give the option again with: fs updateMount",
    );
  const data = Buffer.from(text, "base64");
  try {
    const decipher = createDecipheriv(CIPHER, found.key, data.subarray(0, NONCE_BYTES))
      .setAAD(Buffer.from(name))
      .setAuthTag(data.subarray(-TAG_BYTES));
    const plain = decipher.update(data.subarray(NONCE_BYTES, -TAG_BYTES));
    return Buffer.concat([plain, decipher.final()]).toString();
  } catch (error) {
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `The mount's option ${name} is damaged, or was encrypted for another option`,
      "Give it again with: fs updateMount",
      { cause: error },
    );
  }
}
