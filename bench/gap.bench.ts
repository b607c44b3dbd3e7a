/**
 * Measures how long clients wait when a process is killed, or goes silent (SIGSTOP).
 *
 * `npm run bench -- gap [--only=kills,rockpool,alluxio]` has three parts:
 * - `kills [--kills=20] [--busy=MINUTES]`: one writer alone; see gap/kills.ts. `--busy` runs only
 *   this part.
 * - `rockpool` and `alluxio`: fault × client, `[--trials=5] [--faults=a,b] [--java=no]`. A freeze
 *   ends when each client is served again, or has a call that has waited for `[--cap=25]` seconds.
 *   Only the whole table is stored.
 * @module
 */
import { javaToolchain } from "../test/interop/java_client.ts";
import { measureKills } from "./gap/kills.ts";
import { withAlluxio, withRockpool } from "./gap/systems.ts";
import { printTable } from "./gap/table.ts";
import { type Cell, FAULTS, type Fault, measureFault, type System } from "./gap/trials.ts";
import { chosen, numberFlag, saveResults, textFlag } from "./harness.ts";

const PARTS = ["kills", "rockpool", "alluxio"] as const;
const ALLUXIO_BASE_PORT = 9400;
const cells: Cell[] = [];

function javaClasspath(): string | null {
  if (textFlag("java", "yes") === "no") return null;
  const java = javaToolchain();
  if (java.kind === "ready") return java.classpath;
  console.log(`Java clients and Alluxio are left out: ${java.why}`);
  return null;
}

async function measure(system: System, fault: Fault): Promise<void> {
  cells.push(
    ...(await measureFault(system, fault, numberFlag("trials", 5), 1000 * numberFlag("cap", 25))),
  );
}

/** Alluxio's trials are long and mostly idle, so each fault has a cluster, and they overlap. */
async function measureAlluxio(classpath: string, faults: readonly Fault[]): Promise<void> {
  const runs = faults.map((fault, at) =>
    withAlluxio(classpath, ALLUXIO_BASE_PORT + 40 * at, (system) => measure(system, fault)),
  );
  // Every cluster is stopped before an error ends this process.
  await Promise.allSettled(runs);
  await Promise.all(runs);
}

const parts = numberFlag("busy", 0) > 0 ? ["kills"] : chosen("only", PARTS);
const faults = chosen("faults", FAULTS);
if (parts.includes("kills")) await measureKills();
if (parts.some((part) => part !== "kills")) {
  const classpath = javaClasspath();
  if (parts.includes("rockpool"))
    await withRockpool(classpath, async (system) => {
      for (const fault of faults) await measure(system, fault);
    });
  if (parts.includes("alluxio") && classpath !== null) await measureAlluxio(classpath, faults);
  printTable(cells);
  saveResults("gap_faults", { cells }, ["only", "faults", "java"]);
}
