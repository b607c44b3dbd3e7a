/**
 * Properties of `rockpool mount`, which shows the cluster as a folder of this host.
 * @module
 */
import {
  BOOLEAN,
  DATASIZE,
  DURATION,
  type KeyReader,
  keySpec,
  LIST,
  LOCATION,
  PORT,
  STRING,
} from "./key_spec.ts";

export const MountKeys = {
  mountPoint: keySpec("alluxio.fuse.mount.point", LOCATION, "/mnt/alluxio-fuse", {
    scope: "CLIENT",
    doc: "The folder on which `rockpool mount` mounts when none is named",
  }),
  mountedPath: keySpec("alluxio.fuse.mount.alluxio.path", STRING, "/", {
    scope: "CLIENT",
    doc: "The directory of the cluster that `rockpool mount` mounts when none is named",
  }),
  isReadOnly: keySpec("rockpool.mount.readonly", BOOLEAN, "false", {
    scope: "CLIENT",
    doc: "Mount for reading only",
  }),
  options: keySpec("alluxio.fuse.mount.options", LIST, "attr_timeout=600,entry_timeout=600", {
    scope: "CLIENT",
    doc: "With `ro` among these options, a mount only reads. The others have no effect",
  }),
  webEnabled: keySpec("alluxio.fuse.web.enabled", BOOLEAN, "false", {
    scope: "CLIENT",
    doc: "A mount serves its metrics over HTTP. The driver for Kubernetes serves those of all its mounts",
  }),
  webBindHost: keySpec("alluxio.fuse.web.bind.host", STRING, "0.0.0.0", {
    scope: "CLIENT",
    doc: "The address on which a mount serves its metrics",
  }),
  webPort: keySpec("alluxio.fuse.web.port", PORT, "49999", {
    scope: "CLIENT",
    doc: "The port of a mount's metrics; 0: any free one, which its log names",
  }),
  metadataTime: keySpec("rockpool.mount.metadata.cache.time", DURATION, "1s", {
    scope: "CLIENT",
    doc: "How long the kernel uses names and attributes without asking. An open always sees what other clients have closed",
  }),
  commitInterval: keySpec("rockpool.mount.commit.interval", DURATION, "5s", {
    scope: "CLIENT",
    doc: "Other hosts see an open file that grows slowly after this time; with O_APPEND, after a second",
  }),
  streams: keySpec("rockpool.mount.stream.enabled", BOOLEAN, "false", {
    scope: "CLIENT",
    doc: "Files of 64 MiB or more that are opened only for reading bypass the kernel's page cache, and direct I/O is asynchronous",
  }),
  passesAllThrough: keySpec("rockpool.mount.passthrough.all", BOOLEAN, "false", {
    scope: "CLIENT",
    doc: "The kernel also reads files of one block directly from disks, without checksums, and those of writable stores, whose open readers then see no later change",
  }),
  sessionTimeout: keySpec("rockpool.mount.session.timeout", DURATION, "30s", {
    scope: "CLIENT",
    doc: "A mount that the leader has not heard from for this time loses its file locks; from 3s to 1h",
  }),
  recovers: keySpec("rockpool.mount.recovery.enabled", BOOLEAN, "false", {
    scope: "CLIENT",
    doc: "A mount outlives a crash or an upgrade of its process, with its open files and locks",
  }),
  isConfined: keySpec("rockpool.mount.confined", BOOLEAN, "false", {
    scope: "CLIENT",
    doc: "An open directory that others move out of the mounted one counts as removed",
  }),
  squashesUsers: keySpec("rockpool.mount.squash.users", BOOLEAN, "false", {
    scope: "CLIENT",
    doc: "All programs act as the user of the mount, whichever account runs them",
  }),
  spoolPath: keySpec("rockpool.mount.spool.path", LOCATION, `\${alluxio.work.dir}/spool`, {
    scope: "CLIENT",
    doc: "The local folder for files that programs change in the middle, until they are closed",
  }),
  spoolSize: keySpec("rockpool.mount.spool.size", DATASIZE, "10GB", {
    scope: "CLIENT",
    doc: "Size limit of the spool folder",
  }),
} as const;

/** Rockpool's own property counts before the options of Alluxio's. */
export function isMountReadOnly(configuration: KeyReader): boolean {
  return configuration.isSet(MountKeys.isReadOnly)
    ? configuration.get(MountKeys.isReadOnly)
    : configuration.get(MountKeys.options).includes("ro");
}
