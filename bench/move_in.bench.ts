/**
 * Measures how long a large Alluxio takes to move in: a backup of Alluxio becomes the metadata of a
 * new cluster by `migrate run`, is listed, and survives a restart.
 *
 * `node scripts/bench.mjs move_in [--files=1000000] [--only=move]`
 *
 * With `--only=move` it lists one directory. Without, it lists all, and then also kills the master
 * twice on the way, gives the command again, and expects every file; and gives a damaged backup, and
 * expects that nothing was written.
 * @module
 */
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { open } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { blockIdOf, fileIdOf } from "../src/base/common/ids.ts";
import { ENTRY } from "../src/master/backup/alluxio/entry_reader.ts";
import { EntryWriter } from "../src/master/backup/alluxio/entry_writer.ts";
import {
  BlockContainerIdGeneratorEntry,
  InodeDirectoryEntry,
  InodeFileEntry,
} from "../src/network/proto/gen/alluxio_journal.ts";
import { freePortOffset } from "../src/tools/local/free_ports.ts";
import { planNodes } from "../src/tools/local/plan.ts";
import { Installation } from "../test/alluxio/installation.ts";
import { cpuMs, machineFacts, numberFlag, textFlag } from "./harness.ts";

const FILES_EACH = 1000;
const MADE_MS = Date.UTC(2026, 0, 1);
const isMoveAlone = textFlag("only", "") === "move";

const shared = {
  persistenceState: "PERSISTED",
  creationTimeMs: MADE_MS,
  lastModificationTimeMs: MADE_MS,
  owner: "alice",
  group: "staff",
  mode: 0o750,
  ttl: -1,
};

const nameOf = (at: number) => `part-${String(at).padStart(8, "0")}`;

/** A restored directory is synced when it is first listed, so its files must be in the store. */
function writeStore(root: string, fileCount: number): void {
  for (let at = 0; at < fileCount; at++) {
    const directory = join(root, `directory-${Math.floor(at / FILES_EACH) + 1}`);
    if (at % FILES_EACH === 0) mkdirSync(directory);
    const [path, modified] = [join(directory, nameOf(at)), new Date(MADE_MS + at)];
    writeFileSync(path, "");
    truncateSync(path, 1000);
    utimesSync(path, modified, modified);
  }
}

/** Writes a backup with so many files, in directories of a thousand. */
async function writeBackup(path: string, fileCount: number): Promise<void> {
  const file = await open(path, "w");
  const writer = new EntryWriter({
    write: async (bytes) => {
      await file.writeFile(bytes);
    },
  });
  const directory = (id: bigint, name: string, parentId: bigint) =>
    writer.add(
      ENTRY.inodeDirectory,
      InodeDirectoryEntry.encode({ ...shared, id, name, parentId, directChildrenLoaded: true }),
    );
  const nextContainerId = fileCount + 1;
  writer.add(
    ENTRY.blockContainerIdGenerator,
    BlockContainerIdGeneratorEntry.encode({ nextContainerId }),
  );
  directory(0n, "", -1n);
  for (let at = 0; at < fileCount; at++) {
    const parentId = BigInt(Math.floor(at / FILES_EACH) + 1);
    if (at % FILES_EACH === 0) directory(parentId, `directory-${parentId}`, 0n);
    const container = BigInt(at + 1);
    writer.add(
      ENTRY.inodeFile,
      // One object literal: V8 makes an object with so many fields far more slowly by a spread.
      InodeFileEntry.encode({
        id: fileIdOf(container),
        parentId,
        name: nameOf(at),
        persistenceState: shared.persistenceState,
        creationTimeMs: MADE_MS,
        lastModificationTimeMs: MADE_MS,
        owner: shared.owner,
        group: shared.group,
        mode: shared.mode,
        ttl: shared.ttl,
        blocks: [blockIdOf(container, 0)],
        length: 1000,
        blockSizeBytes: 2 ** 26,
        completed: true,
        cacheable: true,
        replicationMax: -1,
        ufsFingerprint: `TYPE|FILE UFS|local OWNER|alice GROUP|staff MODE|488 CONTENT_HASH|(len:1000,_modtime:${MADE_MS + at})`,
      }),
    );
    if (writer.isFull) await writer.flush();
  }
  await writer.end();
  await file.close();
}

