/**
 * `security init`, `renew` and `show`: the cluster's CA, and a certificate for each of its hosts.
 *
 * The key of the CA stays on this host, in the same folder as the certificates. A host gets its own
 * key and certificate over ssh; running daemons use them from their next connection on.
 * @module
 */

import { X509Certificate } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { join } from "node:path";
import { CommonKeys } from "../../../base/conf/common_keys.ts";
import { MasterKeys } from "../../../base/conf/master_keys.ts";
import { SecurityKeys } from "../../../base/conf/security_keys.ts";
import { WorkerKeys } from "../../../base/conf/worker_keys.ts";
import { makeFolder } from "../../../base/world/folders.ts";
import { machineNames } from "../../../base/world/machine_names.ts";
import { CA_FILE, CERTIFICATE_FILE } from "../../../network/tls/certificates.ts";
import { clusterKeyIn } from "../../../network/tls/cluster_key.ts";
import { type FlagSpec, type ParsedArguments, UsageError } from "../core/arguments.ts";
import { allHosts } from "../core/cluster_hosts.ts";
import type { Command, CommandTable } from "../core/command.ts";
import { EXIT_FAILED, EXIT_OK, say } from "../core/console.ts";
import type { Session } from "../core/session.ts";
import { certificatesOf, openAuthority } from "./certificate_authority.ts";
import { equip, isName, onAllHosts, orderFor } from "./host_certificates.ts";
import { distributeKey, reportFailures } from "./key_distribution.ts";
import { caCommand } from "./replace_ca.ts";
import { clientsHere, unprovedClientLines } from "./unproved_clients.ts";

const DAYS = 365;
const DAYS_MAX = 3650;

/** Every name and address by which others may call the daemons of this host. */
function ownNames(session: Session): readonly string[] {
  const { configuration } = session;
  const addresses = Object.values(networkInterfaces())
    .flatMap((one) => one ?? [])
    .map(({ address }) => address)
    .filter((address) => !address.startsWith("fe80:"));
  const worker = session.loadFor("worker").configuration;
  const configured = [
    session.loadFor("master").configuration.get(MasterKeys.hostname),
    worker.get(WorkerKeys.hostname),
    worker.text("alluxio.worker.container.hostname"),
    ...configuration.get(CommonKeys.webAllowedHosts),
  ];
  const names = [...machineNames(), ...configured, "localhost", ...addresses];
  return [...new Set(names.filter((name): name is string => name !== null && isName(name)))];
}

function daysOf(given: ParsedArguments): number {
  const text = given.value("days") ?? String(DAYS);
  const days = /^\d{1,4}$/.test(text) ? Number(text) : 0;
  if (days < 1 || days > DAYS_MAX)
    throw new UsageError(`--days ${text} is no number from 1 to ${DAYS_MAX}`);
  return days;
}

async function issue(
  session: Session,
  given: ParsedArguments,
  mainScript: string,
  mayMake: boolean,
): Promise<number> {
  const { console, configuration } = session;
  const days = daysOf(given);
  const folder = configuration.get(SecurityKeys.securityDir);
  const { key } = SecurityKeys.securityDir;
  makeFolder(folder, `certificates (${key})`, `Set ${key} to a folder that this user may make`);
  const authority = await openAuthority(folder, mayMake);
  const order = await orderFor(session, mainScript, authority);
  if (!(await onAllHosts(session, (entry) => equip(order, entry, days)))) return EXIT_FAILED;
  const hosts = allHosts(session).map(({ host }) => host);
  await say(console, `Certificates for ${days} days are in ${folder} on ${hosts.join(", ")}`);
  if (console.env["KUBERNETES_SERVICE_HOST"] !== undefined)
    await say(console, "Other pods have none. With the Helm chart, set security.tls instead");
  if (!configuration.get(SecurityKeys.tlsEnabled))
    await say(
      console,
      `Their ports now take TLS, and still plain connections. To close those, set ${SecurityKeys.tlsEnabled.key}=true on all hosts and clients; docs/guide/security.md has the steps for a running cluster`,
    );
  return EXIT_OK;
}

const FLAG_DAYS: FlagSpec = {
  names: ["days"],
  value: "days",
  help: `how long the certificates are valid; ${DAYS} by default`,
};
const SEE = ["init copyDir", "process restart"];

