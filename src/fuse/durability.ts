/**
 * Makes a committed file durable for `fsync`: waits until the under store has it.
 * @module
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { FileSystem } from "../client/file_system.ts";
import { AS_KNOWN } from "../client/options.ts";
import { answering } from "./errno.ts";
import type { Node } from "./nodes.ts";
import type { Places } from "./places.ts";

/** Masters of 46ce0a8 ignore `awaitsPersist` and answer at once, so they are polled. */
const POLL_MS = 50;
const PERSISTED = { ...AS_KNOWN, awaitsPersist: true } as const;

/**
 * Returns at once for a file that is cache-only or removed.
 * @throws FuseError ENOSPC or EDQUOT for a full store; EIO for any other failure to persist
 */
export async function untilDurable(node: Node, files: FileSystem, places: Places): Promise<void> {
  // A version that has replaced the committed one may contain its bytes.
  const current = async () =>
    (await places.byId(files, node.fileId, PERSISTED)) ?? places.named(node, files, PERSISTED);
  while (node.hiddenPath === null) {
    const status = await answering(current(), { FAILED_PRECONDITION: "EIO" });
    if (status?.persistence !== "TO_BE_PERSISTED") return;
    await sleep(POLL_MS);
  }
}
