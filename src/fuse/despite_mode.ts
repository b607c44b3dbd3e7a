/**
 * Sets extended attributes that the mount keeps for a file, whatever its mode.
 *
 * The masters ask for the right to write for that. Programs expect that an owner may set the times
 * of a read-only file, and may go on writing one that is open.
 * @module
 */
import type { Attributes } from "../client/file_system.ts";
import { isRockpoolError } from "../common/errors.ts";

const OWNER_WRITE = 0o200;

export type Changeable = {
  readonly set: (change: Attributes) => Promise<void>;
  readonly look: () => Promise<{ readonly mode: number }>;
};

/**
 * Lets the owner write the file for the time of the change, if that is needed.
 * @throws RockpoolError PERMISSION_DENIED for others, who may not change the mode either
 */
export async function setDespiteMode({ set, look }: Changeable, change: Attributes): Promise<void> {
  try {
    await set(change);
  } catch (error) {
    const { xattr, ...rest } = change;
    if (xattr === undefined || !isRockpoolError(error, "PERMISSION_DENIED")) throw error;
    const { mode } = await look();
    if ((mode & OWNER_WRITE) !== 0) throw error;
    try {
      await set({ mode: mode | OWNER_WRITE, xattr }); // the masters change the mode first
    } finally {
      await set({ mode });
    }
    if (Object.keys(rest).length > 0) await set(rest);
  }
}
