/**
 * Mounts without root. `fusermount3` mounts, and sends the descriptor of /dev/fuse over a socket.
 * Node cannot receive one, so a few lines of Python do, and then become the mount's process.
 * @module
 */
import { accessSync, constants } from "node:fs";
import { delimiter, join } from "node:path";
import { RockpoolError } from "../../../base/common/errors.ts";
import { TRANSFER_BYTES_MAX } from "./protocol.ts";

/** The environment variable that tells the mount's process its descriptor. */
export const DESCRIPTOR_VARIABLE = "ROCKPOOL_FUSE_DESCRIPTOR";

const LAUNCHER = [
  "import os, socket, subprocess, sys",
  "ours, theirs = socket.socketpair()",
  "env = dict(os.environ, _FUSE_COMMFD=str(theirs.fileno()))",
  "code = subprocess.call(['fusermount3', '-o', sys.argv[1], '--', sys.argv[2]], env=env, pass_fds=[theirs.fileno()])",
  "code and sys.exit(code)",
  "fd = int.from_bytes(ours.recvmsg(1, socket.CMSG_SPACE(4))[1][0][2], sys.byteorder)",
  `os.execve(sys.argv[3], sys.argv[3:], dict(os.environ, ${DESCRIPTOR_VARIABLE}=str(fd)))`,
].join("; ");

export type MountChoice = {
  readonly folder: string;
  /** The source that `df` shows. */
  readonly source: string;
  readonly isReadOnly: boolean;
};

export function isRoot(): boolean {
  return process.geteuid?.() === 0;
}

function mayUse(path: string, mode: number): boolean {
  try {
    accessSync(path, mode);
    return true;
  } catch {
    return false;
  }
}

/**
 * The words before the command of the mount's process.
 * @throws RockpoolError UNAVAILABLE with what is missing
 */
export function fusermountLauncher(
  { folder, source, isReadOnly }: MountChoice,
  searchPath: string,
): string[] {
  const isInstalled = (name: string) =>
    searchPath.split(delimiter).some((bin) => mayUse(join(bin, name), constants.X_OK));
  const missing = ["fusermount3", "python3"].filter((name) => !isInstalled(name));
  if (!mayUse("/dev/fuse", constants.R_OK | constants.W_OK)) missing.push("access to /dev/fuse");
  if (missing.length > 0)
    throw new RockpoolError(
      "UNAVAILABLE",
      `A mount without root needs ${missing.join(" and ")}`,
      "Have the packages fuse3 and python3 installed and /dev/fuse given mode 666, or run it as root",
    );
  const name = source.replace(/[,\\]/g, "\\$&");
  const options = `${isReadOnly ? "ro" : "rw"},subtype=rockpool,fsname=${name},max_read=${TRANSFER_BYTES_MAX}`;
  return ["python3", "-I", "-c", LAUNCHER, options, folder];
}
