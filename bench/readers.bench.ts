/**
 * Shows how the CPU of a worker divides between its own process, which is serial, and its reader
 * processes: under Alluxio's Java client, and with TLS under ours. Needs JDK 17 and Maven.
 *
 * `node scripts/bench.mjs readers [--readers=0,4] [--megabytes=128] [--passes=3]`
 * @module
 */
import { randomBytes } from "node:crypto";
import { FileSystem } from "../src/client/file_system.ts";
import { TestCertificates } from "../src/tls/certificate_fixture.ts";
import { LocalCluster } from "../test/process/local_cluster.ts";
import { cpuMs, figure, numberFlag, printTable, saveResults, textFlag } from "./harness.ts";
import { startJavaLoad } from "./hot_paths/java_load.ts";
import { type Defer, withCleanUp } from "./hot_paths/systems.ts";

const STREAMS = 4;
const MEGABYTES = numberFlag("megabytes", 128);
const PASSES = numberFlag("passes", 3);
const GIGABYTES = (STREAMS * MEGABYTES * 2 ** 20) / 1e9;
/** The parts of a pass of Load.java, in their order. */
const JAVA_PARTS = [
  { label: "Java writes 1 GB", amount: GIGABYTES },
  { label: "Java reads 1 GB", amount: GIGABYTES },
  { label: "Java reads 4 KiB 1,000 times", amount: STREAMS / 2 },
];

/** CPU of the worker and of each reader, in ms. */
type Usage = readonly number[];
const rows: { readonly label: string; readonly usage: Usage }[] = [];

async function start(readers: string, definitions: readonly string[], defer: Defer) {
  const cluster = await LocalCluster.start({
    masters: 1,
    workers: 1,
    workerBytes: 4 * 1024 ** 3,
    definitions: [`rockpool.worker.reader.processes=${readers}`, ...definitions],
  });
  defer(() => cluster.stop());
  const started = cluster.log("worker", 1).matchAll(/readerStarted pid=(\d+)/g);
  const pids = [cluster.pid("worker", 1), ...[...started].map(([, pid]) => Number(pid))];
  return { masters: cluster.masters, usage: (): Usage => pids.map(cpuMs) };
}

function record(label: string, amount: number, spans: readonly (readonly Usage[])[]): void {
  const usage: number[] = [];
  for (const [before = [], after = []] of spans)
    for (const [at, ms] of after.entries())
      usage[at] = (usage[at] ?? 0) + (ms - (before[at] ?? 0)) / amount / spans.length;
  rows.push({ label, usage });
}

async function withJava(java: ReturnType<typeof startJavaLoad>, readers: string, defer: Defer) {
  const { masters, usage } = await start(readers, [], defer);
  const passes: Usage[][] = [];
  for (let pass = 0; pass <= PASSES; pass++) {
    // The load asks for the CPU time before and after each part.
    const marks: Usage[] = [];
    await java.run(
      { addresses: masters.join(), cpuMs: () => marks.push(usage()) },
      "io",
      MEGABYTES,
      STREAMS,
      1,
    );
    if (pass > 0) passes.push(marks);
  }
  for (const [at, { label, amount }] of JAVA_PARTS.entries())
    record(
      label,
      amount,
      passes.map((marks) => marks.slice(2 * at)),
    );
}

async function withTls(tls: string, readers: string, defer: Defer) {
  const definitions = ["alluxio.network.tls.enabled=true", `rockpool.security.dir=${tls}`];
  const { masters, usage } = await start(readers, definitions, defer);
  const clients = await Promise.all(
    Array.from({ length: STREAMS }, () => FileSystem.connect({ masters, tls })),
  );
  for (const files of clients) defer(() => files.close());
  await clients[0]?.writeFile("/file", randomBytes(MEGABYTES * 2 ** 20), {
    writeType: "MUST_CACHE",
  });
  const read = async (files: FileSystem) => {
    for await (const _ of (await files.openFile("/file")).chunks());
  };
  const spans: Usage[][] = [];
  for (let pass = 0; pass <= PASSES; pass++) {
    const before = usage();
    await Promise.all(clients.map(read));
    if (pass > 0) spans.push([before, usage()]);
  }
  record("TypeScript reads 1 GB with TLS", GIGABYTES, spans);
}

await withCleanUp(async (defer) => {
  const java = startJavaLoad();
  defer(java.stop);
  const certificates = await TestCertificates.make();
  defer(() => certificates.remove());
  const tls = certificates.folder(await certificates.issue());
  for (const readers of textFlag("readers", "0,4").split(",")) {
    await withCleanUp((deferOwn) => withJava(java, readers, deferOwn));
    await withCleanUp((deferOwn) => withTls(tls, readers, deferOwn));
  }
});
printTable(
  ["CPU, ms", "worker", "each reader", "all", "serial, %"],
  rows.map(({ label, usage: [own = 0, ...readers] }) => {
    const all = readers.reduce((sum, ms) => sum + ms, own);
    return [label, own, readers.map(figure).join(", ") || "–", all, (100 * own) / all];
  }),
);
saveResults("readers", { rows });
