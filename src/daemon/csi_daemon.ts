/**
 * The processes `csi`, the driver for Kubernetes' volumes, and `csi-keeper`.
 * @module
 */
import { chmodSync, mkdirSync, renameSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { messageOf, RockpoolError } from "../base/common/errors.ts";
import { VERSION } from "../base/common/version.ts";
import { CommonKeys } from "../base/conf/common_keys.ts";
import { CsiKeys } from "../base/conf/csi_keys.ts";
import { knownNames } from "../base/conf/keys.ts";
import { loadConfiguration } from "../base/conf/load.ts";
import { MountKeys } from "../base/conf/mount_keys.ts";
import { PidFile } from "../base/world/pid_file.ts";
import type { UserClients } from "../client/user_clients.ts";
import { controllerService } from "../front_ends/csi/controller.ts";
import { identityService, registrationService } from "../front_ends/csi/identity.ts";
import { Keeper, type KeeperEvent } from "../front_ends/csi/keeper.ts";
import { type MountProcessEvent, MountProcesses } from "../front_ends/csi/mount_processes.ts";
import { nodeService } from "../front_ends/csi/node.ts";
import type { VolumeMount } from "../front_ends/csi/staged_volume.ts";
import { METRICS_DEFINITIONS, volumeMetrics } from "../front_ends/csi/volume_metrics.ts";
import type { RpcServerEvent } from "../network/rpc/call_runner.ts";
import { H2Server } from "../network/rpc/h2_server.ts";
import { trustingAuthenticator } from "../network/rpc/sasl.ts";
import { startDaemon } from "../tools/processes/supervisor.ts";
import { neededLogin } from "../tools/shell/core/credentials.ts";
import { definitionOf } from "../tools/shell/hosts/fuse_commands.ts";
import { type Daemon, type DaemonContext, processUser } from "./daemon.ts";
import { serveMountMetrics } from "./metrics_port.ts";
import { hostNameOf, mountedDirectory, userClients } from "./mount_daemon.ts";

/** Programs wait this much longer when the next driver takes their mount over. */
const RECONCILE_MS = 200;
const KEEPER_RECONCILE_MS = 500;
const MESSAGE_BYTES_MAX = 1024 * 1024;
const CLOSE_MS = 2000;

/** An option of `rockpool mount -o`, or a property of clients or mounts. */
function definitionsOf(option: string): readonly string[] {
  const name = /^((?:alluxio\.user|rockpool\.(?:user|mount))\.[\w.]+)=/.exec(option)?.[1];
  try {
    return name !== undefined && knownNames().includes(name) ? [option] : definitionOf(option);
  } catch (error) {
    throw new RockpoolError("INVALID_ARGUMENT", `mountOptions: ${messageOf(error)}`);
  }
}

function makeStateRoot({ configuration }: DaemonContext): string {
  const root = configuration.get(CsiKeys.statePath);
  mkdirSync(root, { recursive: true, mode: 0o700 });
  return root;
}

class CsiDaemon implements Daemon {
  /** A mount may have to wait for a leader before it can be handed over. */
  readonly stopTimeoutMs = 120_000;
  readonly #context: DaemonContext;
  readonly #server: H2Server;
  readonly #clients: UserClients;
  readonly #processes: MountProcesses;
  /** During an upgrade a node has two drivers. The one that has started last is in charge. */
  readonly #owner: PidFile;
  #timer: NodeJS.Timeout | undefined;

  constructor(context: DaemonContext) {
    const { configuration, telemetry } = context;
    const root = makeStateRoot(context);
    this.#context = context;
    this.#owner = new PidFile(join(root, "driver.pid"));
    this.#clients = userClients(configuration, neededLogin(configuration));
    this.#server = new H2Server({
      authenticator: trustingAuthenticator("kubelet"),
      messageBytesMax: MESSAGE_BYTES_MAX,
      onEvent: telemetry.listen<RpcServerEvent>("rpc", {
        handlerFailed: "error",
        malformedMessage: "warn",
      }),
    });
    this.#processes = new MountProcesses({
      root,
      spawn: (mount, env, launcher) =>
        startDaemon(
          { ...this.#commandOf(mount, env), launcher },
          { stdio: ["ignore", "inherit", "inherit"] },
        ),
      onEvent: telemetry.listen<MountProcessEvent>("csi", {
        takingOver: "info",
        mountDead: "error",
        cannotStart: "error",
      }),
    });
  }

  /** A mount has the driver's configuration. Its token stays out of the list of processes. */
  #commandOf({ definitions, token }: VolumeMount, env: NodeJS.ProcessEnv = {}) {
    const { configuration, scriptFolder } = this.#context;
    const own = process.argv.filter((word) => word.startsWith("-D")).map((word) => word.slice(2));
    return {
      kind: "fuse",
      mainScript: fileURLToPath(new URL("main.js", scriptFolder)),
      confDir: configuration.get(CommonKeys.confDir),
      definitions: [...own, ...METRICS_DEFINITIONS, ...definitions],
      cwd: process.cwd(),
      env: { ...process.env, ...env, ROCKPOOL_SECURITY_TOKEN: token },
    } as const;
  }

  async #check(mount: VolumeMount): Promise<void> {
    const { kind, confDir, definitions, env: variables } = this.#commandOf(mount);
    const home = this.#context.configuration.get(CommonKeys.home);
    const { configuration } = loadConfiguration({ kind, confDir, definitions, variables, home });
    const clients = userClients(configuration, neededLogin(configuration));
    const path = configuration.get(MountKeys.mountedPath);
    await mountedDirectory(clients, processUser(configuration), path).finally(() =>
      clients.close(),
    );
  }

  async start() {
    const { configuration, telemetry } = this.#context;
    const name = configuration.get(CsiKeys.driverName);
    const socket = configuration.get(CsiKeys.socketPath);
    const nodeId = hostNameOf(configuration);
    const { files } = await this.#clients.hold(processUser(configuration));
    const onRefused = (reason: string) =>
      telemetry.logger.log("error", "csi", "registrationRefused", { reason });
    for (const service of [
      identityService(name, VERSION),
      registrationService(name, socket, onRefused),
      controllerService(files),
      nodeService({
        nodeId,
        processes: this.#processes,
        definitionsOf,
        check: (mount) => this.#check(mount),
      }),
    ])
      this.#server.addService(service);
    await this.#takeCharge(socket);
    const scrape = async () => ({
      text: await volumeMetrics(configuration.get(CsiKeys.statePath)),
      contentType: "text/plain; version=0.0.4; charset=utf-8",
    });
    await serveMountMetrics(this.#context, { scrape, json: () => telemetry.metrics.json() });
    this.#timer = setInterval(() => {
      const owner = this.#owner.running();
      if (owner === null) void this.#takeCharge(socket);
      else if (owner.pid === process.pid) this.#processes.reconcile();
    }, RECONCILE_MS);
    return { name, socket, nodeId };
  }

  /** Renames the socket into place, so the end of the previous driver does not remove it. */
  async #takeCharge(socket: string): Promise<void> {
    this.#owner.note(process.pid);
    const hidden = join(dirname(socket), `.rockpool-${process.pid}`);
    rmSync(hidden, { force: true });
    await this.#server.listenAt(hidden);
    chmodSync(hidden, 0o600);
    renameSync(hidden, socket);
  }

  async stop(): Promise<void> {
    clearInterval(this.#timer);
    // The kubelet takes that for the removal of the driver.
    if (this.#owner.running()?.pid === process.pid)
      rmSync(this.#context.configuration.get(CsiKeys.socketPath), { force: true });
    await this.#server.close(CLOSE_MS);
    await this.#processes.handOver();
    await this.#clients.close();
  }
}

export function createCsiDaemon(context: DaemonContext): Daemon {
  return new CsiDaemon(context);
}

export function createKeeperDaemon(context: DaemonContext): Daemon {
  const root = makeStateRoot(context);
  const keeper = new Keeper(
    root,
    context.telemetry.listen<KeeperEvent>("csi", {
      holding: "info",
      mountGivenUp: "error",
      cannotHold: "error",
    }),
  );
  let timer: NodeJS.Timeout | undefined;
  return {
    async start() {
      timer = setInterval(() => keeper.reconcile(performance.now()), KEEPER_RECONCILE_MS);
      return { root };
    },
    stop: async () => clearInterval(timer),
  };
}
