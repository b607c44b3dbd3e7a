/**
 * A real file system in an image, whose power can be cut: what was not synced is lost.
 * @module
 */
import { execFileSync, spawnSync } from "node:child_process";
import { mkdirSync, renameSync, truncateSync, writeFileSync } from "node:fs";

const SIZE_BYTES = 2 * 1024 ** 3;
const env = { ...process.env, PATH: `${process.env["PATH"]}:/usr/sbin:/sbin` };
const run = (program: string, ...words: readonly string[]) =>
  execFileSync(program, words, { env, stdio: "pipe" });

export function reasonForNoDisk(): string | false {
  const works = (program: string, word: string) => spawnSync(program, [word], { env }).status === 0;
  if (process.getuid?.() !== 0 || !works("losetup", "--find")) return "needs root and loop devices";
  return !(works("xfs_io", "-V") && works("mkfs.ext4", "-V")) && "needs xfsprogs and e2fsprogs";
}

export class LoopDisk {
  readonly folder: string;
  readonly #image: string;

  /** Makes an ext4, and mounts it at a new folder. */
  constructor(folder: string) {
    this.folder = folder;
    this.#image = `${folder}.image`;
    mkdirSync(this.folder);
    writeFileSync(this.#image, "");
    truncateSync(this.#image, SIZE_BYTES);
    run("mkfs.ext4", "-q", this.#image);
    this.mount();
  }

  /**
   * Mounts a copy of the image. Another test's mount namespace may have inherited the file system
   * that was cut, and the kernel would hand out that one again.
   */
  mount(): void {
    run("cp", "--sparse=always", this.#image, `${this.#image}.copy`);
    renameSync(`${this.#image}.copy`, this.#image);
    run("mount", "-o", "loop", this.#image, this.folder);
  }

  /** Ends all writing at once, without flushing data or the file system's log. */
  cut(): void {
    run("xfs_io", "-x", "-c", "shutdown", this.folder);
  }

  /** Takes the disk from its folder, in use or not. */
  detach(): void {
    spawnSync("umount", ["--lazy", this.folder], { env });
  }

  /** @returns false while a process has a file open there */
  unmount(): boolean {
    return spawnSync("umount", [this.folder], { env }).status === 0;
  }
}
