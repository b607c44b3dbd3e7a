/**
 * Recognizes the files that stand for symbolic links (model/posix/link_file.ts) before they are
 * loaded.
 * @module
 */

import { isRockpoolError } from "../../../base/common/errors.ts";
import { childOf, type Path } from "../../../base/common/path.ts";
import { Semaphore } from "../../../base/world/concurrency.ts";
import { isFinal } from "../../../ufs/store_error.ts";
import { decodeLinkFile, LINK_FILE_BYTES } from "../../model/posix/link_file.ts";
import type { Finding } from "./difference.ts";
import type { StoreDirectory } from "./store_directory.ts";

/** So many links with the longest target fit into one entry. */
export const LINKS_MAX = 128;
const READS_MAX = 16;

/** @param isNew whether the namespace lacks this version; only such files are read */
export async function withLinkTargets(
  { store, within }: StoreDirectory,
  findings: readonly Finding[],
  isNew: (finding: Finding) => boolean,
): Promise<readonly Finding[]> {
  if (!findings.some(mayBeLink)) return findings;
  const reads = new Semaphore(READS_MAX);
  const targetOf = (name: string) =>
    store.read(childOf(within as Path, name), LINK_FILE_BYTES).then(decodeLinkFile, (error) => {
      // An unreadable file must not fail its directory's listing. Its own reads fail, too.
      if (isRockpoolError(error) && isFinal(error)) return null;
      throw error;
    });
  const examine = async (finding: Finding): Promise<Finding> => {
    const { name, fact } = finding;
    if (fact === null || !mayBeLink(finding) || !isNew(finding)) return finding;
    const linkTarget = await reads.run(() => targetOf(name));
    return { ...finding, fact: { ...fact, linkTarget } };
  };
  return Promise.all(findings.map(examine));
}

function mayBeLink({ fact }: Finding): boolean {
  return fact?.lengthBytes === LINK_FILE_BYTES;
}

/** Whether a file must be read before it is loaded. */
export function isUnexamined(finding: Finding): boolean {
  return mayBeLink(finding) && finding.fact?.linkTarget === undefined;
}
