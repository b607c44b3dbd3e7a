/**
 * Configures and starts the product's own daemons as simulated processes.
 * @module
 */

import { mkdirSync, writeFileSync } from "node:fs";
import { pathToFileURL } from "node:url";
import { inspect } from "node:util";
import { type Configuration, createConfiguration } from "../../../src/base/conf/configuration.ts";
import { LiveConfiguration } from "../../../src/base/conf/live.ts";
import { crc32c } from "../../../src/base/kernels/fallback.ts";
import type { Logger } from "../../../src/base/telemetry/logger.ts";
import type { Metrics } from "../../../src/base/telemetry/metrics.ts";
import { createTelemetry } from "../../../src/base/telemetry/telemetry.ts";
import { nodeWorld } from "../../../src/base/world/node_world.ts";
import { nodeFileSystem } from "../../../src/consensus/journal/log/file_system.ts";
import { formatFolder } from "../../../src/consensus/journal/members/journal_folder.ts";
import type { DaemonContext } from "../../../src/daemon/daemon.ts";
import { createMasterDaemon } from "../../../src/daemon/master/master_daemon.ts";
import { Upgrade } from "../../../src/daemon/upgrade.ts";
import { createWorkerDaemon } from "../../../src/daemon/worker/worker_daemon.ts";
import { keyLine } from "../../../src/front_ends/s3/auth/keys.ts";
import { CA_FILE, CERTIFICATE_FILE, KEY_FILE } from "../../../src/network/tls/certificates.ts";
import { SECRETS_FILE } from "../../../src/network/tls/sealed_options.ts";
import { BLOCK_BYTES } from "./contract/content.ts";
import { S3_KEY } from "./front_ends/s3.ts";
import { machine, type Process } from "./machine/machine.ts";
import type { Setup } from "./scenario.ts";
import { SEGMENT_BYTES } from "./substitutes/thread_port.ts";

export const TIERS = ["MEM", "SSD"];
export const S3_PORT = 39999;
export const STAGING_DELAY_MS = 10_000;
/** Prometheus's collectors would keep real timers. */
const NO_METRICS = new Proxy({} as Metrics, {
  get: (_, name) => (name === "numbers" ? [] : () => 0),
});

export type Site = {
  readonly folder: string;
  readonly masters: readonly string[];
  readonly rootUri: string;
  readonly setup: Setup;
};

const journalAddress = (host: string) => `${host}:19200`;

function cacheProperties(folder: string, setup: Setup): Record<string, string> {
  const tiers = TIERS.slice(0, setup.tiers).flatMap((alias, level) => [
    [`alluxio.worker.tieredstore.level${level}.alias`, alias],
    [`alluxio.worker.tieredstore.level${level}.dirs.path`, `${folder}/${alias}`],
    [`alluxio.worker.tieredstore.level${level}.dirs.quota`, String(setup.cacheBytes / setup.tiers)],
  ]);
  return {
    ...Object.fromEntries(tiers),
    "alluxio.worker.tieredstore.levels": String(setup.tiers),
    "alluxio.worker.block.annotator.class": `${setup.evictionOrder}Annotator`,
    "rockpool.worker.fetch.concurrency": String(setup.fetchConcurrency),
    "rockpool.worker.fetch.whole.blocks": String(setup.fetchesWholeBlocks),
  };
}

export function pathProperties(setup: Setup): Record<string, string> {
  return {
    "alluxio.user.file.metadata.sync.interval": String(setup.syncIntervalMs),
    "rockpool.user.metadata.negative.cache": String(setup.cachesAbsence),
    ...(setup.writesBack && { "alluxio.user.file.writetype.default": "ASYNC_THROUGH" }),
  };
}

/** The folder with the certificates of a member, or with a user's CA; undefined without TLS. */
export function certificatesOf({ folder, setup }: Site, role: "member" | "user") {
  if (!setup.requiresLogins) return undefined;
  const path = `${folder}/${role}`;
  if (mkdirSync(path, { recursive: true }) !== undefined)
    for (const name of role === "member" ? [CA_FILE, CERTIFICATE_FILE, KEY_FILE] : [CA_FILE])
      writeFileSync(`${path}/${name}`, name);
  return path;
}

/** The folder with the cluster key, which clients have, too; undefined with TLS. */
export function keyFolderOf({ folder, setup }: Site) {
  if (setup.requiresLogins) return undefined;
  const path = `${folder}/security`;
  if (mkdirSync(path, { recursive: true }) !== undefined)
    writeFileSync(`${path}/${SECRETS_FILE}`, "5".repeat(64));
  return path;
}

