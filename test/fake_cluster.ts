/**
 * A cluster in memory behind real sockets, for tests of the client: masters that share one
 * namespace and workers that share one under store, with faults that a test switches on.
 * @module
 */

import { posix } from "node:path";
import { RockpoolError } from "../src/base/common/errors.ts";
import { BlockMasterClientService } from "../src/network/proto/gen/block_master.ts";
import {
  BlockWorker,
  type ReadRequest,
  RequestType,
} from "../src/network/proto/gen/block_worker.ts";
import {
  type FileInfoInit,
  FileSystemMasterClientService,
} from "../src/network/proto/gen/file_system_master.ts";
import { MasterRole } from "../src/network/proto/gen/master_role.ts";
import { MetaMasterConfigurationService } from "../src/network/proto/gen/meta_master.ts";
import { admitAs } from "../src/network/rpc/admission_fixture.ts";
import { SaslAuthentication } from "../src/network/rpc/sasl.ts";
import { bidi, type ServiceTable, serverStream, unary } from "../src/network/rpc/service.ts";
import { type WriteMessage, writeBlockShape } from "../src/network/rpc/write_messages.ts";
import { heldBlocksTable } from "../src/worker/streams/data_service.ts";
import { GrpcServer } from "./rpc/grpc_server.ts";

type FakeFile = {
  readonly id: bigint;
  readonly isDirectory: boolean;
  readonly blockSizeBytes: number;
  blocks: bigint[];
  lengthBytes: number;
  isCompleted: boolean;
  isPersisted: boolean;
  wantsPersist: boolean;
};

const CHUNK_BYTES = 64 * 1024;

export class FakeWorker {
  readonly name: string;
  readonly cluster: FakeCluster;
  readonly blocks = new Map<bigint, Buffer>();
  /** Blocks that were written with pin-on-create. */
  readonly pinned = new Set<bigint>();
  /** The error for requests to cache a block. */
  cacheFailure: RockpoolError | null = null;
  readonly reads: ReadRequest[] = [];
  readonly cached: bigint[] = [];
  port = 0;
  /** Number of writes of which bytes have come. */
  begunWrites = 0;
  /** Number of writes that ended without a commit. */
  droppedWrites = 0;
  capacityBytes = 1024 * 1024 * 1024;
  /** Reads fail after this many bytes; null: never. */
  failReadAfterBytes: number | null = null;
  /** The error for all reads. */
  readFailure: RockpoolError | null = null;
  /** Called at the begin of each read. */
  onRead: (() => void) | null = null;
  /** Reads are answered only after this promise. */
  readsAfter: Promise<void> | null = null;
  failWriteAfterBytes: number | null = null;
  /** Blocks are refused, since there is no room. */
  isFull = false;
  failCommit = false;
  /** Commits fail with this error. */
  writeFailure: RockpoolError | null = null;
  /** Once: the file is there, and nobody hears of it. */
  losesCommit = false;
  /** Reads end with OK after this many bytes. */
  endReadAfterBytes: number | null = null;
  /** Number of bytes sent in the last read. */
  sentBytes = 0;
  /** True while a read waits for its client. */
  isHeld = false;
  #server: GrpcServer | null = null;

  constructor(cluster: FakeCluster, name: string) {
    this.cluster = cluster;
    this.name = name;
  }

  get address() {
    return {
      host: this.name,
      containerHost: "127.0.0.1",
      rpcPort: this.port,
      dataPort: this.port,
      webPort: 0,
      domainSocketPath: "",
      tieredIdentity: { tiers: [{ tierName: "node", value: this.name }] },
    };
  }

