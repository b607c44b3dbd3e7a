/**
 * Checks rows of a backup before they are restored: key and value must have the form that
 * row_keys.ts and inode.ts describe.
 *
 * Pure. Checks each row by itself, not whether the rows are consistent with each other.
 * @module
 */

import { DecodeError } from "../../base/common/bytes.ts";
import {
  dedupeRow,
  type Inode,
  inodeRow,
  lengthRow,
  mountRow,
  pathConfigurationRow,
  persistRow,
  stateRow,
} from "./inode.ts";
import { intentRow } from "./intent.ts";
import { LEASES, LEASES_BY_INODE, LEASES_BY_PATH, leaseRow } from "./lease.ts";
import { NODES } from "./node_index.ts";
import { PERSIST_WAITS } from "./persist_wait_index.ts";
import { PRIMARY_INDEX } from "./posix/hard_links.ts";
import { FOLDER_QUOTAS, quotaRow, USER_QUOTAS, userOfKey } from "./quota.ts";
import { resultOrderRow } from "./result_order.ts";
import { idOfKey, nameOfDentryKey, pathOfConfigurationKey, TABLE } from "./row_keys.ts";
import { LOCKS, locksRow, SESSIONS, sessionRow } from "./session.ts";

const ID_KEY_BYTES = 9;
const ID_BYTES = 8;
const DEDUPE_KEY_BYTES_MIN = 18;

type Check = (key: Uint8Array, value: Uint8Array) => void;

function checkInode(key: Uint8Array, value: Uint8Array): Inode {
  const inode = inodeRow.decode(value);
  requireLength(key.length === ID_KEY_BYTES, "key with an id", key);
  if (inode.id !== idOfKey(key)) throw new DecodeError("An inode under the id of another");
  return inode;
}

function requireLength(isRight: boolean, what: string, bytes: Uint8Array): void {
  if (!isRight) throw new DecodeError(`A ${what} of ${bytes.length} B`);
}

/** A row whose key is an id, and whose value must decode. */
function byId(decode: (value: Uint8Array) => unknown): Check {
  return (key, value) => {
    requireLength(key.length === ID_KEY_BYTES, "key with an id", key);
    decode(value);
  };
}

const none = (value: Uint8Array) => requireLength(value.length === 0, "mark", value);
const id = (value: Uint8Array) => requireLength(value.length === ID_BYTES, "id", value);
const dedupeKey = (key: Uint8Array) =>
  requireLength(key.length >= DEDUPE_KEY_BYTES_MIN, "key of an operation", key);

/** @throws DecodeError */
function requireText(read: () => string, what: string): string {
  try {
    return read();
  } catch (cause) {
    if (!(cause instanceof TypeError)) throw cause;
    throw new DecodeError(`${what} is not UTF-8`, { cause });
  }
}

function checkName(key: Uint8Array): void {
  requireLength(key.length > ID_KEY_BYTES, "key of a directory entry", key);
  requireText(() => nameOfDentryKey(key), "The name of a directory entry");
}

function checkPath(key: Uint8Array): void {
  const path = requireText(() => pathOfConfigurationKey(key), "The path of a configuration");
  if (!path.startsWith("/")) throw new DecodeError("The path of a configuration is not absolute");
}

function checkLeaseIndex(key: Uint8Array, value: Uint8Array): void {
  requireLength(key.length === ID_KEY_BYTES + ID_BYTES, "key of a lease", key);
  none(value);
}

const CHECKS: ReadonlyMap<number | undefined, Check> = new Map<number, Check>([
  [TABLE.block, byId(lengthRow.decode)],
  [TABLE.mount, byId(mountRow.decode)],
  [TABLE.persist, byId(persistRow.decode)],
  [TABLE.intent, byId(intentRow.decode)],
  [TABLE.dedupeOrder, byId((value) => dedupeKey(resultOrderRow.decode(value).key))],
  [LEASES, byId(leaseRow.decode)],
  [LEASES_BY_INODE, checkLeaseIndex],
  [LEASES_BY_PATH, checkLeaseIndex],
  [TABLE.reclaim, byId(none)],
  [TABLE.pinned, byId(none)],
  [TABLE.moved, byId(id)],
  [NODES, byId(id)],
  [SESSIONS, byId(sessionRow.decode)],
  [LOCKS, byId(locksRow.decode)],
  [FOLDER_QUOTAS, byId(quotaRow.decode)],
  [
    USER_QUOTAS,
    (key, value) => {
      requireText(() => userOfKey(key), "The user of a quota");
      quotaRow.decode(value);
    },
  ],
  [
    PERSIST_WAITS,
    (key, value) => {
      requireLength(key.length === ID_KEY_BYTES + ID_BYTES, "key of a wait", key);
      none(value);
    },
  ],
  [
    PRIMARY_INDEX,
    (key, value) => {
      checkName(key);
      none(value);
    },
  ],
  [
    TABLE.dentry,
    (key, value) => {
      checkName(key);
      id(value);
    },
  ],
  [
    TABLE.dedupe,
    (key, value) => {
      dedupeKey(key);
      dedupeRow.decode(value);
    },
  ],
  [
    TABLE.pathConfiguration,
    (key, value) => {
      checkPath(key);
      pathConfigurationRow.decode(value);
    },
  ],
  [
    TABLE.state,
    (key, value) => {
      requireLength(key.length === 1, "key of the state", key);
      stateRow.decode(value);
    },
  ],
]);

/**
 * @returns the inode in a row of that table; null for all others
 * @throws DecodeError unless the bytes are a row of the namespace
 */
export function checkRow(key: Uint8Array, value: Uint8Array): Inode | null {
  if (key[0] === TABLE.inode) return checkInode(key, value);
  const check = CHECKS.get(key[0]);
  if (check === undefined) throw new DecodeError(`A row of table ${key[0]}`);
  check(key, value);
  return null;
}
