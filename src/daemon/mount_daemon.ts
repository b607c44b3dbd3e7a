/**
 * The process `fuse`: a directory of the cluster as a folder of this host. `rockpool mount` starts
 * it.
 * @module
 */

import { createHash } from "node:crypto";
import { hostname } from "node:os";
import { fileURLToPath } from "node:url";
import { EXIT, RockpoolError } from "../base/common/errors.ts";
import { TIMER_MS_MAX } from "../base/common/limits.ts";
import { type Path, parsePath } from "../base/common/path.ts";
import { masterRpcAddresses } from "../base/conf/cluster.ts";
import { CommonKeys } from "../base/conf/common_keys.ts";
import type { Configuration } from "../base/conf/configuration.ts";
import { formatHostPort } from "../base/conf/key_spec.ts";
import { isMountReadOnly, MountKeys } from "../base/conf/mount_keys.ts";
import { connectionSecurity } from "../base/conf/security_keys.ts";
import { UserKeys } from "../base/conf/user_keys.ts";
import { nodeWorld } from "../base/world/node_world.ts";
import { orTimeout, poll } from "../base/world/waiting.ts";
import { ownDefaults } from "../client/cluster_defaults.ts";
import { UserClients } from "../client/user_clients.ts";
import { dataPlane } from "../data_plane/current_plane.ts";
import { releaseAll } from "../data_plane/payload.ts";
import { Spool } from "../front_ends/fuse/files/scratch.ts";
import { Accounts } from "../front_ends/fuse/host/accounts.ts";
import { FuseDevice, type RequestHandler } from "../front_ends/fuse/kernel/device.ts";
import { DESCRIPTOR_VARIABLE } from "../front_ends/fuse/kernel/fusermount.ts";
import {
  abort,
  detach,
  mount,
  mountAt,
  prepareFolder,
  readFurtherAhead,
  realFolder,
  unmount,
} from "../front_ends/fuse/kernel/mount_point.ts";
import {
  type MountEvent,
  MountedFiles,
  type MountParts,
} from "../front_ends/fuse/mounted_files.ts";
import { Profiler } from "../front_ends/fuse/profile/profiler.ts";
import { Recovery } from "../front_ends/fuse/recovery/recovery.ts";
import { ONLY, type SavedState } from "../front_ends/fuse/recovery/rows.ts";
import { HANDOVER_SIGNAL, STATE_VARIABLE } from "../front_ends/fuse/recovery/state_folder.ts";
import { loginFor, neededLogin } from "../tools/shell/core/credentials.ts";
import type { SavedLogin } from "../tools/shell/core/saved_login.ts";
import { type Daemon, type DaemonContext, processUser } from "./daemon.ts";
import { LocalBlocks } from "./local_blocks.ts";
import { serveMountMetrics } from "./metrics_port.ts";
import { endHard } from "./process_end.ts";
import { masterInquiry } from "./zookeeper_masters.ts";

/** At a stop, programs that use the mount have this long to close their files. */
const CLOSE_WITHIN_MS = 1000;
/** At a handover, requests have this long to finish. The next process gets the rest. */
const DRAIN_MS = 1000;
const DRAIN_POLL_MS = 5;

export const hostNameOf = (configuration: Configuration): string =>
  configuration.get(CommonKeys.localityNode) ?? hostname();

export function userClients(
  configuration: Configuration,
  login: SavedLogin | null,
  instanceId?: string,
): UserClients {
  const localBlocks = new LocalBlocks();
  return new UserClients(async (user, groups) => {
    const { FileSystem } = await import("../client/file_system.ts");
    return FileSystem.connect({
      masters:
        masterInquiry(configuration, nodeWorld()) ??
        masterRpcAddresses(configuration).map(formatHostPort),
      ...loginFor(user, login),
      groups,
      via: "mount",
      instanceId,
      localBlocks,
      hostName: hostNameOf(configuration),
      authentication: configuration.get(CommonKeys.authenticationType),
      // Programs cannot know the size of the cache.
      defaults: { mayOverflow: true, ...ownDefaults(configuration) },
      clusterDefaults: configuration.get(UserKeys.clusterDefaultEnabled),
      ...connectionSecurity(configuration),
      callTimeoutMs: configuration.get(UserKeys.rpcRetryMaxDuration),
      property: (name) => configuration.text(name) ?? undefined,
    });
  });
}

export async function mountedDirectory(clients: UserClients, user: string, path: string) {
  const status = await clients.use(user, (files) => files.getStatus(path));
  if (status.isDirectory) return status;
  throw new RockpoolError(
    "FAILED_PRECONDITION",
    `Cannot mount ${path}: it is a file`,
    "Name a directory",
  );
}