  async start(): Promise<void> {
    const held = heldBlocksTable(async (id) => this.blocks.has(id));
    const tables = [this.#table(), held];
    this.#server = await serve(tables, (port) => {
      this.port = port;
    });
  }

  async stop(): Promise<void> {
    await this.#server?.close(0);
    this.#server = null;
  }

  #table(): ServiceTable {
    const shapes = BlockWorker.methods;
    return {
      name: BlockWorker.name,
      isAuthenticated: true,
      methods: [
        bidi(shapes.ReadBlock, (requests, out, context) =>
          this.#read(requests, out, context.signal),
        ),
        bidi(writeBlockShape, (requests) => this.#write(requests)),
        unary(shapes.Cache, (request) => {
          if (this.cacheFailure !== null) throw this.cacheFailure;
          this.cached.push(request.blockId ?? -1n);
          return {};
        }),
      ],
    };
  }

  #bytesOf(request: ReadRequest): Buffer {
    const held = this.blocks.get(request.blockId ?? -1n);
    if (held !== undefined) return held;
    const ufs = request.openUfsBlockOptions;
    const whole = ufs?.ufsPath === undefined ? undefined : this.cluster.ufs.get(ufs.ufsPath);
    if (whole === undefined) throw new RockpoolError("NOT_FOUND", `No block ${request.blockId}`);
    const start = ufs?.offsetInFile ?? 0;
    return whole.subarray(start, start + (ufs?.blockSize ?? 0));
  }

  async #read(
    requests: AsyncIterable<ReadRequest>,
    out: { send(message: { chunk: { data: Uint8Array } }): boolean; drained(): Promise<void> },
    signal: AbortSignal,
  ): Promise<void> {
    const iterator = requests[Symbol.asyncIterator]();
    const first = (await iterator.next()).value as ReadRequest; // a stream begins with a request
    this.reads.push(first);
    this.onRead?.();
    await this.readsAfter;
    if (this.readFailure !== null) throw this.readFailure;
    const { offset = 0, length = 0 } = first;
    const bytes = this.#bytesOf(first).subarray(offset, offset + length);
    for (let at = 0; at < bytes.length && !signal.aborted; at += CHUNK_BYTES) {
      if (this.failReadAfterBytes !== null && at >= this.failReadAfterBytes)
        throw new RockpoolError("UNAVAILABLE", `${this.name} is going down`);
      if (this.endReadAfterBytes !== null && at >= this.endReadAfterBytes) return;
      const chunk = { data: bytes.subarray(at, at + CHUNK_BYTES) };
      this.sentBytes = at + chunk.data.length;
      if (out.send({ chunk })) continue;
      this.isHeld = true;
      await out.drained();
      this.isHeld = false;
    }
  }

  async #write(requests: AsyncIterable<WriteMessage>): Promise<void> {
    let id = -1n;
    let ufsPath: string | null = null;
    const pieces: Buffer[] = [];
    let length = 0;
    let mayCommit = true;
    let isRepeat = false;
    try {
      for await (const message of requests) {
        using payload = message.payload;
        const { command, isCommitExplicit, commitLength } = message;
        if (message.isRepeat === true) isRepeat = true;
        if (isCommitExplicit === true) mayCommit = false;
        if (commitLength === length) mayCommit = true;
        if (command !== undefined) {
          id = command.id ?? -1n;
          if (command.pinOnCreate === true) this.pinned.add(id);
          if (command.type === RequestType.UFS_FILE)
            ufsPath = command.createUfsFileOptions?.ufsPath ?? null;
          if (ufsPath !== null && this.cluster.ufs.has(ufsPath) && !isRepeat)
            throw new RockpoolError("ALREADY_EXISTS", `${ufsPath} exists in the under store`, "");
        }
        if (this.isFull && ufsPath === null)
          throw new RockpoolError("RESOURCE_EXHAUSTED", `${this.name} is full`);
        if (payload === undefined) continue;
        if (pieces.length === 0) this.begunWrites += 1;
        pieces.push(Buffer.from(payload.bytes));
        length += payload.length;
        if (this.failWriteAfterBytes !== null && length > this.failWriteAfterBytes)
          throw new RockpoolError("UNAVAILABLE", `${this.name} is going down`);
      }
      if (!mayCommit) throw new RockpoolError("CANCELLED", "Nothing was committed");
      await this.cluster.atPoint?.("WriteBlock", "came");
      if (this.writeFailure !== null) throw this.writeFailure;
      if (this.failCommit) throw new RockpoolError("UNAVAILABLE", `${this.name} cannot commit`);
    } catch (error) {
      this.droppedWrites += 1;
      throw error;
    }
    const bytes = Buffer.concat(pieces);
    if (ufsPath !== null) this.cluster.ufs.set(ufsPath, bytes);
    else this.blocks.set(id, bytes);
    if (ufsPath !== null && this.losesCommit) {
      this.losesCommit = false;
      throw new RockpoolError("UNAVAILABLE", `${this.name} went down`);
    }
    await this.cluster.atPoint?.("WriteBlock", "done");
  }
}

