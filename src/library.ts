/**
 * The package `rockpool/client`: the client (client/file_system.ts), and its search for the masters
 * in ZooKeeper.
 *
 *     import { FileSystem } from "rockpool/client";
 *     const files = await FileSystem.connect({ masters: "alluxio://zk@zk1:2181,zk2:2181,zk3:2181/" });
 * @module
 */

import { RockpoolError } from "./base/common/errors.ts";
import { type KeySpec, parseHostPort } from "./base/conf/key_spec.ts";
import { ZooKeeperKeys } from "./base/conf/zookeeper_keys.ts";
import { nodeWorld } from "./base/world/node_world.ts";
import type { PropertyReader } from "./client/connection/authority.ts";
import { FileSystem as ClientFileSystem, type ConnectOptions } from "./client/file_system.ts";
import { inquireMasters } from "./consensus/zookeeper/master_inquiry.ts";
import type { MasterInquiry } from "./network/rpc/master_channel.ts";

// biome-ignore lint/performance/noBarrelFile: this file is the package's entry, users import these words from it
export {
  type AclChange,
  type AclEntry,
  type Attributes,
  type CallOptions,
  type ClusterInfo,
  type ConnectOptions,
  type Content,
  type CreateDirectoryOptions,
  type CreateFileOptions,
  type Edited,
  type EditOptions,
  type FileStatus,
  type FileType,
  type Instant,
  isRockpoolError,
  type ListOptions,
  type LoadMetadata,
  type MasterInquiry,
  type MountOptions,
  type MountPoint,
  type Patch,
  type PosixAttributes,
  type ReadRange,
  type ReadType,
  type RemoveOptions,
  RockpoolError,
  type TtlAction,
  type WorkerStatus,
  type WriteType,
} from "./client/file_system.ts";

/** A cluster's files. Any number of calls may run at once. */
export class FileSystem extends ClientFileSystem {
  /**
   * Creates a client. Nothing is sent before the first call, so an unreachable master or ZooKeeper
   * is only noticed then.
   * @throws RockpoolError INVALID_ARGUMENT when `masters` is malformed
   */
  static override connect(options: ConnectOptions): Promise<FileSystem> {
    return ClientFileSystem.connect(options, askZooKeeper);
  }

  /** Clients from other constructors count as instances, too. */
  static override [Symbol.hasInstance](value: unknown): boolean {
    return value instanceof ClientFileSystem;
  }
}

/** Asks ZooKeeper for the masters: before the first call, and again while there is no leader. */
function askZooKeeper(connect: string, property: PropertyReader): MasterInquiry {
  const options = {
    connect,
    electionPath: settingOf(ZooKeeperKeys.electionPath, property),
    leaderPath: settingOf(ZooKeeperKeys.leaderPath, property),
    timeoutMs: settingOf(ZooKeeperKeys.connectionTimeout, property),
    tries: settingOf(ZooKeeperKeys.inquiryRetry, property),
    world: nodeWorld(),
  };
  return async () => {
    const { masters } = await inquireMasters(options);
    return masters.map(parseHostPort).filter((address) => address !== null);
  };
}

function settingOf<T>({ key, type, defaultText }: KeySpec<T>, property: PropertyReader) {
  const text = property(key) ?? defaultText ?? "";
  const value = type.parse(text);
  if (value !== null) return value;
  throw new RockpoolError(
    "INVALID_ARGUMENT",
    `Bad value "${text}" of ${key}: expected ${type.expected}`,
    "Correct it where connect() was told to look for properties",
  );
}
