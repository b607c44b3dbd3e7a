/**
 * Serves a store from a running local cluster: as a directory, by the S3 API, and as a folder.
 *
 * Each step is a command that a user could type, and may be repeated. The store gets a directory of
 * its own instead of the root, so that the cluster's first test never writes to it.
 * @module
 */

import { existsSync, readFileSync, realpathSync } from "node:fs";
import { userInfo } from "node:os";
import { join } from "node:path";
import { RockpoolError } from "../../base/common/errors.ts";
import { quote } from "../../base/common/quote.ts";
import { canonicalLocation, isLocationWithin } from "../../base/common/store_location.ts";
import { parseDurationMs } from "../../base/common/units.ts";
import type { Variables } from "../../base/conf/environment.ts";
import { S3Keys } from "../../base/conf/s3_keys.ts";
import { dialTls, SecurityKeys } from "../../base/conf/security_keys.ts";
import { UfsKeys } from "../../base/conf/ufs_keys.ts";
import { UserKeys } from "../../base/conf/user_keys.ts";
import { readMounts } from "../../base/world/mount_table.ts";
import { replaceFile } from "../../base/world/replace_file.ts";
import { CA_FILE } from "../../network/tls/certificates.ts";
import type { StoreFindings } from "../../ufs/configured/store_diagnosis.ts";
import { clientConfiguration, webUrls } from "./client_configuration.ts";
import { runClusterCommand } from "./cluster_command.ts";
import { clientConfDir } from "./cluster_files.ts";
import { runningGateways } from "./gateways.ts";
import type { LocalCluster } from "./plan.ts";
import {
  DEFAULT_REFRESH,
  directoryNameOf,
  keptOptions,
  type MountRow,
  mountCommand,
  type ServedStore,
  type ServingPlan,
} from "./serving_plan.ts";

/** Runs a command against the cluster. @returns its standard output */
type Run = (...words: readonly string[]) => Promise<string>;

const KEY_ID = "local-cluster";

/** Daemons inherit the environment, and would send the proxy's key to their under stores. */
export function requireOwnCredentials(variables: Variables): void {
  if (variables["AWS_ACCESS_KEY_ID"] !== KEY_ID) return;
  throw new RockpoolError(
    "FAILED_PRECONDITION",
    "This shell has the AWS settings of a local cluster's s3.env, and not those of its stores",
    "Start the cluster from another shell",
  );
}

/** Called before anything is started. */
export function requireFuseDevice(): void {
  if (existsSync("/dev/fuse")) return;
  throw new RockpoolError(
    "FAILED_PRECONDITION",
    "--mount needs /dev/fuse: run modprobe fuse, give the container that device, or leave --mount out and read by S3",
    "",
  );
}

/** @returns instructions for the user */
export async function startServing(
  cluster: LocalCluster,
  cliScript: string,
  { store, folder, checkStore }: ServingPlan,
): Promise<readonly string[]> {
  const run = runnerFor(cluster, cliScript);
  const { path, isReadOnly, notes } =
    store === null
      ? { path: "/", isReadOnly: false, notes: [] }
      : await mountStore(run, store, checkStore);
  if (folder !== null && !isMounted(cluster, path, folder))
    await run("mount", "-o", "recover", path, folder);
  if (store === null) return [`  ls ${quote(folder ?? "")}    # the whole cluster`];
  const settings = quote(await startProxy(run, cluster));
  const byMount = folder === null ? `bin/rockpool mount ${path} FOLDER` : `ls ${quote(folder)}`;
  return [
    `  Mount   ${byMount}`,
    `  Shell   bin/rockpool fs ls ${path}`,
    `  S3      (. ${settings} && aws s3 ls s3:/${path}/)`,
    `  Python  (. ${settings} && python3 -c 'import boto3; print(boto3.client("s3").list_objects_v2(Bucket="${path.split("/")[1]}", MaxKeys=5))')`,
    `${store.uri} is served as ${path}${isReadOnly ? ", read-only" : "; writes and removals reach it"}.`,
    freshnessLine(store.refresh ?? intervalOf(cluster), path),
    ...notes,
  ];
}

function runnerFor(cluster: LocalCluster, cliScript: string): Run {
  const definitions = cluster.definitions.map((definition) => `-D${definition}`);
  return async (...words) => {
    // Ctrl-C must not end a command before the daemon that it starts has joined the cluster.
    const result = await runClusterCommand(cluster, cliScript, [...words, ...definitions], {
      detached: true,
    });
    if (result.exitCode === 0) return result.stdout;
    throw new RockpoolError("FAILED_PRECONDITION", result.output.trimEnd(), "");
  };
}

function intervalOf(cluster: LocalCluster): string {
  return clientConfiguration(cluster).text(UserKeys.metadataSyncInterval.key) ?? DEFAULT_REFRESH;
}

function freshnessLine(refresh: string, path: string): string {
  const refreshMs = parseDurationMs(refresh) ?? -1;
  const start = "Changes that others make there show";
  const command = `bin/rockpool fs ls -R -f ${path}`;
  if (refreshMs < 0) return `${start} after: ${command}`;
  if (refreshMs === 0) return `${start} at once.`;
  return `${start} within ${refresh} (--refresh), or at once after: ${command}`;
}

function isSameLocation(oneUri: string, otherUri: string): boolean {
  const [one, other] = [canonicalLocation(oneUri), canonicalLocation(otherUri)];
  return isLocationWithin(one, other) && isLocationWithin(other, one);
}

