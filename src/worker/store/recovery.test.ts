import assert from "node:assert/strict";
import { rmSync, truncateSync } from "node:fs";
import { test } from "node:test";
import { Latch } from "../../base/world/waiting.ts";
import { type Disk, nodeDisk } from "./disk.ts";
import {
  dataFile,
  id,
  inFolder,
  open,
  pattern,
  read,
  sideFile,
  start,
  write,
} from "./store_fixture.ts";

test("blocks are served before they are listed, damaged ones are not, and writers wait", () =>
  inFolder(async (folder) => {
    const first = await open(folder);
    for (const n of [1, 2, 3, 4]) await write(first, id(n), pattern(100, n));
    await first.close();
    truncateSync(dataFile(folder, id(2)), 50);
    rmSync(sideFile(folder, id(3)));
    const [real, listing] = [nodeDisk(), new Latch()];
    const files: Disk["files"] = async (path) => {
      if (path.endsWith("alluxioworker")) await listing.wait();
      return real.files(path);
    };

    const store = await start(folder, { ...real, files });
    const rewriting = assert.rejects(write(store, id(4), pattern(1, 1)), {
      status: "ALREADY_EXISTS",
    });
    assert.deepEqual(await read(store, id(1)), pattern(100, 1));
    for (const n of [2, 9]) assert.equal(await store.openReader(id(n), true), null);
    assert.deepEqual(folder.events, [{ kind: "blockRecovery", phase: "listing", blockCount: 0 }]);

    listing.open();
    await Promise.all([store.recovery.done, rewriting]);
    assert.deepEqual(store.blockIds(), [id(1), id(4)]);
    assert.deepEqual(
      store.found.all().map((block) => block.id),
      [id(2), id(3)],
    );
    assert.equal(store.usedBytes, 350);
    await store.close();
  }));
