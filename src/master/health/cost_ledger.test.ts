import assert from "node:assert/strict";
import { test } from "node:test";
import { ACCOUNTED_MAX } from "../../base/common/directory_costs.ts";
import { READ_FOR_PEER, RELAYED_READ, Usage } from "../../base/telemetry/activity_report.ts";
import { Proposer, SYSTEM } from "../leader/proposer.ts";
import { createMaster, newFolder, root } from "../leader/ufs_fixture.ts";
import { at, CREATE_DIRECTORY } from "../namespace/master_fixture.ts";
import { CostLedger } from "./cost_ledger.ts";

async function setUp(...paths: readonly string[]) {
  const master = createMaster();
  const proposer = new Proposer(master.journal, master.state, master.world.clock);
  for (const path of paths.map(at)) {
    await master.fileSystem.createDirectory(root, path, CREATE_DIRECTORY);
    await proposer.propose(SYSTEM, {
      kind: "setFolderQuota",
      path,
      bytes: { max: 9 },
      files: null,
    });
  }
  const ledger = new CostLedger(master.shares.directories);
  ledger.refresh();
  return { master, ledger };
}

test("costs count for each quota above, and a relayed read counts once", async () => {
  const { ledger } = await setUp("/a", "/a/inner", "/ab");
  const usage = (change: Partial<Usage>) => Object.assign(new Usage(), change);
  ledger.addReads("/a/x", "readLocal", usage({ localBytes: 1 }));
  ledger.addReads("/a/inner", RELAYED_READ, usage({ peerBytes: 10 }));
  ledger.addReads("/a/inner", READ_FOR_PEER, usage({ storeBytes: 10 }));
  const directory = ledger.list()[1]?.id ?? "";
  ledger.addRequests(new Map(Object.entries({ directory, cost: "writes" })), 3);
  assert.deepEqual(
    ledger
      .list()
      .map(({ path, hitBytes, missBytes, writes }) => [path, hitBytes, missBytes, writes]),
    [
      ["/a", 1, 10, 3],
      ["/a/inner", 0, 10, 3],
      ["/ab", 0, 0, 0],
    ],
  );
});

test("a mount below a directory counts for it", async () => {
  const { master, ledger } = await setUp("/a");
  const ufsUri = newFolder();
  const options = { isReadOnly: false, isShared: false, properties: new Map(), isRemount: false };
  await master.fileSystem.mount(root, at("/a/m"), { ...options, ufsUri });
  const directoryId = BigInt(ledger.list()[0]?.id ?? "");
  assert.deepEqual(master.shares.directories.storeTrees(), [
    { directoryId, store: master.root, path: `${master.root}/a` },
    { directoryId, store: ufsUri, path: ufsUri },
  ]);
});

test("the number of accounted directories is bounded", async () => {
  const paths = Array.from({ length: ACCOUNTED_MAX + 1 }, (_, name) => `/${name}`);
  const { master, ledger } = await setUp(...paths);
  assert.equal(ledger.list().length, ACCOUNTED_MAX);
  assert.equal(master.shares.directories.storeTrees().length, ACCOUNTED_MAX);
});
