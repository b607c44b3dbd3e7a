/**
 * Remembers on which disks the folders of local under stores lie.
 *
 * When a disk is unmounted, the folder below it remains, and all files of the store seem to be
 * removed. What is written there would be hidden once the disk is back. The mount point that holds
 * the folder tells the difference. Unlike the numbers of devices and inodes it is the same after a
 * restart, in a new container and on an overlay. Files in the bare folder prove nothing, except
 * for {@link NO_DISK}, by which an administrator says that it is the store.
 *
 * A folder that had files and was moved away is missed, too: made again, it would seem emptied.
 *
 *     {"version":1,"disks":{"/mnt/a/data":"/mnt/a"}}     folder → mount point
 *
 * A folder in HDFS is noted by its location, which stands for the mount point, too.
 * @module
 */

import { readFile, writeFile } from "node:fs/promises";
import { dirname, isAbsolute, join, relative } from "node:path";
import { RockpoolError } from "../../base/common/errors.ts";
import { Mutex } from "../../base/world/concurrency.ts";
import { type MountEntry, mountIn, readMounts } from "../../base/world/mount_table.ts";
import { SharedCalls } from "../../base/world/shared_calls.ts";
import { missingDiskError, NO_DISK } from "../missing_disk.ts";
import { TEMPORARY_PREFIX } from "../under_file_system.ts";
import { nullIfNowhere } from "./local_errors.ts";
import { mkdir, opendir, realpath, rename, stat } from "./local_fs.ts";
import { identityOf } from "./local_listing.ts";
import { isInside } from "./local_places.ts";

const VERSION = 1;
/** Stands for the disk of a folder that nobody has seen here. It never counts as unmounted. */
const SOME_DISK = "/";

function mountsIfListed(): readonly MountEntry[] {
  try {
    return readMounts();
  } catch (error) {
    onlySystem(error); // there is no such list, or a security profile hides it
    return [];
  }
}

/**
 * The mount point that holds a path. Devices tell it only where the system lists no mounts: a bind
 * mount may have its parent's, and a subvolume of Btrfs has its own.
 * @param mounts for tests
 */
export async function mountPointOf(path: string, mounts = mountsIfListed): Promise<string> {
  let at = await realpath(path);
  const listed = mountIn(mounts(), at);
  if (listed !== undefined) return listed.folder;
  const { dev } = await stat(at);
  while (dirname(at) !== at && (await stat(dirname(at))).dev === dev) at = dirname(at);
  return at;
}

/** Whether a folder has no files, or is missing. */
async function isEmpty(path: string): Promise<boolean> {
  const folder = await opendir(path).catch(nullIfNowhere);
  if (folder === null) return true;
  for await (const { name } of folder) if (!name.startsWith(TEMPORARY_PREFIX)) return false;
  return true;
}

async function deviceOf(path: string): Promise<number | null> {
  return (await stat(path).catch(nullIfNowhere))?.dev ?? null;
}

/** The path itself, or the nearest folder above it that exists. */
async function existing(path: string): Promise<string> {
  let at = path;
  while ((await deviceOf(at)) === null && dirname(at) !== at) at = dirname(at);
  return at;
}

/** How a machine's disks are looked at. */
export type DiskLook = {
  readonly mountPointOf: (path: string) => Promise<string>;
  /** Number of the device that holds a folder; null when the folder is missing. */
  readonly deviceOf: (path: string) => Promise<number | null>;
  /** Tells a folder from the one below its mount, which may be on the same device. */
  readonly identityOf?: (path: string) => Promise<string | null>;
};

export class KnownDisks {
  readonly #file: string | null;
  readonly #look: DiskLook;
  readonly #devices = new Map<string, number>();
  readonly #identityCalls = new SharedCalls((root) => this.#identityOf(root));
  readonly #identities = new Map<string, string>();
  /** Devices within stores that are no mounts: subvolumes of Btrfs. */
  readonly #subvolumes = new Set<number>();
  /** Stores in which the leader has seen no files. Notes of them may be from an earlier cluster. */
  readonly #unused = new Set<string>();
  /** Disks that the leader has named. They are not written, and yield to the notes. */
  readonly #told = new Map<string, string>();
  #disks: Promise<Map<string, string>> | null = null;
  readonly #writes = new Mutex();
  #isInUse: (root: string) => boolean = () => false;

  /**
   * @param file keeps them after the end of the process; null: nothing does
   * @param look for tests
   */
  constructor(file: string | null, look: DiskLook = { mountPointOf, deviceOf, identityOf }) {
    this.#file = file;
    this.#look = look;
  }

