/**
 * The latest receipts (common/staging.ts) of this worker for Alluxio's clients. Those before 2.9.3
 * do not forward a receipt, so the leader asks for it when they complete the file.
 * @module
 */
import { BoundedMap } from "../../common/bounded_map.ts";

/** More than writers can be between their last byte and their completion. At most 88 KB each. */
const RECEIPTS_MAX = 512;

/** By file id. */
export type Receipts = BoundedMap<bigint, string>;

export const newReceipts = (): Receipts => new BoundedMap(RECEIPTS_MAX);
