/**
 * `fsadmin doctor`, `info doctor`: shows differences between the configurations of the processes,
 * with edits that fix them, failed storage of workers, and the problems of the health report.
 *
 * The first lines are those of Alluxio 2.9.4; the edits after them are an addition.
 * @module
 */

import { CommonKeys } from "../../../base/conf/common_keys.ts";
import {
  editsFor,
  type Inconsistency,
  inconsistencies,
  type NodeConfiguration,
} from "../../../base/conf/consistency.ts";
import { parseHostPort } from "../../../base/conf/key_spec.ts";
import { MasterKeys } from "../../../base/conf/master_keys.ts";
import { whyIgnored } from "../../../base/conf/property_support.ts";
import { UsageError } from "../core/arguments.ts";
import type { Command, CommandTable } from "../core/command.ts";
import { EXIT_OK, say } from "../core/console.ts";
import type { Session } from "../core/session.ts";
import { healthIfOffered, problemLines } from "./health.ts";

const TITLES = {
  error: "Server-side configuration errors (those properties are required to be identical): ",
  warning:
    "\nServer-side configuration warnings (those properties are recommended to be identical): ",
};

function linesOf(found: Inconsistency, nodes: readonly NodeConfiguration[]): string[] {
  const shown = ({ value, nodes: where }: Inconsistency["values"][number]) =>
    `${value === "" ? "no value set" : value} (${where.join(", ")})`;
  return [
    `key: ${found.key}`,
    ...found.values.map((one) => `    value: ${shown(one)}`),
    ...editsFor(found, nodes).map(({ node, text }) => `    edit: on ${node}, ${text}`),
  ];
}

/** Masters that the leader lists, and that a process without ZooKeeper does not know. */
function unknownMasters(nodes: readonly NodeConfiguration[]): string[] {
  const hostsOf = ({ properties }: NodeConfiguration) => {
    const text =
      properties.get(MasterKeys.rpcAddresses.key)?.value ??
      properties.get(MasterKeys.journalAddresses.key)?.value ??
      properties.get(MasterKeys.hostname.key)?.value ??
      "";
    return new Set(text.split(/[,;+]/).map((part) => parseHostPort(part)?.host ?? part.trim()));
  };
  const [leader, ...others] = nodes;
  if (leader === undefined) return [];
  const masters = [...hostsOf(leader)].filter((host) => host !== "");
  return others.flatMap((node) => {
    if (/^true$/i.test(node.properties.get(MasterKeys.zookeeperEnabled.key)?.value ?? ""))
      return [];
    const known = hostsOf(node);
    const missing = masters.filter((host) => !known.has(host));
    if (missing.length === 0) return [];
    const dir = node.properties.get(CommonKeys.confDir.key)?.value ?? "its configuration folder";
    return [
      `${node.kind} ${node.address} does not know ${missing.join(", ")}: name all masters in ${MasterKeys.rpcAddresses.key} in ${dir}/alluxio-site.properties there`,
    ];
  });
}

/** Properties that are set on a process and have no effect there. */
function ignored(nodes: readonly NodeConfiguration[]): string[] {
  const where = new Map<string, string[]>();
  for (const { address, properties } of nodes)
    for (const [name, { source }] of properties) {
      const why = /^(SITE_PROPERTY|ENVIRONMENT|SYSTEM_PROPERTY)/.test(source)
        ? whyIgnored(name)
        : null;
      if (why === null) continue;
      const line = `${name} has no effect: ${why}`;
      where.set(line, [...(where.get(line) ?? []), address]);
    }
  return [...where].map(([line, addresses]) => `${line} (${addresses.join(", ")})`);
}

async function configuration(session: Session): Promise<void> {
  const files = await session.files();
  const nodes = await files.nodeConfigurations();
  const found = inconsistencies(nodes);
  const [errors, warnings] = [true, false].map((isError) =>
    found.filter((one) => one.isError === isError),
  );
  const lines: string[] = [];
  if (errors !== undefined && errors.length > 0)
    lines.push(TITLES.error, ...errors.flatMap((one) => linesOf(one, nodes)));
  if (warnings !== undefined && warnings.length > 0)
    lines.push(TITLES.warning, ...warnings.flatMap((one) => linesOf(one, nodes)));
  const gaps = unknownMasters(nodes);
  if (lines.length === 0) lines.push("No server-side configuration errors or warnings.");
  lines.push(
    ...gaps,
    ...ignored(nodes),
    ...session.loaded().warnings,
    ...(await silent(session, nodes)),
  );
  await say(session.console, lines.join("\n"));
}

/** Masters and workers whose configuration is unknown, so that it was not compared. */
async function silent(session: Session, nodes: readonly NodeConfiguration[]): Promise<string[]> {
  const files = await session.files();
  const [info, workers] = await Promise.all([files.clusterInfo(), files.workers()]);
  const known = new Set(nodes.map(({ address }) => address));
  const expected = [
    ...info.masters.map(({ address }) => ["master", address] as const),
    ...workers.map(({ address }) => ["worker", `${address.host}:${address.rpcPort}`] as const),
  ];
  return expected
    .filter(([, address]) => !known.has(address))
    .map(([kind, address]) => `${kind} ${address} was not compared: it has reported nothing yet`);
}

async function storage(session: Session): Promise<void> {
  const lost = await (await session.files()).lostStorage();
  if (lost.length === 0) {
    await say(session.console, "All worker storage paths are in working state.");
    return;
  }
  const hosts = [...new Set(lost.map(({ host }) => host))];
  for (const host of hosts) {
    const own = lost.filter((one) => one.host === host);
    await say(
      session.console,
      [
        `The following storage paths are lost in worker ${host}: `,
        ...own.flatMap(({ tierAlias, paths }) => paths.map((path) => `${path} (${tierAlias})`)),
      ].join("\n"),
    );
  }
}

async function problems(session: Session): Promise<void> {
  const health = await healthIfOffered(await session.files());
  const lines =
    health === null
      ? ["Under stores were not checked: the masters give this user no health report."]
      : problemLines(health);
  if (lines.length > 0) await say(session.console, lines.join("\n"));
}

const doctor: Command = {
  usage: "[configuration|storage]",
  summary:
    "Compares the configurations of all masters and workers, and looks at the workers' storage.",
  flags: [],
  argumentsMin: 0,
  argumentsMax: 1,
  async run(session, given) {
    const [category = "all"] = given.positional;
    if (!["all", "configuration", "storage"].includes(category))
      throw new UsageError(`doctor knows configuration and storage, not "${category}"`);
    if (category !== "storage") await configuration(session);
    if (category !== "configuration") {
      await storage(session);
      await problems(session);
    }
    return EXIT_OK;
  },
};

export const COMMANDS: CommandTable = { doctor };