function keyCommand(mainScript: string): Command {
  return {
    usage: "[--rotate]",
    summary: "Gives all hosts of conf/masters and conf/workers the same cluster key.",
    flags: [
      { names: ["rotate"], help: "replace the key; the old one then only opens credentials" },
    ],
    manual: {
      description: [
        "Masters and workers prove their membership with the key, and whoever can read it is the superuser. It is the first line of secrets.key in rockpool.security.dir, by default conf/security, and is generated if no host has one. `init format` and `process start` do this by themselves.",
        "A new key needs no restart. Open connections go on, so restart all processes after a leak.",
      ],
      examples: [
        ["security key", "sends the key to the hosts that lack it"],
        ["security key --rotate", "replaces it on all hosts"],
      ],
      seeAlso: ["security show", "token add"],
    },
    argumentsMin: 0,
    argumentsMax: 0,
    async run(session, given) {
      const result = await distributeKey(session, mainScript, given.has("rotate"));
      if (!reportFailures(session, result)) return EXIT_FAILED;
      const lines = await unprovedClientLines(session, mainScript);
      await say(session.console, ["All hosts have the same cluster key", ...lines].join("\n"));
      return EXIT_OK;
    },
  };
}

function initCommand(mainScript: string): Command {
  return {
    usage: "[--days <days>]",
    summary:
      "Makes a CA for this cluster, and a certificate for each host of conf/masters and conf/workers.",
    flags: [FLAG_DAYS],
    manual: {
      description: [
        "The files ca.pem, cert.pem, key.pem and secrets.key go to the folder rockpool.security.dir of each host, by default conf/security. The last one has the cluster key. The key of the CA, ca-key.pem, stays on this host: keep it safe. With it, the command can run again, for example after a host was added.",
        "Running daemons take TLS from then on, besides plain connections. They require it with alluxio.network.tls.enabled=true. Clients need that property and ca.pem.",
        "It needs the program openssl on this host.",
      ],
      examples: [
        ["security init", "makes certificates that are valid for a year"],
        ["security init --days 90", "makes certificates for three months"],
      ],
      seeAlso: ["security renew", ...SEE],
    },
    argumentsMin: 0,
    argumentsMax: 0,
    run: (session, given) => issue(session, given, mainScript, true),
  };
}

function renewCommand(mainScript: string): Command {
  return {
    usage: "[--days <days>]",
    summary: "Replaces the certificates of all hosts. Nothing is restarted.",
    flags: [FLAG_DAYS],
    manual: {
      description: [
        "The CA stays the same, so clients keep their ca.pem. Daemons use the new certificates from their next connection on, and connections that are open go on.",
      ],
      examples: [["security renew", "gives each host a new certificate for a year"]],
      seeAlso: ["security init", "security show"],
    },
    argumentsMin: 0,
    argumentsMax: 0,
    run: (session, given) => issue(session, given, mainScript, false),
  };
}

function certificateLines(folder: string): readonly string[] {
  const lines = [CA_FILE, CERTIFICATE_FILE].flatMap((name) => {
    const path = join(folder, name);
    if (!existsSync(path)) return [`${name}\tnone`];
    return certificatesOf(readFileSync(path, "utf8")).map((text) => {
      const { subject, validTo, subjectAltName = "" } = new X509Certificate(text);
      return `${name}\t${subject}\tuntil ${validTo}\t${subjectAltName}`;
    });
  });
  return [`Certificates of this host in ${folder}:`, ...lines];
}

const show: Command = {
  usage: "[--names|--clients]",
  summary:
    "Shows the certificates of this host, until when they are valid, and the id of its cluster key.",
  flags: [
    { names: ["names"], help: "only list the names and addresses that a certificate needs" },
    {
      names: ["clients"],
      help: "only list the addresses that are connected to this host's master",
    },
  ],
  manual: {
    examples: [["security show", "shows the CA and the certificate of this host"]],
    seeAlso: ["security init", "security renew"],
  },
  argumentsMin: 0,
  argumentsMax: 0,
  async run(session, given) {
    if (given.has("clients")) await say(session.console, (await clientsHere(session)).join("\n"));
    else if (given.has("names")) await say(session.console, ownNames(session).join("\n"));
    else {
      const folder = session.configuration.get(SecurityKeys.securityDir);
      const key = `Cluster key: ${clusterKeyIn(folder)?.id ?? "none that this user can read"}`;
      await say(session.console, [...certificateLines(folder), key].join("\n"));
    }
    return EXIT_OK;
  },
};

/** Commands of the group `security`. @param mainScript dist/main.js of the installation */
export function securityCommands(mainScript: string): CommandTable {
  return {
    key: keyCommand(mainScript),
    init: initCommand(mainScript),
    renew: renewCommand(mainScript),
    ca: caCommand(mainScript),
    show,
  };
}