/** Starts a server on a free port of the loopback interface. */
async function serve(
  tables: readonly ServiceTable[],
  onPort: (port: number) => void,
): Promise<GrpcServer> {
  const sasl = new SaslAuthentication({
    admission: admitAs("owner"),
    impersonation: new Map(),
    groupsOf: async () => [],
    staleMs: 3_600_000,
    nowMs: () => performance.now(),
  });
  const server = new GrpcServer({ authenticator: sasl, messageBytesMax: 8 * 1024 * 1024 });
  for (const table of [sasl.table(), ...tables]) server.addService(table);
  onPort(await server.listen("127.0.0.1", 0));
  return server;
}

export class FakeCluster {
  readonly ufs = new Map<string, Buffer>();
  ufsRoot = "/ufs";
  readonly files = new Map<string, FakeFile>();
  readonly workers: FakeWorker[] = [];
  readonly masterPorts: number[] = [];
  /** Operation ids in the order of the calls. */
  readonly operations: { readonly method: string; readonly id: string }[] = [];
  /** Index of the leader; -1: none. */
  leader = 0;
  /** The next call of this method is carried out, but its answer is lost. */
  loseAnswerOf: string | null = null;
  /**
   * Awaited at two points of each call: "came" (before it is carried out), and "done" (before the
   * answer).
   */
  atPoint: ((method: string, point: "came" | "done") => Promise<void> | undefined) | null = null;
  mountIdOf: (path: string) => bigint = () => 1n;
  /** The error for all listings. */
  listFailure: RockpoolError | null = null;
  /** Paths of incomplete files whose writers have ended, so that others may create them. */
  readonly abandoned = new Set<string>();
  readonly #results = new Map<string, unknown>();
  readonly #servers: GrpcServer[] = [];
  #nextContainer = 1n;

  static async start(shape: { masters: number; workers: readonly string[] }): Promise<FakeCluster> {
    const cluster = new FakeCluster();
    cluster.files.set("/", cluster.#newFile(true, 0));
    for (let index = 0; index < shape.masters; index++)
      cluster.#servers.push(
        await serve(cluster.#masterTables(index), (port) => cluster.masterPorts.push(port)),
      );
    for (const name of shape.workers) {
      const worker = new FakeWorker(cluster, name);
      await worker.start();
      cluster.workers.push(worker);
    }
    return cluster;
  }

  get masters(): string[] {
    return this.masterPorts.map((port) => `127.0.0.1:${port}`);
  }

  worker(name: string): FakeWorker {
    const found = this.workers.find((one) => one.name === name);
    if (found === undefined) throw new Error(`No worker ${name}`);
    return found;
  }

  async stop(): Promise<void> {
    await Promise.all([
      ...this.#servers.map((server) => server.close(0)),
      ...this.workers.map((worker) => worker.stop()),
    ]);
  }

  /** Replaces a file like another client that overwrites it. */
  replace(path: string, blockSizeBytes: number): FakeFile {
    const file = this.#newFile(false, blockSizeBytes);
    this.files.set(path, file);
    return file;
  }

  /** Adds a persisted file without cached blocks. */
  addUfsFile(path: string, bytes: Buffer, blockSizeBytes: number): void {
    const file = this.#newFile(false, blockSizeBytes);
    this.ufs.set(`/ufs${path}`, bytes);
    this.#finish(file, bytes.length);
    file.isPersisted = true;
    this.files.set(path, file);
  }

  #newFile(isDirectory: boolean, blockSizeBytes: number): FakeFile {
    const container = this.#nextContainer++;
    return {
      id: (container << 24n) | 0xff_ffffn,
      isDirectory,
      blockSizeBytes,
      blocks: [],
      lengthBytes: 0,
      isCompleted: isDirectory,
      isPersisted: false,
      wantsPersist: false,
    };
  }

