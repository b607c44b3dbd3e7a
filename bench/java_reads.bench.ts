/**
 * The servers' CPU time for cached bytes: four threads of Alluxio's Java client read a file without
 * short circuit, from Rockpool and from Alluxio 2.9.4 in turn. Each answer is checked.
 *
 * `--rounds=N` (9) follow as many that warm the code. Figures are medians.
 * Needs a JDK, Maven and Go.
 * @module
 */
import { BUCKET, ColdData, MiB } from "../test/services/cold_data.ts";
import { S3Server } from "../test/services/s3_servers.ts";
import { javaReader, startAlluxio, startRockpool, withCleanUp } from "./cold/systems.ts";
import { cpuMs, numberFlag, percentile, printTable, saveResults } from "./harness.ts";

const ROUNDS = numberFlag("rounds", 9);
const [READERS, FILE_BYTES] = [4, 512 * MiB];
const ROUND_GB = (READERS * FILE_BYTES) / 1e9;

const spentMs = (pids: readonly number[]) => pids.reduce((sum, pid) => sum + cpuMs(pid), 0);
const medianOf = (samples: readonly number[]) => percentile(samples.slice(ROUNDS), 0.5);

const rows = await withCleanUp(async (folder, defer) => {
  const server = await S3Server.start(BUCKET);
  defer(() => server.stop());
  const workload = (await new ColdData(server).oneFile(FILE_BYTES))(READERS);
  const path = workload.fresh();
  const site = { endpoint: server.endpoint, folder, defer };
  const [rockpool, alluxio] = [await startRockpool(site), await startAlluxio(site)];
  const ours = [1, 2, 3].map((number) => rockpool.pid("master", number));
  const systems = [
    { system: "rockpool", at: rockpool.masters.join(), pids: [...ours, rockpool.pid("worker", 1)] },
    { system: "alluxio", at: alluxio.addresses(), pids: alluxio.pids() },
  ].map(({ system, at, pids }) => {
    const reader = javaReader(at);
    defer(() => reader.stop());
    return { system, pids, reader, cpu: [] as number[], rates: [] as number[] };
  });
  for (let round = 0; round < 2 * ROUNDS; round++)
    for (const { pids, reader, cpu, rates } of systems) {
      const [beforeMs, begunMs] = [spentMs(pids), performance.now()];
      await reader.run(workload, path);
      rates.push((1000 * ROUND_GB) / (performance.now() - begunMs));
      cpu.push((spentMs(pids) - beforeMs) / 1000 / ROUND_GB);
    }
  return systems.map(({ system, cpu, rates }) => ({
    system,
    cpuSecondsPerGb: medianOf(cpu),
    gbPerSecond: medianOf(rates),
  }));
});
printTable(["system", "servers' CPU seconds for a GB", "GB/s"], rows.map(Object.values));
saveResults("java_reads", { rounds: ROUNDS, rows });
