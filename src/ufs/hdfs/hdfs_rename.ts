/**
 * One call that renames in HDFS.
 *
 * With `renameoptions`, a name node never moves the source into a directory, and refuses with an
 * exception. HttpFS ignores them: it replaces no file, and refuses with `false`.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import { objectOf, type WebHdfsClient } from "./webhdfs_client.ts";

type Move = { readonly source: string; readonly target: string; readonly replaces: boolean };

export async function renameOnce(
  client: WebHdfsClient,
  { source, target, replaces }: Move,
  isThere: (path: string) => Promise<boolean>,
): Promise<void> {
  // HttpFS trims blanks and control characters. A slash shields them, and is dropped from the path.
  const destination = target.slice(-1) <= " " ? `${target}/` : target;
  const parameters = { destination, renameoptions: replaces ? "OVERWRITE" : "NONE" };
  const answer = await client.call("PUT", source, "RENAME", parameters, true);
  if (objectOf(answer)["boolean"] !== false) return;
  const what = `Cannot rename ${source} to ${target} in ${client.uri}`;
  if (!(await isThere(source)))
    throw new RockpoolError("NOT_FOUND", `${what}: it does not exist`, "");
  if (!(await isThere(target)))
    throw new RockpoolError("UNAVAILABLE", `${what}: the server gives no reason`, "Try again");
  if (!replaces)
    throw new RockpoolError("ALREADY_EXISTS", `${what}: that exists`, "Remove it first");
  throw new RockpoolError(
    "FAILED_PRECONDITION",
    `${what}: the server replaces no file`,
    "Remove the old file first, or mount the name nodes instead of HttpFS",
  );
}
