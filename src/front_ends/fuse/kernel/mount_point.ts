/**
 * The folder on which the cluster is mounted.
 *
 * mount(8) gets an open descriptor of /dev/fuse and passes it to the kernel. That needs no native
 * code here. Other users than root go through fusermount.ts.
 * @module
 */

import { spawn } from "node:child_process";
import { closeSync, openSync, readFileSync, readlinkSync } from "node:fs";
import { mkdir, mkdtemp, readdir, rmdir, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { isAbsolute, join, resolve } from "node:path";
import { codeOf, messageOf, RockpoolError } from "../../../base/common/errors.ts";
import { isDeadMount } from "../../../base/world/dead_mount.ts";
import { type MountEntry, readMounts } from "../../../base/world/mount_table.ts";
import { isRoot, type MountChoice } from "./fusermount.ts";
import { FILE_TYPE, TRANSFER_BYTES_MAX } from "./protocol.ts";

const DEVICE = "/dev/fuse";
/** The usual place of fusectl, which has a folder for each mount. */
const CONNECTIONS = "/sys/fs/fuse/connections";
/** As `mount` and `df -T` show it. */
const TYPE = "fuse.rockpool";
/**
 * How far the kernel reads ahead. It reads as much around each page fault of a mapped file, which
 * must stay one request: workers would read ahead of several.
 */
const READAHEAD_KIB = 960;
/** Without `-c`, umount(8) asks for the folder's attributes, which waits for the cluster. */
const UNMOUNT = ["-i", "-c"];

/** Linux follows as many links in one path. */
const LINKS_MAX = 40;

/** Null for anything but a link. Mounting reports what is wrong with such a path. */
function targetOf(path: string): string | null {
  try {
    return readlinkSync(path);
  } catch {
    return null;
  }
}

/**
 * A folder without symbolic links, as the kernel lists mounts. It may be missing. `realpath` would
 * ask a mount there, which may be dead or wait for the cluster.
 */
export function realFolder(folder: string): string {
  const names = resolve(folder).split("/");
  let real = "/";
  for (let linksLeft = LINKS_MAX; names.length > 0;) {
    const next = join(real, names.shift() ?? "");
    const target = linksLeft > 0 ? targetOf(next) : null;
    if (target === null) real = next;
    else {
      linksLeft -= 1;
      if (isAbsolute(target)) real = "/";
      names.unshift(...target.split("/"));
    }
  }
  return real;
}

/** Rockpool's mount on a folder; null when there is none. Of several, the one on top. */
export function mountAt(folder: string): MountEntry | null {
  const mounts = readMounts();
  const found = mounts.findLast((mount) => mount.folder === resolve(folder));
  return found?.type === TYPE ? found : null;
}

/** All of Rockpool's mounts on this host. */
export function allMounts(): readonly MountEntry[] {
  return readMounts().filter(({ type }) => type === TYPE);
}

/** Runs mount(8) or umount(8). @returns what it complains of; "" when it has succeeded */
function run(
  program: "mount" | "umount" | "fusermount3",
  words: readonly string[],
  descriptor: number | null = null,
): Promise<string> {
  return new Promise((done, reject) => {
    const stdio = [
      "ignore",
      "ignore",
      "pipe",
      ...(descriptor === null ? [] : [descriptor]),
    ] as const;
    const child = spawn(program, [...words], { stdio: [...stdio] });
    let complaint = "";
    child.stderr?.on("data", (text: Buffer) => {
      complaint += text.toString();
    });
    child.once("error", (error) =>
      reject(new RockpoolError("UNAVAILABLE", `Cannot run ${program}: ${messageOf(error)}`)),
    );
    child.once("close", (code) =>
      done(code === 0 ? "" : complaint.trim() || `${program} ended with exit code ${code}`),
    );
  });
}

function openDevice(): number {
  try {
    return openSync(DEVICE, "r+");
  } catch (error) {
    const code = codeOf(error);
    const remedy =
      code === "ENOENT"
        ? "Load the kernel's module with: modprobe fuse. A container needs --device /dev/fuse"
        : "Run it as root. A container needs --device /dev/fuse --cap-add SYS_ADMIN";
    throw new RockpoolError("UNAVAILABLE", `Cannot open ${DEVICE}: ${messageOf(error)}`, remedy);
  }
}

/**
 * Makes sure that a folder can be mounted on: it is there, empty, and nothing is mounted on it.
 * What a killed process has left mounted there is taken away.
 * @throws RockpoolError FAILED_PRECONDITION, ALREADY_EXISTS
 */
export async function prepareFolder(folder: string): Promise<void> {
  if (mountAt(folder) !== null) {
    if (!(await isDeadMount(folder)))
      throw new RockpoolError(
        "ALREADY_EXISTS",
        `The cluster is mounted on ${folder} already`,
        `Unmount it first: rockpool unmount ${folder}`,
      );
    await detach(folder);
  }
  try {
    await mkdir(folder, { recursive: true });
    const [name] = await readdir(folder);
    if (name === undefined) return;
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `Folder ${folder} is not empty: there is ${name}`,
      "Mount on another folder, since these files would be hidden",
    );
  } catch (error) {
    if (error instanceof RockpoolError) throw error;
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `Cannot mount on ${folder}: ${messageOf(error)}`,
      "Name a folder that exists or can be made",
    );
  }
}

