/**
 * `fsadmin decommissionWorker` and `enableWorker`: take workers out of service, and back. Texts and
 * exit codes are those of Alluxio.
 *
 * Steps to decommission a worker: the masters stop listing it; the command waits until clients have
 * refreshed their lists of workers; then it polls the worker until it was idle several times in a
 * row, and no file on its way to the under store would be lost with it.
 * @module
 */

import { isRockpoolError, messageOf, RockpoolError } from "../../../base/common/errors.ts";
import { parseDurationMs } from "../../../base/common/units.ts";
import { WorkerKeys } from "../../../base/conf/worker_keys.ts";
import { sleep } from "../../../base/world/waiting.ts";
import type { NamedWorker } from "../../../client/admin/cluster_admin.ts";
import type { FileSystem } from "../../../client/file_system.ts";
import { askWeb, type WebAccess } from "../../../network/tls/ask_web.ts";
import type { FlagSpec, ParsedArguments } from "../core/arguments.ts";
import { UsageError } from "../core/arguments.ts";
import type { CommandTable } from "../core/command.ts";
import { EXIT_OK, say, sayError } from "../core/console.ts";
import { webAccessFor } from "../core/credentials.ts";
import type { Session } from "../core/session.ts";
import { untilStored } from "./only_copies.ts";
import { isDecommissioned } from "./report.ts";

const EXIT_REFUSED = 1;
const EXIT_NO_MASTER = 2;
const EXIT_BUSY = 3;
const EXIT_UNREACHABLE = 10;
const VERDICTS: Readonly<Record<number, string>> = {
  [EXIT_OK]:
    "All workers are successfully decommissioned and now idle. Safe to kill or restart this batch of workers now.",
  [EXIT_REFUSED]:
    "Failed to decommission all workers. The admin should double check the worker addresses and the primary master status.",
  [EXIT_NO_MASTER]:
    "Lost connection to the primary master while this command is running. This suggests the configured master address is wrong or the primary master failed over.",
  [EXIT_BUSY]:
    "Some workers were still not idle after the wait. Either the wait time is too short or those workers failed to mark decommissioned. The admin should manually intervene and check those workers. They are NOT safe to kill yet.",
  [EXIT_UNREACHABLE]:
    "Workers are decommissioned but some or all workers lost contact while this command is running. If a worker is not serving then it is safe to kill or restart. But the admin is advised to double check the status of those workers. Keep their folders: files that were not persisted may be only there.",
};

/** Ends with EXIT_BUSY, too. */
const NOT_SAFE =
  "Some workers have files that the under store is still to get. They are NOT safe to remove. A restart keeps what is in their folders.";

/** How long clients cache their list of workers. */
const REFRESH_KEY = "alluxio.user.worker.list.refresh.interval";
const REFRESH_MS = 2 * 60_000;
const WAIT = "5m";
const POLL_MS = 500;
const ASK_MS = 2000;
/** Number of consecutive equal answers that decide. */
const QUIET_TIMES = 5;
const SILENT_TIMES = 5;
const ANSWER_BYTES_MAX = 64 * 1024;

const ADDRESSES: FlagSpec = {
  names: ["a", "addresses"],
  value: "workerHosts",
  help: "host or host:webPort of one or more workers, with commas",
};

/** @throws RockpoolError INVALID_ARGUMENT for an invalid address */
function workersOf(session: Session, given: ParsedArguments): readonly NamedWorker[] {
  const text = given.value("a");
  if (text === undefined) throw new UsageError("Worker addresses must be specified");
  const port = session.configuration.get(WorkerKeys.webPort);
  return text.split(",").map((one) => {
    const match = /^\s*(\[[0-9A-Fa-f:.]+\]|[^\s:]+)(?::(\d{1,5}))?\s*$/.exec(one);
    if (match === null)
      throw new RockpoolError(
        "INVALID_ARGUMENT",
        `worker address ${one} cannot be recognized`,
        "Write host or host:webPort",
      );
    return { host: match[1] ?? "", webPort: match[2] === undefined ? port : Number(match[2]) };
  });
}

