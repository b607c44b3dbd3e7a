/**
 * `migrate check`: tells what Rockpool does with the configuration files of an Alluxio, and which
 * lines to change.
 * @module
 */

import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { totalmem } from "node:os";
import { join, resolve } from "node:path";
import { decodeText } from "../../../base/common/decode_text.ts";
import { isRockpoolError, RockpoolError } from "../../../base/common/errors.ts";
import type { Assignment, Configuration } from "../../../base/conf/configuration.ts";
import type { Variables } from "../../../base/conf/environment.ts";
import { ENV_FILE, loadConfiguration, SITE_FILE } from "../../../base/conf/load.ts";
import { MasterKeys } from "../../../base/conf/master_keys.ts";
import {
  type Difference,
  migrationDifferences,
  unreadableValues,
} from "../../../base/conf/migration.ts";
import { parseProperties } from "../../../base/conf/properties_file.ts";
import { areLoginsRequired, SecurityKeys } from "../../../base/conf/security_keys.ts";
import { parseHosts } from "../../launch/hosts_file.ts";
import type { Command, CommandTable } from "../core/command.ts";
import { EXIT_FAILED, EXIT_OK, say } from "../core/console.ts";

/** Folders that Alluxio's masters make for their journal. */
const ALLUXIO_JOURNAL = ["raft", "FileSystemMaster", "BlockMaster"];

/** @throws RockpoolError INVALID_ARGUMENT when the folder has no configuration */
function requireConfiguration(confDir: string): void {
  const refuse = (text: string) =>
    new RockpoolError("INVALID_ARGUMENT", text, "Give the folder conf of Alluxio's installation");
  if (!existsSync(confDir)) throw refuse(`There is no folder ${confDir}`);
  if (!statSync(confDir).isDirectory()) throw refuse(`${confDir} is no folder`);
  if (![SITE_FILE, ENV_FILE].some((name) => existsSync(join(confDir, name))))
    throw refuse(`${confDir} has neither ${SITE_FILE} nor ${ENV_FILE}`);
}

/** The text of a file; null when there is none. @throws RockpoolError when it cannot be read */
function textOf(path: string): string | null {
  if (!existsSync(path)) return null;
  try {
    return decodeText(readFileSync(path));
  } catch (error) {
    const text = `Cannot read ${path}: ${error instanceof Error ? error.message : error}`;
    throw new RockpoolError("INVALID_ARGUMENT", text, "Make the file readable for this user");
  }
}

function siteAssignments(confDir: string): readonly Assignment[] {
  const path = join(confDir, SITE_FILE);
  return parseProperties(textOf(path) ?? "", path).properties.map(({ key, value, line }) => ({
    name: key,
    value,
    origin: `${path}:${line}`,
  }));
}

function hostDifferences(confDir: string): readonly Difference[] {
  return ["masters", "workers"].flatMap((name): Difference[] => {
    const path = join(confDir, name);
    const text = textOf(path);
    if (text === null) {
      const edit = `to start all hosts at once, write one host a line into ${path}`;
      return [{ isRefused: false, text: `There is no file ${name}`, edit }];
    }
    try {
      parseHosts(text, path);
      return [];
    } catch (error) {
      if (!isRockpoolError(error)) throw error;
      return [{ isRefused: true, text: error.message, edit: error.remedy }];
    }
  });
}

/** Rockpool's journal needs a folder of its own, so that Alluxio can be started again. */
function journalDifferences(master: Configuration): readonly Difference[] {
  const { key } = MasterKeys.journalFolder;
  const folder = master.get(MasterKeys.journalFolder);
  const isAlluxios =
    existsSync(folder) &&
    statSync(folder).isDirectory() &&
    readdirSync(folder).some((name) => ALLUXIO_JOURNAL.includes(name));
  if (!isAlluxios) return [];
  const place = master.origin(MasterKeys.journalFolder);
  return [
    {
      isRefused: true,
      text: `${key}=${folder} holds Alluxio's journal, which Rockpool leaves as it is`,
      edit: `${place}: write ${key}=${folder.replace(/\/+$/, "")}-rockpool`,
    },
  ];
}