function securityProperties(site: Site): Record<string, string> {
  const certificates = certificatesOf(site, "member");
  if (certificates === undefined) return { "rockpool.security.dir": keyFolderOf(site) ?? "" };
  return {
    "alluxio.network.tls.enabled": "true",
    "alluxio.security.authentication.type": "CUSTOM",
    "rockpool.security.dir": certificates,
  };
}

function configure(host: string, site: Site): Configuration {
  const { folder, masters, rootUri, setup } = site;
  const properties = {
    "alluxio.home": `${folder}/${host}`,
    "alluxio.conf.dir": `${folder}/${host}`,
    [`alluxio.${masters.includes(host) ? "master" : "worker"}.hostname`]: host,
    "alluxio.master.embedded.journal.addresses": masters.map(journalAddress).join(),
    "alluxio.master.embedded.journal.heartbeat.interval": "300ms",
    "alluxio.master.embedded.journal.election.timeout.min": "1200ms",
    "alluxio.master.mount.table.root.ufs": rootUri,
    "alluxio.master.persistence.scheduler.interval": "200ms",
    "alluxio.security.login.username": "sim",
    "alluxio.security.group.mapping.class": "IdentityUserGroupsMapping",
    "alluxio.underfs.s3.endpoint": "http://127.0.0.1",
    "alluxio.user.block.size.bytes.default": String(BLOCK_BYTES),
    ...cacheProperties(`${folder}/${host}`, setup),
    ...(setup.isNested ? {} : pathProperties(setup)),
    ...securityProperties(site),
    "rockpool.master.persistence.blacklist.max.delay": String(STAGING_DELAY_MS),
    "rockpool.s3.port": String(S3_PORT),
    "rockpool.data.threads": "0",
    "s3a.accessKeyId": "-",
    "s3a.secretKey": "-",
  };
  const assignments = Object.entries(properties).map(([name, value]) => ({
    name,
    value,
    origin: "the simulator",
  }));
  return createConfiguration([{ source: "SITE_PROPERTY", assignments }]);
}

export class Daemon {
  process: Process;
  /** When this master last became the leader. */
  electedMs = -1;
  /** Whether its present process has raised the feature level. */
  hasAdoptedRules = false;
  readonly #site: Site;
  readonly #configuration: Configuration;

  constructor(host: string, site: Site) {
    this.process = machine().spawn(host);
    this.#site = site;
    this.#configuration = configure(host, site);
  }

  async format(): Promise<void> {
    const { folder, masters } = this.#site;
    const { name } = this.process;
    for (const part of ["journal", ...TIERS])
      mkdirSync(`${folder}/${name}/${part}`, { recursive: true });
    writeFileSync(`${folder}/${name}/s3-keys`, keyLine(S3_KEY), { mode: 0o600 });
    if (!masters.includes(name)) return;
    const options = {
      address: journalAddress(name),
      addresses: masters.map(journalAddress),
      crc32c,
      segmentBytes: SEGMENT_BYTES,
      nowMs: Date.now(),
    };
    await formatFolder(`${folder}/${name}/journal`, options, nodeFileSystem(), machine().entropy);
  }

  start(): void {
    const { name } = this.process;
    const create = this.#site.masters.includes(name) ? createMasterDaemon : createWorkerDaemon;
    this.process = machine().spawn(name);
    machine().after(0, "start", () => create(this.#context()).start(), this.process);
  }

  restart(downMs: number): void {
    this.process.kill();
    this.hasAdoptedRules = false;
    setTimeout(() => this.start(), downMs);
  }

  #context(): DaemonContext {
    const { scheduler } = machine();
    const { name } = this.process;
    const logger: Logger = {
      log: (_level, part, message, fields) => {
        if (message === "this master leads") this.electedMs = scheduler.nowMs;
        if (message === "rulesAdopted") this.hasAdoptedRules = true;
        // Outside the trace's hash, since fields name real folders.
        scheduler.onLine?.(
          `${" ".repeat(14)}${name} ${part}: ${message} ${inspect(fields, { breakLength: Infinity })}`,
        );
      },
      flush() {},
    };
    const own = {
      configuration: this.#configuration,
      telemetry: createTelemetry(logger, NO_METRICS),
      world: nodeWorld(),
    };
    return {
      ...own,
      live: new LiveConfiguration(this.#configuration),
      upgrade: new Upgrade(own),
      levels: { levels: () => new Map(), setLevel() {}, register() {} },
      fatal: (_code, message, detail) =>
        scheduler.fail(new Error(`${name} ends: ${message} ${inspect(detail)}`)),
      scriptFolder: pathToFileURL(`${this.#site.folder}/`),
    };
  }
}