const nameOf = ({ host, webPort }: NamedWorker) => `${host}:${webPort}`;

async function availableNames(files: FileSystem): Promise<ReadonlySet<string>> {
  const workers = await files.workers();
  return new Set(workers.map(({ address }) => nameOf(address)));
}

/** Workers that can be decommissioned. The command may be run again for those that are already. */
async function answeringNames(files: FileSystem): Promise<ReadonlySet<string>> {
  const workers = await files.workerReport();
  const answering = workers.filter((worker) => worker.isLive || isDecommissioned(worker));
  return new Set(answering.map(({ address }) => nameOf(address)));
}

type Operations = {
  readonly active: number;
  readonly queued: number;
  readonly isHandingOver: boolean;
};

/** Number of active and queued operations of a worker; null when it does not answer. */
async function operationsOf(
  { host, webPort }: NamedWorker,
  access: WebAccess,
): Promise<Operations | null> {
  const path = "/api/v1/worker/operations";
  const limits = { timeoutMs: ASK_MS, bytesMax: ANSWER_BYTES_MAX };
  try {
    const { status, text } = await askWeb({ host, port: webPort, path, ...limits, ...access });
    return status === 200 ? readOperations(text) : null;
  } catch {
    return null; // no answer
  }
}

function readOperations(text: string): Operations | null {
  const active = /"(?:operationCount|activeOperations)"\s*:\s*(\d+)/i.exec(text)?.[1];
  const queued = /"rpcQueueLength"\s*:\s*(\d+)/i.exec(text)?.[1] ?? "0";
  if (active === undefined) return null;
  const isHandingOver = /"isHandingOver"\s*:\s*true/.test(text);
  return { active: Number(active), queued: Number(queued), isHandingOver };
}

/** "needed": files on their way to the under store would be lost with it. */
type Fate = "idle" | "busy" | "silent" | "needed";

type Watch = {
  readonly untilMs: number;
  /** Filled with what to know before the workers' disks are removed. */
  readonly warnings: string[];
};

/** Waits for files on their way to the under store, and says so if they are still not there. */
async function fateOfFiles(
  session: Session,
  files: FileSystem,
  worker: NamedWorker,
  { untilMs, warnings }: Watch,
): Promise<Fate> {
  try {
    const { reason, warnings: found } = await untilStored(session, files, worker, untilMs);
    warnings.push(...found);
    if (reason === null) return "idle";
    sayError(session.console, reason);
    return "needed";
  } catch (error) {
    const isLost =
      isRockpoolError(error, "NOT_FOUND") || isRockpoolError(error, "FAILED_PRECONDITION");
    if (!isLost) throw error;
    sayError(session.console, messageOf(error));
    return "silent";
  }
}

/** An unfinished handover loses no data, so it is only a warning. */
async function awaitHandover(session: Session, worker: NamedWorker, limits: Watch): Promise<void> {
  const { console, configuration } = session;
  await say(console, `Worker ${nameOf(worker)} is handing its cached blocks over to the others`);
  do {
    await sleep(POLL_MS, { signal: console.signal });
    if (!(await operationsOf(worker, webAccessFor(configuration)))?.isHandingOver) return;
  } while (performance.now() < limits.untilMs);
  limits.warnings.push(
    `Worker ${nameOf(worker)} has not handed over all cached blocks. If it is stopped now, the rest is fetched from the under store again.`,
  );
}

