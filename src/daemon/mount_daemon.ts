/**
 * The process `fuse`: a directory of the cluster as a folder of this host. `rockpool mount` starts
 * it.
 * @module
 */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { ownDefaults } from "../client/cluster_defaults.ts";
import { UserClients } from "../client/user_clients.ts";
import { EXIT, RockpoolError } from "../common/errors.ts";
import { type Path, parsePath } from "../common/path.ts";
import { masterRpcAddresses } from "../conf/cluster.ts";
import { CommonKeys } from "../conf/common_keys.ts";
import type { Configuration } from "../conf/configuration.ts";
import { formatHostPort } from "../conf/key_spec.ts";
import { isMountReadOnly, MountKeys } from "../conf/mount_keys.ts";
import { dialTls } from "../conf/security_keys.ts";
import { UserKeys } from "../conf/user_keys.ts";
import { Accounts } from "../fuse/accounts.ts";
import { FuseDevice } from "../fuse/device.ts";
import { finishFile } from "../fuse/leftovers.ts";
import {
  abort,
  detach,
  mount,
  mountAt,
  prepareFolder,
  readFurtherAhead,
  realFolder,
  unmount,
} from "../fuse/mount_point.ts";
import { MountedFiles } from "../fuse/mounted_files.ts";
import { Nodes } from "../fuse/nodes.ts";
import type { MountEvent, UnfinishedNotes } from "../fuse/open_files.ts";
import { Spool } from "../fuse/scratch.ts";
import { finishOthers, UnfinishedFiles } from "../fuse/unfinished.ts";
import { View } from "../fuse/view.ts";
import { type NeededLogin, neededLogin } from "../shell/core/credentials.ts";
import type { MountEntry } from "../world/mount_table.ts";
import { nodeWorld } from "../world/node_world.ts";
import { type Daemon, type DaemonContext, processUser } from "./daemon.ts";
import { LocalBlocks } from "./local_blocks.ts";
import { masterInquiry } from "./zookeeper_masters.ts";

/** At a stop, programs that use the mount have this long to close their files. */
const CLOSE_WITHIN_MS = 1000;
/** The mount waits so long at most while half-written files are removed. */
const FINISH_WITHIN_MS = 5000;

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
  return new UserClients(async (user) => {
    const { FileSystem } = await import("../client/file_system.ts");
    return FileSystem.connect({
      masters:
        masterInquiry(configuration, nodeWorld()) ??
        masterRpcAddresses(configuration).map(formatHostPort),
      ...loginFor(user, login),
      via: "mount",
      comparesWithStore: false, // a draft compares its file before it replaces it
      localBlocks,
      authentication: configuration.get(CommonKeys.authenticationType),
      defaults: ownDefaults(configuration),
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
  #unfinished: UnfinishedFiles | null = null;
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
    await prepareFolder(folder);
    const onEvent = telemetry.listen<MountEvent>("mount", {
      writeLost: "error",
      requestFailed: "warn",
    });
    const view = new View({
      nodes: new Nodes(this.#path, status),
      clients: this.#clients,
      accounts: new Accounts(
        this.#login === null ? null : { name: user, id: process.getuid?.() ?? 0 },
      ),
      ownUser: user,
      validMs: configuration.get(MountKeys.metadataTime),
    });
    const spool = new Spool(
      configuration.get(MountKeys.spoolPath),
      configuration.get(MountKeys.spoolSize),
    );
    const unfinished = await this.#finishOthers(user, onEvent);
    const files = new MountedFiles(view, { spool, unfinished }, onEvent);
    const descriptor = await mount({
      folder,
      source: `rockpool:${this.#path}`,
      isReadOnly: isMountReadOnly(configuration),
    });
    const device = new FuseDevice(descriptor, {
      take(request) {
        void files.answer(request).then((answer) => {
          if (answer !== null) device.send(request.unique, answer.header, answer.pieces);
        });
      },
      givenUp: (request) => files.givenUp(request),
    });
    device.start();
    this.#mounted = { files, device, entry: mountAt(folder) };
    await readFurtherAhead(folder);
    void this.#endWith(device);
    return { path: this.#path, folder };
  }

  /** Removes what killed mounts of this host have left half written, and begins own notes. */
  async #finishOthers(
    user: string,
    onEvent: (event: MountEvent) => void,
  ): Promise<UnfinishedNotes> {
    const { configuration } = this.#context;
    const folder = join(configuration.get(MountKeys.spoolPath), "unfinished");
    const failed = (operation: string) => (error: unknown) => {
      onEvent({ kind: "requestFailed", operation, error });
      return null;
    };
    const { clusterId } = await this.#clients.use(user, (files) => files.clusterInfo());
    const finished = finishOthers(
      folder,
      clusterId,
      (file) => finishFile(this.#clients, user, file),
      (file) => finishFile(this.#clients, user, file, { onlyPutsBack: true }),
    ).catch(failed("removing half-written files"));
    await Promise.race([finished, sleep(FINISH_WITHIN_MS, undefined, { ref: false })]);
    if (!isMountReadOnly(configuration))
      this.#unfinished = await UnfinishedFiles.open(folder, clusterId).catch(
        failed(`noting half-written files in ${folder}`),
      );
    return this.#unfinished ?? { begin() {}, beginDurably: () => false, end() {} };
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
    const isAborted = hasFolder && this.#hasEnded; // as by `umount -f`: programs had their files
    if (hasFolder && !(await unmount(this.#folder))) await detach(this.#folder);
    // Programs may also use it after a lazy unmount, or in another mount namespace.
    await Promise.race([mounted.device.ended, sleep(CLOSE_WITHIN_MS)]);
    const isUsed = entry !== null && mounted.files.isRewrittenAt(entry); // as after `umount -fl`
    await mounted.files.close({ areClosed: this.#hasEnded && !isAborted && !isUsed });
    this.#unfinished?.close();
    await this.#clients.close();
    // The number of a mount that has ended may be another one's.
    if (entry !== null && !this.#hasEnded) await abort(entry);
    await mounted.device.ended;
  }
}

export function createMountDaemon(context: DaemonContext): Daemon {
  return new MountDaemon(context);
}
