/**
 * An edge client, with real processes, while one of two workers is suspended.
 * @module
 */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { resolve } from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { DEFAULT_TIMEOUTS } from "../../src/client/context.ts";
import { FileSystem } from "../../src/client/file_system.ts";
import { LocalCluster } from "./local_cluster.ts";

type EdgeClient = { read(path: string): Promise<Uint8Array>; close(): void };
/** The built edge package. Its sources need the types of browsers. */
const {
  connect,
  writeFile,
}: {
  connect(options: { masters: readonly string[]; token: string; budgetMs: number }): EdgeClient;
  writeFile(client: EdgeClient, path: string, content: string): Promise<unknown>;
} = await import(pathToFileURL(resolve("workers-runtime/dist/index.js")).href);

/** The leader picks workers at random. With this many calls, it picks both. */
const NAMES = Array.from({ length: 16 }, (_, at) => `f${at}`);

test("the leader leaves a suspended worker before edge clients give up", async () => {
  const cluster = await LocalCluster.start({ masters: 1, workers: 2 });
  const files = await FileSystem.connect({ masters: cluster.masters });
  const edge = connect({
    masters: [`http://localhost:${cluster.node("master", 1).webPort}`],
    token: (await cluster.cli("token", "add", "ann")).stdout.trim(),
    // More than the default, for busy machines.
    budgetMs: (2 * DEFAULT_TIMEOUTS.streamStallMs) / 3,
  });
  const bytes = randomBytes(1000);
  const use = (folder: string) =>
    Promise.all([
      ...NAMES.map(async (name) => assert.ok(bytes.equals(await edge.read(`${folder}/${name}`)))),
      ...NAMES.map((name) => writeFile(edge, `${folder}/new-${name}`, name)),
    ]);
  try {
    for (const folder of ["/before", "/during"]) {
      await files.createDirectory(folder, { mode: 0o777 });
      for (const name of NAMES)
        await files.writeFile(`${folder}/${name}`, bytes, { writeType: "THROUGH" });
    }
    await use("/before"); // connects the leader to the workers
    cluster.kill("worker", 1, "SIGSTOP");
    await use("/during").finally(() => cluster.kill("worker", 1, "SIGCONT"));
    for (const name of NAMES)
      assert.equal(String(Buffer.from(await files.readFile(`/during/new-${name}`))), name);
  } finally {
    edge.close();
    await files.close();
    await cluster.stop();
  }
});