/** Polls a worker until it can be removed, no longer answers, or the time is over. */
async function watch(
  session: Session,
  files: FileSystem,
  worker: NamedWorker,
  limits: Watch,
): Promise<Fate> {
  const { console } = session;
  await say(console, `Polling status from worker ${nameOf(worker)}`);
  let quiet = 0;
  let silent = 0;
  for (;;) {
    const seen = await operationsOf(worker, webAccessFor(session.configuration));
    if (seen === null) {
      quiet = 0;
      silent++;
    } else {
      silent = 0;
      quiet = seen.active === 0 && seen.queued === 0 ? quiet + 1 : 0;
      if (quiet <= 1)
        await say(console, `Worker ActiveOperations=${seen.active}, RpcQueueLength=${seen.queued}`);
    }
    if (quiet === QUIET_TIMES) {
      const fate = await fateOfFiles(session, files, worker, limits);
      if (fate !== "idle") return fate;
      if (seen?.isHandingOver) await awaitHandover(session, worker, limits);
      await say(
        console,
        `There is no operation on worker ${nameOf(worker)} for ${quiet} times in a row. Worker is considered safe to stop.`,
      );
      return "idle";
    }
    if (silent === SILENT_TIMES) {
      sayError(
        console,
        `Failed to poll status from worker ${nameOf(worker)} for ${silent} times in a row. Worker is considered inaccessible and not functioning. If the worker is not functioning, it probably does not currently have ongoing I/O and can be stopped. But the admin is advised to manually double check the working before stopping it.`,
      );
      return "silent";
    }
    if (performance.now() > limits.untilMs) {
      const fate = await fateOfFiles(session, files, worker, limits);
      return fate === "silent" ? fate : "busy";
    }
    await sleep(POLL_MS, { signal: console.signal });
  }
}

/**
 * Tells the masters to decommission workers.
 * @returns the workers for which this succeeded
 */
async function sendAll(
  session: Session,
  files: FileSystem,
  workers: readonly NamedWorker[],
  isDisabling: boolean,
): Promise<readonly NamedWorker[]> {
  const { console } = session;
  const done: NamedWorker[] = [];
  const failed: string[] = [];
  for (const worker of workers) {
    await say(console, `Decommissioning worker ${nameOf(worker)}`);
    try {
      await files.admin.decommission(worker, !isDisabling);
      await say(console, `Set worker ${nameOf(worker)} decommissioned on master`);
      done.push(worker);
    } catch (error) {
      if (!isRockpoolError(error)) throw error;
      sayError(console, `Failed to decommission worker ${nameOf(worker)}`);
      sayError(console, messageOf(error));
      failed.push(nameOf(worker));
    }
  }
  await say(
    console,
    `Sent decommission messages to the master, ${failed.length} failed and ${done.length} succeeded`,
  );
  await say(console, `Failed ones: [${failed.join(", ")}]`);
  return done;
}

/**
 * Waits until clients have noticed the change.
 * @returns the workers that the masters still list
 */
async function settle(
  session: Session,
  files: FileSystem,
  workers: readonly NamedWorker[],
): Promise<readonly NamedWorker[]> {
  const { console } = session;
  const refreshMs = parseDurationMs(session.configuration.text(REFRESH_KEY) ?? "") ?? REFRESH_MS;
  await say(
    console,
    `Clients take ${REFRESH_KEY}=${refreshMs}ms to be updated on the new worker list so this command will block for the same amount of time to ensure the update propagates to clients in the cluster.`,
  );
  await sleep(refreshMs, { signal: console.signal });
  await say(
    console,
    "Verifying the decommission has taken effect by listing all available workers on the master",
  );
  const available = await availableNames(files);
  await say(console, `Now on master the available workers are: [${[...available].join(", ")}]`);
  const offered = workers.filter((worker) => available.has(nameOf(worker)));
  for (const worker of offered)
    sayError(
      console,
      `Worker ${nameOf(worker)} is still showing available on the master. Please check why the decommission did not work.`,
    );
  return offered;
}

