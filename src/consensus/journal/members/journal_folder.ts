/**
 * The journal's folder: the identity of its owner, and the known incarnations of its peers.
 *
 * ```
 * _format_<ms since 1970>   empty: the folder was formatted then
 * _rewound_<ms since 1970>  empty: `journal repair` gave up entries then
 * journal.json              the identity: {magic, formatVersion 2, standing, memberId, groupId, incarnation, address, founders, crc32c}
 * peers.json                {formatVersion 3, incarnations: {"host:port": "<16 hex digits>"}, takenInAsOf: index or null};
 *                           no checksum, operators edit it
 * lock                      the process that has the journal open, see world/folder_lock.ts
 * wal-<16 digits>           segments, see record.ts
 * checkpoint-<16 digits>    images of the state, see checkpoint_file.ts; .making: unfinished;
 *   -<16 hex digits>.incoming  one on its way from that peer
 * ```
 * Ids and incarnations are 16 hex digits. The CRC-32C of journal.json covers the JSON of the other
 * fields, in this order. `founders` is sorted; it is empty unless the standing is "founder". Files
 * are replaced as a whole: written beside the old one, synced, renamed, and the folder synced.
 *
 * An incarnation is random and new with each format. A freshly formatted folder is "undecided".
 * `founding.ts` decides whether it becomes a founder's or a joiner's; that is final.
 * @module
 */
import { RockpoolError } from "../../../base/common/errors.ts";
import type { LogIndex, MemberId } from "../../../base/common/ids.ts";
import type { Random } from "../../../base/world/ports.ts";
import { groupIdOf, hex64, joinerIdOf, memberIdOf } from "../api/member_ids.ts";
import type { JournalFileSystem } from "../log/file_system.ts";
import type { Crc32c } from "../log/record.ts";
import { prepareSegment, SEGMENT_BYTES } from "../log/segment_file.ts";
import { fatalFailure, isNoSpace } from "../log/wal_failure.ts";
import type { Acquaintance } from "./founding.ts";

export const IDENTITY_FILE = "journal.json";
/** Left by a format that was interrupted: the identity takes its place at the end. */
const UNFINISHED_FILE = `${IDENTITY_FILE}.new`;
const PEERS_FILE = "peers.json";
const LOCK_FILE = "lock";
/** A file system has this folder at its top, where a journal on a disk of its own lies. */
const OF_THE_DISK = "lost+found";
const MAGIC = "rockpool-journal";
const FORMAT_VERSION = 2;
const PEERS_VERSION = 3;
const FORMAT_REMEDY = "Run `bin/rockpool journal format` on this master";
const OURS =
  /^(_(format|rewound)_\d+|journal\.json|peers\.json|lock|(wal|begin)-.*|begin.*|wal\..*|checkpoint-\d{16}(\.making|(-[0-9a-f]{16})?\.incoming|\.damaged(-\d+)?)?|.*\.new)$/;

/** The files of a running journal. Narrower than `OURS`, which may match files of users. */
export const JOURNAL_FILE =
  /^(_(format|rewound)_\d+|(journal|peers)\.json(\.new)?|lock|wal-(begin|\d{16})(\..*)?|checkpoint-\d{16}([.-].*)?)$/;

export type JournalIdentity = {
  readonly standing: "undecided" | "founder" | "joiner";
  readonly memberId: MemberId;
  readonly groupId: bigint;
  readonly incarnation: bigint;
  readonly address: string;
  /** Addresses of the founders, sorted; empty unless this master is one of them. */
  readonly founders: readonly string[];
};

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { fatal: true });

function readText(fileSystem: JournalFileSystem, path: string): string | null {
  const bytes = fileSystem.readFileSync(path);
  return bytes === null ? null : decoder.decode(bytes);
}

function isMalformed(error: unknown): boolean {
  return error instanceof SyntaxError || error instanceof TypeError;
}

/**
 * @throws RockpoolError FAILED_PRECONDITION when the addresses lack this master or contain one
 * twice
 */
export function checkAddresses(address: string, addresses: readonly string[]): void {
  const twice = addresses.find((each, at) => addresses.indexOf(each) !== at);
  if (twice !== undefined)
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `The journal addresses name ${twice} twice`,
      "Name each master once in alluxio.master.embedded.journal.addresses",
    );
  if (!addresses.includes(address))
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `The journal addresses ${addresses.join(",")} do not name this master, ${address}`,
      "Set alluxio.master.embedded.journal.addresses to every master's host:port, and alluxio.master.hostname to this one's",
    );
}

/**
 * Marks the folder as open in this process. Takes over a lock whose process is gone.
 * @param onTakenOver gets the pid of that process
 * @returns a function that releases the lock
 * @throws RockpoolError UNAVAILABLE when a live process holds the lock
 */