  #finish(file: FakeFile, lengthBytes: number): void {
    const count = Math.ceil(lengthBytes / file.blockSizeBytes);
    const container = file.id >> 24n;
    file.blocks = Array.from({ length: count }, (_, at) => (container << 24n) | BigInt(at));
    file.lengthBytes = lengthBytes;
    file.isCompleted = true;
  }

  /** For a file it returns the file itself, like real masters. */
  #listed(path: string): readonly string[] {
    const prefix = path === "/" ? "/" : `${path}/`;
    const isChild = (name: string) =>
      name !== "/" && name.startsWith(prefix) && !name.slice(prefix.length).includes("/");
    const isFile = this.files.get(path)?.isDirectory === false;
    return isFile ? [path] : [...this.files.keys()].sort().filter(isChild);
  }

  /** @param id the only file that the path may name; undefined: any */
  #written(path: string, id: bigint | undefined): FakeFile {
    const file = this.files.get(path);
    if (file !== undefined && (id === undefined || id === file.id)) return file;
    throw new RockpoolError("NOT_FOUND", `Path "${path}" does not exist.`);
  }

  #info(path: string): FileInfoInit {
    const file = this.files.get(path);
    if (file === undefined) throw new RockpoolError("NOT_FOUND", `Path "${path}" does not exist.`);
    return {
      fileId: file.id,
      name: path.slice(path.lastIndexOf("/") + 1),
      path,
      ufsPath: `${this.ufsRoot}${path}`,
      mountId: this.mountIdOf(path),
      length: file.lengthBytes,
      blockSizeBytes: file.blockSizeBytes,
      completed: file.isCompleted,
      folder: file.isDirectory,
      persisted: file.isPersisted,
      persistenceState: file.isPersisted ? "PERSISTED" : "NOT_PERSISTED",
      blockIds: file.blocks,
      owner: "me",
      group: "us",
      mode: 0o644,
      fileBlockInfos: file.blocks.map((blockId, at) => ({
        offset: at * file.blockSizeBytes,
        blockInfo: {
          blockId,
          length: Math.min(file.blockSizeBytes, file.lengthBytes - at * file.blockSizeBytes),
          locations: this.#locations(blockId),
        },
      })),
    };
  }

  #locations(blockId: bigint) {
    return this.workers
      .filter((worker) => worker.blocks.has(blockId))
      .map((worker) => ({ workerId: 1n, workerAddress: worker.address, tierAlias: "MEM" }));
  }

  /** Carries out a change once per operation id, and loses its answer if the test requests that. */
  #once<T>(
    method: string,
    operation:
      | {
          readonly mostSignificantBits?: bigint | undefined;
          readonly leastSignificantBits?: bigint | undefined;
        }
      | undefined,
    act: () => T,
  ): T {
    const id = `${operation?.mostSignificantBits}/${operation?.leastSignificantBits}`;
    this.operations.push({ method, id });
    const known = this.#results.get(id);
    const result = known === undefined ? act() : (known as T); // stored below under the same id
    this.#results.set(id, result);
    if (this.loseAnswerOf === method) {
      this.loseAnswerOf = null;
      throw new RockpoolError("UNAVAILABLE", "the answer was lost");
    }
    return result;
  }

  #masterTables(index: number): ServiceTable[] {
    const files = FileSystemMasterClientService.methods;
    const blocks = BlockMasterClientService.methods;
    const leading = () => {
      if (this.leader !== index)
        throw new RockpoolError("UNAVAILABLE", `Master ${index} does not lead`);
    };
    const workerInfos = () => {
      leading();
      return {
        workerInfos: this.workers.map((worker, at) => ({
          id: BigInt(at + 1),
          address: worker.address,
          state: "LIVE",
          capacityBytes: worker.capacityBytes,
          usedBytes: 0,
        })),
      };
    };
    return [
      {
        name: MasterRole.name,
        isAuthenticated: false,
        methods: [
          unary(MasterRole.methods.GetRole, () => {
            leading();
            return { isServing: true };
          }),
        ],
      },
      {
        name: MetaMasterConfigurationService.name,
        isAuthenticated: true,
        methods: [unary(MetaMasterConfigurationService.methods.GetConfiguration, () => ({}))],
      },
      {
        name: FileSystemMasterClientService.name,
        isAuthenticated: true,
        methods: [
          unary(files.GetStatus, ({ path = "" }) => {
            leading();
            return { fileInfo: this.#info(path) };
          }),
          unary(files.GetFilePath, ({ fileId }) => {
            leading();
            const [path] = [...this.files].find(([, { id }]) => id === fileId) ?? [];
            if (path === undefined) throw new RockpoolError("NOT_FOUND", `No file ${fileId}`);
            return { path };
          }),
          unary(files.Exists, ({ path = "" }) => {
            leading();
            return { exists: this.files.has(path) };
          }),
          serverStream(files.ListStatus, async ({ path = "" }, out) => {
            leading();
            if (this.listFailure !== null) throw this.listFailure;
            for (const name of this.#listed(path)) out.send({ fileInfos: [this.#info(name)] });
            if (this.loseAnswerOf !== "ListStatus") return;
            this.loseAnswerOf = null;
            throw new RockpoolError("UNAVAILABLE", "The end of the listing is lost");
          }),
          unary(files.ListStatusPartial, ({ path = "", options }) => {
            leading();
            const after = options?.startAfter ?? "";
            const names = this.#listed(path).filter(
              (name) => posix.basename(name) > after || name === path,
            );
            return { fileInfos: names.map((name) => this.#info(name)) };
          }),
          unary(files.CreateDirectory, ({ path = "", options }) => {
            leading();
            return this.#once("CreateDirectory", options?.commonOptions?.operationId, () => {
              if (this.files.has(path))
                throw new RockpoolError("ALREADY_EXISTS", `${path} already exists`);
              this.files.set(path, this.#newFile(true, 0));
              return {};
            });
          }),
          unary(files.CreateFile, async ({ path = "", options }) => {
            leading();
            await this.atPoint?.("CreateFile", "came");
            const answer = this.#once("CreateFile", options?.commonOptions?.operationId, () => {
              if (options?.isStaged === true) {
                const hidden = `${path}.staged`;
                this.files.set(hidden, this.#newFile(false, options.blockSizeBytes ?? 0));
                return { fileInfo: this.#info(hidden), isNamed: false };
              }
              if (this.files.has(path) && !this.abandoned.delete(path))
                throw new RockpoolError("ALREADY_EXISTS", `${path} already exists`);
              this.files.set(path, this.#newFile(false, options?.blockSizeBytes ?? 0));
              return { fileInfo: this.#info(path) };
            });
            await this.atPoint?.("CreateFile", "done");
            return answer;
          }),
          unary(files.GetNewBlockIdForFile, async ({ path = "", options }) => {
            leading();
            await this.atPoint?.("GetNewBlockIdForFile", "came");
            const file = this.#written(path, options?.commonOptions?.writtenFileId);
            const id = ((file.id >> 24n) << 24n) | BigInt(file.blocks.length);
            file.blocks.push(id);
            return { id };
          }),
          unary(files.CompleteFile, async ({ path = "", options }) => {
            leading();
            await this.atPoint?.("CompleteFile", "came");
            const answer = this.#once("CompleteFile", options?.commonOptions?.operationId, () => {
              const file = this.#written(path, options?.commonOptions?.writtenFileId);
              const sizes = file.blocks.map(
                (id) => this.workers.map((one) => one.blocks.get(id)?.length).find(Boolean) ?? 0,
              );
              const { ufsLength } = options ?? {};
              this.#finish(file, ufsLength ?? sizes.reduce((sum, size) => sum + size, 0));
              file.isPersisted = ufsLength !== undefined;
              file.wantsPersist = options?.asyncPersistOptions !== undefined;
              this.files.delete(path);
              this.files.set(options?.newPath ?? path, file);
              return {};
            });
            await this.atPoint?.("CompleteFile", "done");
            return answer;
          }),
          unary(files.Rename, async ({ path = "", dstPath = "", options }) => {
            leading();
            await this.atPoint?.("Rename", "came");
            const answer = this.#once("Rename", options?.commonOptions?.operationId, () => {
              if (!this.files.has(path)) throw new RockpoolError("NOT_FOUND", `No ${path}`);
              for (const [name, file] of [...this.files])
                if (name === path || name.startsWith(`${path}/`)) {
                  this.files.delete(name);
                  this.files.set(`${dstPath}${name.slice(path.length)}`, file);
                }
              return {};
            });
            await this.atPoint?.("Rename", "done");
            return answer;
          }),
          unary(files.Remove, async ({ path = "", options }) => {
            leading();
            await this.atPoint?.("Remove", "came");
            const answer = this.#once("Remove", options?.commonOptions?.operationId, () => {
              const writtenFileId = options?.commonOptions?.writtenFileId;
              if (this.#written(path, writtenFileId).isCompleted && writtenFileId !== undefined)
                throw new RockpoolError("ALREADY_EXISTS", `${path} is complete`);
              this.files.delete(path);
              return {};
            });
            await this.atPoint?.("Remove", "done");
            return answer;
          }),
        ],
      },
      {
        name: BlockMasterClientService.name,
        isAuthenticated: true,
        methods: [
          unary(blocks.GetWorkerInfoList, () => workerInfos()),
          unary(blocks.GetWorkerReport, () => workerInfos()),
          unary(blocks.GetBlockInfo, ({ blockId = -1n }) => {
            leading();
            return { blockInfo: { blockId, length: 0, locations: this.#locations(blockId) } };
          }),
        ],
      },
    ];
  }
}

/** Resolves when the condition holds. It is checked in every turn of the event loop. */
export async function until(condition: () => boolean): Promise<void> {
  while (!condition()) await new Promise((resolve) => setImmediate(resolve));
}
