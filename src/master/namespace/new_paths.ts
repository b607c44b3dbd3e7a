/**
 * Prepares the creation of a path: loads what its under store has on the way to it, and waits for
 * pending removals there, since a client or the masters will write to it.
 * @module
 */
import type { Path } from "../../common/path.ts";
import type { UfsIntents } from "../leader/store_ops/ufs_intents.ts";
import { freshnessFor, type UfsLoader } from "../leader/sync/ufs_loader.ts";
import type { Call } from "../model/api.ts";
import type { Command, CommandOf } from "../model/command.ts";
import type { Inode } from "../model/inode.ts";
import { lastOf, type NamespaceView } from "../model/inode_tree.ts";

type Parts = {
  readonly view: NamespaceView;
  readonly loader: Pick<UfsLoader, "ensureLoadedForWrite">;
  readonly intents: Pick<UfsIntents, "whenClear">;
};

export type Creation = {
  readonly call: Call;
  readonly path: Path;
  readonly kind: Inode["kind"];
  /** Looks at what is to be replaced. */
  readonly look?: () => Promise<void>;
};

/** Whether the namespace knows all that the under store has in a directory. */
const isListed = (inode: Inode) => inode.kind === "directory" && inode.isListed;

export async function prepareToMake(
  { view, loader, intents }: Parts,
  { call, path, kind, look }: Creation,
): Promise<void> {
  for (let isKnown = false; !isKnown; ) {
    const before = lastOf(view.walk(path));
    await loader.ensureLoadedForWrite(path, freshnessFor(call), kind);
    const loaded = lastOf(view.walk(path));
    await intents.whenClear([view.mounts().resolve(path).ufsPath]);
    await look?.();
    // Others may have moved a directory there meanwhile, or removed a path from the cluster
    // alone: then the store may have one of that name.
    const walk = view.walk(path);
    const now = lastOf(walk);
    const isSame =
      now.id === before.id && now.id === loaded.id && isListed(now) === isListed(before);
    isKnown = isSame || walk.missing.length === 0;
  }
}

/** Adds a mode for missing parents, since that of the path may let all users write. */
export function withParents(
  { view }: Pick<Parts, "view">,
  creation: CommandOf<"createDirectory">,
  umask: () => number,
): Command {
  if (!creation.isRecursive || view.rules() < 1) return creation;
  return { kind: "createWithParents", parentMode: 0o777 & ~umask(), creation };
}
