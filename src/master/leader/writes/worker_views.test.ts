import assert from "node:assert/strict";
import { test } from "node:test";
import { RockpoolError } from "../../../common/errors.ts";
import type { WorkerNetAddress } from "../../../common/file_facts.ts";
import { isSeenByWorkers } from "./worker_views.ts";

test("a file is seen when one live worker sees it, whatever the others answer", async () => {
  const answers = new Map<string, boolean | null>();
  const blocks = {
    workers: () =>
      [...answers.keys()].map((host) => {
        const ports = { rpcPort: 1, dataPort: 1, webPort: 1 };
        const address = { host, containerHost: "", domainSocketPath: "", tiers: [], ...ports };
        return { address, isLive: host !== "lost" };
      }),
  };
  const control = {
    findFile: async ({ host }: WorkerNetAddress) => {
      const answer = answers.get(host) ?? null;
      if (answer === null) throw new RockpoolError("UNIMPLEMENTED", "It is too old");
      return answer;
    },
  };
  const isSeen = () => isSeenByWorkers({ blocks, control }, { mountId: 1n, ufsPath: "/ufs/f" });
  assert.equal(await isSeen(), false);
  answers.set("old", null).set("other", false).set("lost", true);
  assert.equal(await isSeen(), false);
  answers.set("alone", true);
  assert.equal(await isSeen(), true);
});
