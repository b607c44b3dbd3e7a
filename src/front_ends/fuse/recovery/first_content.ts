/**
 * The first content of an open file, and what becomes of the file if a crash loses some of it.
 *
 * A flush does not tell the last `close` from that of a copied descriptor. So the content is in the
 * making from the creation until it is synced, or until others write.
 * @module
 */

import { isRockpoolError } from "../../../base/common/errors.ts";
import { mark } from "../../../base/common/marks.ts";
import type { FileStatus } from "../../../client/file_status.ts";
import { NO_BYTES } from "../files/extents.ts";
import { publicationOf } from "../files/publication.ts";
import { isMarkedUnfinished, UNFINISHED_XATTR, unfinishedPath } from "../files/unfinished.ts";
import { Versions } from "../files/versions.ts";
import type { Identity } from "../host/identities.ts";
import { FuseError } from "../kernel/errno.ts";
import { isSameVersion, type Node, type OpenVersion } from "../names/nodes.ts";
import type { View } from "../names/view.ts";
import type { Recorder } from "./rows.ts";

type OpenFile = OpenVersion & {
  readonly node: Node;
  adopt(status: FileStatus, askedAt: number): void;
};

type Parts<File> = {
  readonly view: View;
  readonly recorder: Recorder;
  readonly onLost: (file: File, error: FuseError, wasWhole: boolean) => void;
};

/** Its methods that call the cluster need the file's lock. */
export class FirstContent<File extends OpenFile> {
  /** `isLost`: in a crash, and the file is not marked yet. */
  #state: { readonly creator: Identity; readonly isLost: boolean } | null = null;
  readonly #view: View;
  readonly #file: File;
  readonly #onChange: () => void;
  readonly #onRefused: (error: unknown) => void;

  constructor({ view, recorder, onLost }: Parts<File>, file: File) {
    this.#view = view;
    this.#file = file;
    this.#onChange = () => recorder.touch("files", file.node.id);
    this.#onRefused = (error) => onLost(file, new FuseError("EIO", error), true);
  }

  get creator(): Identity | null {
    return this.#state?.creator ?? null;
  }

  get isLost(): boolean {
    return this.#state?.isLost === true;
  }

  begin(creator: Identity, isLost = this.isLost): void {
    this.#state = { creator, isLost };
    this.#onChange();
  }

  /** From now on the file counts as finished, whatever becomes of later writes. */
  confirm(): void {
    if (this.#state !== null) this.#onChange();
    this.#state = null;
  }

  /** Replaces an incomplete file, whose upload has ended with its process, by an empty one. */
  async completeCreation(): Promise<void> {
    const [view, file, { creator }] = [this.#view, this.#file, this];
    if (creator === null || file.isRemoved) return;
    const now = (await view.refresh(creator, file.node))?.status;
    // The previous process may have ended between that replacement and its row.
    const isReplaced = !file.status.isCompleted && now?.isCompleted && now.lengthBytes === 0;
    if (now === undefined || (now.id !== file.status.id && !isReplaced)) return;
    const versions = new Versions(view, file.node, creator);
    const status = now.isCompleted
      ? now
      : (await versions.write(NO_BYTES, {}, { replaced: now })).status;
    view.changed(file.node);
    file.adopt(status, view.nodes.tick());
  }

  /** Marks the file, since its program may ignore the error of its close. */
  async markIfLost(): Promise<void> {
    if (this.#state?.isLost !== true) return;
    const [view, file, { creator }] = [this.#view, this.#file, this.#state];
    try {
      const now = (await view.refresh(creator, file.node))?.status;
      const isEmpty = now?.isCompleted === true && now.lengthBytes === 0;
      // Other bytes are those of a commit that has lost no write, or of another host.
      if (now !== undefined && (isEmpty || isSameVersion(now, file.status)))
        await this.#mark(creator, now);
      view.changed(file.node);
      const marked = await view.refresh(creator, file.node);
      if (marked !== null) file.observe(marked.status, marked.askedAt);
    } catch (error) {
      if (isRockpoolError(error, "UNAVAILABLE") || isRockpoolError(error, "DEADLINE_EXCEEDED"))
        throw error;
      this.#onRefused(error);
    }
    this.confirm();
  }

  #mark(creator: Identity, status: FileStatus): Promise<unknown> {
    const [view, { node }, { id, revision }] = [this.#view, this.#file, status];
    const xattr = UNFINISHED_XATTR;
    mark("recovery.fileMarked");
    // It was never closed, so the store does not get it.
    const unqueued = { xattr, writeType: "ASYNC_THROUGH", persistWaitMs: -1 } as const;
    if (!status.isCompleted)
      return new Versions(view, node, creator).write(NO_BYTES, unqueued, { replaced: status });
    return view.cluster.asOpener(creator, (identity) =>
      view.address.byIdentity(identity, node, (files, path) =>
        files.setAttribute(path, { xattr }, { ifUnchanged: { path, id, revision } }),
      ),
    );
  }

  /** Renames a marked file whose writer has closed it, or a rerun would take it for done. */
  async setAside(writer: Identity, isExclusive: boolean, hasWriter: () => boolean): Promise<void> {
    await this.markIfLost();
    const [view, { node, status, isRemoved, modified }] = [this.#view, this.#file];
    // It may have been opened again, to be continued or written anew.
    if (!isMarkedUnfinished(status) || isRemoved || modified !== null || hasWriter()) return;
    // The name may be a lock. An empty file cannot be opened for reading.
    const keepsName = isExclusive || status.lengthBytes === 0;
    if (publicationOf({ kind: "lost", keepsName }, "close") !== "aside") return;
    const { id, revision } = status;
    mark("recovery.fileSetAside");
    await view.address.byIdentity(writer, node, (files, path) =>
      files.rename(path, unfinishedPath(path, Date.now()), { ifUnchanged: { path, id, revision } }),
    );
    view.changed(node);
  }
}
