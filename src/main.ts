/**
 * Entry point of the daemons: `main.js KIND [--conf-dir DIR] [-Dkey=value …]`.
 *
 * Reads the configuration, starts logging, and starts the daemon. After SIGTERM or SIGINT the
 * daemon stops normally, with exit code 0; a second signal ends it at once, or cuts the drain of a
 * worker short. A failed start and
 * fatal errors have their own exit codes (`EXIT`). An uncaught exception is a bug, which is logged
 * and ends the process.
 * @module
 */

import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { setFlagsFromString } from "node:v8";
import { EXIT, messageOf, RockpoolError, remedyOf } from "./base/common/errors.ts";
import { CommonKeys } from "./base/conf/common_keys.ts";
import type { Configuration } from "./base/conf/configuration.ts";
import { LiveConfiguration } from "./base/conf/live.ts";
import { defaultHome, type Loaded, loadConfiguration, localConfDirs } from "./base/conf/load.ts";
import { MasterKeys } from "./base/conf/master_keys.ts";
import { MountKeys } from "./base/conf/mount_keys.ts";
import { namesWithoutEffect, requireSafe } from "./base/conf/property_support.ts";
import { secretDefinitionsIn } from "./base/conf/secret_definitions.ts";
import { createLogger } from "./base/telemetry/logger.ts";
import { createMetrics } from "./base/telemetry/metrics.ts";
import { createTelemetry } from "./base/telemetry/telemetry.ts";
import { holdCode } from "./base/world/held_code.ts";
import { nodeWorld } from "./base/world/node_world.ts";
import { requireCertificate, watchCertificate } from "./daemon/certificates.ts";
import { type Daemon, type DaemonContext, StartFailure } from "./daemon/daemon.ts";
import { startDataPlane } from "./daemon/data_plane.ts";
import { limitHeapGrowth } from "./daemon/heap_growth.ts";
import { endAtOnce, endHard, endProcess } from "./daemon/process_end.ts";
import { Upgrade } from "./daemon/upgrade.ts";
import { DATA_DAEMONS } from "./data_plane/sizing.ts";
import { asCalled, calledAs } from "./tools/launch/called_as.ts";
import { nameWarnings } from "./tools/launch/visible_name.ts";

const USAGE = "Usage: rockpool master|worker|proxy|fuse [--conf-dir DIR] [-Dkey=value ...]";

/** Time limit after SIGTERM; longer than pending calls and a transfer of leadership may take. */
const STOP_TIMEOUT_MS = 8_000;
/** Time for calls to file systems after a second signal. */
const AT_ONCE_MS = 1_000;

const KINDS = ["master", "worker", "proxy", "fuse", "csi", "csi-keeper"] as const;
type Kind = (typeof KINDS)[number];

type Arguments = {
  readonly kind: Kind;
  readonly confDir: string | undefined;
  readonly definitions: readonly string[];
};

function parseWords(words: readonly string[]): Arguments {
  const open = words.filter((word) => /^-D./.test(word)).map((word) => word.slice(2));
  const definitions = [...open, ...secretDefinitionsIn(process.env)];
  try {
    const { values, positionals } = parseArgs({
      args: words.filter((word) => !/^-D./.test(word)),
      allowPositionals: true,
      options: { "conf-dir": { type: "string" } },
    });
    const kind = KINDS.find((one) => one === positionals[0]);
    if (kind !== undefined && positionals.length === 1)
      return { kind, confDir: values["conf-dir"], definitions };
    throw new RockpoolError("INVALID_ARGUMENT", `"${positionals.join(" ")}" is no daemon`, USAGE);
  } catch (error) {
    if (error instanceof TypeError)
      throw new RockpoolError("INVALID_ARGUMENT", error.message, USAGE);
    throw error;
  }
}

const installation = fileURLToPath(new URL("..", import.meta.url));
const command = calledAs({
  script: process.argv[1] ?? "",
  cwd: process.cwd(),
  env: process.env,
  installation,
});

/** Masters and workers are the cluster. The others are its clients. */
function isServer(kind: Kind): kind is "master" | "worker" {
  return kind === "master" || kind === "worker";
}

function load({ kind, confDir, definitions }: Arguments): Loaded {
  const home = defaultHome(installation, process.cwd());
  // As the commands do, gateways find a local cluster of this machine.
  const moreConfDirs = isServer(kind) ? [] : localConfDirs([home, process.cwd()]);
  return loadConfiguration({
    kind: kind === "csi" || kind === "csi-keeper" ? "client" : kind,
    ...{ definitions, variables: process.env, home, confDir },
    moreConfDirs,
  });
}

