/**
 * Resolves the conflict between unpersisted files and an external file that has the name of a
 * directory above them. The store keeps its name, and the directory becomes `NAME.conflict-ID`.
 * Otherwise one side would stay hidden, and the other in the cache, for ever.
 * @module
 */
import type { RockpoolError } from "../../../common/errors.ts";
import type { InodeId } from "../../../common/ids.ts";
import { type Path, parentOf, parsePath } from "../../../common/path.ts";
import { pathWithinStore, type UfsRegistry } from "../../../ufs/ufs_uri.ts";
import type { MasterState } from "../../commands/state_machine.ts";
import type { FileSystemMaster } from "../../model/api.ts";
import { targetOf } from "../../model/inode_tree.ts";
import { reserves } from "../../model/rules.ts";
import type { NamespaceEvent } from "../master_event.ts";
import { SYSTEM } from "../proposer.ts";
import { OF_OBJECTS } from "../sync/ufs_facts.ts";
import type { UfsLoader } from "../sync/ufs_loader.ts";

type Parts = {
  readonly state: MasterState;
  readonly ufs: UfsRegistry;
  readonly loader: Pick<UfsLoader, "ensureLoaded">;
  readonly fileSystem: Pick<FileSystemMaster, "rename">;
  readonly onEvent: (event: NamespaceEvent) => void;
};

const SYNCED = { load: "always", syncIntervalMs: 0 } as const;

/** Called when the store has refused to persist a file. */
export async function moveDisplaced(
  parts: Parts,
  fileId: InodeId,
  { status }: RockpoolError,
): Promise<void> {
  const {
    state: { view },
    loader,
    fileSystem,
    onEvent,
  } = parts;
  if (!reserves(view) || (status !== "ALREADY_EXISTS" && status !== "FAILED_PRECONDITION")) return;
  const filePath = view.pathOf(fileId);
  const path = filePath && (await externalFileAbove(parts, filePath));
  if (path === null) return;
  await loader.ensureLoaded(path, SYNCED); // drops the files that the store has lost
  const directory = targetOf(view.walk(path));
  if (directory?.kind !== "directory" || view.pathOf(fileId) !== filePath) return;
  const { id } = directory;
  const newPath = parsePath(`${path}.conflict-${id}`);
  const call = { principal: SYSTEM, operationId: null, seen: { path, id, xattr: {} } };
  await fileSystem.rename(call, path, newPath, { isOverwrite: false });
  onEvent({ kind: "directoryDisplaced", path, newPath });
  await loader.ensureLoaded(path, SYNCED);
}

async function externalFileAbove({ state, ufs }: Parts, path: Path): Promise<Path | null> {
  const mounts = state.view.mounts();
  for (let at = parentOf(path); !mounts.isMountPoint(at); at = parentOf(at)) {
    const { ufsPath } = mounts.resolve(at);
    const [store, within] = [ufs(ufsPath), pathWithinStore(ufsPath)];
    const found = await store.status(within);
    if (found === null) continue;
    if (found.isDirectory) return null;
    // A bucket can still have the directory too, whose objects are not ours to move.
    const below = OF_OBJECTS.test(store.type)
      ? await store.findUnknown(within, { child: () => null })
      : null;
    return below === null ? at : null;
  }
  return null;
}
