/**
 * Links, special files and POSIX attributes. Each call is one request and one atomic change, and
 * returns the status after it. None follows symbolic links.
 *
 * PERMISSION_DENIED with the reason NOT_PERMITTED stands for EPERM, and without it for EACCES.
 * @module
 */
import { RockpoolError } from "../base/common/errors.ts";
import { parsePath } from "../base/common/path.ts";
import type { FileType, PosixAttributes, SpecialType } from "../base/common/posix.ts";
import { type PosixResponse, Posix as Service } from "../network/proto/gen/posix.ts";
import { typeToWire } from "../network/rpc/wire_posix.ts";
import type { Defaults } from "./built_in.ts";
import { checked } from "./checked_options.ts";
import { signalOf } from "./context.ts";
import { fileStatusOf } from "./decode.ts";
import { type FileStatus, type WriteType, withDelay } from "./file_status.ts";
import { type MasterClient, writeTypeToWire } from "./master_client.ts";
import { type CallOptions, STAYS } from "./options.ts";
import type { Signal } from "./ports.ts";

const { Link, MakeNode, SetAttributes } = Service.methods;

type Stored = CallOptions & { readonly writeType?: WriteType };
/** The mode may have special bits. Default: that of new files or directories. */
type WithMode = CallOptions & { readonly mode?: number };
type Node = { readonly type: FileType; readonly linkTarget?: Uint8Array; readonly device?: number };
type DefaultsAt = (path: string, signal: Signal) => Promise<Defaults>;

export class Posix {
  readonly #master: MasterClient;
  readonly #defaultsAt: DefaultsAt;

  constructor(master: MasterClient, defaultsAt: DefaultsAt) {
    this.#master = master;
    this.#defaultsAt = defaultsAt;
  }

  /**
   * Makes a hard link. Of all clients that link to one path, exactly one succeeds.
   * @throws RockpoolError ALREADY_EXISTS; with the reason CROSS_MOUNT or TOO_MANY_LINKS
   */
  async link(existing: string, path: string, options: Stored = {}): Promise<FileStatus> {
    const signal = signalOf(checked(options));
    const { writeType, isWriteBack } = storageOf(options, await this.#defaultsAt(path, signal));
    const request = { path: parsePath(existing), dstPath: parsePath(path), writeType };
    return statusOf(this.#master.operation(Link, request, signal, { isWriteBack }));
  }

  /** Makes a symbolic link at `path`. @throws RockpoolError ALREADY_EXISTS */
  async symlink(
    target: string | Uint8Array,
    path: string,
    options: Stored = {},
  ): Promise<FileStatus> {
    return this.#make(path, { type: "symlink", linkTarget: Buffer.from(target) }, options);
  }

  /** Makes a FIFO or a socket, or as the superuser a device node. */
  async mknod(
    path: string,
    options: WithMode & { readonly type: SpecialType; readonly device?: number },
  ): Promise<FileStatus> {
    if (typeToWire(options.type) === undefined)
      throw new RockpoolError(
        "INVALID_ARGUMENT",
        `Bad option type: "${options.type}"`,
        "Give one of fifo, socket, characterDevice, blockDevice",
      );
    return this.#make(path, options, options);
  }

  /** Makes a directory in an existing one. */
  mkdir(path: string, options: Stored & WithMode = {}): Promise<FileStatus> {
    return this.#make(path, { type: "directory" }, options);
  }

  async #make(path: string, node: Node, options: Stored & WithMode): Promise<FileStatus> {
    const signal = signalOf(checked(options));
    const defaults = await this.#defaultsAt(path, signal);
    const { writeType, isWriteBack } = storageOf(options, defaults);
    const request = {
      path: parsePath(path),
      type: typeToWire(node.type),
      mode: options.mode ?? (node.type === "directory" ? 0o777 : 0o666) & ~defaults.umask,
      linkTarget: node.linkTarget,
      device: node.device,
      writeType,
    };
    const ttl = node.type === "directory" ? STAYS : defaults;
    return statusOf(this.#master.operation(MakeNode, request, signal, { ...ttl, isWriteBack }));
  }

  /** Combines chmod(2), lchown(2) and utimensat(2), with their rules. */
  async setAttributes(
    path: string,
    attributes: PosixAttributes,
    options: CallOptions = {},
  ): Promise<FileStatus> {
    const { mode, owner, group, madeMs } = checked(attributes);
    const [atime, mtime] = [attributes.atime, attributes.mtime].map(timeToWire);
    const request = { path: parsePath(path), mode, owner, group, atime, mtime, madeMs };
    return statusOf(this.#master.operation(SetAttributes, request, signalOf(options)));
  }
}

function storageOf(options: Stored, defaults: Defaults) {
  const type = withDelay(options.writeType ?? defaults.writeType, defaults.persistWaitMs);
  const isWriteBack = type === "ASYNC_THROUGH" || type === "MUST_CACHE";
  return { writeType: writeTypeToWire(type), isWriteBack };
}

function timeToWire(time: PosixAttributes["mtime"]) {
  if (time === undefined) return undefined;
  if (time === "now") return {};
  if (Number.isInteger(time.seconds) && Number.isInteger(time.nanoseconds))
    return { instant: time };
  const remedy = 'Give "now", or { seconds, nanoseconds } with whole numbers';
  throw new RockpoolError("INVALID_ARGUMENT", `Bad time: ${JSON.stringify(time)}`, remedy);
}

async function statusOf(answer: Promise<PosixResponse>): Promise<FileStatus> {
  return fileStatusOf((await answer).fileInfo);
}
