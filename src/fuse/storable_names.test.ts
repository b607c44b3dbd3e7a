import assert from "node:assert/strict";
import { constants } from "node:os";
import { test } from "node:test";
import { CALLER, mountFake } from "./mount_fixture.ts";
import { MountedFiles } from "./mounted_files.ts";
import type { Operation } from "./request.ts";

const LONG_ROOT = `s3a://bucket/${"d".repeat(768)}`;
const CASES = [
  ["hdfs://nn:8020/data", "log-12:00", "EINVAL"],
  ["swebhdfs://nn:9871/", ".snapshot", "EINVAL"],
  ["hdfs://nn:8020/data", "n".repeat(255), null],
  ["s3://bucket/data", "log-12:00", null],
  ["/folder", "log-12:00", null],
  [LONG_ROOT, "n".repeat(255), null],
  [`${LONG_ROOT}d`, "n".repeat(255), "ENAMETOOLONG"],
] as const;

for (const [ufsRoot, name, code] of CASES)
  test(`${name.slice(0, 9)} in ${ufsRoot.slice(0, 20)} gets ${code ?? "through"}`, async () => {
    const { cluster, clients, view, spool, notes } = await mountFake();
    const files = new MountedFiles(view, { spool, unfinished: notes }, () => assert.fail());
    cluster.ufsRoot = ufsRoot;
    const { root } = view.nodes;
    view.changed(root);
    const errnoOf = async (operation: Operation) => {
      const answer = await files.answer({ ...CALLER, unique: 1, node: root.id, operation });
      return Math.abs(Buffer.from(answer?.header ?? []).readInt32LE(4));
    };
    const rename = (from: string, toName: string) =>
      errnoOf({ kind: "rename", name: from, toNode: root.id, toName, flags: 0 });
    // Other clients may have made such a file.
    await clients.use("root", (client) => client.writeFile(`/${name}`, "bytes"));
    assert.equal(await rename(name, "f"), 0);
    assert.equal(await rename("f", name), code === null ? 0 : constants.errno[code]);
    if (code === null) return;
    for (const operation of [
      { kind: "create", name, mode: 0o644, flags: 0 },
      { kind: "makeFile", name, mode: 0o644 },
      { kind: "makeDirectory", name, mode: 0o755 },
      { kind: "makeSymbolicLink", name, target: "f" },
    ] as const)
      assert.equal(await errnoOf(operation), constants.errno[code]);
    assert.deepEqual([...cluster.files.keys()], ["/", "/f"]);
  });