async function decommission(session: Session, given: ParsedArguments): Promise<number> {
  const { console } = session;
  const workers = workersOf(session, given);
  const text = given.value("w") ?? WAIT;
  const waitMs = parseDurationMs(text);
  if (waitMs === null || waitMs < 0)
    throw new RockpoolError("INVALID_ARGUMENT", `Wait "${text}" is not a duration`, "Such as 5m");
  const warnings: string[] = [];
  const end = async (exit: number, verdict = VERDICTS[exit] ?? "") => {
    for (const text of [verdict, ...warnings])
      if (exit === EXIT_OK) await say(console, text);
      else sayError(console, text);
    return exit;
  };
  const files = await session.files();
  try {
    const available = await answeringNames(files);
    const stranger = workers.find((worker) => !available.has(nameOf(worker)));
    if (stranger !== undefined) {
      sayError(
        console,
        `Worker ${nameOf(stranger)} is not known by the master. Please check the hostname or retry later. Available workers are: [${[...available].join(", ")}]`,
      );
      return end(EXIT_REFUSED);
    }
    const done = await sendAll(session, files, workers, given.has("d"));
    if (done.length === 0) return end(EXIT_REFUSED);
    const offered = await settle(session, files, done);
    const limits = { untilMs: performance.now() + waitMs, warnings };
    const fates = await Promise.all(done.map((worker) => watch(session, files, worker, limits)));
    const named = (fate: Fate) => done.filter((_, at) => fates[at] === fate).map(nameOf);
    const [busy, idle, silent] = [named("busy"), named("idle"), named("silent")];
    if (busy.length > 0)
      await say(
        console,
        `${busy.length} workers still have not finished all their operations: [${busy.join(", ")}]`,
      );
    await say(
      console,
      `${idle.length} workers finished all their operations successfully:\n[${idle.join(", ")}]`,
    );
    if (silent.length > 0)
      await say(
        console,
        `${silent.length} workers became inaccessible and we assume there are no operations, but we still recommend the admin to double check:\n[${silent.join(", ")}]`,
      );
    if (done.length < workers.length) return end(EXIT_REFUSED);
    // A worker that is still listed may get new writes, so it is not safe to stop, even if it is
    // idle.
    if (busy.length + offered.length > 0) return end(EXIT_BUSY);
    if (fates.includes("needed")) return end(EXIT_BUSY, NOT_SAFE);
    return end(silent.length > 0 ? EXIT_UNREACHABLE : EXIT_OK);
  } catch (error) {
    const isAway =
      isRockpoolError(error, "UNAVAILABLE") || isRockpoolError(error, "DEADLINE_EXCEEDED");
    if (!isAway || console.signal.aborted) throw error;
    sayError(console, `Cannot get available worker list from master: ${messageOf(error)}`);
    return end(EXIT_NO_MASTER);
  }
}

async function enable(session: Session, given: ParsedArguments): Promise<number> {
  const { console } = session;
  const files = await session.files();
  const failed: string[] = [];
  for (const worker of workersOf(session, given)) {
    await say(console, `Re-enabling worker ${nameOf(worker)}`);
    try {
      await files.admin.enable(worker);
      await say(console, `Re-enabled worker ${nameOf(worker)} on master`);
    } catch (error) {
      if (!isRockpoolError(error)) throw error;
      sayError(console, `Failed to re-enable worker ${nameOf(worker)}`);
      sayError(console, messageOf(error));
      failed.push(nameOf(worker));
    }
  }
  if (failed.length === 0) {
    await say(
      console,
      `Successfully re-enabled all workers on the master. The workers should be able to register to the master and then serve normally.Note there is a short gap defined by ${REFRESH_KEY} before the clients become aware of this worker and start to use it.`,
    );
    return EXIT_OK;
  }
  sayError(
    console,
    `${failed.length} failed to be re-enabled on the master: [${failed.join(", ")}]`,
  );
  sayError(
    console,
    "The admin needs to manually check and fix the problem. Those workers are not able to register to the master and serve requests.",
  );
  return EXIT_REFUSED;
}

export const COMMANDS: CommandTable = {
  decommissionWorker: {
    usage: "--addresses <workerHosts> [--wait waitTime] [--disable]",
    summary:
      "Takes workers out of service, and waits until they are idle, and have no file that the under store is still to get.",
    flags: [
      ADDRESSES,
      { names: ["w", "wait"], value: "waitTime", help: `how long to wait for that (${WAIT})` },
      { names: ["d", "disable"], help: "does not let them register again before enableWorker" },
    ],
    argumentsMin: 0,
    argumentsMax: 0,
    run: decommission,
  },
  enableWorker: {
    usage: "--addresses <workerHosts>",
    summary: "Lets workers register again that were taken out of service with --disable.",
    flags: [ADDRESSES],
    argumentsMin: 0,
    argumentsMax: 0,
    run: enable,
  },
};
