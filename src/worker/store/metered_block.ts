/**
 * Opens a block for a server in the worker's own process, and accounts for its reads.
 * @module
 */
import type { BlockId } from "../../base/common/ids.ts";
import type { BlockReader } from "./block_reader.ts";
import type { BlockStore } from "./block_store.ts";

export type MeteredBlock = Pick<BlockReader, "lengthBytes" | "read" | "close">;

/** Null when the block is not here. @param onRead is called at `close`, if anything was read */
export async function openMetered(
  store: BlockStore,
  blockId: BlockId,
  onRead: (lengthBytes: number) => void,
): Promise<MeteredBlock | null> {
  const reader = await store.openReader(blockId, true);
  if (reader === null) return null;
  let readBytes = 0;
  return {
    lengthBytes: reader.lengthBytes,
    async read(positionBytes, maxBytes) {
      const payload = await reader.read(positionBytes, maxBytes);
      readBytes += payload.length;
      return payload;
    },
    close() {
      if (readBytes > 0) onRead(readBytes);
      return reader.close();
    },
  };
}