/** Alluxio believes every name, and its client can prove none. */
export function accessDifferences(master: Configuration): readonly Difference[] {
  const { key } = SecurityKeys.trustedHosts;
  if (master.isSet(SecurityKeys.trustedHosts) || areLoginsRequired(master)) return [];
  return [
    {
      isRefused: false,
      text: "Alluxio's clients are refused, since no network is trusted",
      edit: `on masters and workers, write ${key}=10.0.0.0/24 with the network of your clients. Its accounts can act as any user`,
    },
  ];
}

/**
 * Compares the files of a folder, refused lines first.
 * @param place Rockpool's home, and the variables of this process
 * @throws RockpoolError INVALID_ARGUMENT when the folder has no configuration
 */
export function differencesIn(
  confDir: string,
  place: { readonly home: string; readonly env: Variables },
): readonly Difference[] {
  requireConfiguration(confDir);
  const { env, home } = place;
  // Variables of this shell are not those with which Alluxio was started.
  const variables = { PATH: env["PATH"], HOME: env["HOME"], ALLUXIO_SITE_CONF_DIR: confDir };
  const found = [...hostDifferences(confDir)];
  try {
    const assignments = siteAssignments(confDir);
    const unreadable = unreadableValues(assignments);
    found.unshift(...unreadable.map(({ difference }) => difference));
    const definitions = unreadable.map(({ definition }) => definition);
    const load = (kind: "master" | "worker") =>
      loadConfiguration({ kind, definitions, variables, home, confDir });
    const [master, worker] = [load("master"), load("worker")];
    const configurations = { master: master.configuration, worker: worker.configuration };
    const replaced = new Set(definitions.map((text) => text.slice(0, text.indexOf("="))));
    const placeOf = (name: string) =>
      assignments.findLast((one) => one.name === name && !replaced.has(name))?.origin ?? null;
    const warnings = [master, worker]
      .flatMap(({ warnings, configuration }) => [...warnings, ...configuration.warnings])
      .map((text): Difference => ({ isRefused: false, text, edit: null }));
    found.push(
      ...journalDifferences(master.configuration),
      ...accessDifferences(master.configuration),
      ...migrationDifferences(configurations, totalmem(), placeOf),
      ...warnings,
    );
  } catch (error) {
    if (!isRockpoolError(error, "INVALID_ARGUMENT")) throw error;
    for (const text of error.message.split("\n"))
      found.push({ isRefused: true, text, edit: error.remedy });
  }
  const isFirst = ({ text }: Difference, at: number) =>
    found.findIndex((one) => one.text === text) === at;
  return found.filter(isFirst).sort((a, b) => Number(b.isRefused) - Number(a.isRefused));
}

const check: Command = {
  usage: "[<folder conf of Alluxio>]",
  summary: "Tells what Rockpool does with a configuration of Alluxio, and which lines to change.",
  flags: [],
  manual: {
    description: [
      "Reads alluxio-site.properties, alluxio-env.sh, masters and workers, and changes nothing. Each difference has the edit to make below it. Lines that begin with error must be changed before Rockpool starts; the others tell what Rockpool does instead. Without a folder, its own configuration is read.",
    ],
    examples: [["migrate check /opt/alluxio/conf", "checks the configuration of an Alluxio"]],
    exitCodes: [
      ["0", "Rockpool starts with these files as they are."],
      ["255", "It does not, or the folder holds no configuration."],
    ],
    seeAlso: ["init validate"],
  },
  argumentsMin: 0,
  argumentsMax: 1,
  async run(session, given) {
    const { console } = session;
    const [folder] = given.positional;
    const confDir = folder === undefined ? session.loadFor("master").confDir : folder;
    const path = resolve(console.cwd, confDir);
    const differences = differencesIn(path, console);
    for (const { isRefused, text, edit } of differences) {
      await say(console, `${isRefused ? "error" : "differs"}: ${text}`);
      if (edit !== null && edit !== "") await say(console, `  edit: ${edit}`);
    }
    const errors = differences.filter(({ isRefused }) => isRefused).length;
    const others = differences.length - errors;
    await say(
      console,
      errors > 0
        ? `${errors === 1 ? "1 edit is" : `${errors} edits are`} needed before Rockpool starts with ${path}.`
        : `Rockpool starts with ${path} as it is. Differences: ${others}`,
    );
    return errors === 0 ? EXIT_OK : EXIT_FAILED;
  },
};

export const COMMANDS: CommandTable = { check };