async function configure(folder: string): Promise<Installation> {
  const portOffset = await freePortOffset(1, 1);
  const [master, worker] = planNodes({
    ...{ masterCount: 1, workerCount: 1, portOffset, workerQuota: "1GB" },
  });
  assert.ok(master !== undefined && worker !== undefined);
  const installation = new Installation(folder);
  mkdirSync(join(folder, "ufs"), { recursive: true });
  await installation.configure({
    "alluxio.master.hostname": "localhost",
    "alluxio.master.rpc.port": master.rpcPort,
    "alluxio.master.web.port": master.webPort,
    "alluxio.master.embedded.journal.port": master.journalPort ?? 0,
    "alluxio.master.mount.table.root.ufs": join(folder, "ufs"),
    "alluxio.worker.hostname": "localhost",
    "alluxio.worker.rpc.port": worker.rpcPort,
    "alluxio.worker.web.port": worker.webPort,
    "alluxio.worker.ramdisk.size": "100MB",
    "alluxio.worker.tieredstore.level0.dirs.path": join(folder, "cache"),
  });
  return installation;
}

const masterPid = (folder: string) =>
  Number(/\d+/.exec(readFileSync(join(folder, "logs/master.pid"), "utf8"))?.[0]);

/** Memory of a process: its own, and pages of files that the kernel can take back at any time. */
type Memory = { readonly ownBytes: number; readonly mappedBytes: number };

/** Null before the master runs. */
function memoryNow(folder: string): Memory | null {
  try {
    const status = readFileSync(`/proc/${masterPid(folder)}/status`, "utf8");
    const bytesOf = (name: string) => {
      const found = new RegExp(`^${name}:\\s+(\\d+)`, "m").exec(status);
      return Number(found?.[1] ?? 0) * 1024;
    };
    return { ownBytes: bytesOf("RssAnon"), mappedBytes: bytesOf("RssFile") };
  } catch {
    return null;
  }
}

/** Does something, and notes the most memory that the master had meanwhile. */
async function withMemory(folder: string, act: () => Promise<unknown>): Promise<Memory> {
  const most = { ownBytes: 0, mappedBytes: 0 };
  const timer = setInterval(() => {
    const { ownBytes = 0, mappedBytes = 0 } = memoryNow(folder) ?? {};
    most.ownBytes = Math.max(most.ownBytes, ownBytes);
    most.mappedBytes = Math.max(most.mappedBytes, mappedBytes);
  }, 50);
  try {
    await act();
    return most;
  } finally {
    clearInterval(timer);
  }
}

async function timed(act: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await act();
  return Math.round(performance.now() - startMs);
}

/** Gives the command, and kills the master as soon as its log has a line. */
async function killedAt(line: RegExp, folder: string, run: () => Promise<unknown>): Promise<void> {
  const log = join(folder, "logs/master.out");
  const sizeBefore = existsSync(log) ? statSync(log).size : 0;
  const ended = run();
  while (!existsSync(log) || !line.test(readFileSync(log, "utf8").slice(sizeBefore)))
    await delay(20);
  process.kill(masterPid(folder), "SIGKILL");
  await ended;
}

/** How long the steps took, by the master's log. */
function stepsOf(folder: string): Record<string, number> {
  const log = readFileSync(join(folder, "logs/master.out"), "utf8");
  const tookMs = (line: RegExp) =>
    Number(/"?tookMs"?[=:](\d+)/.exec(line.exec(log)?.[0] ?? "")?.[1]);
  return {
    convertedMs: tookMs(/^.*converted the metadata.*$/m),
    restoredMs: tookMs(/^.*Restored \d+ entries.*$/m),
  };
}

async function countFiles(installation: Installation): Promise<number> {
  const text = await installation.done("fs", "count", "/");
  return Number(/\d+/.exec(text.split("\n")[1] ?? "")?.[0]);
}

async function listAll(installation: Installation, fileCount: number): Promise<number> {
  let listed = 0;
  const tookMs = await timed(async () => {
    const list = spawn(process.execPath, ["bin/rockpool", "fs", "ls", "-R", "/"], {
      env: installation.env,
      stdio: ["ignore", "pipe", "inherit"],
    });
    for await (const lines of list.stdout as AsyncIterable<Buffer>)
      for (const byte of lines) if (byte === 0x0a) listed += 1;
  });
  assert.equal(listed, fileCount + Math.ceil(fileCount / FILES_EACH));
  return tookMs;
}

