/**
 * Shows symbolic links to clients that do not resolve them. A link to a readable file has that
 * file's status and content, also in listings, from whose lengths engines plan their reads. Any
 * other link cannot be opened. It has the length of its text, since programs skip empty files.
 * @module
 */

import { RockpoolError } from "../../../base/common/errors.ts";
import type { Path } from "../../../base/common/path.ts";
import { plainFacts } from "../../../base/common/posix.ts";
import type { Call, FileInfo } from "../../model/api.ts";
import type { Inode } from "../../model/inode.ts";
import type { NamespaceView } from "../../model/inode_tree.ts";
import { resolution } from "../../model/posix/symbolic_links.ts";
import { underName } from "../file_info.ts";

export type FollowingParts = {
  readonly view: NamespaceView;
  readonly load: (path: Path) => Promise<void> | void;
  readonly infoOf: (inode: Inode, path: Path) => FileInfo;
};

const isLink = ({ posix }: FileInfo) => posix?.type === "symlink";

export async function followLinks(
  parts: FollowingParts,
  call: Call,
  infos: FileInfo[],
): Promise<FileInfo[]> {
  if (call.links === "kept" || !infos.some(isLink)) return infos;
  const shown: FileInfo[] = [];
  for (const info of infos) shown.push(await followLink(parts, call, info, false));
  return shown;
}

/** @throws RockpoolError FAILED_PRECONDITION when something without content is opened */
export async function followLink(
  parts: FollowingParts,
  call: Call,
  info: FileInfo,
  isOpened: boolean,
): Promise<FileInfo> {
  const { type = "file", linkTarget = null } = info.posix ?? {};
  if (call.links === "kept" || type === "file" || type === "directory") return info;
  const follows = isLink(info) && call.links !== "refused";
  const file = follows ? await fileBehind(parts, call, info) : null;
  if (file !== null) {
    const facts = file.posix ?? plainFacts(false, file.modifiedMs, file.accessedMs);
    return { ...underName(file, info), posix: { ...facts, type, linkTarget } };
  }
  // A copy would become a link through the extended attribute `rockpool.link`.
  const lengthBytes = linkTarget?.length ?? 0;
  if (!isOpened) return { ...underName(info, info), lengthBytes, blocks: [], xattr: {} };
  const what =
    linkTarget === null
      ? `a special file (${type})`
      : `a symbolic link to "${Buffer.from(linkTarget)}", which this client cannot follow to a readable file`;
  throw new RockpoolError(
    "FAILED_PRECONDITION",
    `Cannot read ${info.path}: it is ${what}`,
    "Name a regular file, or use a mount",
  );
}

async function fileBehind({ view, load, infoOf }: FollowingParts, call: Call, link: FileInfo) {
  const steps = resolution(view, call.principal, link.path);
  for (;;) {
    const { done, value } = steps.next();
    if (done) return value && infoOf(value.inode, value.path);
    await load(value);
  }
}
