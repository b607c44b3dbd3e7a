/**
 * The file of access keys: who may use the S3 API, and as which user.
 *
 *     # access key   user     secret: at least 16 characters without blanks
 *     ann            ann      kX0v…
 *     backup-2       ann      9sQd…
 *
 * Only its owner may read the file, since signatures are checked with the secrets themselves.
 * @module
 */

import { randomBytes } from "node:crypto";
import type { Stats } from "node:fs";
import { requireDecoded } from "../../../base/common/decode_text.ts";
import { RockpoolError } from "../../../base/common/errors.ts";
import type { AccessKey } from "./signature.ts";

const SECRET_LENGTH_MIN = 16;
/** 30 bytes are 40 characters, as many as AWS's secrets have. */
const SECRET_BYTES = 30;
const NAME = /^[A-Za-z0-9_][A-Za-z0-9_.@-]{0,127}$/;

/** Keys by their id. */
export type KeyTable = ReadonlyMap<string, AccessKey>;

/**
 * Kubernetes mounts a secret as root's file that the pod's group may read, which is accepted.
 * @param ownGid the primary group of this process
 */
export function isOpenToOthers(
  { mode, uid, gid }: Pick<Stats, "mode" | "uid" | "gid">,
  ownGid: number | undefined,
): boolean {
  const isMountedSecret = uid === 0 && gid !== 0 && gid === ownGid;
  return (mode & (isMountedSecret ? 0o037 : 0o077)) !== 0;
}

/** Parses the file. @throws RockpoolError INVALID_ARGUMENT, which names the line */
export function parseKeys(text: string, where: string): KeyTable {
  const table = new Map<string, AccessKey>();
  for (const [at, line] of text.split(/\r\n|\r|\n/).entries()) {
    const words = line.trim().split(/\s+/);
    if (words[0] === "" || words[0]?.startsWith("#")) continue;
    requireDecoded(line, where, at + 1);
    const [id = "", user = "", secret = ""] = words;
    const isKey = words.length === 3 && NAME.test(id) && NAME.test(user);
    if (!isKey || secret.length < SECRET_LENGTH_MIN || table.has(id))
      throw new RockpoolError(
        "INVALID_ARGUMENT",
        table.has(id)
          ? `Line ${at + 1} of ${where} has an access key that an earlier line has`
          : `Line ${at + 1} of ${where} is no access key`,
        `Write "<access key> <user> <secret>", with a secret of at least ${SECRET_LENGTH_MIN} characters; or use: rockpool s3 key add USER`,
      );
    table.set(id, { id, user, secret });
  }
  return table;
}

/** @throws RockpoolError INVALID_ARGUMENT */
export function checkName(what: string, name: string): void {
  if (NAME.test(name)) return;
  throw new RockpoolError(
    "INVALID_ARGUMENT",
    `"${name}" cannot be ${what}`,
    "Use letters, digits, and . _ @ - after the first character",
  );
}

/** A new key with a random secret. */
export function createKey(id: string, user: string): AccessKey {
  checkName("an access key", id);
  checkName("a user", user);
  return { id, user, secret: randomBytes(SECRET_BYTES).toString("base64url") };
}

export const keyLine = ({ id, user, secret }: AccessKey) => `${id} ${user} ${secret}\n`;

/** The file without the line of a key. Comments and other lines stay. */
export function withoutKey(text: string, id: string): string {
  const kept = text.split(/\r\n|\r|\n/).filter((line) => line.trim().split(/\s+/)[0] !== id);
  return kept.join("\n");
}