export function lockFolder(
  fileSystem: JournalFileSystem,
  folder: string,
  onTakenOver: (pid: number) => void,
): () => void {
  return fileSystem.lockSync(`${folder}/${LOCK_FILE}`, {
    subject: `The journal folder ${folder}`,
    remedy: "Stop that process, or point alluxio.master.journal.folder of this one elsewhere",
    onTakenOver,
  });
}

export type FormatOptions = {
  /** host:port of this member's journal port, as it stands in `addresses`. */
  readonly address: string;
  readonly addresses: readonly string[];
  readonly crc32c: Crc32c;
  /** Default: 64 MiB. */
  readonly segmentBytes?: number;
  readonly nowMs: number;
};

/**
 * Empties a journal folder and gives it a new identity. The journal in it is lost.
 * @throws RockpoolError UNAVAILABLE when a running process has it open; FAILED_PRECONDITION when it
 * holds files that are no part of a journal
 */
export async function formatFolder(
  folder: string,
  options: FormatOptions,
  fileSystem: JournalFileSystem,
  random: Random,
): Promise<void> {
  checkAddresses(options.address, options.addresses);
  fileSystem.makeFolderSync(folder);
  const unlock = lockFolder(fileSystem, folder, () => {});
  try {
    await formatLocked(folder, options, fileSystem, random);
  } finally {
    unlock();
  }
}

async function formatLocked(
  folder: string,
  options: FormatOptions,
  fileSystem: JournalFileSystem,
  random: Random,
): Promise<void> {
  const names = fileSystem.listSync(folder).filter((name) => name !== OF_THE_DISK);
  const strange = names.find((name) => !OURS.test(name));
  if (strange !== undefined)
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `The folder ${folder} holds ${strange}, which is no part of a journal: it is not formatted`,
      "Point alluxio.master.journal.folder at a folder of its own, or move that file away",
    );
  (await fileSystem.create(`${folder}/${UNFINISHED_FILE}`)).close();
  await fileSystem.syncFolder(folder);
  // The identity is removed first, so that a folder whose format was interrupted does not open.
  if (names.includes(IDENTITY_FILE)) fileSystem.removeSync(`${folder}/${IDENTITY_FILE}`);
  for (const name of names)
    if (![LOCK_FILE, IDENTITY_FILE, UNFINISHED_FILE].includes(name))
      fileSystem.removeSync(`${folder}/${name}`);
  await fileSystem.syncFolder(folder);
  const segmentBytes = options.segmentBytes ?? SEGMENT_BYTES;
  (await prepareSegment(fileSystem, folder, 1, segmentBytes)).close();
  (await fileSystem.create(`${folder}/_format_${options.nowMs}`)).close();
  const incarnation = (BigInt(random.uint32()) << 32n) | BigInt(random.uint32());
  writeIdentity(fileSystem, folder, options.crc32c, {
    standing: "undecided",
    memberId: memberIdOf(options.address),
    groupId: groupIdOf(options.addresses),
    incarnation,
    address: options.address,
    founders: [],
  });
}

/** Whether a format of this folder was interrupted, so that nothing in it counts. */
export function isFormatUnfinished(names: readonly string[]): boolean {
  const isEmpty = names.every((name) => name === LOCK_FILE || name === OF_THE_DISK);
  return isEmpty || (!names.includes(IDENTITY_FILE) && names.includes(UNFINISHED_FILE));
}

function fieldsOf(identity: JournalIdentity) {
  const { standing, memberId, groupId, incarnation, address, founders } = identity;
  return {
    magic: MAGIC,
    formatVersion: FORMAT_VERSION,
    standing,
    memberId: hex64(memberId),
    groupId: hex64(groupId),
    incarnation: hex64(incarnation),
    address,
    founders,
  };
}

function writeIdentity(
  fileSystem: JournalFileSystem,
  folder: string,
  crc32c: Crc32c,
  identity: JournalIdentity,
): void {
  const fields = fieldsOf(identity);
  const crc = crc32c(encoder.encode(JSON.stringify(fields)));
  const content = `${JSON.stringify({ ...fields, crc32c: crc }, null, 2)}\n`;
  fileSystem.replaceFileSync(`${folder}/${IDENTITY_FILE}`, encoder.encode(content));
}

/** When a folder was formatted, in ms since 1970; 0 when unknown. */
export function formattedMsOf(fileSystem: JournalFileSystem, folder: string): number {
  return newestMs(fileSystem, folder, /^_format_(\d+)$/);
}

/** Notes durably that an administrator gives up entries of this journal. */
export function noteRewind(fileSystem: JournalFileSystem, folder: string, nowMs: number): void {
  fileSystem.replaceFileSync(`${folder}/_rewound_${Math.floor(nowMs)}`, new Uint8Array(0));
}

