/**
 * A real Prometheus that evaluates the shipped alerts. It is taken from the PATH, or installed once
 * from conda-forge.
 * @module
 */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { cached, canRun, install } from "../engines/engine.ts";
import { isRunnable } from "../interop/java_client.ts";
import { serve } from "./minio_server.ts";
import { freePorts } from "./ports.ts";

export const canRunPrometheus = () =>
  isRunnable("prometheus", "--version") || canRun("PROMETHEUS", { micromamba: "--version" });

function program(): string {
  if (isRunnable("prometheus", "--version")) return "prometheus";
  const folder = cached("prometheus", (partial) =>
    install("micromamba", [
      "create",
      "-qy",
      "-p",
      join(partial, "env"),
      "-c",
      "conda-forge",
      "prometheus",
    ]),
  );
  return join(folder, "env/bin/prometheus");
}

export type Prometheus = {
  /** Names of the alerts whose conditions hold, without waiting for their durations. */
  alerts(): Promise<readonly string[]>;
  stop(): Promise<void>;
};

/** @param masters host:port of their web ports */
export async function startPrometheus(masters: readonly string[]): Promise<Prometheus> {
  const folder = mkdtempSync(join(tmpdir(), "prometheus-"));
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  const job = { job_name: "rockpool-masters", metrics_path: "/metrics/prometheus/" };
  const settings = {
    global: { scrape_interval: "1s", evaluation_interval: "1s" },
    scrape_configs: [{ ...job, static_configs: [{ targets: masters }] }],
    rule_files: [resolve("conf/alerts.yml")],
  };
  writeFileSync(join(folder, "prometheus.yml"), JSON.stringify(settings));
  const flags = [
    `--config.file=${join(folder, "prometheus.yml")}`,
    `--storage.tsdb.path=${join(folder, "data")}`,
    `--web.listen-address=${address}`,
  ];
  const stop = await serve([program(), ...flags], {}, `http://${address}/-/ready`);
  const query = async (expression: string) => {
    const answer = await fetch(`http://${address}/api/v1/query?query=${expression}`);
    const { data } = (await answer.json()) as {
      data: { result: readonly { metric: { alertname: string } }[] };
    };
    return data.result;
  };
  return {
    async alerts() {
      // Before the first evaluation, no alert says nothing.
      if ((await query("count_over_time(up[1h])>2")).length < masters.length) return ["unknown"];
      return [...new Set((await query("ALERTS")).map(({ metric }) => metric.alertname))].sort();
    },
    async stop() {
      await stop();
      rmSync(folder, { recursive: true });
    },
  };
}
