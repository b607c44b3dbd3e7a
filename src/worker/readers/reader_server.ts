/**
 * A reader process: terminates TLS and HTTP/2 for the connections that its worker passes to it
 * (reader_protocol.ts).
 *
 * Each has a connection to the worker as its twin. PINGs, GOAWAY and the end of one pass to the
 * other, so client and worker detect each other's failure as they do without a reader.
 * @module
 */
import { connect, type Socket } from "node:net";
import { Http2Client } from "../../h2/client.ts";
import { fieldOf } from "../../h2/fields.ts";
import { ErrorCode } from "../../h2/frame.ts";
import { encodeFields } from "../../h2/hpack.ts";
import { ALPN } from "../../h2/listener.ts";
import { Http2Socket, remoteOf, SocketBuffers } from "../../h2/socket.ts";
import type { Field } from "../../h2/static_table.ts";
import type { Http2Stream, StreamHandler } from "../../h2/stream.ts";
import { openKernels } from "../../kernels/load.ts";
import { arenaBytesOf, SlotPool } from "../../kernels/slot_pool.ts";
import { serverLimits } from "../../rpc/h2_server.ts";
import { readBlockShape } from "../../rpc/read_messages.ts";
import { Door } from "../../tls/door.ts";
import { nodeWorld } from "../../world/node_world.ts";
import { nodeDisk } from "../store/disk.ts";
import { FramePool } from "../streams/chunk_codec.ts";
import { BlockLeases, type LeaseParts } from "./block_leases.ts";
import { LeasedRead, type LeasedReadParts } from "./leased_read.ts";
import { encodePreamble, LEASE, type ReaderSetup } from "./reader_protocol.ts";
import { relay, type Upstream } from "./relayed_stream.ts";

const SLOT_COUNT = 48;
const WATCH_MS = 1000;

type SharedParts = LeaseParts &
  Pick<LeasedReadParts, "slots" | "frames"> & {
    readonly buffers: SocketBuffers;
    readonly windowBytes: number;
  };

/** @returns a function that takes a connection */
export function openReaderServer(setup: ReaderSetup): (accepted: Socket) => void {
  const { flavour, tls, windowBytes, socketPath, secret } = setup;
  const kernels = openKernels({ flavour, arenaBytes: arenaBytesOf(SLOT_COUNT) });
  const slots = new SlotPool(kernels);
  const parts: SharedParts = {
    kernels,
    slots,
    windowBytes,
    frames: new FramePool(slots),
    buffers: new SocketBuffers(),
    disk: nodeDisk(),
    clock: nodeWorld().clock,
  };
  const take = (client: Socket) => {
    const worker = connect(socketPath);
    client.on("error", () => {}); // the socket closes by itself
    worker.on("error", () => client.destroy());
    worker.write(encodePreamble(secret, remoteOf(client)), (error) => {
      if (error || client.destroyed) worker.destroy();
      else new ConnectionPair(client, worker, parts);
    });
  };
  if (tls === undefined) return take;
  const door = new Door({ tls, protocols: ALPN, take });
  return (accepted) => door.admit(accepted);
}

class ConnectionPair implements Upstream {
  readonly #client: Http2Socket;
  readonly #worker: Http2Client;
  readonly #reads: LeasedReadParts;

  constructor(client: Socket, worker: Socket, parts: SharedParts) {
    const { slots, frames, buffers, windowBytes } = parts;
    const leases = new BlockLeases(this, parts);
    this.#reads = { slots, frames, leases, upstream: this };
    this.#worker = new Http2Client(worker, {
      windowBytes,
      beforePong: () => this.#client.roundTrips.make(),
      onLeaving: () => this.#client.drain(),
    });
    const watch = setInterval(() => {
      this.#client.connection.tick();
      this.#client.watch(performance.now());
    }, WATCH_MS);
    this.#client = new Http2Socket(
      client,
      {
        ...serverLimits({ windowBytes }),
        buffers,
        beforePong: () => this.#worker.roundTrip(),
        onRequest: (stream, fields) => this.#route(stream, fields),
        onClose: () => {
          clearInterval(watch);
          leases.expireAll();
          this.#worker.drain();
        },
      },
      performance.now(),
    );
  }

  #route(stream: Http2Stream, fields: readonly Field[]): StreamHandler | null {
    const path = fieldOf(fields, ":path");
    if (path === readBlockShape.path) return new LeasedRead(stream, fields, this.#reads);
    if (path !== LEASE.path) return relay(stream, fields, this);
    stream.reset(ErrorCode.refusedStream);
    return null;
  }

  open(fields: readonly Field[], handler: StreamHandler): Http2Stream | null {
    const { connection } = this.#worker;
    if (!connection.mayOpen) {
      // The stream ids may be used up, so the client has to connect again.
      queueMicrotask(() => this.#client.drain());
      return null;
    }
    const stream = connection.open(handler);
    stream.sendFields(encodeFields(fields), false);
    return stream;
  }

  propagateLoss(): void {
    if (this.#worker.connection.isFailed) this.#client.destroy();
  }
}
