/**
 * Gives all hosts of conf/masters and conf/workers the same cluster key.
 * @module
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { messageOf } from "../../../base/common/errors.ts";
import { dialTls, SecurityKeys } from "../../../base/conf/security_keys.ts";
import { mapLimited } from "../../../base/world/concurrency.ts";
import {
  joinKeyFiles,
  newKeyFile,
  parseKeyFile,
  SECRETS_FILE,
} from "../../../network/tls/sealed_options.ts";
import type { HostRunner } from "../../launch/host_runner.ts";
import { type HostEntry, hostKey } from "../../launch/hosts_file.ts";
import { hostRunnerOf, listedHosts } from "../core/cluster_hosts.ts";
import { say, sayError } from "../core/console.ts";
import type { Session } from "../core/session.ts";
import { fileOn, HOSTS_AT_ONCE, putFiles, sendFiles, UnreachableHost } from "./host_files.ts";

/**
 * The keys that a daemon finds in the text, one a line.
 * @throws RockpoolError INVALID_ARGUMENT for other text, which may be a mistyped key
 */
function keysIn(text: string, path: string): string {
  return parseKeyFile(text, path)
    .map(({ key }) => `${Buffer.from(key).toString("hex")}\n`)
    .join("");
}

type FoundKeys = {
  /** All keys of all hosts, since only those open what they have sealed; empty without any. */
  readonly known: string;
  readonly here: string;
  /** By `hostKey`. */
  readonly there: ReadonlyMap<string, string>;
  /** Why the keys of a host are not known, by `hostKey`. Such a host must get nothing. */
  readonly unread: ReadonlyMap<string, string>;
  /** Those among them that ssh does not reach. */
  readonly unreachable: ReadonlySet<string>;
};

/** @param masters those among `hosts` whose key counts, with that of this host */
export async function keysOnHosts(
  runner: HostRunner,
  hosts: readonly HostEntry[],
  folder: string,
  masters: readonly HostEntry[] = hosts,
): Promise<FoundKeys> {
  const unreachable = new Set<string>();
  const path = join(folder, SECRETS_FILE);
  const [there, unread] = [new Map<string, string>(), new Map<string, string>()];
  await mapLimited(hosts, HOSTS_AT_ONCE, async (entry) => {
    try {
      there.set(hostKey(entry), keysIn(await fileOn(runner, entry, path), path));
    } catch (error) {
      unread.set(hostKey(entry), messageOf(error));
      if (error instanceof UnreachableHost) unreachable.add(hostKey(entry));
    }
  });
  const here = existsSync(path) ? keysIn(readFileSync(path, "utf8"), path) : "";
  const textOf = (entry: HostEntry) => there.get(hostKey(entry)) ?? "";
  const known = joinKeyFiles([...masters.map(textOf), here], hosts.map(textOf));
  return { known, here, there, unread, unreachable };
}

/** A host that may lack the key. */
type Failure = { readonly text: string; readonly isUnreachable: boolean };

/**
 * Generates the key if no host has one, and sends it to those that lack it.
 * @param isRotated whether to put a new key in front of the others
 */
export async function distributeKey(
  session: Session,
  mainScript: string,
  isRotated = false,
): Promise<readonly Failure[]> {
  const folder = session.loadFor("master").configuration.get(SecurityKeys.securityDir);
  const [runner, hosts] = [hostRunnerOf(session, mainScript), listedHosts(session)];
  const found = await keysOnHosts(runner, hosts, folder, listedHosts(session, ["master"]));
  const { known, here, there, unread, unreachable } = found;
  const failures = hosts.flatMap((entry): Failure[] => {
    const why = unread.get(hostKey(entry));
    const isUnreachable = unreachable.has(hostKey(entry));
    return why === undefined ? [] : [{ text: `${entry.host}: ${why}`, isUnreachable }];
  });
  // A host that does not answer may have the key, and one that missed a rotation would be shut out.
  if (failures.length > 0 && (isRotated || there.size === 0)) return failures;
  const text = known === "" || isRotated ? newKeyFile() + known : known;
  const files = [{ name: SECRETS_FILE, text, mode: 0o600 }];
  if (here !== text) putFiles(folder, files);
  const lacking = hosts.filter((entry) => (there.get(hostKey(entry)) ?? text) !== text);
  const given: string[] = [];
  await mapLimited(lacking, HOSTS_AT_ONCE, async (entry) => {
    try {
      await sendFiles(runner, entry, folder, files);
      given.push(entry.host);
    } catch (error) {
      failures.push({ text: `${entry.host}: ${messageOf(error)}`, isUnreachable: false });
    }
  });
  if (given.length > 0)
    await say(session.console, `The cluster key is now in ${folder} on ${given.sort().join(", ")}`);
  return failures;
}

/** @returns whether there are none */
export function reportFailures({ console }: Session, failures: readonly Failure[]): boolean {
  for (const { text } of failures) sayError(console, `The cluster key did not reach ${text}`);
  return failures.length === 0;
}

/**
 * Distributes the key before a format or a start, which report a host that is down themselves. With
 * TLS, the certificates prove the members.
 * @returns false when a host would not start, for lack of the key
 */
export async function provideKey(session: Session, mainScript: string): Promise<boolean> {
  if (dialTls(session.loadFor("master").configuration) !== undefined) return true;
  const failures = await distributeKey(session, mainScript);
  return reportFailures(
    session,
    failures.filter(({ isUnreachable }) => !isUnreachable),
  );
}
