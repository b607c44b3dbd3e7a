/**
 * Read grants: the leader's signed word that a user may read one version of a one-block file.
 *
 *     offset  size  what
 *     0       4     serial of the file's directory, little-endian
 *     4       16    HMAC-SHA-256 of the serial and the `GrantedBlock` with the user's key, truncated
 *
 * A grant has no expiry. Workers get the user's key and the revoked serials from the leader, and
 * use them only for some seconds. Grants are never stored, and an unknown one counts as none.
 * @module
 */
import { createHmac, timingSafeEqual } from "node:crypto";

const SERIAL_BYTES = 4;
const GRANT_BYTES = 20;

export type GrantedBlock = {
  readonly blockId: bigint;
  readonly lengthBytes: number;
  readonly mountId: bigint;
  readonly ufsPath: string;
  readonly fingerprint: string;
};

export type GrantKey = {
  readonly key: Uint8Array;
  /** A bit for each serial, the lowest first. Missing ones are 0. */
  readonly revoked: Uint8Array;
};

export function signGrant(key: Uint8Array, serial: number, block: GrantedBlock): Buffer {
  const { blockId, lengthBytes, mountId, ufsPath, fingerprint } = block;
  const text = `${serial} ${blockId} ${lengthBytes} ${mountId} ${ufsPath.length} ${ufsPath}${fingerprint}`;
  const grant = Buffer.allocUnsafe(GRANT_BYTES);
  grant.writeUInt32LE(serial);
  createHmac("sha256", key).update(text).digest().copy(grant, SERIAL_BYTES);
  return grant;
}

export function isGranted(
  { key, revoked }: GrantKey,
  grant: Uint8Array,
  block: GrantedBlock,
): boolean {
  if (grant.length !== GRANT_BYTES) return false;
  const serial = Buffer.from(grant).readUInt32LE();
  const isRevoked = ((revoked[serial >>> 3] ?? 0) & (1 << (serial & 7))) !== 0;
  return !isRevoked && timingSafeEqual(grant, signGrant(key, serial, block));
}