function deviceFor(
  files: MountedFiles,
  descriptor: number,
  recorder: MountParts["recorder"],
): FuseDevice {
  const profiler = new Profiler(files);
  const handler: RequestHandler = {
    take(request) {
      void profiler.answer(request).then((answer) => {
        if (answer === null) return;
        const { header, pieces = [], undo } = answer;
        if (!device.send(request.unique, header, pieces)) undo?.();
        releaseAll(pieces);
      });
    },
    interrupt: (unique) => files.interrupt(unique),
  };
  const device = new FuseDevice(descriptor, handler, recorder);
  return device;
}

class MountDaemon implements Daemon {
  /** What programs have written may wait for a new leader. */
  readonly stopTimeoutMs = 120_000;
  readonly #context: DaemonContext;
  readonly #folder: string;
  readonly #path: Path;
  readonly #clients: UserClients;
  readonly #login: SavedLogin | null;
  #mounted: {
    readonly files: MountedFiles;
    readonly device: FuseDevice;
    /** Of its device. Another mount may have the folder later. */
    readonly number: string | null;
  } | null = null;
  readonly #recovery: Recovery | null;
  #started = Promise.resolve();
  #isHandingOver = false;
  #isStopping = false;
  /** The kernel sends no more requests. */
  #hasEnded = false;

  constructor(context: DaemonContext) {
    this.#context = context;
    const { configuration } = context;
    this.#folder = realFolder(configuration.get(MountKeys.mountPoint));
    this.#path = parsePath(configuration.get(MountKeys.mountedPath));
    this.#login = neededLogin(configuration);
    const state = process.env[STATE_VARIABLE];
    // All processes of a mount have one state folder, and are one client to the masters.
    const host = hostNameOf(configuration);
    const instanceId = state && createHash("sha256").update(`${host}:${state}`).digest("hex");
    this.#clients = userClients(configuration, this.#login, instanceId);
    const onFailure = (error: unknown) => this.#log("error", "recoveryUnavailable", { error });
    this.#recovery = state === undefined ? null : new Recovery(state, onFailure);
  }

  async start() {
    const recovery = this.#recovery;
    if (recovery !== null) process.on(HANDOVER_SIGNAL, () => void this.#handOver(recovery));
    let isRead = false;
    try {
      const saved = recovery?.savedState() ?? null;
      isRead = true;
      recovery?.begin(fileURLToPath(new URL("main.js", this.#context.scriptFolder)));
      this.#started = this.#serve(saved);
      await this.#started;
      void this.#serveMetrics();
      return { path: this.#path, folder: this.#folder };
    } catch (error) {
      // Another version may resume from a refused state. While a keeper holds the mount, a later
      // process may succeed.
      const isRefused = !isRead && error instanceof RockpoolError;
      if (!isRefused && recovery?.folder.running("keeper") === null) {
        recovery.disable();
        recovery.folder.remove();
      }
      throw error;
    }
  }

  /** The port closes with the process, so it also shows a mount that is slow to stop. */
  async #serveMetrics(): Promise<void> {
    const server = await serveMountMetrics(this.#context);
    try {
      if (server !== null) this.#recovery?.folder.noteMetricsPort(server.port);
    } catch (error) {
      this.#log("error", "metricsNotServed", { error });
    }
  }

  /** @param saved the state of the previous process */
  async #serve(saved: SavedState | null): Promise<void> {
    const parts = this.#parts();
    const files = await (saved === null
      ? MountedFiles.open({
          ...parts,
          root: await mountedDirectory(this.#clients, parts.ownUser, this.#path),
        })
      : MountedFiles.restore(parts, saved));
    const descriptor = await this.#mount();
    const device = deviceFor(files, descriptor, parts.recorder);
    const number = this.#recovery?.folder.device ?? mountAt(this.#folder)?.device ?? null;
    this.#mounted = { files, device, number };
    const requests = saved?.requests.rows.get(ONLY);
    if (requests !== undefined)
      this.#log("info", "resumed", { requests: device.takeOver(requests) });
    if (number !== null) this.#recovery?.protect(descriptor, number);
    device.start();
    if (saved === null) await readFurtherAhead(this.#folder);
    else files.resume();
    void this.#endWith(device);
  }

  #parts(): Omit<MountParts, "root"> {
    const { configuration, telemetry } = this.#context;
    const user = this.#login?.user ?? processUser(configuration);
    return {
      recorder: this.#recovery?.log,
      clients: this.#clients,
      ownUser: user,
      isConfined: configuration.get(MountKeys.isConfined),
      squashesUsers: configuration.get(MountKeys.squashesUsers),
      accounts: new Accounts(
        this.#login === null ? null : { name: user, id: process.getuid?.() ?? 0 },
      ),
      spool: new Spool(
        this.#recovery?.folder.spool ?? configuration.get(MountKeys.spoolPath),
        configuration.get(MountKeys.spoolSize),
        { keepsNames: this.#recovery !== null },
      ),
      kernel: {
        isAwaited: (unique) => this.#mounted?.device.isAwaited(unique) === true,
        dropAttributes: (node) => this.#mounted?.device.dropAttributes(node),
        dropPages: async (node) => this.#mounted?.device.dropPages(node),
        extend: async (...stored) => this.#mounted?.device.extend(...stored),
      },
      commitIntervalMs: Math.min(configuration.get(MountKeys.commitInterval), TIMER_MS_MAX),
      streams: configuration.get(MountKeys.streams),
      // The kernel takes backing files only from root.
      passthrough: process.geteuid?.() === 0 ? this.#passthrough() : undefined,
      memoryBytes: dataPlane().pool.capacityBytes,
      validMs: configuration.get(MountKeys.metadataTime),
      session: {
        label: `${hostname()}:${this.#folder}`,
        timeoutMs: configuration.get(MountKeys.sessionTimeout),
      },
      onEvent: telemetry.listen<MountEvent>("mount", {
        writeLost: "error",
        sessionExpired: "warn",
        requestFailed: "warn",
      }),
    };
  }

  #passthrough(): MountParts["passthrough"] {
    return {
      isForAll: this.#context.configuration.get(MountKeys.passesAllThrough),
      kernel: {
        openBacking: (descriptor) => this.#mounted?.device.openBacking(descriptor) ?? null,
        closeBacking: (id) => this.#mounted?.device.closeBacking(id),
      },
    };
  }

  #log(
    level: "info" | "error",
    event: string,
    detail: Readonly<Record<string, unknown>> = {},
  ): void {
    this.#context.telemetry.logger.log(level, "mount", event, detail);
  }

  /** Ends this process at a moment at which the log holds all drafts. The mount stays. */
  async #handOver(recovery: Recovery): Promise<void> {
    await this.#started.catch(() => undefined); // `start` reports that
    if (this.#mounted === null || this.#isHandingOver) return;
    const { files, device } = this.#mounted;
    this.#isHandingOver = true;
    device.pause();
    await poll(() => device.isDrained, { everyMs: DRAIN_POLL_MS, timeoutMs: DRAIN_MS });
    await dataPlane().settled();
    const suspended = await files.suspend();
    const error = recovery.prepareHandover();
    if (error === null) {
      this.#log("info", "handedOver");
      this.#context.telemetry.logger.flush();
      endHard();
    }
    this.#log("error", "handoverCancelled", { error });
    for (const resume of suspended) resume();
    device.unpause();
    this.#isHandingOver = false;
  }

  /** @returns the descriptor of /dev/fuse */
  async #mount(): Promise<number> {
    const inherited = process.env[DESCRIPTOR_VARIABLE];
    if (inherited !== undefined) return Number(inherited);
    await prepareFolder(this.#folder);
    const isReadOnly = isMountReadOnly(this.#context.configuration);
    return mount({ folder: this.#folder, source: `rockpool:${this.#path}`, isReadOnly });
  }

  /** Somebody has unmounted the folder. */
  async #endWith(device: FuseDevice): Promise<void> {
    try {
      await device.ended;
      this.#hasEnded = true;
      // Ends the process as a signal from outside would; a second one would end it at once.
      if (!this.#isStopping) process.kill(process.pid, "SIGTERM");
    } catch (error) {
      this.#context.fatal(EXIT.cannotStart, "the kernel sends no more requests", { error });
    }
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    // A process that resumes has a mount to end, and does not wait for the cluster.
    if (this.#recovery?.folder.device) await this.#started;
    this.#recovery?.disable();
    await this.#unmount();
    this.#recovery?.folder.remove();
  }

  async #unmount(): Promise<void> {
    const mounted = this.#mounted;
    if (mounted === null) return;
    const { number } = mounted;
    const hasFolder = mountAt(this.#folder)?.device === number;
    if (hasFolder && !(await unmount(this.#folder))) await detach(this.#folder);
    // Programs may also use it after a lazy unmount, or in another mount namespace.
    await orTimeout(mounted.device.ended, CLOSE_WITHIN_MS);
    await mounted.files.close();
    await this.#clients.close();
    // The number of a mount that has ended may be another one's.
    if (number !== null && !this.#hasEnded) await abort({ device: number });
    await mounted.device.ended;
  }
}

export function createMountDaemon(context: DaemonContext): Daemon {
  return new MountDaemon(context);
}
