/**
 * Ids of members and of groups. They are hashes, so a new cluster is described by its addresses
 * alone.
 *
 * A founder's id is made from its address. The id of a member that joins later is made from its
 * address and the incarnation of its journal folder. A member whose disk was wiped forgot its votes
 * and acknowledgements, so it must come back under a new id.
 * @module
 */
import { createHash } from "node:crypto";
import type { MemberId } from "../../../base/common/ids.ts";
import type { Membership } from "../../raft/messages.ts";

/** 63 bits of a hash, so that it is never negative in a signed field. */
function hash63(input: string): bigint {
  return createHash("sha256").update(input).digest().readBigUInt64BE(0) >> 1n;
}

export function hex64(value: bigint): string {
  return value.toString(16).padStart(16, "0");
}

/** Id of the founder that listens on an address. */
export function memberIdOf(address: string): MemberId {
  // Only this function and `joinerIdOf` make member ids.
  return hash63(`member ${address}`) as MemberId;
}

/** Id of a member that joined later. */
export function joinerIdOf(address: string, incarnation: bigint): MemberId {
  return hash63(`joiner ${address} ${hex64(incarnation)}`) as MemberId;
}

/** Id of a cluster, made from its founders. */
export function groupIdOf(addresses: readonly string[]): bigint {
  return hash63(`group ${[...addresses].sort().join(" ")}`);
}

/** The first membership of a cluster. */
export function foundersOf(addresses: readonly string[]): Membership {
  const sorted = [...addresses].sort();
  return {
    voters: sorted.map(memberIdOf),
    learners: [],
    addresses: new Map(sorted.map((address) => [memberIdOf(address), address])),
  };
}
