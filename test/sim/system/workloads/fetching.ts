/**
 * Readers of any ranges of a stored file, while its pages come and go and the store gets new
 * versions. A read returns the bytes of the version that it opened, and fails only once that is gone.
 * @module
 */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { isRockpoolError } from "../../../../src/base/common/errors.ts";
import { PAGE_BYTES } from "../../../../src/base/common/limits.ts";
import type { FileStatus, FileSystem, ReadType } from "../../../../src/client/file_system.ts";
import { BlockWorker } from "../../../../src/network/proto/gen/block_worker.ts";
import { BLOCK_BYTES, bytesOf } from "../contract/content.ts";
import { ROOT } from "../contract/history.ts";
import type { Dice } from "../dice.ts";
import type { Ports } from "../front_ends/java.ts";
import { Bucket } from "../stores/bucket.ts";
import { type Context, outcomeOf, type Steps, type Workload, withFault } from "./workload.ts";

type Version = { readonly status: FileStatus; readonly bytes: Buffer; isGone: boolean };
type Range = readonly [startBytes: number, endBytes: number];

export class Fetching implements Workload {
  readonly #context: Context;
  readonly #dice: Dice;
  readonly #files: FileSystem;
  readonly #readers: FileSystem[] = [];
  readonly #ports: Ports;
  /** The newest first. */
  readonly #versions: Version[] = [];
  readonly #cellCount: number;
  #path = `${ROOT}/x`;

