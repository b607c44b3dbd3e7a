/**
 * Writes with the requests of Alluxio's Java client, which names its open file only by path. Its
 * other calls hardly differ from those of the TypeScript client.
 * @module
 */

import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import type { WorkerNetAddress } from "../../../../src/base/common/file_facts.ts";
import { Semaphore } from "../../../../src/base/world/concurrency.ts";
import { FileSystem } from "../../../../src/client/file_system.ts";
import { writeTypeToWire } from "../../../../src/client/master_client.ts";
import type { MasterPort, WorkerPort } from "../../../../src/client/ports.ts";
import {
  BlockWorker,
  RequestType,
  type WriteRequestCommandInit,
  type WriteRequestInit,
  type WriteResponse,
} from "../../../../src/network/proto/gen/block_worker.ts";
import { FileSystemMasterClientService } from "../../../../src/network/proto/gen/file_system_master.ts";
import type { BidiCall } from "../../../../src/network/rpc/channel.ts";
import { BLOCK_BYTES, bytesOf, halvesOf } from "../contract/content.ts";
import { isThrough, type Operation, type Result } from "../contract/history.ts";
import { clientFrontEnd, type FrontEnd, failureOf } from "./client.ts";

const { CreateFile, GetNewBlockIdForFile, CompleteFile } = FileSystemMasterClientService.methods;

export type Ports = { readonly masters: MasterPort; readonly workers: WorkerPort };
type Stream = BidiCall<WriteRequestInit, WriteResponse>;

function newOperation() {
  const random = () => randomBytes(8).readBigInt64LE();
  return { operationId: { mostSignificantBits: random(), leastSignificantBits: random() } };
}

/** A half-close commits. @returns the content hash */
async function commit(stream: Stream): Promise<string | undefined> {
  stream.end();
  let hash: string | undefined;
  for await (const { contentHash } of stream.responses) hash = contentHash || hash;
  return hash;
}

export class FileOutStream {
  readonly #ports: Ports;
  readonly #worker: WorkerNetAddress;
  readonly #write: Operation<"write">;
  readonly #creation = newOperation();
  /** All stay open until the file is closed. */
  readonly #blocks: Stream[] = [];
  #toStore: Stream | undefined;
  #lengthBytes = 0;

  constructor(ports: Ports, worker: WorkerNetAddress, write: Operation<"write">) {
    this.#ports = ports;
    this.#worker = worker;
    this.#write = write;
  }

  /** The masters' value decides whether that is write-back. */
  get #isAsync(): boolean {
    return /DEFAULT|ASYNC_THROUGH/.test(this.#write.writeType);
  }

  async create(): Promise<void> {
    const { path, mode, writeType } = this.#write;
    const options = {
      blockSizeBytes: BLOCK_BYTES,
      recursive: true,
      overwrite: mode !== "create",
      replicationMax: -1,
      writeType: writeTypeToWire(writeType),
      commonOptions: this.#creation,
    };
    const { fileInfo } = await this.#ports.masters.unary(CreateFile, { path, options }, null);
    if (!isThrough(writeType)) return;
    const { ufsPath, mountId, owner, group } = fileInfo ?? {};
    const createUfsFileOptions = { ufsPath, mountId, owner, group, mode: 0o644 };
    this.#toStore = await this.#open({ type: RequestType.UFS_FILE, id: -1n, createUfsFileOptions });
  }

  async #open(command: WriteRequestCommandInit): Promise<Stream> {
    const stream = await this.#ports.workers.bidi(
      this.#worker,
      BlockWorker.methods.WriteBlock,
      null,
    );
    stream.send({ command });
    return stream;
  }

  async write(bytes: Buffer): Promise<void> {
    for (let rest = bytes; rest.length > 0;) {
      const usedBytes = this.#lengthBytes % BLOCK_BYTES;
      if (usedBytes === 0 && this.#write.writeType !== "THROUGH") await this.#addBlock();
      const data = rest.subarray(0, BLOCK_BYTES - usedBytes);
      for (const stream of [this.#blocks.at(-1), this.#toStore]) stream?.send({ chunk: { data } });
      this.#lengthBytes += data.length;
      rest = rest.subarray(data.length);
    }
  }

  async #addBlock(): Promise<void> {
    const { path } = this.#write;
    const { id } = await this.#ports.masters.unary(GetNewBlockIdForFile, { path }, null);
    this.#blocks.push(
      await this.#open({
        type: RequestType.ALLUXIO_BLOCK,
        id,
        spaceToReserve: BLOCK_BYTES,
        pinOnCreate: this.#isAsync,
      }),
    );
  }

  async close(): Promise<void> {
    const { path } = this.#write;
    const contentHash = this.#toStore && (await commit(this.#toStore));
    for (const block of [...this.#blocks.slice(-1), ...this.#blocks.slice(0, -1)])
      await commit(block);
    const options = {
      commonOptions: newOperation(),
      contentHash,
      ufsLength: this.#toStore && this.#lengthBytes,
      asyncPersistOptions: this.#isAsync ? { commonOptions: this.#creation } : undefined,
    };
    await this.#ports.masters.unary(CompleteFile, { path, options }, null);
  }

  /** Tells the masters nothing. */
  cancel(): void {
    for (const stream of [this.#toStore, ...this.#blocks]) stream?.cancel();
  }
}

/** Writes take turns, since the masters cannot tell two streams of one process to one path apart. */
export function javaFrontEnd(ports: Ports): FrontEnd {
  const files = FileSystem.over({ user: "sim" }, ports.masters, ports.workers);
  async function write(operation: Operation<"write">): Promise<Result> {
    const workers = await files.workers();
    const worker = workers[Math.floor(Math.random() * workers.length)];
    if (worker === undefined) return { outcome: "rejected", error: "no worker" };
    const out = new FileOutStream(ports, worker.address, operation);
    const [head, tail] = halvesOf(operation.content);
    try {
      await out.create();
      await out.write(bytesOf(head));
      await sleep(operation.openMs);
      if (operation.aborts) {
        // A stream that is dropped before its first byte keeps its process from that path.
        if (bytesOf(head).length === 0) await out.write(Buffer.of(0));
        return { outcome: "rejected", error: "aborted" };
      }
      await out.write(bytesOf(tail));
      await out.close();
      return { outcome: "ok" };
    } finally {
      out.cancel();
    }
  }
  const [others, turn] = [clientFrontEnd(files), new Semaphore(1)];
  return (operation) =>
    operation.kind === "write"
      ? turn.run(() => write(operation)).catch(failureOf)
      : others(operation);
}
