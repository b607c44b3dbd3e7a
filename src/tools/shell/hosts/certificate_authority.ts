/**
 * The CA of a cluster, on the host where an administrator makes certificates.
 *
 * `ca.pem` has the certificates of all CAs that hosts trust, and `ca-key.pem` the key of the one
 * that signs. While a CA is replaced, hosts trust both:
 *
 *     file          before   after `ca new`   after `ca use`   after `ca drop`
 *     ca.pem        old      old, new         old, new         new
 *     ca-key.pem    old      old              new              new
 *     next-ca.pem   -        new, with key    -                -
 *
 * Each file is replaced in one step, so a step that was interrupted can be repeated.
 * @module
 */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { existsSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { RockpoolError } from "../../../base/common/errors.ts";
import { replaceFile } from "../../../base/world/replace_file.ts";
import { CA_FILE } from "../../../network/tls/certificates.ts";
import { type KeyPair, makeCa } from "../../../network/tls/openssl.ts";

export const CA_KEY_FILE = "ca-key.pem";
export const NEXT_FILE = "next-ca.pem";
const CA_DAYS = 3650;
const CERTIFICATES = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;
const KEY = /-----BEGIN [A-Z ]*PRIVATE KEY-----[^-]+-----END [A-Z ]*PRIVATE KEY-----/;

export type Authority = {
  /** The certificates of all CAs that hosts trust: the content of `ca.pem`. */
  readonly trusted: string;
  /** The CA that signs. */
  readonly signer: KeyPair;
};

/** The certificates in a text, each as PEM with a line end. */
export function certificatesOf(text: string): readonly string[] {
  return (text.match(CERTIFICATES) ?? []).map((one) => `${one}\n`);
}

/** @throws RockpoolError FAILED_PRECONDITION when none of the certificates belongs to the key */
function authorityOf(trusted: string, key: string, folder: string): Authority {
  const privateKey = createPrivateKey(key);
  const cert = certificatesOf(trusted).find((one) =>
    new X509Certificate(one).checkPrivateKey(privateKey),
  );
  if (cert !== undefined) return { trusted, signer: { cert, key } };
  throw new RockpoolError(
    "FAILED_PRECONDITION",
    `No certificate in ${join(folder, CA_FILE)} belongs to the key in ${join(folder, CA_KEY_FILE)}`,
    "Bring back both files from the copy that you keep of them",
  );
}

/** @param mayMake whether to make a CA for a cluster without any */
export async function openAuthority(folder: string, mayMake: boolean): Promise<Authority> {
  const paths = { cert: join(folder, CA_FILE), key: join(folder, CA_KEY_FILE) };
  if (existsSync(paths.key) && existsSync(paths.cert))
    return authorityOf(readFileSync(paths.cert, "utf8"), readFileSync(paths.key, "utf8"), folder);
  if (existsSync(paths.key))
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `The key of the cluster's CA is here, but its certificate ${paths.cert} is missing`,
      `Copy that file from another host or a client. For a new CA, remove ${paths.key} and run \`security init\``,
    );
  if (existsSync(paths.cert) || !mayMake)
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `The key of the cluster's CA, ${paths.key}, is not on this host`,
      existsSync(paths.cert)
        ? `Run the command on the host where \`security init\` ran first. If that key is lost, remove ${paths.cert} and run \`security init\`: all hosts and clients then need the new CA`
        : "Make a CA with: bin/alluxio security init",
    );
  const made = await makeCa("Rockpool cluster", CA_DAYS);
  replaceFile(paths.key, made.key, 0o600);
  replaceFile(paths.cert, made.cert, 0o644);
  return { trusted: made.cert, signer: made };
}

/** The CA that does not sign yet; null when none is being replaced. */
export function nextCa(folder: string, { signer }: Authority): KeyPair | null {
  const path = join(folder, NEXT_FILE);
  if (!existsSync(path)) return null;
  const text = readFileSync(path, "utf8");
  const [cert = ""] = certificatesOf(text);
  const [key = ""] = KEY.exec(text) ?? [];
  if (cert !== signer.cert) return { cert, key: `${key}\n` };
  rmSync(path); // `useNextCa` was interrupted before it did
  return null;
}

/** Makes the CA that comes next, unless there is one, and has it trusted besides the old one. */
export async function trustNextCa(folder: string, authority: Authority): Promise<Authority> {
  let next = nextCa(folder, authority);
  if (next === null) {
    const since = new Date().toISOString().slice(0, 19);
    next = await makeCa(`Rockpool cluster since ${since}`, CA_DAYS);
    replaceFile(join(folder, NEXT_FILE), `${next.cert}${next.key}`, 0o600);
  }
  const known = certificatesOf(authority.trusted);
  const [cert = ""] = certificatesOf(next.cert);
  const trusted = known.includes(cert) ? authority.trusted : [...known, cert].join("");
  replaceFile(join(folder, CA_FILE), trusted, 0o644);
  return { ...authority, trusted };
}

/** Lets the next CA sign from now on. */
export function useNextCa(folder: string, authority: Authority, next: KeyPair): Authority {
  replaceFile(join(folder, CA_KEY_FILE), next.key, 0o600);
  rmSync(join(folder, NEXT_FILE));
  return { ...authority, signer: next };
}

/** Trusts the CA that signs, and no other. */
export function dropOldCa(folder: string, { signer }: Authority): Authority {
  replaceFile(join(folder, CA_FILE), signer.cert, 0o644);
  return { trusted: signer.cert, signer };
}