  readonly steps: Steps = {
    read: [12, () => this.#read(this.#newest)],
    readAtOnce: [8, () => this.#readAtOnce()],
    readAsJava: [5, () => this.#readAsJava()],
    readAgain: [2, () => this.#readAgain()],
    scan: [3, () => this.#scan()],
    readUnderFault: [6, () => this.#readUnderFault()],
    load: [1, () => Promise.all([outcomeOf(this.#files.load(this.#path)), this.#readAtOnce()])],
    fillCaches: [5, () => Promise.all([this.#context.cluster.fillCaches(), this.#readAtOnce()])],
    corrupt: [2, () => this.#corrupt()],
    replace: [6, () => this.#replace()],
    edit: [2, () => this.#edit()],
    rename: [2, () => Promise.all([this.#rename(), this.#readAtOnce()])],
  };

  constructor(context: Context) {
    this.#context = context;
    this.#dice = context.dice;
    this.#files = context.cluster.auditor;
    this.#ports = context.cluster.connectPorts();
    this.#cellCount = this.#dice.pick([7, 11, 16, 26]);
  }

  get #newest(): Version {
    return this.#versions[0] ?? assert.fail("there is no file");
  }

  async start(): Promise<void> {
    for (const hostName of ["elsewhere", "worker1", "worker2"])
      this.#readers.push(await this.#context.cluster.connect({ hostName }));
    await this.#replace();
  }

  finish(): Promise<void> {
    return this.#read(this.#newest, [0, this.#newest.bytes.length]);
  }

  /** Often begins or ends with a page. */
  #range({ bytes }: Version): Range {
    const rounded = (at: number) => (this.#dice.chance(0.3) ? at - (at % PAGE_BYTES) : at);
    const start = rounded(this.#dice.below(bytes.length));
    const end = rounded(start + Math.floor(this.#dice.skewed(1, 2 * BLOCK_BYTES)));
    return [start, Math.min(bytes.length, Math.max(start + 1, end))];
  }

  async #read(
    version: Version,
    [start, end] = this.#range(version),
    readType: ReadType = this.#dice.weighted({ CACHE: 4, NO_CACHE: 1 }),
  ): Promise<void> {
    this.#context.note(`${start}-${end}`);
    try {
      const file = this.#dice.pick(this.#readers).openKnown(version.status, readType);
      const seen = await file.readAt(start, end - start);
      assert.ok(version.bytes.subarray(start, end).equals(seen), `wrong bytes at ${start}-${end}`);
    } catch (error) {
      if (!version.isGone || !isRockpoolError(error)) throw error;
    }
  }

  async #readAtOnce(): Promise<void> {
    const versions = [0, 0, 0, this.#dice.below(3)].flatMap((age) => this.#versions[age] ?? []);
    await Promise.all(
      versions.map((one) => sleep(this.#dice.below(6)).then(() => this.#read(one))),
    );
  }

  /** Alluxio's client asks any worker, which relays the read to the block's owner. */
  async #readAsJava(): Promise<void> {
    const { status, bytes } = this.#newest;
    const { id: blockId, offsetBytes: offsetInFile } = this.#dice.pick(status.blocks);
    const block = bytes.subarray(offsetInFile, offsetInFile + BLOCK_BYTES);
    const [offset, end] = this.#range({ ...this.#newest, bytes: block });
    const { mountId, ufsPath } = status;
    const openUfsBlockOptions = { mountId, ufsPath, offsetInFile, blockSize: block.length };
    const { address } = this.#dice.pick(await this.#files.workers());
    const stream = await this.#ports.workers.bidi(address, BlockWorker.methods.ReadBlock, null);
    const chunkSize = this.#dice.pick([100, PAGE_BYTES, BLOCK_BYTES]);
    stream.send({ blockId, offset, length: end - offset, chunkSize, openUfsBlockOptions });
    const chunks: Buffer[] = [];
    for await (const { chunk } of stream.responses) chunks.push(Buffer.from(chunk?.data ?? []));
    assert.ok(block.subarray(offset, end).equals(Buffer.concat(chunks)), "wrong bytes");
  }

  /** Pages of a new version are fetched once, however many want them. */
  async #readAgain(): Promise<void> {
    const { store } = this.#context.cluster;
    if (!(store instanceof Bucket)) return;
    await this.#replace({ isRead: false });
    await sleep(300); // for the read-ahead of former versions
    const [version, before] = [this.#newest, store.sentBytes];
    const read = (range = this.#range(version)) => this.#read(version, range, "CACHE");
    await Promise.all([read(), read(), read()]);
    await Promise.all([read([0, version.bytes.length]), read()]);
    await read();
    assert.equal(store.sentBytes - before, version.bytes.length);
  }

  /** Adjacent reads, which start the read-ahead. */
  async #scan(): Promise<void> {
    const stepBytes = this.#dice.pick([100, PAGE_BYTES, 700]);
    const readType = this.#dice.weighted({ CACHE: 2, NO_CACHE: 1 });
    const [start] = this.#range(this.#newest);
    for (let at = start; at < start + 6 * stepBytes; at += stepBytes)
      await this.#read(this.#newest, [at, at + stepBytes], readType);
  }

  async #readUnderFault(): Promise<void> {
    const { store } = this.#context.cluster;
    if (store instanceof Bucket) store.brokenBodies = this.#dice.below(3);
    if (this.#dice.chance(0.7)) await this.#context.cluster.fillCaches();
    const kinds = [
      "outage",
      "outage",
      "killWorker",
      "resetWorker",
      "slowReply",
      "slowRequest",
      "lostReply",
    ] as const;
    await withFault(this.#context, kinds, () => this.#readAtOnce());
    if (store instanceof Bucket) store.brokenBodies = 0;
    await this.finish();
  }

  async #corrupt(): Promise<void> {
    const { id } = this.#dice.pick(this.#newest.status.blocks);
    for (const path of this.#context.cluster.filesOfBlock(id).slice(0, 1)) {
      const bytes = readFileSync(path);
      const at = this.#dice.below(bytes.length || 1);
      writeFileSync(
        path,
        bytes.map((byte, index) => (index === at ? ~byte : byte)),
      );
      await this.finish();
    }
  }

  #outdate(): void {
    for (const version of this.#versions) version.isGone = true;
  }

  async #replace({ isRead = true } = {}): Promise<void> {
    const content = this.#dice.version([this.#cellCount, this.#cellCount, 5]);
    const reading = isRead && this.#dice.chance(0.5) && this.#readAtOnce();
    const replacing = sleep(2 + this.#dice.below(8)).then(() => {
      this.#outdate();
      this.#context.cluster.store.set(this.#path, content);
    });
    await Promise.all([reading, replacing]);
    if (isRead && this.#dice.chance(0.7)) await this.#readAtOnce();
    const status = await this.#files.getStatus(this.#path, { loadMetadata: "ALWAYS" });
    this.#versions.unshift({ status, bytes: bytesOf(content), isGone: false });
  }

  /** An append keeps former versions readable, and a patch does not. */
  async #edit(): Promise<void> {
    const old = this.#newest.bytes;
    const content = randomBytes(1 + this.#dice.below(BLOCK_BYTES));
    const at = this.#dice.pick([old.length, this.#dice.below(old.length)]);
    const options = { writeType: "CACHE_THROUGH" } as const;
    this.#context.note(at, "of", old.length);
    if (at < old.length) this.#outdate();
    if (at === old.length) await this.#files.appendFile(this.#path, content, options);
    else
      await this.#files.patchFile(this.#path, { writes: [{ offsetBytes: at, content }] }, options);
    const bytes = Buffer.concat([old.subarray(0, at), content, old.subarray(at + content.length)]);
    this.#versions.unshift({
      status: await this.#files.getStatus(this.#path),
      bytes,
      isGone: false,
    });
  }

  /** Another file of the same length may take the name. */
  async #rename(): Promise<void> {
    const from = this.#path;
    this.#path += "x";
    await this.#files.rename(from, this.#path);
    if (this.#dice.chance(0.5))
      this.#context.cluster.store.set(from, this.#dice.version([this.#cellCount]));
  }
}
