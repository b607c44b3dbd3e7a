import assert from "node:assert/strict";
import { test } from "node:test";
import type { ClusterAdmin } from "../../../client/admin/cluster_admin.ts";
import type { FileSystem } from "../../../client/file_system.ts";
import type { Session } from "../core/session.ts";
import { warnOfUnstored } from "./unstored.ts";

type Asked = Pick<ClusterAdmin, "metrics" | "unfinishedInStores">;

/** The warning before workers of such a cluster are stopped. */
async function warningOf(files: () => Promise<Pick<FileSystem, "admin">>): Promise<string> {
  const said: string[] = [];
  const console = { err: (text: string) => void said.push(text) };
  const session = { console, limitTimeout() {}, files } as unknown as Session; // only these are used
  await warnOfUnstored(session);
  return said.join("");
}

function clusterOf(running: number, failed: readonly string[]) {
  const admin: Asked = {
    metrics: async () =>
      new Map([["Master.AsyncPersistsRunning", { type: "GAUGE", value: running }]]),
    unfinishedInStores: async () => ({
      changes: [],
      files: failed.map((path) => ({ path, reason: "the disk is full" })),
    }),
  };
  return async () => ({ admin }) as unknown as Pick<FileSystem, "admin">; // only these are asked
}

test("a stop of all workers warns of files that the under store lacks, and is never held up", async () => {
  const warning = /^Warning: files are still on their way .* `fs persist \/`\n$/;
  assert.match(await warningOf(clusterOf(2, [])), warning);
  assert.match(await warningOf(clusterOf(0, ["/a"])), warning);
  assert.equal(await warningOf(clusterOf(0, [])), "");
  assert.equal(await warningOf(() => Promise.reject(new Error("no master leads"))), "");
});
