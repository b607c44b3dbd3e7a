/**
 * Programs that read a file and then remove or replace it, while the under store has a newer
 * version than the cache.
 * @module
 */

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { appendFile, mkdir, readFile, rename, rm, unlink, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, test } from "node:test";
import { promisify } from "node:util";
import { useMount } from "./mounted_cluster.ts";
import { reasonNotToMount } from "./this_host.ts";

const CANCELED = { stderr: /Operation canceled/ };

describe("a cached file that others change in the store", { skip: reasonNotToMount() }, () => {
  const mounted = useMount(["-o", "attr_timeout=600"], 2);
  const inStore = (path: string) => join(mounted.cluster.dir, "underFSStorage", path);
  const sh = async (script: string, host = 0) => {
    const options = { cwd: mounted.at("/", host), env: { ...process.env, LC_ALL: "C" } };
    return (await promisify(execFile)("sh", ["-ec", script], options)).stdout;
  };

  async function cache(name: string): Promise<void> {
    await mounted.files.writeFile(`/${name}`, "old\n", { writeType: "CACHE_THROUGH" });
    await mounted.files.getStatus(`/${name}`); // the sync interval begins
  }

  async function outdate(name: string): Promise<void> {
    await cache(name);
    await writeFile(inStore(name), "theirs\n");
  }

  /** The first run leaves their version alone, and the second works on it. */
  async function runTwice(name: string, script: string): Promise<void> {
    await outdate(name);
    await assert.rejects(sh(script), CANCELED);
    assert.equal(await readFile(inStore(name), "utf8"), "theirs\n");
    await sh(script);
  }

  test("sed -i fails once, and the log says why", async () => {
    await runTwice("edited", "sed -i 's/$/!/' edited");
    assert.equal(await mounted.text("/edited"), "theirs!\n");
    assert.match(mounted.log(), /\/edited was changed in the under store/);
  });

  test("gzip fails once", async () => {
    await runTwice("packed", "gzip -f packed");
    assert.equal(await sh("test ! -e packed; zcat packed.gz"), "theirs\n");
  });

  test("mv to another store fails once", async () => {
    const other = join(mounted.cluster.dir, "other");
    await mkdir(other);
    await mounted.files.mount("/other", other);
    await runTwice("moved", "mv moved other/");
    assert.equal(await mounted.text("/other/moved"), "theirs\n");
    assert.equal(await mounted.files.exists("/moved"), false);
  });

  test("mv of a tree to another store takes their files along", async () => {
    const other = join(mounted.cluster.dir, "trees");
    await mkdir(other);
    await mounted.files.mount("/trees", other);
    await outdate("tree/sub/known");
    assert.equal(await sh("ls tree/sub"), "known\n");
    await writeFile(inStore("tree/sub/unseen"), "unseen\n");
    await sh("mv tree trees/");
    assert.equal(await sh("cat trees/tree/sub/*"), "theirs\nunseen\n");
    assert.equal(existsSync(inStore("tree")), false);
  });

  test("mv sees the numbered backups that it has made", async () => {
    for (const from of ["from", join(mounted.cluster.dir, "from")]) {
      await sh(`for n in 1 2 3 4; do mkdir ${from}$n; echo $n > ${from}$n/f; done`);
      await sh(`mkdir to; timeout 20 mv --backup=numbered ${from}?/f to/`);
      assert.equal(await sh("cat to/f.~?~ to/f; rm -r to"), "1\n2\n3\n4\n");
    }
  });

  test("the listing of a tree waits for the store, not the rename, which stops others", async () => {
    const other = join(mounted.cluster.dir, "late");
    await mkdir(other);
    await mounted.files.mount("/late", other);
    await cache("slow/sub/known");
    assert.equal(await sh("ls slow/sub"), "known\n");
    await writeFile(inStore("slow/sub/unseen"), "unseen\n");
    await assert.rejects(rename(mounted.at("/slow"), mounted.at("/late/slow")), { code: "EXDEV" });
    assert.equal(await sh("ls slow/sub"), "known\n");
    assert.equal(await sh("ls slow > /dev/null; ls slow/sub"), "known\nunseen\n");
  });

  test("writing back a changed copy fails once", async () => {
    await runTwice("copied", "sed 's/$/!/' copied > copy; cat copy > copied");
    assert.equal(await mounted.text("/copied"), "theirs!\n");
  });

  test("cp -f, which removes a file that it cannot open, fails once", async () => {
    await runTwice("forced", "sed 's/$/!/' forced > next; cp -f next forced");
    assert.equal(await mounted.text("/forced"), "theirs!\n");
  });

  test("a backup has their version, and its removal fails once", async () => {
    await outdate("saved");
    await assert.rejects(sh("sed -i.bak 's/$/!/' saved; rm saved.bak"), CANCELED);
    assert.equal(await sh("cat saved.bak"), "theirs\n");
  });

  test("a file that was listed while it was empty is read whole", async () => {
    await mounted.files.writeFile("/grown", "", { writeType: "CACHE_THROUGH" });
    assert.equal(await sh("ls -l > /dev/null; cat grown"), "");
    await appendFile(inStore("grown"), "theirs\n");
    assert.equal(await sh("cat grown"), "theirs\n");
  });

  for (const [name, script] of [
    ["swept", "find swept -empty -delete"],
    ["archived", "tar cf archive --remove-files archived"],
  ] as const)
    test(`a file that was shown as empty and has grown stays after ${script}`, async () => {
      await mounted.files.writeFile(`/${name}`, "", { writeType: "CACHE_THROUGH", mode: 0o644 });
      await appendFile(inStore(name), "theirs\n");
      await assert.rejects(sh(script), CANCELED);
      assert.equal(await sh(`cat ${name}`), "theirs\n");
      await sh(`rm ${name}`);
    });

  test("a file that nobody has read is overwritten at once", async () => {
    await outdate("unlisted/blind");
    await sh("test -s unlisted/blind; echo mine > unlisted/blind");
    assert.equal(await readFile(inStore("unlisted/blind"), "utf8"), "mine\n");
  });

  for (const change of ["cat copy >", "cp copy next; mv next", "rm"])
    test(`"${change}" fails once after a read by another host, or by an earlier process`, async () => {
      const name = `elsewhere/${change.length}`;
      await outdate(name);
      await sh(`cat ${name} > copy`, 1);
      await mounted.mountAgain(1);
      await assert.rejects(sh(`${change} ${name}`), CANCELED);
      assert.equal(await readFile(inStore(name), "utf8"), "theirs\n");
      await sh(`${change} ${name}`);
    });

  test("a version that was read under a directory's lease is removed at once", async () => {
    for (let n = 0; n < 20; n++) await cache(`hot/${n}`);
    await sh("cat hot/*");
    await writeFile(inStore("hot/7"), "theirs\n");
    await mounted.files.getStatus("/hot/7", { syncIntervalMs: 0 });
    assert.equal(await sh("cat hot/1? hot/1? > /dev/null; cat hot/7; rm hot/7"), "theirs\n");
  });

  test("a file that nobody has read goes by its name", async () => {
    await outdate("unlisted/unread");
    await sh("rm unlisted/unread");
    assert.equal(existsSync(inStore("unlisted/unread")), false);
  });

  test("an open file that they have removed is replaced", async () => {
    await cache("gone");
    await mounted.open(mounted.at("/gone"));
    await rm(inStore("gone"));
    await sh("echo mine > next; mv next gone");
    assert.equal(await mounted.text("/gone"), "mine\n");
  });

  test("two hosts take turns", async () => {
    await mounted.files.createDirectory("/turns");
    const through = new Map([["alluxio.user.file.writetype.default", "THROUGH"]]);
    await mounted.files.setPathDefaults("/turns", through);
    await sh("echo 0 > turns/f");
    for (const change of ["sed -i s/0/1/ turns/f", "echo 2 > turns/f", "rm turns/f"]) {
      await sh("cat turns/f");
      await mounted.files.writeFile("/turns/f", "0\n", { isOverwrite: true, writeType: "THROUGH" });
      await sh("sed -i s/0/00/ turns/f", 1);
      await sh(change);
    }
  });
});

