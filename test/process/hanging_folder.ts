/**
 * A folder that hangs, as one on NFS does whose server is gone.
 * @module
 */
import { closeSync } from "node:fs";
import { abort, detach, mount, mountAt } from "../../src/front_ends/fuse/kernel/mount_point.ts";

/** Makes a folder hang until the returned function is called: nobody answers the kernel. */
export async function hang(folder: string): Promise<() => Promise<void>> {
  const device = await mount({ folder, source: "hanging", isReadOnly: false });
  return async () => {
    const entry = mountAt(folder);
    if (entry !== null) await abort(entry);
    await detach(folder);
    closeSync(device);
  };
}