/**
 * Mounts, and opens the descriptor by which the kernel asks.
 * @throws RockpoolError UNAVAILABLE with what to do
 */
export async function mount({ folder, source, isReadOnly }: MountChoice): Promise<number> {
  const descriptor = openDevice();
  const options = [
    // In the child, the device is the first descriptor after the standard ones.
    ...["fd=3", `rootmode=${FILE_TYPE.directory.toString(8)}`, "user_id=0", "group_id=0"],
    ...["allow_other", `max_read=${TRANSFER_BYTES_MAX}`, "nosuid", "nodev"],
    isReadOnly ? "ro" : "rw",
  ];
  const words = ["-i", "-t", TYPE, "-o", options.join(), source, folder];
  const complaint = await run("mount", words, descriptor);
  if (complaint === "") return descriptor;
  closeSync(descriptor);
  throw new RockpoolError(
    "UNAVAILABLE",
    `Cannot mount on ${folder}: ${complaint}`,
    "Run it as root. A container needs --cap-add SYS_ADMIN",
  );
}

export function isReadOnlyMount(folder: string): boolean {
  const line = new RegExp(`^${mountAt(folder)?.id} (\\S+ ){4}ro\\b`, "m");
  return line.test(readFileSync("/proc/self/mountinfo", "utf8"));
}

async function mountOrThrow(...words: readonly string[]): Promise<void> {
  const complaint = await run("mount", ["-i", "-c", "-n", ...words]);
  if (complaint !== "") throw new RockpoolError("UNAVAILABLE", complaint);
}

/** Shows a mount in a second place. @throws RockpoolError UNAVAILABLE */
export async function bind(
  source: string,
  folder: string,
  { isReadOnly }: Pick<MountChoice, "isReadOnly">,
): Promise<void> {
  if (mountAt(source) === null)
    throw new RockpoolError("UNAVAILABLE", `${source} is no longer mounted`);
  if (!isReadOnly) return mountOrThrow("--bind", source, folder);
  // Other mount namespaces get a mount with its first flags, and mount(8) sets `ro` afterwards.
  const step = await mkdtemp(join(tmpdir(), "rockpool-bind-"));
  try {
    await mountOrThrow("--bind", "-o", "ro,nosuid,nodev", source, step);
    await mountOrThrow("--bind", step, folder);
  } finally {
    await detach(step);
    await rmdir(step);
  }
}

/** Lets the kernel read further ahead than its default of 128 KiB. Without it reads are slower. */
export async function readFurtherAhead(folder: string): Promise<void> {
  const device = mountAt(folder)?.device;
  try {
    await writeFile(`/sys/class/bdi/${device}/read_ahead_kb`, `${READAHEAD_KIB}\n`);
  } catch {
    // In a container /sys may be read-only.
  }
}

function runUnmount(folder: string, { isLazy }: { readonly isLazy: boolean }): Promise<string> {
  if (!isRoot()) return run("fusermount3", [isLazy ? "-uz" : "-u", resolve(folder)]);
  return run("umount", [...UNMOUNT, ...(isLazy ? ["-l"] : []), resolve(folder)]);
}

/** @returns false when programs use the mount */
export async function unmount(folder: string): Promise<boolean> {
  return (await runUnmount(folder, { isLazy: false })) === "";
}

/** Takes the mount out of the tree. Programs that use it keep what they have open. */
export async function detach(folder: string): Promise<void> {
  const complaint = await runUnmount(folder, { isLazy: true });
  if (complaint !== "" && mountAt(folder) !== null)
    throw new RockpoolError("UNAVAILABLE", `Cannot unmount ${folder}: ${complaint}`);
}

/** Ends the kernel's side of a mount, whatever still uses it. Its programs get errors. */
export async function abort({ device }: Pick<MountEntry, "device">): Promise<void> {
  const minor = device.split(":")[1] ?? "";
  const abortIn = (connections: string) => writeFile(join(connections, minor, "abort"), "1");
  await abortIn(CONNECTIONS)
    .catch(() => withOwnFusectl(abortIn))
    .catch(() => {}); // the kernel has ended it meanwhile, or does so when its last file is closed
}

/** Containers usually lack the control file system, or have it read-only. */
async function withOwnFusectl(work: (connections: string) => Promise<void>): Promise<void> {
  const folder = await mkdtemp(join(tmpdir(), "rockpool-fusectl-"));
  try {
    if ((await run("mount", ["-i", "-t", "fusectl", "none", folder])) !== "") return;
    await work(folder).finally(() => unmount(folder));
  } finally {
    await rmdir(folder);
  }
}
