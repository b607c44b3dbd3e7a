/**
 * Brings certificates and keys to the hosts of a cluster, and reads what they have.
 * @module
 */

import { X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { join } from "node:path";
import { messageOf } from "../../../base/common/errors.ts";
import { SecurityKeys } from "../../../base/conf/security_keys.ts";
import { mapLimited } from "../../../base/world/concurrency.ts";
import { replaceFile } from "../../../base/world/replace_file.ts";
import { CA_FILE, CERTIFICATE_FILE, KEY_FILE } from "../../../network/tls/certificates.ts";
import { type KeyPair, makeCertificate } from "../../../network/tls/openssl.ts";
import { newKeyFile, SECRETS_FILE } from "../../../network/tls/sealed_options.ts";
import type { HostRunner } from "../../launch/host_runner.ts";
import { type HostEntry, hostKey } from "../../launch/hosts_file.ts";
import { allHosts, hostRunnerOf, hostsOf } from "../core/cluster_hosts.ts";
import { say, sayError } from "../core/console.ts";
import type { Session } from "../core/session.ts";
import { type Authority, certificatesOf } from "./certificate_authority.ts";
import { fileOn, HOSTS_AT_ONCE, sendFiles } from "./host_files.ts";
import { keysOnHosts } from "./key_distribution.ts";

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

/**
 * Replaces the files of a host, each in one step. @param own null: it keeps its certificate
 * @throws Error when the host cannot be reached or changed
 */
export async function send(order: Order, entry: HostEntry, own: KeyPair | null): Promise<void> {
  const { runner, folder, authority, secrets } = order;
  const why = order.unread.get(hostKey(entry));
  if (why !== undefined) throw new Error(`its ${SECRETS_FILE} cannot be read: ${why}`);
  await sendFiles(runner, entry, folder, [
    { name: CA_FILE, text: authority.trusted, mode: 0o644 },
    { name: SECRETS_FILE, text: secrets, mode: 0o600 },
    ...(own === null
      ? []
      : [
          { name: KEY_FILE, text: own.key, mode: 0o600 },
          { name: CERTIFICATE_FILE, text: own.cert, mode: 0o644 },
        ]),
  ]);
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

export async function orderFor(
  session: Session,
  mainScript: string,
  authority: Authority,
): Promise<Order> {
  const runner = hostRunnerOf(session, mainScript);
  const folder = session.configuration.get(SecurityKeys.securityDir);
  const { known, unread } = await keysOnHosts(
    runner,
    allHosts(session),
    folder,
    hostsOf(session, "master"),
  );
  const secrets = known || newKeyFile();
  replaceFile(join(folder, SECRETS_FILE), secrets, 0o600);
  return { runner, folder, authority, secrets, unread };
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
