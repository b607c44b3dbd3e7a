/**
 * Formats the journal's folder on this machine.
 * @module
 */
import { nodeWorld } from "../../../base/world/node_world.ts";
import { nodeFileSystem } from "../log/file_system.ts";
import { type FormatOptions, formatFolder, IDENTITY_FILE } from "../members/journal_folder.ts";

/** As `formatFolder`, on the real disk. */
export function formatJournal(folder: string, options: FormatOptions): Promise<void> {
  return formatFolder(folder, options, nodeFileSystem(), nodeWorld().random);
}

export function isFormatted(folder: string): boolean {
  return nodeFileSystem().existsSync(`${folder}/${IDENTITY_FILE}`);
}
