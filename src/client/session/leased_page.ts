/**
 * A page of a leased directory. Its rows stay encoded, outside the heap, and a status is built when
 * it is needed. So a file of a dataset takes about 150 bytes.
 * @module
 */
import { blockIdOf, containerIdOf, type InodeId } from "../../base/common/ids.ts";
import { invariant } from "../../base/common/invariant.ts";
import { instantOf, plainFacts } from "../../base/common/posix.ts";
import { FileInfo } from "../../network/proto/gen/file_system_master.ts";
import {
  ChildRow,
  type LeaseDirectoryResponse,
  type SimilarFile,
} from "../../network/proto/gen/sessions.ts";
import { fileStatusOf } from "../decode.ts";
import type { FileStatus } from "../file_status.ts";
import { PrefetchPlan } from "../read/read_patterns.ts";
import { USED_SHARE, type Watch } from "./session.ts";

/** Estimates of the memory beside the rows. */
const PAGE_BYTES = 4096;
const NAME_BYTES = 56;

/** The masters sort by UTF-8 bytes, which is the order of code points. */
export function isBefore(one: string, other: string): boolean {
  let at = 0;
  while (one.charCodeAt(at) === other.charCodeAt(at)) at++;
  return (one.codePointAt(at) ?? -1) < (other.codePointAt(at) ?? -1);
}

/** The number of items for which `holds` is true; they must precede all others. */
export function partitionPoint<T>(items: readonly T[], holds: (item: T) => boolean): number {
  let low = 0;
  for (let high = items.length; low < high;) {
    const middle = (low + high) >>> 1;
    if (holds(items[middle] as T)) low = middle + 1;
    else high = middle;
  }
  return low;
}

function statusLike(template: FileStatus, name: string, file: SimilarFile): FileStatus {
  const { id, lengthBytes, createdMs, modifiedMs, accessedMs, ufsFingerprint } = file;
  const { atime, mtime } = plainFacts(false, modifiedMs, accessedMs);
  const ctime = instantOf(Math.max(file.changedMs ?? 0, modifiedMs));
  const beside = (path: string) => path.slice(0, -template.name.length) + name;
  const blockId = blockIdOf(containerIdOf(id as InodeId), 0);
  const locations = template.blocks[0]?.locations ?? [];
  return {
    ...template,
    id,
    nodeId: id,
    name,
    path: beside(template.path),
    ufsPath: beside(template.ufsPath),
    ufsFingerprint,
    lengthBytes,
    createdMs,
    modifiedMs,
    accessedMs,
    atime,
    mtime,
    ctime,
    blocks: [{ id: blockId, offsetBytes: 0, lengthBytes, locations }],
  };
}

export class LeasedPage {
  /** The directory's identity. */
  readonly nodeId: bigint;
  readonly mountId: number;
  /** See `LeaseDirectoryResponse` for these three. */
  readonly rights: string;
  readonly isListed: boolean;
  readonly childCount: number;
  readonly startAfter: string;
  /** Null on the last page. */
  nextAfter: string | null;
  names: readonly string[];
  readonly sentMs: number;
  /** Ends with the lease. */
  readonly watch: Watch;
  /** The leader watches the directory for longer, and the lease can be extended meanwhile. */
  readonly watchedUntilMs: number;
  /** Whether all names are missing, unless they are recalled. */
  readonly provesAbsence: boolean;
  readonly absentUntilMs: number;
  /** Until then, a walk may list it although it is not `isListed`. */
  readonly aheadUntilMs: number;
  readonly plan: PrefetchPlan;
  #footerPlan: PrefetchPlan | null = null;
  #rows: Buffer;
  readonly #offsets: Uint32Array;
  readonly #templates = new Map<number, FileStatus>();

  constructor(
    { startAfter, watch }: { readonly startAfter: string; readonly watch: Watch },
    answer: LeaseDirectoryResponse,
    sentMs: number,
  ) {
    const { names, rows, durationMs, absenceMs = 0, aheadMs = 0 } = answer;
    invariant(names.length === rows.length, "each leased child has a row");
    this.nodeId = answer.nodeId ?? -1n;
    this.mountId = answer.mountId ?? -1;
    this.rights = answer.rights ?? "";
    this.isListed = answer.isListed ?? false;
    this.childCount = answer.childCount ?? 0;
    this.startAfter = startAfter;
    this.nextAfter = answer.nextAfter ?? null;
    this.names = names;
    this.sentMs = sentMs;
    this.watch = { ...watch, endMs: Math.min(watch.endMs, sentMs + durationMs * USED_SHARE) };
    this.watchedUntilMs = watch.endMs;
    this.provesAbsence = absenceMs > 0 && answer.childCount === 0;
    this.absentUntilMs = sentMs + absenceMs * USED_SHARE;
    this.aheadUntilMs = sentMs + aheadMs * USED_SHARE;
    this.#rows = Buffer.concat(rows);
    this.#offsets = new Uint32Array(rows.length + 1);
    for (const [at, { length }] of rows.entries())
      this.#offsets[at + 1] = (this.#offsets[at] ?? 0) + length;
    this.plan = new PrefetchPlan(this);
  }

  /** Leaves the names after this one to the next page. */
  endAt(last: string): void {
    if (this.nextAfter !== null && !isBefore(last, this.nextAfter)) return;
    this.nextAfter = last;
    this.names = this.names.filter((name) => !isBefore(last, name));
    this.#rows = Buffer.from(this.#rows.subarray(0, this.#offsets[this.length]));
  }

  get length(): number {
    return this.names.length;
  }

  get footerPlan(): PrefetchPlan {
    this.#footerPlan ??= new PrefetchPlan(this, "footers");
    return this.#footerPlan;
  }

  get memoryBytes(): number {
    return PAGE_BYTES + this.#rows.length + this.length * NAME_BYTES;
  }

  /** The children that the lease covers. */
  get children(): FileStatus[] {
    return this.all().filter(({ isLeased }) => isLeased);
  }

  all(): FileStatus[] {
    return this.names.map((_, position) => this.at(position));
  }

  /** -1 for a missing name. */
  positionOf(name: string): number {
    const position = partitionPoint(this.names, (other) => isBefore(other, name));
    return this.names[position] === name ? position : -1;
  }

  /** Without `isLeased`, the status is only as recent as the page, and may be unreadable. */
  at(position: number): FileStatus {
    const row = this.#rows.subarray(this.#offsets[position], this.#offsets[position + 1]);
    const { info, isCovered = false, similar, grant } = ChildRow.decode(row);
    if (info !== undefined)
      return Object.assign(
        fileStatusOf(FileInfo.decode(info)),
        { isLeased: isCovered },
        grant && { grant },
      );
    invariant(similar !== undefined && similar.template < position, "a template comes first");
    const template = this.#templates.get(similar.template) ?? this.at(similar.template);
    this.#templates.set(similar.template, template);
    return Object.assign(
      statusLike(template, this.names[position] as string, similar),
      grant && { grant },
    );
  }
}
