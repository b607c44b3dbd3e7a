/**
 * The process behind a mount, as src/daemon/mount_daemon.ts runs it.
 * @module
 */
import { existsSync, mkdirSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { inspect } from "node:util";
import type { FileSystem } from "../../../../src/client/file_system.ts";
import { UserClients } from "../../../../src/client/user_clients.ts";
import { Payload, releaseAll } from "../../../../src/data_plane/payload.ts";
import { Spool } from "../../../../src/front_ends/fuse/files/scratch.ts";
import { Accounts } from "../../../../src/front_ends/fuse/host/accounts.ts";
import type { FuseRequest } from "../../../../src/front_ends/fuse/kernel/request.ts";
import { MountedFiles } from "../../../../src/front_ends/fuse/mounted_files.ts";
import { readStateLog, StateLog } from "../../../../src/front_ends/fuse/recovery/state_log.ts";
import { ATTRIBUTES_MS } from "../contract/history.ts";
import { machine, type Process } from "../machine/machine.ts";
import { SESSION_TIMEOUT_MS } from "../scenario.ts";
import { Caches, Kernel } from "./kernel.ts";

export const COMMIT_INTERVAL_MS = 5000;
const DRAIN_MS = 1000;

export type MountOptions = {
  /** For the spool and the state log. */
  readonly folder: string;
  readonly user?: string;
  readonly recovers?: boolean;
  readonly spoolBytes?: number;
  readonly sessionTimeoutMs?: number;
};

function rethrow(error: unknown): never {
  throw error;
}

/** Resumes from the state log, if there is one. */
async function serve(files: FileSystem, kernel: Caches, options: MountOptions) {
  const { folder, user = "sim", recovers = false, spoolBytes = 2 ** 20 } = options;
  const logPath = `${folder}/state`;
  const log = recovers ? new StateLog(logPath, rethrow) : undefined;
  mkdirSync(`${folder}/spool`, { recursive: true });
  const parts = {
    clients: new UserClients(async () => files),
    ownUser: user,
    accounts: new Accounts({ name: user, id: 0 }),
    spool: new Spool(`${folder}/spool`, spoolBytes, { keepsNames: recovers }),
    kernel,
    validMs: ATTRIBUTES_MS,
    commitIntervalMs: COMMIT_INTERVAL_MS,
    session: { label: "sim", timeoutMs: options.sessionTimeoutMs ?? SESSION_TIMEOUT_MS },
    // Outside the trace's hash, since events name real folders.
    onEvent: (event: object) =>
      machine().scheduler.onLine?.(
        `${" ".repeat(14)}mount: ${inspect(event, { breakLength: Infinity })}`,
      ),
    recorder: log,
  };
  const saved = existsSync(logPath) ? readStateLog(logPath) : null;
  const mounted = await (saved === null
    ? MountedFiles.open({ ...parts, root: await files.getStatus("/") })
    : MountedFiles.restore(parts, saved));
  log?.snapshot();
  if (saved !== null) mounted.resume();
  return {
    async answer(request: FuseRequest): Promise<Buffer> {
      const answer = await mounted.answer(request);
      log?.flush();
      const pieces = answer === null ? [] : [answer.header, ...(answer.pieces ?? [])];
      const bytes = Buffer.concat(
        pieces.map((each) => (each instanceof Payload ? each.bytes : each)),
      );
      releaseAll(pieces.filter((each) => each instanceof Payload));
      return bytes;
    },
    prepareHandover: () => mounted.suspend().then(() => log?.snapshot()),
  };
}

/** A mount in the calling process. */
export async function mountKernel(files: FileSystem, options: MountOptions): Promise<Kernel> {
  const caches = new Caches();
  return new Kernel((await serve(files, caches, options)).answer, caches);
}

/** A mount with `-o recover`. Its kernel is in the calling process, and outlives the mount's. */
export class RecoveringMount {
  readonly #caches = new Caches();
  readonly kernel = new Kernel((request) => this.#answer(request), this.#caches);
  readonly #serve: () => ReturnType<typeof serve>;
  #process: Process;
  /** Null while no process reads requests. */
  #server: Awaited<ReturnType<typeof serve>> | null = null;
  #pendingCount = 0;
  readonly #waiting: (() => void)[] = [];

  constructor(host: string, connect: () => Promise<FileSystem>, options: MountOptions) {
    this.#serve = async () => serve(await connect(), this.#caches, { ...options, recovers: true });
    this.#process = machine().spawn(host);
  }

  async start(): Promise<this> {
    this.#server = await machine().call(this.#process, this.#serve);
    for (const wake of this.#waiting.splice(0)) wake();
    return this;
  }

  /** Resolves when the next process reads requests. */
  async crash(downMs: number): Promise<void> {
    this.#server = null;
    this.#process.kill();
    this.#process = machine().spawn(this.#process.name);
    await sleep(downMs);
    await this.start();
  }

  /** As `rockpool fuse restart`. */
  async handOver(downMs: number): Promise<void> {
    const [server, process] = [this.#server, this.#process];
    this.#server = null;
    for (let ms = 0; this.#pendingCount > 0 && ms < DRAIN_MS; ms += 10) await sleep(10);
    await machine().call(process, async () => server?.prepareHandover());
    await this.crash(downMs);
  }

  /** The kernel resends an unanswered request to the next process, and marks it. */
  async #answer(request: FuseRequest): Promise<Buffer> {
    while (this.#server === null) await new Promise<void>((wake) => this.#waiting.push(wake));
    const [server, process] = [this.#server, this.#process];
    this.#pendingCount += 1;
    try {
      return await machine().call(process, () => server.answer(request));
    } catch (error) {
      if (process.isAlive) throw error;
    } finally {
      this.#pendingCount -= 1;
    }
    return this.#answer({ ...request, unique: -Math.abs(request.unique) });
  }
}
