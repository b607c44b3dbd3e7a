/**
 * Brings certificates and keys to the hosts of a cluster, and reads what they have.
 * @module
 */

import { X509Certificate } from "node:crypto";
import { chmodSync, existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { isIP } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { messageOf } from "../../../base/common/errors.ts";
import { quote } from "../../../base/common/quote.ts";
import { SecurityKeys } from "../../../base/conf/security_keys.ts";
import { mapLimited } from "../../../base/world/concurrency.ts";
import { replaceFile } from "../../../base/world/replace_file.ts";
import { CA_FILE, CERTIFICATE_FILE, KEY_FILE } from "../../../network/tls/certificates.ts";
import { type KeyPair, makeCertificate } from "../../../network/tls/openssl.ts";
import {
  joinKeyFiles,
  newKeyFile,
  parseKeyFile,
  SECRETS_FILE,
} from "../../../network/tls/sealed_options.ts";
import { sendFolder } from "../../launch/copy_files.ts";
import type { HostResult, HostRunner } from "../../launch/host_runner.ts";
import { type HostEntry, hostKey } from "../../launch/hosts_file.ts";
import { ARRIVED, shellScript } from "../../launch/remote_shell.ts";
import { allHosts, hostRunnerOf } from "../core/cluster_hosts.ts";
import { say, sayError } from "../core/console.ts";
import type { Session } from "../core/session.ts";
import { type Authority, certificatesOf } from "./certificate_authority.ts";

const HOSTS_AT_ONCE = 8;
/** The folder in which files arrive on a host, before they replace those in use. */
const ARRIVALS = ".arriving";
const NAME = /^[A-Za-z0-9_][A-Za-z0-9_.-]*$/;

export const isName = (name: string) => isIP(name) !== 0 || NAME.test(name);

/** What all hosts get. */
export type Order = {
  readonly runner: HostRunner;
  readonly folder: string;
  readonly authority: Authority;
  readonly secrets: string;
  /** Why the keys of a host are not among `secrets`, by `hostKey`. Such a host gets nothing. */
  readonly unread: ReadonlyMap<string, string>;
};

function put(folder: string, { authority, secrets }: Order, own: KeyPair | null): void {
  replaceFile(join(folder, CA_FILE), authority.trusted, 0o644);
  replaceFile(join(folder, SECRETS_FILE), secrets, 0o600);
  if (own === null) return;
  replaceFile(join(folder, KEY_FILE), own.key, 0o600);
  replaceFile(join(folder, CERTIFICATE_FILE), own.cert, 0o644);
}

function requireSuccess({ trouble, exitCode, stderr }: HostResult): void {
  if (trouble !== null || exitCode !== 0) throw new Error(trouble ?? stderr.trim());
}

/**
 * Replaces the files of a host, each in one step. @param own null: it keeps its certificate
 * @throws Error when the host cannot be reached or changed
 */
export async function send(order: Order, entry: HostEntry, own: KeyPair | null): Promise<void> {
  const { runner, folder } = order;
  const why = order.unread.get(hostKey(entry));
  if (why !== undefined) throw new Error(`its ${SECRETS_FILE} cannot be read: ${why}`);
  if (await runner.isLocal(entry)) return put(folder, order, own);
  const parcel = mkdtempSync(join(tmpdir(), "rockpool-certificates-"));
  const arrivals = join(folder, ARRIVALS);
  try {
    put(parcel, order, own);
    chmodSync(parcel, 0o700); // the folder on the other host gets the same mode
    requireSuccess(await sendFolder(runner, entry, parcel, arrivals));
  } finally {
    rmSync(parcel, { recursive: true, force: true });
  }
  const names = [CA_FILE, SECRETS_FILE, ...(own === null ? [] : [KEY_FILE, CERTIFICATE_FILE])];
  const moves = names.map(
    (name) => `mv -f ${quote(join(arrivals, name))} ${quote(join(folder, name))} || exit 1`,
  );
  const open = `chmod 755 ${quote(folder)} || exit 1`; // other users of the host need ca.pem
  const lines = [`echo ${quote(ARRIVED)}`, open, ...moves, `rm -rf ${quote(arrivals)}`];
  requireSuccess(await runner.script(entry, shellScript(lines)));
}

/** Makes a certificate for a host, and brings it there. @returns a line for the user */
export async function equip(order: Order, entry: HostEntry, days: number): Promise<string> {
  const asked = await order.runner.run(entry, ["security", "show", "--names"]);
  if (asked.trouble !== null || asked.exitCode !== 0)
    throw new Error(asked.trouble ?? `it does not tell its names: ${asked.stderr.trim()}`);
  const own = asked.stdout.split(/\s+/).filter(isName);
  const names = [...new Set([entry.host, ...own])];
  await send(order, entry, await makeCertificate(order.authority.signer, names, days));
  return `certificate for ${names.join(", ")}`;
}

/** The content of a file on a host; empty when it is not there. @throws Error */
async function fileOn(runner: HostRunner, entry: HostEntry, path: string): Promise<string> {
  if (await runner.isLocal(entry)) return existsSync(path) ? readFileSync(path, "utf8") : "";
  const show = `if [ -e ${quote(path)} ]; then cat ${quote(path)}; fi`;
  const result = await runner.script(entry, shellScript([`echo ${quote(ARRIVED)}`, show]));
  requireSuccess(result);
  return result.stdout;
}

/**
 * The keys that a daemon finds in the text, one a line.
 * @throws RockpoolError INVALID_ARGUMENT for other text, which may be a mistyped key
 */
function keysIn(text: string, path: string): string {
  return parseKeyFile(text, path)
    .map(({ key }) => `${Buffer.from(key).toString("hex")}\n`)
    .join("");
}

/**
 * The keys for secret options of mounts: all that the hosts have, since only they open what they
 * have sealed. Makes one for a cluster without any.
 */
export async function secretsOf(
  runner: HostRunner,
  hosts: readonly HostEntry[],
  folder: string,
): Promise<Pick<Order, "secrets" | "unread">> {
  const path = join(folder, SECRETS_FILE);
  const unread = new Map<string, string>();
  const there = await mapLimited(hosts, HOSTS_AT_ONCE, async (entry) => {
    try {
      return keysIn(await fileOn(runner, entry, path), path);
    } catch (error) {
      unread.set(hostKey(entry), messageOf(error));
      return "";
    }
  });
  const here = existsSync(path) ? keysIn(readFileSync(path, "utf8"), path) : "";
  const secrets = joinKeyFiles([here, ...there]) || newKeyFile();
  replaceFile(path, secrets, 0o600);
  return { secrets, unread };
}

export async function orderFor(
  session: Session,
  mainScript: string,
  authority: Authority,
): Promise<Order> {
  const runner = hostRunnerOf(session, mainScript);
  const folder = session.configuration.get(SecurityKeys.securityDir);
  return { runner, folder, authority, ...(await secretsOf(runner, allHosts(session), folder)) };
}

/**
 * Works on every host, and prints what it returns, or why it failed.
 * @returns whether it worked on all
 */
export async function onAllHosts(
  session: Session,
  work: (entry: HostEntry) => Promise<string>,
): Promise<boolean> {
  const hosts = allHosts(session);
  const results = await mapLimited(hosts, HOSTS_AT_ONCE, async (entry) => {
    try {
      await say(session.console, `${entry.host}: ${await work(entry)}`);
      return true;
    } catch (error) {
      sayError(session.console, `${entry.host}: [ FAILED ] ${messageOf(error)}`);
      return false;
    }
  });
  const missing = results.filter((isOk) => !isOk).length;
  if (missing > 0)
    sayError(session.console, `${missing} of ${hosts.length} hosts are missing: run it again`);
  return missing === 0;
}

/** Whether a host trusts a CA. @param ca its certificate */
export async function isTrusted(
  { runner, folder }: Order,
  entry: HostEntry,
  ca: string,
): Promise<boolean> {
  return certificatesOf(await fileOn(runner, entry, join(folder, CA_FILE))).includes(ca);
}

/** Whether the certificate of a host was signed by the CA that signs now. */
export async function isSigned(
  { runner, folder, authority }: Order,
  entry: HostEntry,
): Promise<boolean> {
  const [own] = certificatesOf(await fileOn(runner, entry, join(folder, CERTIFICATE_FILE)));
  const { publicKey } = new X509Certificate(authority.signer.cert);
  return own !== undefined && new X509Certificate(own).verify(publicKey);
}
