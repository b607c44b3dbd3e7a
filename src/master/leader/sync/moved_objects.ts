/**
 * Recognizes files in stores of objects whose fingerprint changed although their bytes did not.
 *
 * These stores copy the files of a renamed directory. A copy may get another etag, as in S3 for an
 * object of several parts, and always in Azure. It notes the former ones, but a listing does not
 * show them. So such a file is asked for once. Without that it would count as replaced, and lose
 * its extended attributes, its time to live and its cached blocks.
 * @module
 */
import { BoundedMap } from "../../../common/bounded_map.ts";
import type { InodeId } from "../../../common/ids.ts";
import { childOf, type Path } from "../../../common/path.ts";
import type { UfsStatus } from "../../../ufs/under_file_system.ts";
import type { Inode } from "../../model/inode.ts";
import { isVersionOf } from "../store_ops/known_version.ts";
import type { AskedStore } from "./store_patience.ts";
import { LINE_MAX, OF_OBJECTS } from "./ufs_facts.ts";

/** Remembered files. A forgotten one costs another question. */
const KNOWN_MAX = 100_000;
const ASKED_AT_ONCE = 16;

type Found = { readonly inode: Inode | null; readonly status: UfsStatus; readonly path: string };

export class MovedObjects {
  /** The fingerprint that the store shows for a file whose known one is another. */
  readonly #shown = new BoundedMap<InodeId, string>(KNOWN_MAX);

  /** @returns the status, with the known fingerprint if the file is only a moved one */
  async recognize(store: AskedStore, { inode, status, path }: Found): Promise<UfsStatus> {
    if (inode?.kind !== "file" || status.isDirectory || !OF_OBJECTS.test(store.type)) return status;
    const { id, ufsFingerprint, lengthBytes } = inode;
    const shown = status.fingerprint.slice(0, LINE_MAX);
    const mayBeMoved = ufsFingerprint !== shown && ufsFingerprint !== "";
    if (!mayBeMoved || lengthBytes !== status.lengthBytes) return status;
    if (this.#shown.get(id) !== shown) {
      const version = await store.versionOf(path);
      if (version === null || !isVersionOf(inode, version)) return status;
      this.#shown.set(id, shown);
    }
    return { ...status, fingerprint: ufsFingerprint };
  }

  /** As `recognize`, for the children of a directory. @param known finds a child's inode */
  async recognizeAll(
    store: AskedStore,
    directory: string,
    children: readonly UfsStatus[],
    known: (name: string) => Inode | null,
  ): Promise<readonly UfsStatus[]> {
    if (!OF_OBJECTS.test(store.type)) return children;
    const recognized: UfsStatus[] = [];
    for (let at = 0; at < children.length; at += ASKED_AT_ONCE) {
      const some = children.slice(at, at + ASKED_AT_ONCE).map((status) => {
        const path = childOf(directory as Path, status.name); // a store's paths have that form
        return this.recognize(store, { inode: known(status.name), status, path });
      });
      recognized.push(...(await Promise.all(some)));
    }
    return recognized;
  }
}
