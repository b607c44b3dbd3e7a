import assert from "node:assert/strict";
import { test } from "node:test";
import { ROOT_INODE_ID } from "../../base/common/ids.ts";
import { INITIALIZE, Replica } from "../commands/state_fixture.ts";
import { inodeRow } from "../model/inode.ts";
import { idKey, TABLE } from "../model/row_keys.ts";
import { unlisted } from "./unlisted_directories.ts";

test("unlisted() gives directories that an older build has restored the mark of others", () => {
  const replica = new Replica();
  replica.run(INITIALIZE);
  const root = replica.state.view.existing(ROOT_INODE_ID);
  assert.ok(root.kind === "directory");
  const markOf = (isListed: boolean, ufsFingerprint: string) => {
    const value = inodeRow.encode({ ...root, isListed, ufsFingerprint });
    return inodeRow.decode(unlisted({ key: idKey(TABLE.inode, root.id), value }).value);
  };
  assert.deepEqual(markOf(false, `listed ${root.childVersion}`), markOf(true, ""));
  assert.deepEqual(markOf(false, ""), { ...root, isListed: false, ufsFingerprint: "" });
});
