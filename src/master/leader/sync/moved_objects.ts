/**
 * Recognizes files in stores of objects whose fingerprint changed although their bytes did not.
 *
 * These stores copy the files of a renamed directory. A copy may get another etag, as in S3 for an
 * object of several parts, and always in Azure. The leader journals those (copied_files.ts), unless
 * the rename was interrupted or made below feature level 12. The copy also notes its former etags,
 * but a listing does not show them. So such a file is asked for once. Without that it would count
 * as replaced, and lose its extended attributes and its TTL. A rewrite may have kept that note, so
 * the file is renewed (commands/renewals.ts).
 * @module
 */

import { BoundedMap } from "../../../base/common/bounded_map.ts";
import type { InodeId } from "../../../base/common/ids.ts";
import type { FoundFile } from "../../../ufs/version.ts";
import { type Inode, versionsInStore } from "../../model/inode.ts";
import type { Finding } from "./difference.ts";
import type { StoreDirectory } from "./store_directory.ts";

/** Remembered files. A forgotten one costs another question. */
const KNOWN_MAX = 100_000;
const ASKED_AT_ONCE = 16;

export class MovedObjects {
  readonly #versions = new BoundedMap<InodeId, FoundFile | null>(KNOWN_MAX);

  /** Adds the former fingerprints to findings that would replace a file of equal length. */
  async recognize(
    directory: StoreDirectory,
    findings: readonly Finding[],
    replacedBy: (finding: Finding) => Inode | undefined,
  ): Promise<readonly Finding[]> {
    if (!directory.isOfObjects) return findings;
    const complete = async (finding: Finding): Promise<Finding> => {
      const { name, fact } = finding;
      const file = fact?.isDirectory === false ? replacedBy(finding) : undefined;
      if (file === undefined || fact === null || file.id === finding.replacedId) return finding;
      if (versionsInStore(file).every((one) => one.lengthBytes !== fact.lengthBytes))
        return finding;
      if (this.#versions.get(file.id)?.fingerprint !== fact.fingerprint)
        this.#versions.set(file.id, await directory.store.versionOf(directory.pathOf(name)));
      const version = this.#versions.get(file.id);
      if (version == null) return finding;
      const { fingerprint: servedFingerprint, formerFingerprints = [] } = version;
      return { name, fact, servedFingerprint, formerFingerprints };
    };
    const completed: Finding[] = [];
    for (let at = 0; at < findings.length; at += ASKED_AT_ONCE)
      completed.push(...(await Promise.all(findings.slice(at, at + ASKED_AT_ONCE).map(complete))));
    return completed;
  }
}