  /** Lets local folders be missed that are not noted, but are known to have existed. */
  expectWhere(isInUse: (root: string) => boolean): void {
    this.#isInUse = (root) => isAbsolute(root) && isInUse(root);
  }

  /** Whether a store, and a device in it, are noted since the process began. */
  isNoted(root: string, device: number): boolean {
    const isKnown = this.#subvolumes.has(device) || [...this.#devices.values()].includes(device);
    return this.#devices.has(root) && isKnown;
  }

  /** As `note`, unless the store is noted since the process began. */
  async noteOnce(root: string): Promise<void> {
    if (!this.#devices.has(root)) await this.note(root);
  }

  /** As `note`. Also notes a disk that is mounted within the store, and holds this folder. */
  async noteWithin(root: string, folder: string): Promise<void> {
    await this.note(root);
    try {
      const device = await this.#look.deviceOf(folder);
      if (device === null || device === this.#devices.get(root)) return;
      const disk = await this.#look.mountPointOf(folder);
      // Mount points are named without links, unlike the paths of a store.
      const real = await realpath(root);
      if (disk !== real && isInside(real, disk)) await this.note(join(root, relative(real, disk)));
      // A disk that was unmounted meanwhile has left another device there.
      else if ((await this.#look.deviceOf(folder)) === device) this.#subvolumes.add(device);
    } catch (error) {
      onlySystem(error);
    }
  }

  /** The store's root, and the noted disks within it that hold a path. */
  async #holding(root: string, path: string): Promise<readonly string[]> {
    const noted = [...(await this.#known()).keys()];
    const isAbove = (disk: string) => disk !== root && isInside(root, disk) && isInside(disk, path);
    return [root, ...noted.filter(isAbove)];
  }

  /** The innermost noted disk within a store that holds a path, or null. Looks at no disk. */
  async innerOf(root: string, path: string): Promise<string | null> {
    const [, ...inner] = await this.#holding(root, path);
    return inner.sort().at(-1) ?? null;
  }

  async #identityOf(folder: string): Promise<string | null> {
    if (this.#look.identityOf !== undefined) return this.#look.identityOf(folder);
    return (await this.#look.deviceOf(folder))?.toString() ?? null;
  }

  /** As `missingFor`, for all disks on which a path of a store was. */
  async missingAt(root: string, path: string): Promise<string | null> {
    for (const folder of await this.#holding(root, path)) {
      const disk = await this.missingFor(folder);
      if (disk !== null) return folder === root ? disk : folder;
    }
    return null;
  }

  /**
   * Notes the disk of a store that has files. Fails never: a disk that is not known is not missed.
   * @returns whether the store has shown files since the process began
   */
  async note(root: string): Promise<boolean> {
    try {
      const identity = await this.#identityOf(root);
      if (identity === null) return false;
      if (this.#identities.get(root) === identity) return true;
      const device = await this.#look.deviceOf(root);
      if (device === null || (await isEmpty(root))) return false;
      if ((await this.missingFor(root)) !== null) return false;
      const disk = await this.#look.mountPointOf(root);
      // The disk may have been unmounted since the files were seen.
      if (await isEmpty(root)) return false;
      // Or it has been mounted since the first look, which saw the folder below it.
      if ((await this.#identityOf(root)) !== identity) return false;
      this.#identities.set(root, identity);
      this.#devices.set(root, device);
      const disks = await this.#known();
      if (disks.get(root) === disk) return true;
      disks.set(root, disk);
      await this.#write(disks);
      return true;
    } catch (error) {
      onlySystem(error);
      return false;
    }
  }

  /**
   * Notes the disk of a store that has never shown files here, until it does.
   * @param ask tells the disk on which another master has seen them
   */
  async noteUnseen(root: string, ask: () => Promise<string | null>): Promise<void> {
    if ((await this.#known()).has(root)) return;
    const disk = await ask();
    if (disk !== null && disk !== SOME_DISK) await this.#noteIfNew(root, disk);
  }

  /** Notes that a folder in HDFS was there. Fails never, as `note`. */
  noteFolder(location: string): Promise<void> {
    return this.#noteIfNew(location, location);
  }

  async #noteIfNew(root: string, disk: string): Promise<void> {
    const disks = await this.#known();
    if (disks.has(root)) return;
    disks.set(root, disk);
    await this.#write(disks).catch(onlySystem);
  }

  /** Whether a store is noted, unless the leader has said that it is unused. */
  async isExpected(root: string): Promise<boolean> {
    return (await this.#diskBefore(root)) !== undefined && !this.#unused.has(root);
  }

  async #diskBefore(root: string): Promise<string | undefined> {
    return (await this.#known()).get(root) ?? this.#told.get(root);
  }

  /** The mount point of the disk on which a store had files; null when none are known. */
  async diskOf(root: string): Promise<string | null> {
    return (await this.#diskBefore(root)) ?? (this.#isInUse(root) ? SOME_DISK : null);
  }

  /**
   * Takes over what the leader knows of a store, unless files were seen here.
   * @param disk null when it has seen no files there
   */
  async expect(root: string, disk: string | null): Promise<void> {
    if (disk === null) return void this.#unused.add(root);
    this.#unused.delete(root);
    if (disk !== SOME_DISK || !this.#told.has(root)) this.#told.set(root, disk);
  }

  /** The mount point of a store's disk while that is missing; else null. */
  async missingFor(root: string): Promise<string | null> {
    if ((await this.#diskBefore(root)) === undefined) return null;
    if ((await this.#identityCalls.run(root)) === this.#identities.get(root)) return null;
    // Looked for first, since a look into the folder also makes an automounter mount its disk.
    if ((await deviceOf(join(root, NO_DISK))) !== null) return null;
    const disk = await this.unmountedFor(root);
    if (disk === null) return null;
    // The store may have been moved off that disk, and left a symbolic link.
    const real = await realpath(root).catch(nullIfNowhere);
    return real === null || isInside(disk, real) ? disk : null;
  }

  /** The mount point of a noted folder's disk if that is not mounted, whatever lies below it. */
  async unmountedFor(root: string): Promise<string | null> {
    const before = await this.#diskBefore(root);
    if (before === undefined) return null;
    const now = await this.#look.mountPointOf(await existing(root));
    return before !== now && isInside(now, before) ? before : null;
  }

  /**
   * Called before each change of a store.
   * @throws RockpoolError UNAVAILABLE while the disk of the path is missing
   */
  async require(root: string, path = root): Promise<void> {
    for (const folder of await this.#holding(root, path)) await this.#requireFor(folder);
  }

  /** Whether the folder of a store had files, and is not there. */
  async isMissed(root: string): Promise<boolean> {
    const hadFiles =
      this.#devices.has(root) || (await this.isExpected(root)) || this.#isInUse(root);
    return hadFiles && (await this.#look.deviceOf(root)) === null;
  }

  /** @throws RockpoolError UNAVAILABLE while the folder of a store is missed */
  async requireFolder(root: string): Promise<void> {
    if (!(await this.isMissed(root))) return;
    throw new RockpoolError(
      "UNAVAILABLE",
      `The folder ${root} of the under store had files, and is not there: bring it back`,
      "If its files are gone for good, make an empty folder of that name",
    );
  }

  async #requireFor(root: string): Promise<void> {
    if ((await this.#identityCalls.run(root)) === this.#identities.get(root)) return;
    const disk = await this.missingFor(root);
    if (disk === null) {
      await this.note(root);
      return;
    }
    throw missingDiskError(`Cannot use ${root}`, disk, root);
  }

  #known(): Promise<Map<string, string>> {
    this.#disks ??= this.#read();
    return this.#disks;
  }

  async #read(): Promise<Map<string, string>> {
    if (this.#file === null) return new Map();
    try {
      const { version, disks } = JSON.parse(await readFile(this.#file, "utf8"));
      const entries: [string, unknown][] = version === VERSION ? Object.entries(disks ?? {}) : [];
      return new Map(entries.map(([root, disk]) => [root, String(disk)]));
    } catch (error) {
      if (!(error instanceof SyntaxError)) onlySystem(error);
      return new Map();
    }
  }

  /** Writes one after the other, since they share a temporary file. */
  #write(disks: ReadonlyMap<string, string>): Promise<void> {
    return this.#writes.run(() => this.#replaceFile(disks));
  }

  async #replaceFile(disks: ReadonlyMap<string, string>): Promise<void> {
    if (this.#file === null) return;
    const text = JSON.stringify({ version: VERSION, disks: Object.fromEntries(disks) });
    // A worker that logs to its standard output has no log folder yet.
    await mkdir(dirname(this.#file)).catch(onlySystem);
    // Flushed, because disks are missing most often after a power cut.
    await writeFile(`${this.#file}.new`, `${text}\n`, { flush: true });
    await rename(`${this.#file}.new`, this.#file);
  }
}

function onlySystem(error: unknown): void {
  if (!(error instanceof Error && "code" in error)) throw error;
}
