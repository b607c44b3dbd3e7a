/**
 * Programs that list a directory while others move it, or write a file that leaves the cluster.
 * @module
 */
import assert from "node:assert/strict";
import { mkdir, opendir, readdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, test } from "node:test";
import { useMount } from "./mounted_cluster.ts";
import { reasonNotToMount } from "./this_host.ts";

describe("changes by others under an open descriptor", { skip: reasonNotToMount() }, () => {
  const mounted = useMount(["-Dalluxio.user.file.writetype.default=CACHE_THROUGH"]);
  const inStore = (path: string) => join(mounted.cluster.dir, "underFSStorage", path);

  for (const [count, readFirst] of [
    [5, 0],
    [2500, 1],
  ] as const)
    test(`a listing of ${count} names follows its directory`, async () => {
      const { files } = mounted;
      for (const isTaken of readFirst > 0 ? [false, true] : [false]) {
        const path = `/listed-${count}-${isTaken}`;
        await mkdir(inStore(path));
        for (let number = 0; number < count; number++)
          await writeFile(inStore(`${path}/${number}`), "");
        const directory = await opendir(mounted.at(path));
        const names = new Set(readFirst > 0 ? [(await directory.read())?.name] : []);
        await files.rename(path, `${path}-moved`);
        if (isTaken) await files.createDirectory(path);
        for await (const { name } of directory) names.add(name);
        assert.equal(names.size, count);
      }
    });

  test("a listing is whole, or fails, when another directory has taken the path", async () => {
    const { files } = mounted;
    await mkdir(inStore("/cur"));
    await mkdir(inStore("/next"));
    for (let number = 0; number < 1500; number++) await writeFile(inStore(`/next/${number}`), "");
    assert.equal((await readdir(mounted.at("/cur"))).length, 0);
    const opened = await opendir(mounted.at("/cur"));
    await files.rename("/cur", "/old");
    await files.rename("/next", "/cur");
    let count = 0;
    for await (const _ of opened) count++;
    assert.ok([0, 1500].includes(count), `${count} names`);

    for (const make of [() => files.createDirectory("/cur"), () => files.writeFile("/cur", "")]) {
      const pages = files.listPages("/cur");
      await pages.next();
      await files.rename("/cur", "/older");
      await make();
      await assert.rejects(pages.next(), /\/cur was replaced while it was listed/);
      await files.delete("/cur");
      await files.rename("/older", "/cur");
    }
  });

  test("an open log without changes keeps its name when it is loaded again", async () => {
    await mounted.files.writeFile("/synced", "one\n", { writeType: "CACHE_THROUGH" });
    const file = await mounted.open(mounted.at("/synced"), "a");
    await mounted.files.delete("/synced", { isAlluxioOnly: true });
    await mounted.files.getStatus("/synced");
    await readdir(mounted.at("/"));
    await file.write("two\n");
    await file.close();
    assert.equal(await readFile(inStore("/synced"), "utf8"), "one\ntwo\n");
  });

  test("an append goes on when its file or directory leaves the cluster alone", async () => {
    for (const [directory, removed] of [
      ["/file", "/file/log"],
      ["/tree", "/tree"],
    ] as const) {
      await mounted.files.writeFile(`${directory}/log`, "old\n", { writeType: "CACHE_THROUGH" });
      const file = await mounted.open(mounted.at(`${directory}/log`), "a");
      await file.write("one\n");
      await mounted.files.delete(removed, { isRecursive: true, isAlluxioOnly: true });
      await file.write("two\n");
      await file.close();
      assert.equal(await readFile(inStore(`${directory}/log`), "utf8"), "old\none\ntwo\n");
    }
  });

  test("it does not replace what others have written into the store meanwhile", async () => {
    await mounted.files.writeFile("/theirs", "old\n", { writeType: "CACHE_THROUGH" });
    const file = await mounted.open(mounted.at("/theirs"), "a");
    await file.write("one\n");
    await mounted.files.delete("/theirs", { isAlluxioOnly: true });
    await writeFile(inStore("/theirs"), "new\n");
    await assert.rejects(file.close());
    assert.equal(await readFile(inStore("/theirs"), "utf8"), "new\n");
  });
});
