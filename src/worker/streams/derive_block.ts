/**
 * Derive: writes a block of an edit from the client's bytes and from its base, the block that it
 * replaces. The base never changes. A block that begins with all of its base shares the base's
 * file, so an append writes only its own bytes.
 * @module
 */

import { BoundedMap } from "../../base/common/bounded_map.ts";
import { RockpoolError } from "../../base/common/errors.ts";
import { type BlockId, fileIdOfBlock, type InodeId } from "../../base/common/ids.ts";
import { invariant } from "../../base/common/invariant.ts";
import { CHUNK_BYTES } from "../../base/common/limits.ts";
import { serialOf } from "../../base/common/revisions.ts";
import { Payload } from "../../data_plane/payload.ts";
import {
  BlockEdits,
  type DeriveBlockRequest,
  type DerivedBlock,
  ReplacedBlocks,
} from "../../network/proto/gen/edits.ts";
import { bidi, type ServiceTable } from "../../network/rpc/service.ts";
import type { Pieces } from "../fetch/ordered_read.ts";
import type { Extension } from "../store/block_store.ts";
import { movableSink } from "./movable_sink.ts";
import { openOverflowing } from "./overflow_write.ts";
import type { WholeBlockDeps } from "./whole_block.ts";
import { readWholeBlock } from "./whole_block.ts";
import type { WriteDeps } from "./write_block.ts";
import type { Sink } from "./write_ufs_file.ts";

type Deps = WholeBlockDeps &
  Pick<WriteDeps, "clock" | "usage" | "access" | "committer" | "leaderCalls">;

/** The base has the length 0 if there is none. */
type Block = Extension & { readonly mayOverflow: boolean };
type Writer = Sink & { readonly lengthBytes: number };

const FILES_MAX = 1000;
const BASES_PER_FILE_MAX = 64;

const invalid = (message: string) => new RockpoolError("INVALID_ARGUMENT", message);

function parse(wire: DerivedBlock | undefined): Block {
  if (wire === undefined) throw invalid("The first message must name the block");
  const id = wire.id as BlockId; // the leader refuses one that no edit has
  const base = { id: (wire.baseId ?? id) as BlockId, lengthBytes: wire.baseLengthBytes ?? 0 };
  if (id < 0n || serialOf(id) === 0 || fileIdOfBlock(base.id) !== fileIdOfBlock(id))
    throw invalid(`No edit derives block ${id} from ${base.id}`);
  return {
    id,
    lengthBytes: wire.lengthBytes,
    isFull: wire.isFull,
    mayOverflow: wire.mayOverflow === true,
    base,
  };
}

export function blockEditsTable(deps: Deps): ServiceTable {
  const bases = new FormerBases(deps);
  const derive = bidi(BlockEdits.methods.Derive, async (requests, _out, context) => {
    let derivation: Derivation | null = null;
    let id: BlockId | null = null;
    let writtenBytes = 0;
    let workerMs = 0;
    const timed = async (work: () => Promise<unknown> | undefined) => {
      const begunMs = deps.clock.monotonicMs();
      try {
        await work();
      } finally {
        workerMs += deps.clock.monotonicMs() - begunMs;
      }
    };
    deps.counters.writesActive++;
    try {
      for await (const request of requests) {
        if (derivation !== null) {
          await timed(() => derivation?.add(request));
          writtenBytes += request.data?.length ?? 0;
          continue;
        }
        const block = parse(request.block);
        await deps.access.write(context, block.id, true);
        await bases.advanceTo(block.base.id);
        derivation = new Derivation(deps, block, context.signal);
        ({ id } = block);
      }
      await timed(() => derivation?.commit());
    } finally {
      if (id !== null) {
        const usage = deps.usage.at(deps.usage.clientOf(context), "writeEdit", id);
        usage.operations++;
        usage.writtenBytes += writtenBytes;
        usage.workerMs += workerMs;
      }
      deps.counters.writesActive--;
      await derivation?.close();
    }
  });
  return { name: BlockEdits.name, isAuthenticated: true, methods: [derive] };
}

