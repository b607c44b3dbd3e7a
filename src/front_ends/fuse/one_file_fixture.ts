/**
 * A cluster in memory that has one file, for the tests of `OpenFile` and its drafts.
 * @module
 */
import assert from "node:assert/strict";
import { Writable } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import { deserialize, serialize } from "node:v8";
import type { NewAttributes } from "../../base/common/posix.ts";
import type { FileStatus } from "../../client/file_status.ts";
import type { FileSystem } from "../../client/file_system.ts";
import { Payload } from "../../data_plane/payload.ts";
import { type Opener, OpenFile, type OpenFileParts } from "./files/open_file.ts";
import { ReadBudgets } from "./files/read_budget.ts";
import type { Spool } from "./files/scratch.ts";
import { Upload } from "./files/upload.ts";
import { KernelLength } from "./names/kernel_length.ts";
import type { Node } from "./names/nodes.ts";
import { NO_RECORDER } from "./recovery/rows.ts";

type Content = { lengthBytes: number; read(at: number, lengthBytes: number): Promise<Uint8Array> };
type Patch = { writes: { offsetBytes: number; content: Content }[]; lengthMinBytes?: number };

const IDENTITY = { uid: 0, user: "ann", groups: [], key: "ann" };

export class OneFileCluster {
  status = {
    ...{ id: 0n, path: "/file", revision: 0, lengthBytes: 0, isCompleted: false },
    ...{ mode: 0o600, xattr: new Map(), ctime: { seconds: 1, nanoseconds: 0 } },
  } as unknown as FileStatus;
  /** The bytes that uploads have received. */
  sentBytes = 0;
  readonly writer: Opener;
  /** Each version and each lease, by its id. */
  readonly #contents = new Map([[0n, Buffer.alloc(0)]]);
  readonly #opened: OpenFile[] = [];
  readonly #parts: OpenFileParts;
  #commitIntervalMs = 2 ** 30;

  constructor(spool: Spool) {
    const files = this.#fileSystem();
    const client = { files, release() {} };
    this.writer = { identity: IDENTITY, client, reads: false, writes: true } as Opener;
    let tick = 0;
    const view = {
      nodes: { tick: () => ++tick },
      cluster: {
        hold: async () => client,
        fenceOf() {},
        asOpener: (identity: unknown, work: (holder: unknown) => unknown) => work(identity),
        as: (_: unknown, work: (files: FileSystem) => unknown) => work(files),
      },
      address: {
        byIdentity: (_: unknown, __: Node, work: (files: FileSystem, path: string) => unknown) =>
          work(files, "/file"),
      },
      refresh: async () => ({ status: this.status, askedAt: ++tick }),
      asking: () => ({ askedAt: ++tick }),
      learn: (_: Node, known: unknown) => known,
      changed() {},
    };
    this.#parts = {
      ...{ view, spool, readBudgets: new ReadBudgets(), recorder: NO_RECORDER },
      kernel: { dropAttributes() {}, async dropPages() {}, async extend() {} },
      onLost: (_: OpenFile, error: Error) => assert.fail(error),
    } as unknown as OpenFileParts;
  }

  /** The committed bytes. */
  get bytes(): Buffer {
    return this.#contents.get(this.status.id) ?? assert.fail();
  }

  /** Patches the file, as another host can. */
  put(offsetBytes: number, piece: Uint8Array): void {
    const { id, revision } = this.status;
    const lengthBytes = Math.max(this.bytes.length, offsetBytes + piece.length);
    this.#contents.set(id, Buffer.concat([this.bytes], lengthBytes));
    this.bytes.set(piece, offsetBytes);
    this.status = { ...this.status, lengthBytes, revision: revision + 1 };
  }

  #upload() {
    const [id, pieces] = [BigInt(this.#contents.size), [] as Buffer[]];
    const end = (isCompleted: boolean) => {
      const bytes = Buffer.concat(pieces);
      this.#contents.set(id, bytes);
      return { ...this.status, id, lengthBytes: bytes.length, isCompleted };
    };
    const write = (piece: Buffer, _: unknown, done: () => void) => {
      this.sentBytes += piece.length;
      pieces.push(Buffer.from(piece));
      done();
    };
    return Object.assign(new Writable({ write }), {
      status: end(false),
      writeType: "MUST_CACHE",
      retainBlocks() {},
      detach: async () => ({ status: end(false) }),
      publish: async ({ attributes }: { attributes?: NewAttributes }) => {
        this.status = { ...end(true), mode: attributes?.mode ?? this.status.mode };
        return this.status;
      },
    });
  }

  #fileSystem(): FileSystem {
    const openKnown = ({ id }: FileStatus) => {
      const bytes = this.#contents.get(id) ?? assert.fail();
      const payloadsAt = async (at: number, lengthBytes: number) => [
        Payload.of(bytes.subarray(at, at + lengthBytes)),
      ];
      async function* payloads({ startBytes }: { startBytes: number }) {
        yield Payload.of(bytes.subarray(startBytes));
      }
      return { lengthBytes: bytes.length, payloadsAt, payloads };
    };
    const patchFile = async (_: unknown, { writes, lengthMinBytes = 0 }: Patch) => {
      const baseRevision = this.status.revision;
      for (const { offsetBytes, content } of writes)
        this.put(offsetBytes, await content.read(0, content.lengthBytes));
      this.put(lengthMinBytes, new Uint8Array());
      return { status: this.status, baseRevision, revision: this.status.revision };
    };
    const files = {
      openKnown,
      patchFile,
      appendFile: (_: unknown, content: Content) =>
        patchFile(_, { writes: [{ offsetBytes: this.bytes.length, content }] }),
      guarded: () => files,
      createFile: async () => this.#upload(),
      writeTypeAt: async () => "MUST_CACHE",
      holdLease: ({ status }: { status: FileStatus }) => ({
        file: openKnown(status),
        async release() {},
      }),
      posix: {
        setAttributes: async (_: string, { mode = this.status.mode }: NewAttributes) => {
          this.status = { ...this.status, mode };
          return this.status;
        },
      },
    };
    return files as unknown as FileSystem;
  }

  #open(status: FileStatus): OpenFile {
    const get = () => this.#commitIntervalMs;
    const parts = Object.defineProperty({ ...this.#parts }, "commitIntervalMs", { get });
    const node = { id: 2, openCount: 1, kernelLength: new KernelLength() } as Node;
    const file = new OpenFile(parts, node, status);
    this.#opened.push(file);
    return file;
  }

  /** @param options `isTimed`: the timer makes the first commit, for which `committed` waits */
  async create({ isLog = false, isTimed = false } = {}): Promise<OpenFile> {
    const upload = await Upload.begin(this.writer.client.files, "/file", {}, IDENTITY);
    this.status = upload.status;
    const file = this.#open(this.status);
    if (isTimed) this.#commitIntervalMs = 0;
    file.created(this.writer, upload, isLog);
    this.#commitIntervalMs = 2 ** 30;
    return file;
  }

  async committed(file: OpenFile): Promise<void> {
    while (!file.status.isCompleted) await sleep(1);
  }

  /** The file in the mount's next process. */
  async takeOver(previous: OpenFile): Promise<OpenFile> {
    const row = deserialize(serialize(previous.save()));
    const file = this.#open(row.status);
    await file.restore(row);
    await file.resume();
    return file;
  }

  async close(): Promise<void> {
    for (const file of this.#opened) await file.close();
  }
}
