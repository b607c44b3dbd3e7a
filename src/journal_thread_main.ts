/**
 * Entry point of two threads: the journal thread (src/consensus/journal/thread/journal_thread.ts),
 * and the thread that it starts for its disk (src/consensus/journal/log/disk_thread.ts).
 * @module
 */
import { workerData } from "node:worker_threads";
import { compileJournalKernel, openKernels } from "./base/kernels/load.ts";
import { probedFeatures } from "./base/world/node_internals.ts";
import { nodeWorld } from "./base/world/node_world.ts";
import {
  type Flat,
  flattenFromThread,
  receiveToThread,
} from "./consensus/journal/api/flat_messages.ts";
import type { FromThread, ToThread } from "./consensus/journal/api/journal_protocol.ts";
import { Wire } from "./consensus/journal/api/thread_wire.ts";
import { WasmCodec } from "./consensus/journal/codec/wasm_codec.ts";
import { DiskThread, type DiskWorkerData, serveDisk } from "./consensus/journal/log/disk_thread.ts";
import { DiskWriter } from "./consensus/journal/log/disk_writer.ts";
import { nodeFileSystem } from "./consensus/journal/log/file_system.ts";
import { tcpTransport } from "./consensus/journal/peers/raft_transport.ts";
import { JournalCore } from "./consensus/journal/thread/journal_thread.ts";
import { Wakefulness } from "./consensus/journal/thread/stay_awake.ts";
import type { ThreadWorkerData } from "./consensus/journal/thread_port.ts";

/** Small, because the thread only computes checksums of bytes outside of the arena. */
const ARENA_BYTES = 64 * 1024;

/** The worker data of the disk's thread. */
type DiskData = { readonly disk: DiskWorkerData };

// Only `workerThread` of thread_port.ts and the journal thread itself start this script.
const started = workerData as ThreadWorkerData | DiskData;
if ("disk" in started) serveDisk(started.disk);
else runJournal(started);

function runJournal({ port, kernelFlavour, tls, probedFeatures: probed }: ThreadWorkerData): void {
  for (const [feature, works] of probed) probedFeatures.set(feature, works);
  const kernels = openKernels({ flavour: kernelFlavour, arenaBytes: ARENA_BYTES });
  const crc32c = (bytes: Uint8Array, seed?: number) => kernels.crc32c(bytes, seed);
  const world = nodeWorld();
  const codec = kernelFlavour === "wasm" ? new WasmCodec(compileJournalKernel()) : undefined;
  const disk = new DiskThread(
    new URL(import.meta.url),
    (shared): DiskData => ({ disk: shared }),
    codec?.memory,
  );
  const writer = new DiskWriter(disk, world);
  const wakefulness = new Wakefulness(world);
  const wire = new Wire<FromThread>({
    post(messages) {
      port.postMessage(flattenFromThread(messages));
      if (writer.isAlone && messages.some(({ kind }) => kind === "committedOwn"))
        wakefulness.prolong();
    },
    // The main thread needs an entry's index only when it is committed, and that message follows.
    mayWait: ({ kind }) => kind === "accepted",
  });
  const core = new JournalCore({
    fileSystem: nodeFileSystem(writer),
    crc32c,
    batches: codec,
    world,
    createTransport: tcpTransport(crc32c, world, tls, codec),
    post(message) {
      wire.put(message);
      if (message.kind !== "closed") return;
      // No more messages follow. Without the port, the thread can end.
      wire.flush();
      port.close();
    },
  });
  const receive = (message: ToThread) => core.receive(message);
  port.on("message", (flat: Flat<ToThread>) => receiveToThread(flat, receive));
}
