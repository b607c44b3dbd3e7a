/**
 * Collects the fingerprints that files get when a bucket moves their directory by copying it, so
 * that the namespace knows their exact versions afterwards.
 * @module
 */
import type { InodeId } from "../../../base/common/ids.ts";
import type { UfsCopy } from "../../../ufs/under_file_system.ts";
import { permitsSurely } from "../../../ufs/version.ts";
import type { CommandOf } from "../../model/command.ts";
import type { NamespaceView } from "../../model/inode_tree.ts";
import { FACTS_MAX, LINE_MAX } from "../sync/ufs_facts.ts";

type FilesCopied = CommandOf<"filesCopied">;

export class CopiedFiles {
  readonly #view: NamespaceView;
  readonly #directoryId: InodeId;
  readonly #files: FilesCopied["files"][number][] = [];

  constructor(view: NamespaceView, directoryId: InodeId) {
    this.#view = view;
    this.#directoryId = directoryId;
  }

  /** Ignores the copy of a version that the namespace does not know. */
  readonly note = (path: string, { original, fingerprint }: UfsCopy): void => {
    let file = this.#view.inode(this.#directoryId);
    for (const name of path.split("/")) file &&= this.#view.child(file.id, name);
    if (file?.kind !== "file" || !permitsSurely([file], original)) return;
    if (file.persistence === "PERSISTED" && file.ufsFingerprint !== fingerprint)
      this.#files.push({ id: file.id, ufsFingerprint: fingerprint.slice(0, LINE_MAX) });
  };

  *commands(): Iterable<FilesCopied> {
    for (let at = 0; at < this.#files.length; at += FACTS_MAX)
      yield { kind: "filesCopied", files: this.#files.slice(at, at + FACTS_MAX) };
  }
}
