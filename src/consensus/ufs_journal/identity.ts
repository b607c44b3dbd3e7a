/**
 * The identity of a journal in a folder of a shared store. It is one small text object,
 * `rockpool-journal`, made when the journal is formatted.
 *
 * ```
 * {"version":1,"group":"<16 hex digits>","windowEntries":4096,"formattedMs":<wall-clock ms>}
 * ```
 * All objects of the journal are below a folder named after its group. So a master of an older
 * journal cannot damage a newly formatted one. There, `rewound/<wall-clock ms>` says when an
 * administrator gave up entries.
 * @module
 */
import { messageOf, RockpoolError } from "../../base/common/errors.ts";
import type { World } from "../../base/world/ports.ts";
import type { LogStore } from "../../ufs/log_store.ts";
import { hex64 } from "../journal/api/member_ids.ts";

export const IDENTITY_NAME = "rockpool-journal";
const VERSION = 1;
const WINDOW_ENTRIES = 4096;
export const LOG_FOLDERS = ["log", "merged", "checkpoint", "passed"];
const REWOUND = "rewound";

export type SharedIdentity = {
  readonly groupId: bigint;
  /**
   * Size of the windows that are marked as passed (ufs_log.ts). It is the same for all masters and
   * never changes.
   */
  readonly windowEntries: number;
  readonly formattedMs: number;
};

/**
 * Null when no journal was formatted there. @throws RockpoolError DATA_LOSS when it is invalid; the
 * error of the store
 */
export async function readIdentity(store: LogStore): Promise<SharedIdentity | null> {
  const bytes = await store.read(IDENTITY_NAME);
  if (bytes === null) return null;
  try {
    const read: unknown = JSON.parse(new TextDecoder().decode(bytes));
    const { version, group, windowEntries, formattedMs } = read as Record<string, unknown>;
    if (version !== VERSION) throw new Error(`its version ${String(version)} is not known`);
    if (typeof group !== "string" || !/^[0-9a-f]{16}$/.test(group)) throw new Error("no group");
    if (!Number.isSafeInteger(windowEntries) || Number(windowEntries) < 1)
      throw new Error("no length of windows");
    const groupId = BigInt(`0x${group}`);
    return { groupId, windowEntries: Number(windowEntries), formattedMs: Number(formattedMs) };
  } catch (error) {
    throw new RockpoolError(
      "DATA_LOSS",
      `${store.uri}/${IDENTITY_NAME} is damaged: ${messageOf(error)}`,
      `Bring it back from a copy: it names the one folder of 16 hex digits beside it that holds the journal`,
    );
  }
}

/** True when the journal has any objects. */
export async function isUsed(store: LogStore, { groupId }: SharedIdentity): Promise<boolean> {
  for (const folder of LOG_FOLDERS)
    if ((await store.list(`${hex64(groupId)}/${folder}`)).length > 0) return true;
  return false;
}

export async function noteRewind(
  store: LogStore,
  { groupId }: SharedIdentity,
  nowMs: number,
): Promise<void> {
  await store.create(`${hex64(groupId)}/${REWOUND}/${nowMs}`, new TextEncoder().encode("\n"));
}

/** When entries were last given up; 0 for never. */
export async function lastRewindMs(store: LogStore, { groupId }: SharedIdentity): Promise<number> {
  const names = await store.list(`${hex64(groupId)}/${REWOUND}`);
  return Math.max(0, ...names.filter((name) => /^\d{1,15}$/.test(name)).map(Number));
}

/**
 * Makes an empty journal, unless another master makes one at the same time, which then counts.
 * @param erased the journal that is given up for it
 */
export async function formatShared(
  store: LogStore,
  { clock, random }: Pick<World, "clock" | "random">,
  erased: SharedIdentity | null = null,
): Promise<SharedIdentity> {
  if (erased !== null) {
    const found = await readIdentity(store);
    if (found !== null && found.groupId !== erased.groupId) return found;
    await store.remove(IDENTITY_NAME);
  }
  const groupId = (BigInt(random.uint32()) << 32n) | BigInt(random.uint32());
  const windowEntries = WINDOW_ENTRIES;
  const identity = { groupId, windowEntries, formattedMs: clock.wallMs() };
  const text = JSON.stringify({
    version: VERSION,
    group: hex64(groupId),
    windowEntries,
    formattedMs: identity.formattedMs,
  });
  const made = await store.create(IDENTITY_NAME, new TextEncoder().encode(text));
  if (erased !== null) await removeJournal(store, erased);
  if (made === "created") return identity;
  const theirs = await readIdentity(store);
  if (theirs !== null) return theirs;
  throw new RockpoolError(
    "ABORTED",
    `The journal in ${store.uri} was formatted by another master at the same moment`,
    "Format it again, on one master",
  );
}

async function removeJournal(store: LogStore, { groupId }: SharedIdentity): Promise<void> {
  for (const folder of [...LOG_FOLDERS, REWOUND]) {
    const path = `${hex64(groupId)}/${folder}`;
    for (const name of await store.list(path)) await store.remove(`${path}/${name}`);
  }
}
