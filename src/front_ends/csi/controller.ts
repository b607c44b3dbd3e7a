/**
 * Provisions volumes as directories with a quota.
 *
 * Such a directory is created with its volume's id in an extended attribute. Only a directory
 * with that mark is ever reused, limited or deleted.
 * @module
 */
import { createHash } from "node:crypto";
import { RockpoolError } from "../../base/common/errors.ts";
import { orNull } from "../../base/common/or_null.ts";
import { childOf, type Path, parentOf, parsePath } from "../../base/common/path.ts";
import type { FileStatus, FileSystem } from "../../client/file_system.ts";
import {
  type CapacityRange,
  Controller,
  type CreateRequest,
  type ValidateRequest,
} from "../../network/proto/gen/csi.ts";
import { type ServiceTable, unary } from "../../network/rpc/service.ts";
import {
  capabilitiesOf,
  NO_BLOCK_DEVICES,
  PROVISIONED,
  pathOfVolume,
  required,
  requireFileSystem,
  requireKnown,
  serviceOf,
  VolumeLocks,
} from "./requests.ts";

const MARK = "rockpool.csi.volume";
const CAPABILITIES = { createAndDelete: 1, expand: 9 };

/** The parameters of a storage class. */
function settingsOf(parameters: ReadonlyMap<string, string>) {
  requireKnown(parameters, ["parent", "mode", "owner", "group"], "parameter");
  const { parent = "/volumes", mode = "777", owner, group } = Object.fromEntries(parameters);
  if (!/^[0-7]{3,4}$/.test(mode))
    throw new RockpoolError(
      "INVALID_ARGUMENT",
      `The mode "${mode}" is no octal number such as 770`,
    );
  return { parent: parsePath(parent), access: { mode: Number.parseInt(mode, 8), owner, group } };
}

/** A name may be any text, and an id should be short. Those of Kubernetes stay readable. */
function directoryNameOf(name: string): string {
  return /^[\w-]{1,63}$/.test(name) ? name : createHash("sha256").update(name).digest("hex");
}

/** 0: unlimited. */
function capacityOf({ requiredBytes = 0, limitBytes = 0 }: CapacityRange): number {
  if (requiredBytes < 0 || (limitBytes !== 0 && limitBytes < requiredBytes))
    throw new RockpoolError(
      "OUT_OF_RANGE",
      `No capacity is from ${requiredBytes} to ${limitBytes} bytes`,
    );
  return requiredBytes || limitBytes;
}

function isProvisioned({ xattr, path }: FileStatus): boolean {
  return Buffer.from(xattr.get(MARK) ?? []).toString() === PROVISIONED + path;
}

class Provisioner {
  readonly #files: FileSystem;
  readonly #locks = new VolumeLocks();

  constructor(files: FileSystem) {
    this.#files = files;
  }

  /** Each step may be repeated. */
  create({ name, capabilities, parameters, contentSource, capacityRange = {} }: CreateRequest) {
    required(capabilities[0], "volume capability");
    capabilities.forEach(requireFileSystem);
    if (contentSource !== undefined)
      throw new RockpoolError("INVALID_ARGUMENT", "Volumes cannot be cloned: remove dataSource");
    const { parent, access } = settingsOf(parameters);
    const path = childOf(parent, directoryNameOf(required(name, "name")));
    const [volumeId, wantedBytes] = [PROVISIONED + path, capacityOf(capacityRange)];
    return this.#locks.run(volumeId, async () => {
      await this.#makeDirectory(path);
      const capacityBytes = (await this.#quotaOf(path)) ?? wantedBytes;
      const { requiredBytes = 0, limitBytes } = capacityRange;
      if (capacityBytes < requiredBytes || capacityBytes > (limitBytes || Infinity))
        throw new RockpoolError("ALREADY_EXISTS", `${path} is a volume of ${capacityBytes} bytes`);
      await this.#files.posix.setAttributes(path, access);
      if (capacityBytes > 0) await this.#files.quotas.set({ path }, { bytesMax: capacityBytes });
      return { volume: { volumeId, capacityBytes } };
    });
  }

  async #makeDirectory(path: Path): Promise<void> {
    const found = await orNull(this.#files.getStatus(path, { loadMetadata: "ALWAYS" }));
    if (found !== null && isProvisioned(found)) return;
    if (found !== null)
      throw new RockpoolError("ALREADY_EXISTS", `${path} exists, and is no volume of this driver`);
    await this.#files.createDirectory(parentOf(path), {
      allowExists: true,
      mode: 0o755,
      ttlMs: -1,
    });
    const xattr = new Map([[MARK, Buffer.from(PROVISIONED + path)]]);
    await this.#files.createDirectory(path, { xattr, mode: 0o700, ttlMs: -1 });
  }

  async #quotaOf(path: string): Promise<number | undefined> {
    return (await this.#files.quotas.at(path)).quotas.find((one) => one.path === path)?.bytesMax;
  }

  /** Null for a static volume, and when the directory is gone or is another one by now. */
  async #provisioned(volumeId: string): Promise<FileStatus | null> {
    if (!volumeId.startsWith(PROVISIONED)) return null;
    const found = await orNull(this.#files.getStatus(pathOfVolume(volumeId)));
    return found !== null && PROVISIONED + found.path === volumeId && isProvisioned(found)
      ? found
      : null;
  }

  delete(volumeId: string) {
    return this.#locks.run(volumeId, async () => {
      const found = await this.#provisioned(volumeId);
      if (found === null) return {};
      const { path, nodeId } = found;
      await this.#files
        .guarded({ nodes: [{ path, nodeId }] })
        .delete(path, { isRecursive: true, isUnchecked: true });
      return {};
    });
  }

  expand(volumeId: string, range: CapacityRange) {
    return this.#locks.run(volumeId, async () => {
      const path = (await this.#provisioned(volumeId))?.path;
      if (path === undefined)
        throw new RockpoolError("NOT_FOUND", `This driver has provisioned no volume ${volumeId}`);
      const beforeBytes = await this.#quotaOf(path);
      const capacityBytes = Math.max(capacityOf(range), beforeBytes ?? 0);
      if (beforeBytes !== undefined)
        await this.#files.quotas.set({ path }, { bytesMax: capacityBytes });
      return { capacityBytes };
    });
  }

  async validate({ volumeId, attributes, capabilities }: ValidateRequest) {
    required(capabilities[0], "volume capability");
    await this.#files.getStatus(pathOfVolume(required(volumeId, "volume id"), attributes));
    const isSupported = capabilities.every(({ mount }) => mount !== undefined);
    return isSupported ? { confirmed: { capabilities } } : { message: NO_BLOCK_DEVICES };
  }
}

/** @param files of an administrator, since it sets quotas */
export function controllerService(files: FileSystem): ServiceTable {
  const volumes = new Provisioner(files);
  const { methods } = Controller;
  return serviceOf(Controller, [
    unary(methods.ControllerGetCapabilities, () => capabilitiesOf(CAPABILITIES)),
    unary(methods.CreateVolume, (request) => volumes.create(request)),
    unary(methods.DeleteVolume, ({ volumeId }) => volumes.delete(required(volumeId, "volume id"))),
    unary(methods.ValidateVolumeCapabilities, (request) => volumes.validate(request)),
    unary(methods.ControllerExpandVolume, ({ volumeId, capacityRange }) =>
      volumes.expand(required(volumeId, "volume id"), required(capacityRange, "capacity range")),
    ),
  ]);
}
