/**
 * Replaces src/base/world/folder_lock.ts. Its locks name a process id, which all simulated processes
 * share, so a killed one would keep them.
 * @module
 */
// biome-ignore lint/performance/noBarrelFile: the rest of the module stays as it is
export * from "../../../../src/base/world/folder_lock.ts";

export const lockFolderAt = () => () => {};
