/**
 * A volume that is mounted on this node, as the next driver and the keeper find it:
 *
 *     volume-DIGEST/volume.json      {"version": 1, …VolumeMount}; only root may read it
 *     volume-DIGEST/mount/           see fuse/recovery/state_folder.ts
 * @module
 */
import { createHash } from "node:crypto";
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { RockpoolError } from "../../base/common/errors.ts";
import { StateFolder } from "../fuse/recovery/state_folder.ts";

const VERSION = 1;
const PREFIX = "volume-";

export type VolumeMount = {
  /** The kubelet's staging path. */
  readonly folder: string;
  /** Properties of the mount, as `key=value`. */
  readonly definitions: readonly string[];
  readonly token?: string | undefined;
};

export class StagedVolume {
  readonly path: string;
  readonly state: StateFolder;
  readonly #file: string;

  private constructor(path: string) {
    this.path = path;
    this.state = new StateFolder(join(path, "mount"));
    this.#file = join(path, "volume.json");
  }

  static of(root: string, volumeId: string): StagedVolume {
    return new StagedVolume(
      join(root, PREFIX + createHash("sha256").update(volumeId).digest("hex").slice(0, 32)),
    );
  }

  static all(root: string): StagedVolume[] {
    const names = readdirSync(root).filter((name) => name.startsWith(PREFIX));
    return names.map((name) => new StagedVolume(join(root, name)));
  }

  get exists(): boolean {
    return existsSync(this.#file);
  }

  /** @throws RockpoolError FAILED_PRECONDITION */
  read(): VolumeMount {
    if (!this.exists)
      throw new RockpoolError("FAILED_PRECONDITION", "The volume is not staged on this node");
    const { version, ...mount }: VolumeMount & { version: number } = JSON.parse(
      readFileSync(this.#file, "utf8"),
    );
    if (version !== VERSION)
      throw new RockpoolError("FAILED_PRECONDITION", `A newer driver has written ${this.#file}`);
    return mount;
  }

  write(mount: VolumeMount): void {
    mkdirSync(this.path, { recursive: true, mode: 0o700 });
    writeFileSync(`${this.#file}.new`, JSON.stringify({ version: VERSION, ...mount }), {
      mode: 0o600,
    });
    renameSync(`${this.#file}.new`, this.#file);
  }

  remove(): void {
    rmSync(this.path, { recursive: true, force: true });
  }
}