type Move = {
  readonly folder: string;
  readonly installation: Installation;
  readonly fileCount: number;
  /** Gives the command that moves a backup in. */
  readonly moveIn: (backup?: string) => ReturnType<Installation["command"]>;
};

/** Stops all processes, and removes what they wrote. */
async function startAnew({ folder, installation }: Move): Promise<void> {
  await installation.done("process", "stop", "all");
  for (const name of ["journal", "metastore", "cache"])
    rmSync(join(folder, name), { recursive: true, force: true });
}

async function measure({ folder, installation, fileCount, moveIn }: Move) {
  const move = async () => {
    const { exit, text } = await moveIn();
    assert.equal(exit, 0, text);
  };
  let moveMemory: Memory | null = null;
  const movedMs = await timed(async () => {
    moveMemory = await withMemory(folder, move);
  });
  const steps = stepsOf(folder);
  const firstListedMs = await timed(async () => {
    const lines = (await installation.done("fs", "ls", "/directory-1")).split("\n");
    assert.equal(lines.filter((line) => line.includes("part-")).length, FILES_EACH);
  });
  const moveCpuMs = cpuMs(masterPid(folder));
  const listedMs = isMoveAlone ? null : await listAll(installation, fileCount);
  const listedCpuMs = cpuMs(masterPid(folder)) - moveCpuMs;
  const diskBytes = Number(
    execFileSync("du", ["-sb", "--exclude=ufs", folder], { encoding: "utf8" }).split("\t")[0],
  );
  await installation.done("process", "stop", "all");
  const restartedMs = await timed(() => installation.done("process", "start", "all"));
  if (!isMoveAlone) assert.equal(await countFiles(installation), fileCount);
  const restartMemory = memoryNow(folder);
  return {
    ...{ fileCount, movedMs, moveMemory, steps, moveCpuMs, firstListedMs, listedMs, listedCpuMs },
    ...{ diskBytes, restartedMs, restartMemory },
  };
}

/** Kills the master while it converts the backup, and again while it restores it. */
async function interrupt({ folder, installation, fileCount, moveIn }: Move): Promise<void> {
  await killedAt(/directories (read|sorted)/, folder, moveIn);
  await killedAt(/\d+ of \d+ rows/, folder, moveIn);
  const { exit, text } = await moveIn();
  assert.equal(exit, 0, text);
  assert.equal(await countFiles(installation), fileCount);
}

async function damage({ folder, moveIn }: Move, backup: string): Promise<void> {
  const damaged = join(folder, "damaged.gz");
  execFileSync("cp", [backup, damaged]);
  truncateSync(damaged, statSync(damaged).size - 1000);
  const { exit, text } = await moveIn(damaged);
  assert.notEqual(exit, 0);
  assert.match(text, /damaged/);
  assert.deepEqual(readdirSync(join(folder, "ufs")), []);
  assert.ok(!existsSync(join(folder, "cache")), "no worker was started");
}

async function main(): Promise<void> {
  const fileCount = numberFlag("files", 1_000_000);
  const folder = mkdtempSync(join(tmpdir(), "rockpool-move-"));
  const installation = await configure(folder);
  const backup = join(folder, "alluxio-backup.gz");
  const moveIn = (file = backup) => installation.command("migrate", "run", "-y", file);
  const move = { folder, installation, fileCount, moveIn };
  try {
    await writeBackup(backup, fileCount);
    writeStore(join(folder, "ufs"), isMoveAlone ? FILES_EACH : fileCount);
    const figures = await measure(move);
    const text = `${JSON.stringify({ machine: machineFacts(), ...figures }, null, 2)}\n`;
    mkdirSync("bench/results", { recursive: true });
    writeFileSync("bench/results/move_in.json", text);
    console.log(text);
    if (isMoveAlone) return;
    await startAnew(move);
    await interrupt(move);
    console.log("Killed twice on the way, it arrived whole.");
    await startAnew(move);
    await damage(move, backup);
    console.log("A damaged backup was refused, and nothing was touched.");
  } finally {
    await installation.command("process", "stop", "all");
    rmSync(folder, { recursive: true, force: true });
  }
}

await main();