function freePath(name: string, mounts: readonly MountRow[]): string {
  for (let count = 1; ; count++) {
    const path = count === 1 ? `/${name}` : `/${name}-${count}`;
    if (!mounts.some((mount) => mount.path === path)) return path;
  }
}

/** Buckets have no owners. Under sudo their files would be root's, and closed to the user. */
function sudoOwner({ uri }: ServedStore): readonly (readonly [string, string])[] {
  const user = process.getuid?.() === 0 ? process.env["SUDO_USER"] : undefined;
  return user && !uri.startsWith("/") ? [[UfsKeys.objectOwner.key, user]] : [];
}

function mountNotes(
  served: ServedStore,
  path: string,
  known: MountRow | undefined,
): readonly string[] {
  const { store, names } = canonicalLocation(served.uri);
  const notes: string[] = [];
  const kept = keptOptions(served, known);
  if (kept.length > 0)
    notes.push(`It keeps ${kept.join(", ")} from an earlier start. -DKEY=VALUE changes them.`);
  if (known?.properties[UfsKeys.s3Anonymous.key] === "true")
    notes.push(
      `Its requests are unsigned. To use your keys, repeat this command after: bin/rockpool fs unmount ${path}`,
    );
  if (names.length > 0 && store === `s3:/${path}`)
    notes.push(
      `By S3, ${path} hides the bucket's own name, so keys lack their prefix. To keep them, serve ${store} instead.`,
    );
  return notes;
}

/** A store that is mounted already keeps its path, cache and protections. */
async function mountStore(
  run: Run,
  store: ServedStore,
  check: ServingPlan["checkStore"],
): Promise<Pick<MountRow, "path" | "isReadOnly"> & Pick<StoreFindings, "notes">> {
  const mounts: readonly MountRow[] = JSON.parse(await run("fs", "mount", "--format", "json"));
  const known = mounts.find(({ ufsUri }) => isSameLocation(ufsUri, store.uri));
  const path = known?.path ?? freePath(directoryNameOf(store.uri), mounts);
  const findings = known === undefined ? await check?.() : undefined;
  const added = findings === undefined ? [] : [...findings.properties, ...sudoOwner(store)];
  const properties = new Map([...store.properties, ...added]);
  const command = mountCommand({ ...store, properties }, path, known);
  if (command !== null) await run("fs", ...command);
  await setPathDefaults(run, store, path, known !== undefined);
  return {
    path,
    isReadOnly: store.isReadOnly || known?.isReadOnly === true,
    notes: [...(findings?.notes ?? []), ...mountNotes(store, path, known)],
  };
}

/** @param wasServed whether an earlier start may have set others */
async function setPathDefaults(run: Run, store: ServedStore, path: string, wasServed: boolean) {
  const { refresh, cachesAbsence = false } = store;
  const intervalKey = UserKeys.metadataSyncInterval.key;
  const earlier = wasServed ? await run("fsadmin", "pathConf", "show", path) : "";
  if (refresh === undefined && earlier.includes(intervalKey))
    await run("fsadmin", "pathConf", "remove", "--keys", intervalKey, path);
  const words = [
    ...(refresh === undefined ? [] : [`${intervalKey}=${refresh}`]),
    ...(cachesAbsence || wasServed ? [`${UserKeys.negativeCache.key}=${cachesAbsence}`] : []),
  ].flatMap((property) => ["--property", property]);
  if (words.length > 0) await run("fsadmin", "pathConf", "add", ...words, path);
}

function isMounted({ dir }: LocalCluster, path: string, folder: string): boolean {
  if (!runningGateways(dir).some(({ kind }) => kind === "mount") || !existsSync(folder))
    return false;
  const real = realpathSync(folder);
  return readMounts().some((mount) => mount.folder === real && mount.source === `rockpool:${path}`);
}

/** @returns the file of shell variables that point S3 clients at the proxy */
async function startProxy(run: Run, cluster: LocalCluster): Promise<string> {
  const file = join(clientConfDir(cluster.dir), "s3.env");
  const configuration = clientConfiguration(cluster);
  const endpoint = webUrls(cluster)({ webPort: configuration.get(S3Keys.proxyPort) });
  const ca = join(configuration.get(SecurityKeys.securityDir), CA_FILE);
  const lines = [
    ...(await keyVariables(run, file)),
    `AWS_ENDPOINT_URL=${endpoint}`,
    `AWS_DEFAULT_REGION=${configuration.get(S3Keys.s3Region) ?? "us-east-1"}`,
    ...(dialTls(configuration) === undefined ? [] : [`AWS_CA_BUNDLE=${quote(ca)}`]),
  ].map((variable) => `export ${variable}\n`);
  replaceFile(
    file,
    `unset AWS_PROFILE AWS_DEFAULT_PROFILE AWS_SESSION_TOKEN AWS_ENDPOINT_URL_S3\n${lines.join("")}`,
    0o600,
  );
  await run("process", "start", "-N", "proxy", `-D${S3Keys.s3MountedBuckets.key}=true`);
  return file;
}

/** The access key of an earlier start, or a new one if that or its secret is gone. */
async function keyVariables(run: Run, file: string): Promise<readonly string[]> {
  const keyIn = (text: string) => text.match(/AWS_(ACCESS_KEY_ID|SECRET_ACCESS_KEY)=\S+/g) ?? [];
  const isKnown = (await run("s3", "key", "list")).includes(`\n${KEY_ID}\t`);
  if (isKnown && existsSync(file)) return keyIn(readFileSync(file, "utf8"));
  if (isKnown) await run("s3", "key", "remove", KEY_ID);
  return keyIn(await run("s3", "key", "add", userInfo().username, "--id", KEY_ID));
}