describe("a new file whose name others take in the store", { skip: reasonNotToMount() }, () => {
  const mounted = useMount(["-Dalluxio.user.file.writetype.default=CACHE_THROUGH"]);
  const inStore = (path: string) => join(mounted.cluster.dir, "underFSStorage", path);
  const LARGE = 3 * 2 ** 20;

  async function overtaken(name: string, lengthBytes: number) {
    const file = await mounted.open(mounted.at(name), "wx");
    await file.write(Buffer.alloc(lengthBytes));
    await writeFile(inStore(name), "theirs");
    return file;
  }

  test("the cleanup after the failed close leaves their file, until that is read", async () => {
    for (const lengthBytes of [5, LARGE]) {
      const name = `cleaned${lengthBytes}`;
      await assert.rejects((await overtaken(name, lengthBytes)).close(), { code: "EEXIST" });
      await assert.rejects(unlink(mounted.at(name)), { code: /ECANCELED|ENOENT/ });
      assert.equal(await readFile(mounted.at(name), "utf8"), "theirs");
      await unlink(mounted.at(name));
      assert.equal(existsSync(inStore(name)), false);
    }
  });

  test("a backup that is moved back after the failed close leaves their file", async () => {
    for (const lengthBytes of [5, LARGE]) {
      const name = `edited${lengthBytes}`;
      const restore = () => rename(mounted.at(`${name}~`), mounted.at(name));
      await writeFile(mounted.at(`${name}~`), "backup");
      await assert.rejects((await overtaken(name, lengthBytes)).close(), { code: "EEXIST" });
      await assert.rejects(restore(), { code: /ECANCELED|EEXIST/ });
      assert.equal(await readFile(mounted.at(name), "utf8"), "theirs");
      await restore();
      assert.equal(await readFile(inStore(name), "utf8"), "backup");
    }
  });

  test("a lost name that is free again can be renamed to", async () => {
    await writeFile(mounted.at("freed~"), "backup");
    await assert.rejects((await overtaken("freed", 5)).close(), { code: "EEXIST" });
    assert.equal(await mounted.text("/freed"), "theirs");
    await mounted.files.delete("/freed");
    await rename(mounted.at("freed~"), mounted.at("freed"));
    assert.equal(await readFile(inStore("freed"), "utf8"), "backup");
  });

  test("a removal of the open file, or a rename over it, leaves their file", async () => {
    await writeFile(mounted.at("source"), "source");
    const changes = { removed: unlink, replaced: (to: string) => rename(mounted.at("source"), to) };
    for (const [way, change] of Object.entries(changes))
      for (const lengthBytes of [5, LARGE]) {
        const name = `${way}${lengthBytes}`;
        const file = await overtaken(name, lengthBytes);
        await Promise.allSettled([change(mounted.at(name))]);
        await Promise.allSettled([file.close()]);
        assert.equal(await readFile(inStore(name), "utf8"), "theirs", name);
      }
    assert.equal(await readFile(mounted.at("source"), "utf8"), "source");
  });
});
