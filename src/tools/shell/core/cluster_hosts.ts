/**
 * The hosts of conf/masters and conf/workers, and a runner for commands on them.
 * @module
 */
import { existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { decodeText } from "../../../base/common/decode_text.ts";
import { isRockpoolError, messageOf, RockpoolError } from "../../../base/common/errors.ts";
import { shellWords } from "../../../base/conf/environment.ts";
import { HostRunner } from "../../launch/host_runner.ts";
import { type HostEntry, hostKey, parseHosts } from "../../launch/hosts_file.ts";
import type { Session } from "./session.ts";

/** Variables that determine the configuration of a command; other hosts have the same layout. */
const PLACES = ["ALLUXIO_HOME", "ALLUXIO_CONF_DIR"];

/**
 * Folder of the installation, which contains bin/, conf/ and dist/.
 * @param mainScript dist/main.js
 */
export function installationOf(mainScript: string): string {
  return dirname(dirname(mainScript));
}

/** @param mainScript dist/main.js of the installation */
export function hostRunnerOf(session: Session, mainScript: string): HostRunner {
  const { env, signal } = session.console;
  return new HostRunner({
    command: join(installationOf(mainScript), "bin", "alluxio"),
    variables: Object.fromEntries(
      PLACES.flatMap((name) => {
        const value = env[name];
        return value === undefined || value === "" ? [] : [[name, value]];
      }),
    ),
    sshWords: shellWords(session.loaded().variables["ALLUXIO_SSH_OPTS"] ?? ""),
    signal,
  });
}

const KEEP = "Write one host a line, and keep conf/masters and conf/workers the same on all hosts";

function readHosts(path: string): readonly HostEntry[] {
  let bytes: Buffer;
  try {
    bytes = readFileSync(path);
  } catch (error) {
    throw new RockpoolError("NOT_FOUND", `Cannot read ${path}: ${messageOf(error)}`, KEEP);
  }
  const hosts = parseHosts(decodeText(bytes), path);
  if (hosts.length === 0)
    throw new RockpoolError("FAILED_PRECONDITION", `${path} names no host`, KEEP);
  return hosts;
}

/** Used when there is neither file: a cluster with a single host. */
const THIS_HOST: HostEntry = { host: "localhost", user: null, sshPort: null };

/**
 * The hosts of conf/masters or conf/workers; only this host when neither file exists.
 * @throws RockpoolError when only the other file exists, or the file is empty or has an invalid
 * line
 */
export function hostsOf(session: Session, kind: "master" | "worker"): readonly HostEntry[] {
  const { confDir } = session.loaded();
  const hasNone = !["masters", "workers"].some((name) => existsSync(join(confDir, name)));
  return hasNone ? [THIS_HOST] : readHosts(join(confDir, `${kind}s`));
}

/** The masters, then the workers on other hosts. */
export function allHosts(session: Session): readonly HostEntry[] {
  const masters = hostsOf(session, "master");
  const names = new Set(masters.map(hostKey));
  return [...masters, ...hostsOf(session, "worker").filter((one) => !names.has(hostKey(one)))];
}

/** As `allHosts`, for commands that need only one of the two lists. */
export function listedHosts(
  session: Session,
  kinds: readonly ("master" | "worker")[] = ["master", "worker"],
): readonly HostEntry[] {
  const listed = kinds.flatMap((kind) => {
    try {
      return hostsOf(session, kind);
    } catch (error) {
      if (isRockpoolError(error, "NOT_FOUND") || isRockpoolError(error, "FAILED_PRECONDITION"))
        return [];
      throw error;
    }
  });
  return [...new Map(listed.map((entry) => [hostKey(entry), entry])).values()];
}