/**
 * Sets variables from alluxio-env.sh that other libraries read, such as credentials of stores, or
 * the time zone.
 */
function exportOthers({ variables }: Loaded): void {
  for (const [name, value] of Object.entries(variables))
    if (!/^(ALLUXIO_|ROCKPOOL_|_$|PWD$|SHLVL$)/.test(name) && value !== process.env[name])
      process.env[name] = value;
}

function rootLevel(configuration: Configuration) {
  const level = configuration.get(CommonKeys.rockpoolLogLevel);
  return configuration.get(CommonKeys.debug) && level !== "trace" ? "debug" : level;
}

function openTelemetry(configuration: Configuration) {
  const { clock } = nodeWorld();
  const logger = createLogger({
    format: configuration.get(CommonKeys.rockpoolLogFormat),
    level: rootLevel(configuration),
    clock,
    fileDescriptor: 1,
  });
  process.on("exit", () => logger.flush());
  const metrics = createMetrics();
  metrics.serve({
    name: "Rockpool.LogLinesDropped",
    help: "Lines of the log that were lost to a full disk or a stalled reader",
    kind: "counter",
    read: () => logger.droppedCount(),
  });
  const { levels } = logger;
  return { levels, telemetry: createTelemetry(logger, metrics, levels) };
}

/** The exit code for a failed start. */
function exitCodeOf(error: unknown): number {
  if (error instanceof StartFailure) return error.exitCode;
  if (!(error instanceof RockpoolError)) return EXIT.invariant;
  switch (error.status) {
    case "INVALID_ARGUMENT":
      return EXIT.usage;
    case "FAILED_PRECONDITION":
      return EXIT.notFormatted;
    case "DATA_LOSS":
      return EXIT.journalDamaged;
    default:
      return EXIT.cannotStart;
  }
}

async function createDaemon(kind: Arguments["kind"], context: DaemonContext): Promise<Daemon> {
  // Imported on demand: a worker needs neither the code of masters nor lmdb.
  if (kind === "master")
    return (await import("./daemon/master/master_daemon.ts")).createMasterDaemon(context);
  if (kind === "proxy") return (await import("./daemon/s3_daemon.ts")).createS3Daemon(context);
  if (kind === "fuse") return (await import("./daemon/mount_daemon.ts")).createMountDaemon(context);
  if (kind === "csi") return (await import("./daemon/csi_daemon.ts")).createCsiDaemon(context);
  if (kind === "csi-keeper")
    return (await import("./daemon/csi_daemon.ts")).createKeeperDaemon(context);
  return (await import("./daemon/worker/worker_daemon.ts")).createWorkerDaemon(context);
}

/** Lets `local stop` end a proxy or mount that serves a local cluster. */
async function joinLocalCluster(kind: Kind, { localDir }: Loaded, context: DaemonContext) {
  const hasItsMasters =
    context.configuration.source(MasterKeys.rpcAddresses.key) === "SITE_PROPERTY";
  if ((kind !== "proxy" && kind !== "fuse") || localDir === null || !hasItsMasters) return;
  const { registerGateway } = await import("./tools/local/gateways.ts");
  try {
    registerGateway(
      localDir,
      kind === "fuse" ? "mount" : kind,
      context.configuration.get(MountKeys.mountPoint),
    );
  } catch (error) {
    const { logger } = context.telemetry;
    logger.log("warn", "main", "`local stop` will not end this process", {
      reason: messageOf(error),
    });
  }
}

function stopOnSignal(daemon: Daemon, { telemetry }: DaemonContext): void {
  const { logger } = telemetry;
  let isStopping = false;
  const onHang = (afterMs: number) => {
    logger.log("warn", "main", "callToFilesHangs", { afterMs });
    logger.flush();
  };
  const stop = (signal: NodeJS.Signals) => {
    logger.log("info", "main", isStopping ? "endingAtOnce" : "stopping", { signal });
    if (isStopping) {
      void endProcess(EXIT.ok, { callsMs: AT_ONCE_MS, onHang });
      return;
    }
    isStopping = true;
    const afterMs = daemon.stopTimeoutMs ?? STOP_TIMEOUT_MS;
    const limit = setTimeout(() => {
      logger.log("warn", "main", "stopTookTooLong", { afterMs });
      logger.flush();
      endHard();
    }, afterMs).unref();
    const stopped = daemon.stop().finally(() => clearTimeout(limit));
    stopped.then(
      () => {
        logger.log("info", "main", "stopped");
        void endProcess(EXIT.ok, { onHang });
      },
      (error: unknown) => {
        logger.log("error", "main", "stopFailed", { error });
        void endProcess(EXIT.invariant, { onHang });
      },
    );
  };
  let draining: AbortController | null = null;
  let signalCount = 0;
  const onSignal = (signal: NodeJS.Signals) => {
    // The second signal only ends the drain, even if that has just ended by itself.
    signalCount += 1;
    if (daemon.drain === undefined || signalCount > 2) return stop(signal);
    if (draining !== null) return draining.abort();
    draining = new AbortController();
    void daemon.drain(draining).finally(() => stop(signal));
  };
  process.on("SIGTERM", onSignal);
  process.on("SIGINT", onSignal);
}

