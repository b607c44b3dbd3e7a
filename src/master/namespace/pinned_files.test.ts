import assert from "node:assert/strict";
import { test } from "node:test";
import type { InodeId } from "../../base/common/ids.ts";
import type { PersistRow } from "../model/inode.ts";
import { pinnedFileIds } from "./pinned_files.ts";

const row: PersistRow = { tempUfsPath: "/t", state: "waiting" };

test("pinnedFileIds() lists unpersisted files, then pinned ones, then those with a minimum of copies", () => {
  const waiting = [1n, 2n] as InodeId[];
  const pinned = [2n, 3n, 4n] as InodeId[];
  const asking = [
    { fileId: 5n as InodeId, isHeld: false },
    { fileId: 6n as InodeId, isHeld: true },
  ];
  const view = {
    persistRows: (_after: InodeId | null, limit: number) =>
      waiting.slice(0, limit).map((fileId) => ({ fileId, row })),
    pinnedFiles: (_after: InodeId | null, limit: number) => {
      assert.ok(limit > 0);
      return pinned.slice(0, limit);
    },
    filesWithCopies: (_after: InodeId | null, limit: number) => {
      assert.ok(limit > 0);
      return asking.slice(0, limit);
    },
  };
  assert.deepEqual(pinnedFileIds(view), {
    pinnedFileIds: [1n, 2n, 2n, 3n, 4n, 6n],
    unpersistedCount: 2,
  });
  assert.deepEqual(pinnedFileIds(view, 3).pinnedFileIds, [1n, 2n, 2n]);
  assert.deepEqual(pinnedFileIds(view, 2).pinnedFileIds, [1n, 2n]);
});
