/**
 * Confines a token to a folder or a file. Every route reaches files through this wrapper, so none
 * checks paths by itself. Paths are normalised first.
 *
 * The gateway follows none of Rockpool's own links. Those of a directory store are refused here
 * unless they stay in the folder. Such a token can neither make nor move a link, so it cannot put
 * one behind a finished check.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import { childOf, isWithin, namesOf, type Path, parsePath } from "../../base/common/path.ts";
import { forEachLimited } from "../../base/world/concurrency.ts";
import type { EdgeFiles, EdgePage } from "./ports.ts";
import type { EdgeStatus } from "./words.ts";

export type Scope = { readonly kind: "folder" | "file"; readonly path: Path };

const ENTRIES_AT_ONCE = 8;

export function isInScope(scope: Scope | undefined, path: string): boolean {
  if (scope === undefined) return true;
  const at = parsePath(path);
  return scope.kind === "file" ? at === scope.path : isWithin(scope.path, at);
}

function linkRefusal(what: string, { kind, path }: Scope): RockpoolError {
  return new RockpoolError(
    "PERMISSION_DENIED",
    `${what} a symbolic link of its store, and the token is limited to the ${kind} ${path}`,
    "Replace the link by what it points to, or use another token",
  );
}

/** Links at and above the scope's own path are the choice of the token's signer. */
async function requireNoLinkOut({ storeLinks }: EdgeFiles, scope: Scope, path: string) {
  let at = scope.path;
  for (const name of namesOf(parsePath(path)).slice(namesOf(at).length)) {
    at = childOf(at, name);
    if (await storeLinks.isLinkOutOf(at, scope.path)) throw linkRefusal(`${at} is`, scope);
  }
}

/** As Rockpool's own links are listed: an empty file, which tells nothing of its target. */
const asEmptyFile = ({ id, path, name }: EdgeStatus): EdgeStatus => ({
  ...{ id, path, name, isDirectory: false, isCompleted: true, lengthBytes: 0, blockSizeBytes: 0 },
  ...{ createdMs: 0, modifiedMs: 0, owner: "", group: "", mode: 0 },
  ...{ persistence: "PERSISTED", cachedPercent: 0, etag: '""' },
});

async function withEmptyLinks({ storeLinks }: EdgeFiles, scope: Scope, page: EdgePage) {
  const entries = [...page.entries];
  await forEachLimited(page.entries.entries(), ENTRIES_AT_ONCE, async ([index, entry]) => {
    if (await storeLinks.isLinkOutOf(parsePath(entry.path), scope.path))
      entries[index] = asEmptyFile(entry);
  });
  return { ...page, entries };
}

/** The same files, as far as the scope reaches. A folder itself cannot be changed. */
export function confined(files: EdgeFiles, scope: Scope | undefined): EdgeFiles {
  if (scope === undefined) return files;
  const isFolder = scope.kind === "folder";
  const allowed = async (path: string, isAllowed = true) => {
    if (!isInScope(scope, path) || !isAllowed)
      throw new RockpoolError(
        "PERMISSION_DENIED",
        `The token is limited to the ${scope.kind} ${scope.path}`,
        "Name a path within it, or use another token",
      );
    await requireNoLinkOut(files, scope, path);
    return path;
  };
  const changed = (path: string) => allowed(path, !isFolder || parsePath(path) !== scope.path);
  return {
    storeLinks: files.storeLinks,
    status: async (user, path) => files.status(user, await allowed(path)),
    list: async (user, path, ...rest) =>
      withEmptyLinks(files, scope, await files.list(user, await allowed(path, isFolder), ...rest)),
    async open(user, path, id) {
      const file = await files.open(user, await allowed(path), id, (now) => isInScope(scope, now));
      if (id !== undefined) await allowed(file.status.path);
      return file;
    },
    async watchable(user, path) {
      const mayKnow = await files.watchable(user, await allowed(path, isFolder));
      // The holder knows the directories above, and must learn when one of them is gone.
      const isAbove = (at: string) => isWithin(parsePath(at), scope.path);
      return (at) => (isInScope(scope, at) || isAbove(at)) && mayKnow(at);
    },
    create: async (user, path, body, options) =>
      files.create(user, await changed(path), body, { ...options, isConfined: true }),
    async remove(user, path, options) {
      if (options.isRecursive) await allowed(path, isFolder);
      return files.remove(user, await changed(path), options);
    },
    async rename(user, path, to, options) {
      await changed(path);
      await changed(to);
      // A relative link would lead elsewhere, also for the programs that follow it.
      if (await files.storeLinks.holdsLink(parsePath(path)))
        throw linkRefusal(`${path} holds`, scope);
      return files.rename(user, path, to, options);
    },
  };
}