/** When entries were last given up; 0 for never. */
export function rewoundMsOf(fileSystem: JournalFileSystem, folder: string): number {
  return newestMs(fileSystem, folder, /^_rewound_(\d+)$/);
}

function newestMs(fileSystem: JournalFileSystem, folder: string, pattern: RegExp): number {
  const times = fileSystem.listSync(folder).map((name) => Number(pattern.exec(name)?.[1] ?? 0));
  return Math.max(0, ...times);
}

/** Makes a fresh journal a founder's or a joiner's. The change is durable on return. */
export function settleIdentity(
  fileSystem: JournalFileSystem,
  folder: string,
  crc32c: Crc32c,
  identity: JournalIdentity,
  as:
    | { readonly standing: "founder"; readonly founders: readonly string[] }
    | { readonly standing: "joiner"; readonly groupId: bigint },
): JournalIdentity {
  const { address, incarnation } = identity;
  const settled: JournalIdentity =
    as.standing === "founder"
      ? {
          ...identity,
          standing: "founder",
          memberId: memberIdOf(address),
          groupId: groupIdOf(as.founders),
          founders: [...as.founders].sort(),
        }
      : {
          ...identity,
          standing: "joiner",
          memberId: joinerIdOf(address, incarnation),
          groupId: as.groupId,
          founders: [],
        };
  writeIdentity(fileSystem, folder, crc32c, settled);
  return settled;
}

/**
 * @throws RockpoolError FAILED_PRECONDITION when the folder was never formatted; DATA_LOSS when its
 * identity is damaged
 */
export function readIdentityFile(
  fileSystem: JournalFileSystem,
  folder: string,
  crc32c: Crc32c,
): JournalIdentity {
  const path = `${folder}/${IDENTITY_FILE}`;
  const damaged = (cause?: unknown) =>
    new RockpoolError(
      "DATA_LOSS",
      `The journal's identity ${path} is damaged`,
      "Restore that file from a copy of the folder; without one, move the folder away, format this master, and let it join the others anew",
      { cause },
    );
  let parsed: unknown;
  try {
    const content = readText(fileSystem, path);
    if (content === null)
      throw new RockpoolError(
        "FAILED_PRECONDITION",
        `The journal folder ${folder} was never formatted`,
        FORMAT_REMEDY,
      );
    parsed = JSON.parse(content);
  } catch (cause) {
    if (isMalformed(cause)) throw damaged(cause);
    throw cause;
  }
  if (!isIdentityJson(parsed)) throw damaged();
  if (parsed.formatVersion !== FORMAT_VERSION)
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `The journal in ${folder} has format ${parsed.formatVersion}; this version reads format ${FORMAT_VERSION}`,
      "Start the version of the program that wrote it",
    );
  const identity: JournalIdentity = {
    standing: parsed.standing,
    // The CRC proves that `writeIdentity` wrote this.
    memberId: BigInt(`0x${parsed.memberId}`) as MemberId,
    groupId: BigInt(`0x${parsed.groupId}`),
    incarnation: BigInt(`0x${parsed.incarnation}`),
    address: parsed.address,
    founders: parsed.founders,
  };
  if (crc32c(encoder.encode(JSON.stringify(fieldsOf(identity)))) !== parsed.crc32c) throw damaged();
  return identity;
}

type IdentityJson = {
  magic: string;
  formatVersion: number;
  standing: JournalIdentity["standing"];
  memberId: string;
  groupId: string;
  incarnation: string;
  address: string;
  founders: string[];
  crc32c: number;
};

function isIdentityJson(value: unknown): value is IdentityJson {
  // Each field is checked below.
  const fields = value as Partial<Record<keyof IdentityJson, unknown>> | null;
  if (typeof fields !== "object" || fields === null || fields.magic !== MAGIC) return false;
  if (typeof fields.formatVersion !== "number") return false;
  // The other fields of another version are unknown.
  if (fields.formatVersion !== FORMAT_VERSION) return true;
  return (
    (fields.standing === "undecided" ||
      fields.standing === "founder" ||
      fields.standing === "joiner") &&
    isHex(fields.memberId) &&
    isHex(fields.groupId) &&
    isHex(fields.incarnation) &&
    typeof fields.address === "string" &&
    Array.isArray(fields.founders) &&
    fields.founders.every((founder) => typeof founder === "string") &&
    typeof fields.crc32c === "number"
  );
}

function isHex(value: unknown): value is string {
  return typeof value === "string" && /^[0-9a-f]{16}$/.test(value);
}

/**
 * Checks that the configuration fits the folder. The other addresses may differ: once a cluster
 * exists, its log names its members.
 * @throws RockpoolError FAILED_PRECONDITION when the addresses lack this master, or its own address
 * has changed since the format
 */
