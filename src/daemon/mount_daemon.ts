/**
 * The process `fuse`: a directory of the cluster as a folder of this host. `rockpool mount` starts
 * it.
 * @module
 */

import { hostname } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { ownDefaults } from "../client/cluster_defaults.ts";
import { UserClients } from "../client/user_clients.ts";
import { EXIT, RockpoolError } from "../common/errors.ts";
import { TIMER_MS_MAX } from "../common/limits.ts";
import { type Path, parsePath } from "../common/path.ts";
import { masterRpcAddresses } from "../conf/cluster.ts";
import { CommonKeys } from "../conf/common_keys.ts";
import type { Configuration } from "../conf/configuration.ts";
import { formatHostPort } from "../conf/key_spec.ts";
import { isMountReadOnly, MountKeys } from "../conf/mount_keys.ts";
import { dialTls } from "../conf/security_keys.ts";
import { UserKeys } from "../conf/user_keys.ts";
import { Spool } from "../fuse/files/scratch.ts";
import { Accounts } from "../fuse/host/accounts.ts";
import { FuseDevice } from "../fuse/kernel/device.ts";
import { DESCRIPTOR_VARIABLE } from "../fuse/kernel/fusermount.ts";
import {
  abort,
  detach,
  mount,
  mountAt,
  prepareFolder,
  readFurtherAhead,
  realFolder,
  unmount,
} from "../fuse/kernel/mount_point.ts";
import { type MountEvent, MountedFiles } from "../fuse/mounted_files.ts";
import { type NeededLogin, neededLogin } from "../shell/core/credentials.ts";
import type { MountEntry } from "../world/mount_table.ts";
import { nodeWorld } from "../world/node_world.ts";
import { type Daemon, type DaemonContext, processUser } from "./daemon.ts";
import { LocalBlocks } from "./local_blocks.ts";
import { masterInquiry } from "./zookeeper_masters.ts";

/** At a stop, programs that use the mount have this long to close their files. */
const CLOSE_WITHIN_MS = 1000;

/**
 * How the mount logs in for a user. With a token, all connections are of its holder, who acts for
 * the others.
 */
function loginFor(user: string, login: NeededLogin | null) {
  if (login === null) return { user };
  const { token, isSure } = login;
  if (!isSure || user === login.user) return { user, token };
  return { user: login.user, token, impersonate: user };
}

function userClients(configuration: Configuration, login: NeededLogin | null): UserClients {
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
      comparesWithStore: false, // the mount syncs such files itself
      localBlocks,
      authentication: configuration.get(CommonKeys.authenticationType),
      // Programs cannot know the size of the cache.
      defaults: { mayOverflow: true, ...ownDefaults(configuration) },
      clusterDefaults: configuration.get(UserKeys.clusterDefaultEnabled),
      tls: dialTls(configuration),
      callTimeoutMs: configuration.get(UserKeys.rpcRetryMaxDuration),
      property: (name) => configuration.text(name) ?? undefined,
    });
  });
}

class MountDaemon implements Daemon {
  /** What programs have written may wait for a new leader. */
  readonly stopTimeoutMs = 120_000;
  readonly #context: DaemonContext;
  readonly #folder: string;
  readonly #path: Path;
  readonly #clients: UserClients;
  readonly #login: NeededLogin | null;
  #mounted: {
    readonly files: MountedFiles;
    readonly device: FuseDevice;
    /** Another mount may have the folder later. */
    readonly entry: MountEntry | null;
  } | null = null;
  #isStopping = false;
  /** The kernel sends no more requests. */
  #hasEnded = false;

  constructor(context: DaemonContext) {
    this.#context = context;
    const { configuration } = context;
    this.#folder = realFolder(configuration.get(MountKeys.mountPoint));
    this.#path = parsePath(configuration.get(MountKeys.mountedPath));
    this.#login = neededLogin(configuration);
    this.#clients = userClients(configuration, this.#login);
  }

  async start() {
    const { configuration, telemetry } = this.#context;
    const user = this.#login?.user ?? processUser(configuration);
    const status = await this.#clients.use(user, (files) => files.getStatus(this.#path));
    if (!status.isDirectory)
      throw new RockpoolError(
        "FAILED_PRECONDITION",
        `Cannot mount ${this.#path}: it is a file`,
        "Name a directory",
      );
    const folder = this.#folder;
    const files = await MountedFiles.open({
      root: status,
      clients: this.#clients,
      ownUser: user,
      accounts: new Accounts(
        this.#login === null ? null : { name: user, id: process.getuid?.() ?? 0 },
      ),
      spool: new Spool(
        configuration.get(MountKeys.spoolPath),
        configuration.get(MountKeys.spoolSize),
      ),
      kernel: {
        dropAttributes: (node) => device.dropAttributes(node),
        dropPages: (node) => device.dropPages(node),
      },
      commitIntervalMs: Math.min(configuration.get(MountKeys.commitInterval), TIMER_MS_MAX),
      followsRewrites: configuration.get(MountKeys.followsRewrites),
      validMs: configuration.get(MountKeys.metadataTime),
      session: {
        label: `${hostname()}:${folder}`,
        timeoutMs: configuration.get(MountKeys.sessionTimeout),
      },
      onEvent: telemetry.listen<MountEvent>("mount", {
        writeLost: "error",
        sessionExpired: "warn",
        requestFailed: "warn",
      }),
    });
    const device: FuseDevice = new FuseDevice(await this.#mount(), {
      take(request) {
        void files.answer(request).then((answer) => {
          if (answer !== null) device.send(request.unique, answer.header, answer.pieces);
        });
      },
      interrupt: (unique) => files.interrupt(unique),
    });
    device.start();
    this.#mounted = { files, device, entry: mountAt(folder) };
    await readFurtherAhead(folder);
    void this.#endWith(device);
    return { path: this.#path, folder };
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
    const mounted = this.#mounted;
    if (mounted === null) return;
    const { entry } = mounted;
    const hasFolder = entry !== null && mountAt(this.#folder)?.device === entry.device;
    if (hasFolder && !(await unmount(this.#folder))) await detach(this.#folder);
    // Programs may also use it after a lazy unmount, or in another mount namespace.
    await Promise.race([mounted.device.ended, sleep(CLOSE_WITHIN_MS)]);
    await mounted.files.close();
    await this.#clients.close();
    // The number of a mount that has ended may be another one's.
    if (entry !== null && !this.#hasEnded) await abort(entry);
    await mounted.device.ended;
  }
}

export function createMountDaemon(context: DaemonContext): Daemon {
  return new MountDaemon(context);
}