/** Frees the bases of a file's earlier edits, which could fill the cache between heartbeats. */
class FormerBases {
  readonly #deps: Deps;
  readonly #byFile = new BoundedMap<InodeId, readonly BlockId[]>(FILES_MAX);

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  async advanceTo(baseId: BlockId): Promise<void> {
    const { store, leaderCalls } = this.#deps;
    const fileId = fileIdOfBlock(baseId);
    const blockIds = (this.#byFile.get(fileId) ?? []).filter(
      (id) => id !== baseId && store.has(id),
    );
    this.#byFile.set(fileId, [...blockIds, baseId].slice(-BASES_PER_FILE_MAX));
    if (blockIds.length === 0) return;
    const obsolete = await leaderCalls.unary(ReplacedBlocks.methods.FindObsolete, { blockIds });
    for (const id of blockIds) if (obsolete.blockIds.includes(id)) await store.remove(id);
  }
}

class Derivation {
  readonly #deps: Deps;
  readonly #block: Block;
  readonly #signal: AbortSignal;
  readonly #basePieces: Pieces;
  #piece = { startBytes: 0, payload: Payload.of(new Uint8Array(0)) };
  #writer: Writer | null = null;

  constructor(deps: Deps, block: Block, signal: AbortSignal) {
    this.#deps = deps;
    this.#block = block;
    this.#signal = signal;
    this.#basePieces = readWholeBlock(deps, block.base.id, block.base.lengthBytes);
  }

  async add({ data, copiedBytes, zeroBytes }: DeriveBlockRequest): Promise<void> {
    const { id, lengthBytes, base } = this.#block;
    const isCopy = copiedBytes !== undefined;
    const startBytes = this.#writer?.lengthBytes ?? 0;
    const endBytes = startBytes + (copiedBytes ?? data?.length ?? zeroBytes ?? 0);
    if (endBytes <= startBytes || endBytes > lengthBytes || (isCopy && endBytes > base.lengthBytes))
      throw invalid(`Block ${id} cannot take bytes ${startBytes} to ${endBytes}`);
    this.#writer ??= await this.#openMovable(copiedBytes === base.lengthBytes);
    const writer = this.#writer;
    const own = isCopy
      ? null
      : (data ?? Buffer.alloc(Math.min(CHUNK_BYTES, endBytes - startBytes)));
    while (writer.lengthBytes < endBytes) {
      using available = own ? Payload.of(own) : await this.#baseFrom(writer.lengthBytes);
      using payload = available.slice(0, endBytes - writer.lengthBytes);
      await writer.append(payload);
    }
  }

  async #openMovable(beginsWithBase: boolean): Promise<Writer> {
    const opening = this.#open(beginsWithBase);
    const sink = await movableSink(opening, this.#block.id, this.#deps.store.health);
    const writer = await opening;
    return {
      ...sink,
      get lengthBytes() {
        return writer.lengthBytes;
      },
    };
  }

  async #open(beginsWithBase: boolean): Promise<Writer> {
    const { store, committer, counters } = this.#deps;
    const { id, lengthBytes: reserveBytes, mayOverflow } = this.#block;
    const options = { reserveBytes, isPinned: false };
    const create = () => store.createWriter(id, { ...options, mayOverflow });
    if (mayOverflow) return openOverflowing(this.#deps, id, create);
    const extension = beginsWithBase ? await store.createExtension(this.#block) : null;
    const writer =
      extension ?? (await store.createWriter(id, { ...options, waitSignal: this.#signal }));
    return {
      get lengthBytes() {
        return writer.lengthBytes;
      },
      async append(payload) {
        await writer.append(payload);
        counters.bytesWritten += payload.length;
      },
      flush: () => writer.flush(),
      async commit(isWithFile) {
        await writer.commit();
        await committer.commitWritten(id, reserveBytes, isWithFile);
        return null;
      },
      abort: () => writer.abort(),
    };
  }

  /** Some bytes of the base. Positions only grow. */
  async #baseFrom(positionBytes: number): Promise<Payload> {
    for (;;) {
      const { startBytes, payload } = this.#piece;
      const endBytes = startBytes + payload.length;
      if (positionBytes < endBytes) return payload.slice(positionBytes - startBytes);
      const { value } = await this.#basePieces.next();
      invariant(value !== undefined, "a block is copied to its end, or fails");
      payload.release();
      this.#piece = { startBytes: endBytes, payload: value };
    }
  }

  async commit(): Promise<void> {
    const { id, lengthBytes } = this.#block;
    if (this.#writer?.lengthBytes !== lengthBytes)
      throw new RockpoolError("CANCELLED", `The client did not send all of block ${id}`);
    await this.#writer.commit(false);
  }

  async close(): Promise<void> {
    this.#piece.payload.release();
    await Promise.all([this.#writer?.abort(), this.#basePieces.return()]);
  }
}