async function run(words: readonly string[]): Promise<void> {
  const given = parseWords(words);
  const scriptFolder = new URL(".", import.meta.url);
  holdCode(scriptFolder, ["data_thread.js", "journal_thread.js"]);
  const loaded = load(given);
  exportOthers(loaded);
  const { configuration } = loaded;
  const { levels, telemetry } = openTelemetry(configuration);
  const { logger } = telemetry;
  const fatal = (exitCode: number, message: string, detail: Readonly<Record<string, unknown>>) => {
    const { remedy } = detail;
    const hint = typeof remedy === "string" ? { remedy: asCalled(remedy, command) } : {};
    logger.log("fatal", "main", message, { ...detail, ...hint, exitCode });
    logger.flush();
    endAtOnce(exitCode);
  };
  for (const event of ["uncaughtException", "unhandledRejection"] as const)
    process.on(event, (error) => fatal(EXIT.invariant, event, { error }));
  const world = nodeWorld();
  const context: DaemonContext = {
    configuration,
    live: new LiveConfiguration(configuration),
    telemetry,
    levels,
    world,
    upgrade: new Upgrade({ configuration, telemetry, world }),
    fatal,
    scriptFolder,
  };
  context.live.onChange((changed) => {
    if (changed.has(CommonKeys.debug.key) || changed.has(CommonKeys.rockpoolLogLevel.key))
      levels.setLevel("root", rootLevel(context.live.current));
  });
  logger.log("info", "main", "starting", {
    kind: given.kind,
    pid: process.pid,
    node: process.version,
    siteFile: loaded.siteFile ?? "none",
    home: configuration.get(CommonKeys.home),
    script: fileURLToPath(import.meta.url),
  });
  for (const text of [
    ...loaded.warnings,
    ...configuration.warnings,
    ...(isServer(given.kind) ? nameWarnings(given.kind, configuration) : []),
  ])
    logger.log("warn", "conf", text);
  const names = namesWithoutEffect(configuration);
  if (names.length > 0)
    logger.log("info", "conf", "set, known, and without effect in this version", {
      names,
      reasons: asCalled("bin/alluxio init validate --type conf", command),
    });
  const startedMs = performance.now();
  try {
    requireSafe(configuration, isServer(given.kind) ? given.kind : "client");
    const hasPorts = isServer(given.kind) || given.kind === "proxy";
    if (hasPorts) requireCertificate(configuration);
    await joinLocalCluster(given.kind, loaded, context);
    if (DATA_DAEMONS.includes(given.kind)) limitHeapGrowth();
    await startDataPlane(given.kind, context);
    const daemon = await createDaemon(given.kind, context);
    stopOnSignal(daemon, context);
    if (hasPorts) watchCertificate(context);
    const facts = await daemon.start();
    logger.log("info", "main", "started", {
      ...facts,
      tookMs: Math.round(performance.now() - startedMs),
    });
  } catch (thrown) {
    const error = thrown instanceof StartFailure ? thrown.cause : thrown;
    const remedy = remedyOf(error);
    const detail = error instanceof RockpoolError ? { remedy } : { error, remedy };
    fatal(exitCodeOf(thrown), `cannot start: ${messageOf(error)}`, detail);
  }
}

// Calls leave little for a young collection to copy, so waking helper threads costs more than it
// saves.
setFlagsFromString("--no-parallel-scavenge");
// After one burst of calls, V8 would allocate their objects in the old generation, where they keep
// whole calls alive until a full collection.
setFlagsFromString("--no-allocation-site-pretenuring");
// A call runs hundreds of functions once each, and Maglev's code for them is a third slower than
// TurboFan's, which by default comes only after many thousands of calls.
setFlagsFromString("--invocation-count-for-turbofan=500");

run(process.argv.slice(2)).catch((error: unknown) => {
  // The logger does not exist yet: the command line or the configuration is invalid.
  const isOurs = error instanceof RockpoolError;
  console.error(isOurs ? `${error.message}\n${asCalled(error.remedy, command)}` : error);
  process.exit(isOurs ? EXIT.usage : EXIT.invariant);
});
