/**
 * The inside of a data thread: runs the tasks and services that the main thread asks for.
 * @module
 */
import { parentPort, workerData } from "node:worker_threads";
import { isRockpoolError } from "../base/common/errors.ts";
import { invariant } from "../base/common/invariant.ts";
import { probedFeatures, receiveSockets } from "../base/world/node_internals.ts";
import { useDataPlane } from "./current_plane.ts";
import { DataPlane } from "./data_plane.ts";
import { Link } from "./link.ts";
import type {
  Service,
  Task,
  ThreadCommands,
  ThreadEvents,
  ThreadSetup,
} from "./thread_protocol.ts";

function named<T extends { readonly name: string }>(all: readonly T[], name: string): T {
  const found = all.find((one) => one.name === name);
  invariant(found !== undefined, "a data thread has all tasks and services");
  return found;
}

export function serveMainThread(
  tasks: readonly Task<readonly unknown[], unknown>[],
  services: readonly Service<unknown, unknown, unknown>[],
): void {
  invariant(parentPort !== null, "this script runs in a worker thread");
  const setup = workerData as ThreadSetup; // from `DataThread.start`
  for (const [feature, works] of setup.probedFeatures) probedFeatures.set(feature, works);
  const plane = new DataPlane(setup, setup.region);
  useDataPlane(() => plane);
  const link = new Link(parentPort, plane.pool, "thread");
  const root = link.root<ThreadEvents, ThreadCommands>();
  root.listen({
    start: (name, main, options) => named(services, name).start(main, options),
    run(name, serial, ...values) {
      try {
        const result = named(tasks, name).run(plane.kernel, ...values);
        if (serial !== 0) root.send("done", serial, result);
      } catch (error) {
        if (serial === 0 || !isRockpoolError(error)) throw error;
        root.send("failed", serial, error);
      }
    },
  });
  if (setup.socketPipe === null) return;
  receiveSockets(setup.socketPipe, (socket, target) => {
    const accept = link.handlers.get(target)?.["accept"];
    if (accept === undefined) socket.destroy();
    else accept(socket);
  });
}