export function checkConfigured(
  folder: string,
  identity: JournalIdentity,
  address: string,
  addresses: readonly string[],
): void {
  checkAddresses(address, addresses);
  if (identity.address === address) return;
  throw new RockpoolError(
    "FAILED_PRECONDITION",
    `The journal in ${folder} was formatted for ${identity.address}, and the configuration says that this master is ${address}`,
    "Restore the address. Never format the only master that has the files: make a backup with the old address first. If a majority of the others has them, remove this master with `fsadmin journal quorum remove`, run `bin/rockpool journal format` on it, and start it: it joins under the new address",
  );
}

/**
 * The incarnation under which each founder was first known. A founder with another one was wiped.
 * While this journal has no history, fresh masters are noted too, so that they can be told later
 * that they took part in the founding.
 */
export class PeerPins {
  readonly #fileSystem: JournalFileSystem;
  readonly #folder: string;
  readonly #pins: Map<string, bigint>;
  #takenInAsOf: LogIndex | null;

  constructor(fileSystem: JournalFileSystem, folder: string) {
    this.#fileSystem = fileSystem;
    this.#folder = folder;
    const { incarnations, takenInAsOf } = readPins(fileSystem, folder);
    this.#pins = incarnations;
    this.#takenInAsOf = takenInAsOf;
  }

  /** Index of a config entry that names this joiner, as a member told it. */
  get takenInAsOf(): LogIndex | null {
    return this.#takenInAsOf;
  }

  /** Blocks for an fsync. This happens once in the life of a joiner. */
  noteTakenIn(index: LogIndex): void {
    this.#write(this.#pins, index);
    this.#takenInAsOf = index;
  }

  acquaintance(address: string, incarnation: bigint): Acquaintance {
    const pinned = this.#pins.get(address);
    if (pinned === undefined) return "nobody";
    return pinned === incarnation ? "same" : "other";
  }

  /**
   * Notes a peer's first incarnation for good. Blocks for an fsync, once per peer.
   * @throws WalError when the disk is broken; the error of the file system when it is full
   * @param mayReplace true while nothing is decided, since a peer may be formatted again until then
   */
  keep(address: string, incarnation: bigint, mayReplace: boolean): void {
    const pinned = this.#pins.get(address);
    if (pinned === incarnation || (pinned !== undefined && !mayReplace)) return;
    const pins = new Map(this.#pins).set(address, incarnation);
    this.#write(pins, this.#takenInAsOf);
    // Only after the write: an incarnation that is not on the disk would be forgotten at the next
    // restart.
    this.#pins.set(address, incarnation);
  }

  #write(pins: ReadonlyMap<string, bigint>, takenInAsOf: LogIndex | null): void {
    const incarnations = Object.fromEntries([...pins].map(([key, value]) => [key, hex64(value)]));
    const content = { formatVersion: PEERS_VERSION, incarnations, takenInAsOf };
    const path = `${this.#folder}/${PEERS_FILE}`;
    const text = `${JSON.stringify(content, null, 2)}\n`;
    try {
      this.#fileSystem.replaceFileSync(path, encoder.encode(text));
    } catch (error) {
      throw isNoSpace(error) ? error : fatalFailure(path, "writing", error);
    }
  }
}

type Pins = {
  readonly incarnations: Map<string, bigint>;
  readonly takenInAsOf: LogIndex | null;
};

function readPins(fileSystem: JournalFileSystem, folder: string): Pins {
  const path = `${folder}/${PEERS_FILE}`;
  const malformed = (cause?: unknown) =>
    new RockpoolError(
      "DATA_LOSS",
      `The list of known peers ${path} is malformed`,
      `Restore it; it looks like {"formatVersion": ${PEERS_VERSION}, "incarnations": {"host:port": "16 hex digits"}, "takenInAsOf": null}`,
      { cause },
    );
  let parsed: unknown;
  try {
    const content = readText(fileSystem, path);
    if (content === null) return { incarnations: new Map(), takenInAsOf: null };
    parsed = JSON.parse(content);
  } catch (cause) {
    if (isMalformed(cause)) throw malformed(cause);
    throw cause;
  }
  // Each entry is checked below.
  const { incarnations, takenInAsOf = null } = (parsed ?? {}) as {
    incarnations?: unknown;
    takenInAsOf?: unknown;
  };
  if (typeof incarnations !== "object" || incarnations === null) throw malformed();
  const isIndex = typeof takenInAsOf === "number" && Number.isSafeInteger(takenInAsOf);
  if (takenInAsOf !== null && !(isIndex && takenInAsOf >= 0)) throw malformed();
  const pins = new Map<string, bigint>();
  for (const [address, value] of Object.entries(incarnations)) {
    if (!isHex(value)) throw malformed();
    pins.set(address, BigInt(`0x${value}`));
  }
  return { incarnations: pins, takenInAsOf };
}
