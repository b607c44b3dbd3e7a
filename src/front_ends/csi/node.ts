/**
 * Gives pods their volumes. Staging mounts the volume's directory once for the node, and publishing
 * binds that mount into a pod. A pod so reaches nothing above the directory.
 * @module
 */
import { mkdir, rmdir, statfs } from "node:fs/promises";
import { isDeepStrictEqual } from "node:util";
import { codeOf, messageOf, RockpoolError } from "../../base/common/errors.ts";
import { CommonKeys } from "../../base/conf/common_keys.ts";
import { MountKeys } from "../../base/conf/mount_keys.ts";
import {
  Node,
  type PublishRequest,
  type StageRequest,
  type VolumeAtPath,
  type VolumeCapability,
} from "../../network/proto/gen/csi.ts";
import { type ServiceTable, unary } from "../../network/rpc/service.ts";
import { bind, detach, isReadOnlyMount, mountAt, realFolder } from "../fuse/kernel/mount_point.ts";
import type { MountProcesses } from "./mount_processes.ts";
import {
  capabilitiesOf,
  pathOfVolume,
  required,
  requireFileSystem,
  requireKnown,
  serviceOf,
  VolumeLocks,
} from "./requests.ts";
import type { VolumeMount } from "./staged_volume.ts";

const CAPABILITIES = { stage: 1, statistics: 2 };
const READER_MODES = { singleNode: 2, multiNode: 3 };
const UNIT_BYTES = 1;

export type NodeParts = {
  readonly nodeId: string;
  readonly processes: MountProcesses;
  /** The properties that a mount option stands for. */
  readonly definitionsOf: (option: string) => readonly string[];
  /** Throws what a mount would fail with, so that the pod's events show it. */
  readonly check: (mount: VolumeMount) => Promise<void>;
};

function isForReaders(capability: VolumeCapability | undefined): boolean {
  const mode = capability?.accessMode?.mode ?? 0;
  return requireFileSystem(capability).includes("ro") || Object.values(READER_MODES).includes(mode);
}

function located({ volumeId, path }: VolumeAtPath) {
  return { volumeId: required(volumeId, "volume id"), folder: realFolder(required(path, "path")) };
}

/** With a login, all programs act as its user. */
function loginOf({ secrets, attributes }: StageRequest) {
  if (secrets.size > 0 && !secrets.get("user")?.trim())
    throw new RockpoolError(
      "INVALID_ARGUMENT",
      "The volume's Secret needs the entries user and token",
    );
  const user = secrets.get("user")?.trim() ?? attributes.get("user");
  const definitions = user
    ? [`${CommonKeys.loginUsername.key}=${user}`, `${MountKeys.squashesUsers.key}=true`]
    : [];
  return { definitions, token: secrets.get("token")?.trim() };
}

class NodeVolumes {
  readonly #parts: NodeParts;
  readonly #locks = new VolumeLocks();

  constructor(parts: NodeParts) {
    this.#parts = parts;
  }

  #mountOf(request: StageRequest): VolumeMount {
    const { volumeId, folder } = located({ ...request, path: request.stagingPath });
    const { capability, attributes } = request;
    requireKnown(attributes, ["path", "user"], "volume attribute");
    const login = loginOf(request);
    const definitions = [
      ...requireFileSystem(capability).flatMap(this.#parts.definitionsOf),
      ...(isForReaders(capability) ? [`${MountKeys.isReadOnly.key}=true`] : []),
      ...login.definitions,
      `${MountKeys.isConfined.key}=true`,
      `${MountKeys.mountedPath.key}=${pathOfVolume(volumeId, attributes)}`,
      `${MountKeys.mountPoint.key}=${folder}`,
    ];
    return { folder, definitions, token: login.token };
  }

  stage(request: StageRequest) {
    const { processes, check } = this.#parts;
    const [volumeId, mount] = [required(request.volumeId, "volume id"), this.#mountOf(request)];
    return this.#locks.run(volumeId, async () => {
      const volume = processes.volume(volumeId);
      if (volume.state.exists && !isDeepStrictEqual(volume.read().definitions, mount.definitions))
        throw new RockpoolError(
          "ALREADY_EXISTS",
          `Volume ${volumeId} is in use on this node with another path, user or options`,
        );
      await check(mount);
      volume.write(mount);
      await processes.ensureMounted(volume);
      return {};
    });
  }

  unstage(request: VolumeAtPath) {
    const { processes } = this.#parts;
    const { volumeId, folder } = located(request);
    return this.#locks.run(volumeId, async () => {
      const volume = processes.volume(volumeId);
      if (volume.exists && volume.read().folder === folder) await processes.unmount(volume, folder);
      return {};
    });
  }

  publish(request: PublishRequest) {
    const { processes } = this.#parts;
    const { volumeId, folder } = located({ ...request, path: request.targetPath });
    const wantsReadOnly = isForReaders(request.capability) || request.isReadOnly === true;
    return this.#locks.run(folder, async () => {
      const volume = processes.volume(volumeId);
      const staged = volume.read().folder;
      await processes.ensureMounted(volume);
      const isReadOnly = wantsReadOnly || isReadOnlyMount(staged);
      if (mountAt(folder)?.device === volume.state.device) {
        if (isReadOnlyMount(folder) === isReadOnly) return {};
        throw new RockpoolError(
          "ALREADY_EXISTS",
          `${folder} is published with another access mode`,
        );
      }
      if (mountAt(folder) !== null) await detach(folder);
      await mkdir(folder, { recursive: true });
      await bind(staged, folder, { isReadOnly });
      return {};
    });
  }

  unpublish(request: VolumeAtPath) {
    const { folder } = located(request);
    return this.#locks.run(folder, async () => {
      while (mountAt(folder) !== null) await detach(folder);
      await rmdir(folder).catch((error: unknown) => {
        if (codeOf(error) !== "ENOENT") throw error;
      });
      return {};
    });
  }

  async statistics(request: VolumeAtPath) {
    const { volumeId, folder } = located(request);
    if (!this.#parts.processes.volume(volumeId).exists || mountAt(folder) === null)
      throw new RockpoolError("NOT_FOUND", `Volume ${volumeId} is not mounted on ${folder}`);
    const { bsize, blocks, bfree, bavail } = await statfs(folder).catch((error: unknown) => {
      const reason =
        codeOf(error) === "ENOTCONN" ? "its mount is dead; delete the pod" : messageOf(error);
      throw new RockpoolError("UNAVAILABLE", `Volume ${volumeId} does not answer: ${reason}`);
    });
    return {
      usage: [
        {
          unit: UNIT_BYTES,
          total: blocks * bsize,
          used: (blocks - bfree) * bsize,
          available: bavail * bsize,
        },
      ],
    };
  }
}

export function nodeService(parts: NodeParts): ServiceTable {
  const volumes = new NodeVolumes(parts);
  const { methods } = Node;
  return serviceOf(Node, [
    unary(methods.NodeGetCapabilities, () => capabilitiesOf(CAPABILITIES)),
    unary(methods.NodeGetInfo, () => ({ nodeId: parts.nodeId })),
    unary(methods.NodeStageVolume, (request) => volumes.stage(request)),
    unary(methods.NodeUnstageVolume, (request) => volumes.unstage(request)),
    unary(methods.NodePublishVolume, (request) => volumes.publish(request)),
    unary(methods.NodeUnpublishVolume, (request) => volumes.unpublish(request)),
    unary(methods.NodeGetVolumeStats, (request) => volumes.statistics(request)),
  ]);
}
