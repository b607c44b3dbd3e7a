/**
 * Confines a token to a folder or a file. Every route reaches files through this wrapper, so none
 * checks paths by itself. Paths are normalised first, and the gateway follows no links.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import { isWithin, type Path, parsePath } from "../../base/common/path.ts";
import type { EdgeFiles } from "./ports.ts";

export type Scope = { readonly kind: "folder" | "file"; readonly path: Path };

export function isInScope(scope: Scope | undefined, path: string): boolean {
  if (scope === undefined) return true;
  const at = parsePath(path);
  return scope.kind === "file" ? at === scope.path : isWithin(scope.path, at);
}

/** The same files, as far as the scope reaches. A folder itself cannot be changed. */
export function confined(files: EdgeFiles, scope: Scope | undefined): EdgeFiles {
  if (scope === undefined) return files;
  const allowed = (path: string, isAllowed = isInScope(scope, path)) => {
    if (isAllowed) return path;
    throw new RockpoolError(
      "PERMISSION_DENIED",
      `The token is limited to the ${scope.kind} ${scope.path}`,
      "Name a path within it, or use another token",
    );
  };
  const folder = (path: string) => allowed(allowed(path), scope.kind === "folder");
  const changed = (path: string) =>
    allowed(allowed(path), scope.kind === "file" || parsePath(path) !== scope.path);
  return {
    status: async (user, path) => files.status(user, allowed(path)),
    list: async (user, path, ...rest) => files.list(user, folder(path), ...rest),
    async open(user, path, id) {
      const follows = (now: string) => isInScope(scope, now);
      return files.open(user, allowed(path), id, follows);
    },
    async watchable(user, path) {
      const mayKnow = await files.watchable(user, folder(path));
      // The holder knows the directories above, and must learn when one of them is gone.
      const isAbove = (at: string) => isWithin(parsePath(at), scope.path);
      return (at) => (isInScope(scope, at) || isAbove(at)) && mayKnow(at);
    },
    create: async (user, path, ...rest) => files.create(user, changed(path), ...rest),
    remove: async (user, path, { isRecursive, ...attempt }) =>
      files.remove(user, isRecursive ? folder(changed(path)) : changed(path), {
        isRecursive,
        ...attempt,
      }),
    rename: async (user, path, to, options) =>
      files.rename(user, changed(path), changed(to), options),
  };
}
