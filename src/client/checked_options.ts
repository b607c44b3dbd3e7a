/**
 * Refuses options that JavaScript lets through, and with which a call would change or read
 * something else than was meant.
 * @module
 */
import { RockpoolError } from "../base/common/errors.ts";
import { WRITE_TYPES } from "./file_status.ts";
import type { ConnectOptions, CreateFileOptions } from "./options.ts";

/** Names of options that are true or false. */
const FLAG = /^(is[A-Z]\w*|allowExists|mayOverflow|persists|replaces[A-Z]\w*|unmounts)$/;
/** Texts that say no, and would count as true like any other. */
const NO = /^(false|no|off|0)$/i;

/** Any spelling of FREE is taken, since an action that is not known is sent as FREE. */
const TTL_ACTION = /^([Ff][Rr][Ee][Ee]|DELETE|DELETE_ALLUXIO)$/;

/** Names from Alluxio that restrict a call there, with the names here. */
const MISTAKEN_FLAGS: ReadonlyMap<string, string> = new Map([
  ["alluxioOnly", "isAlluxioOnly"],
  ["readOnly", "isReadOnly"],
]);

/** The same from Node, for ranges. */
const MISTAKEN_BOUNDS: ReadonlyMap<string, string> = new Map([
  ["start", "startBytes"],
  ["offset", "startBytes"],
  ["end", "lengthBytes"],
  ["length", "lengthBytes"],
]);

/** Null when nothing is wrong with the option. */
function remedyFor(name: string, value: unknown): string | null {
  if (typeof value === "string" && FLAG.test(name) && NO.test(value)) return "Give true or false";
  if (name === "mode" && !Number.isInteger(value)) return "Give a number such as 0o644";
  if (name === "writeType" && !WRITE_TYPES.some((type) => type === value))
    return `Give one of ${WRITE_TYPES.join(", ")}`;
  if (name === "ttlMs" && !Number.isInteger(value))
    return "Give whole milliseconds, or -1 for no time to live";
  const isCount = name === "pageEntries" || name === "replicationDurable";
  if (isCount && !(Number.isInteger(value) && Number(value) > 0))
    return "Give a whole number above 0";
  if (name === "ttlAction" && !TTL_ACTION.test(String(value)))
    return "Give one of FREE, DELETE, DELETE_ALLUXIO";
  return null;
}

/** @throws RockpoolError INVALID_ARGUMENT */
export function checked<T extends object>(options: T, mistakenNames = MISTAKEN_FLAGS): T {
  for (const [name, value] of Object.entries(options)) {
    if (value === undefined || value === null) continue;
    const meant = mistakenNames.get(name);
    const isMistaken = meant !== undefined && Boolean(value) && !(meant in options);
    const remedy = isMistaken ? `Use the option ${meant}` : remedyFor(name, value);
    if (remedy !== null)
      throw new RockpoolError("INVALID_ARGUMENT", `Bad option ${name}: "${value}"`, remedy);
  }
  return options;
}

/** @throws RockpoolError INVALID_ARGUMENT */
export function checkedRange<T extends object>(range: T): T {
  return checked(range, MISTAKEN_BOUNDS);
}

const CREATE_FLAGS = {
  isOverwrite: true,
  isRecursive: true,
  isRewrite: true,
  isStaged: true,
  mayOverflow: true,
} satisfies Partial<Record<keyof CreateFileOptions, true>>;

/**
 * Also refuses a flag that files do not have, since it may ask for a protection.
 * @throws RockpoolError INVALID_ARGUMENT
 */
export function checkedCreate(options: CreateFileOptions): CreateFileOptions {
  for (const [name, value] of Object.entries(checked(options)))
    if (value && FLAG.test(name) && !(name in CREATE_FLAGS))
      throw new RockpoolError(
        "INVALID_ARGUMENT",
        `Unknown option ${name} of a new file`,
        `Its flags are ${Object.keys(CREATE_FLAGS).join(", ")}. Ask for encryption with the option encryption`,
      );
  return options;
}

const CONNECT_NAMES: Readonly<Record<keyof ConnectOptions, true>> = {
  authentication: true,
  blockSizeBytes: true,
  callTimeoutMs: true,
  clusterDefaults: true,
  comparesWithStore: true,
  defaults: true,
  groups: true,
  hostName: true,
  impersonate: true,
  instanceId: true,
  localBlocks: true,
  masters: true,
  onRetry: true,
  property: true,
  readType: true,
  replayMemory: true,
  timeouts: true,
  tls: true,
  securityDir: true,
  token: true,
  umask: true,
  user: true,
  via: true,
  writeType: true,
};

/** Also warns of unknown names. @throws RockpoolError INVALID_ARGUMENT */
export function checkedConnect(options: ConnectOptions): ConnectOptions {
  for (const [name, value] of Object.entries(checked(options)))
    if (value !== undefined && !(name in CONNECT_NAMES))
      process.emitWarning(`Unknown option ${name} of FileSystem.connect has no effect`, {
        code: "ROCKPOOL_UNKNOWN_OPTION",
      });
  return options;
}
