/**
 * Entry point of a worker's reader processes (src/worker/readers/reader_protocol.ts).
 * @module
 */
import { Socket } from "node:net";
import type { ReaderSetup } from "./worker/readers/reader_protocol.ts";
import { openReaderServer } from "./worker/readers/reader_server.ts";

/** Time to send the last responses of a worker that has ended. */
const LINGER_MS = 500;

// These may reach the whole process group, and the worker still has calls to finish.
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => {});
// An ordinary exit would wait for a disk that hangs.
process.once("disconnect", () => {
  setTimeout(() => process.kill(process.pid, "SIGKILL"), LINGER_MS).unref();
});
process.once("message", (setup: ReaderSetup) => {
  const serve = openReaderServer(setup);
  process.on("message", (_, socket) => {
    if (socket instanceof Socket) serve(socket);
    if (process.connected) process.send?.("taken");
  });
  process.send?.("ready");
});
