/**
 * A connection for ranges and parts that lies on a data thread. A call costs the main thread one
 * message each way. The thread also computes the checksums of a body.
 * Bytes of the buffer pool pass by reference, and others as copies.
 * @module
 */
import { copyBytes } from "../base/kernels/copy_bytes.ts";
import { withBackoff } from "../base/world/dialer.ts";
import { dataPlane } from "../data_plane/current_plane.ts";
import type { Endpoint } from "../data_plane/link.ts";
import { Payload, releaseAll } from "../data_plane/payload.ts";
import type { ThreadSlot } from "../data_plane/thread_pool.ts";
import type { Service } from "../data_plane/thread_protocol.ts";
import {
  type Bodies,
  type BulkAnswer,
  type BulkCall,
  type BulkConnection,
  SocketConnection,
} from "./http_connection.ts";
import { dialStore, type StoreAddress } from "./store_sockets.ts";

type Commands = {
  /** @param into a length for memory that the thread cannot reach */
  run(call: BulkCall, pieces: readonly Payload[], into: Payload | number): void;
  close(): void;
};
type Events = {
  /** @param body for such memory */
  answered(answer: BulkAnswer, body: Uint8Array | null, isOpen: boolean): void;
  closed(): void;
};

export class ThreadConnection implements BulkConnection {
  isOpen = true;
  /** Null while its thread starts. */
  #thread: Endpoint<Commands, Events> | null = null;
  readonly #opened: Promise<void>;
  #running: { readonly into: Uint8Array; resolve(answer: BulkAnswer): void } | null = null;

  constructor(slot: ThreadSlot, address: StoreAddress) {
    this.#opened = slot.thread.then((thread) => {
      if (!this.isOpen) return;
      this.#thread = thread.open(BULK_CONNECTION, withBackoff(address)).listen({
        answered: (answer, body, isOpen) => this.#finish(answer, body, isOpen),
        closed: () => {
          this.#thread?.close();
          this.#finish({ head: null, count: 0 }, null, false);
        },
      });
    });
  }

  async run(call: BulkCall, { pieces, into }: Bodies): Promise<BulkAnswer> {
    if (this.#thread === null) await this.#opened;
    if (this.#thread === null || !this.isOpen) return { head: null, count: 0 };
    const { pool } = dataPlane();
    const shared = pieces.map((piece) => pool.share(piece) ?? Payload.of(piece));
    using target = pool.share(into);
    this.#thread.send("run", call, shared, target ?? into.length);
    releaseAll(shared);
    return new Promise((resolve) => {
      this.#running = { into, resolve };
    });
  }

  /** The call ends only with the thread's answer, since that may still write its memory. */
  close(): void {
    this.isOpen = false;
    this.#thread?.send("close");
  }

  #finish(answer: BulkAnswer, body: Uint8Array | null, isOpen: boolean): void {
    this.isOpen &&= isOpen;
    if (this.#running === null) return;
    if (body !== null) copyBytes(body, Payload.of(this.#running.into).bytes);
    this.#running.resolve(answer);
    this.#running = null;
  }
}

export const BULK_CONNECTION: Service<StoreAddress, Commands, Events> = {
  name: "bulkConnection",
  start(main, address) {
    let running = Promise.resolve();
    const onClose = () =>
      running.then(() => {
        main.send("closed");
        main.close();
      });
    const connection = new SocketConnection((onread) =>
      dialStore(address, onread).setNoDelay(true).on("close", onClose),
    );
    const run = async (...[call, borrowed, into]: Parameters<Commands["run"]>) => {
      const kept = borrowed.map((piece) => piece.slice());
      const isShared = typeof into !== "number";
      using target = isShared ? into.slice() : Payload.of(Buffer.allocUnsafe(into));
      const pieces = kept.map(({ bytes }) => bytes);
      const answer = await connection.run(call, { pieces, into: target.bytes });
      releaseAll(kept);
      const body = isShared ? null : target.bytes.subarray(0, answer.count);
      const isWhole = answer.count > 0 && answer.count === target.length;
      const crcs = isWhole && { crcs: dataPlane().kernel.pageCrcs(target.bytes) };
      main.send("answered", { ...answer, ...crcs }, body, connection.isOpen);
    };
    main.listen({
      run(...values) {
        if (connection.isOpen) running = run(...values);
      },
      close: connection.close,
    });
  },
};
