/**
 * Names that the kernel still knows, while others have given them to something of another kind.
 * @module
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { chown, mkdir, readdir, rename, rmdir, stat, unlink } from "node:fs/promises";
import { join } from "node:path";
import { describe, test } from "node:test";
import { allAclEntries } from "../../src/base/common/acl.ts";
import { useMount } from "./mounted_cluster.ts";
import { reasonNotToMount } from "./this_host.ts";

describe("names of a mount that others have taken", { skip: reasonNotToMount() }, () => {
  const mounted = useMount(["-o", "attr_timeout=600"]);
  const { at, open, text } = mounted;

  /** Makes a directory through the mount, which others replace by a file. */
  async function turnIntoFile(path: string): Promise<void> {
    await mkdir(at(path));
    await mounted.files.delete(path);
    await mounted.files.writeFile(path, "theirs");
  }

  test("rmdir leaves a file alone", async () => {
    await turnIntoFile("/removed");
    await assert.rejects(rmdir(at("/removed")), { code: "ENOTDIR" });
    assert.equal(await text("/removed"), "theirs");
  });

  test("rmdir removes another empty directory", async () => {
    await mkdir(at("/again"));
    await mounted.files.delete("/again");
    await mounted.files.createDirectory("/again");
    await rmdir(at("/again"));
    assert.equal(await mounted.files.exists("/again"), false);
  });

  test("rmdir says that a directory is not empty to a user who may not list it", async () => {
    await mounted.files.createDirectory("/shared", { mode: 0o777 });
    await mounted.files.createDirectory("/shared/closed", { mode: 0o700 });
    await mounted.files.writeFile("/shared/closed/f", "theirs");
    const nobody = { uid: 65534, gid: 65534, cwd: "/", env: { ...process.env, LC_ALL: "C" } };
    const { stderr } = spawnSync("rmdir", [at("/shared/closed")], nobody);
    assert.match(String(stderr), /Directory not empty/);
  });

  test("a directory is not renamed over a file", async () => {
    await mkdir(at("/mine"));
    await turnIntoFile("/target");
    await assert.rejects(rmdir(at("/unseen")), { code: "ENOENT" });
    await mounted.files.writeFile("/unseen", "theirs");
    for (const path of ["/target", "/unseen"]) {
      await assert.rejects(rename(at("/mine"), at(path)), path);
      assert.equal(await text(path), "theirs");
    }
  });

  test("programs are not told to copy a file to a name that its store refuses", async () => {
    // The cluster takes the new path, but the store's own folder makes it too long.
    const store = join(mounted.cluster.dir, ...Array(15).fill("s".repeat(250)));
    await mkdir(store, { recursive: true });
    await mounted.files.mount("/deep", store);
    const directory = `/deep/${"d".repeat(3900 - store.length)}`;
    await mounted.files.writeFile(`${directory}/f`, "stored", { writeType: "CACHE_THROUGH" });
    const refused = at(`${directory}/${"n".repeat(250)}`);
    // After EXDEV, mv would copy the file, and remove the stored one.
    await assert.rejects(rename(at(`${directory}/f`), refused), { code: "EINVAL" });
    assert.deepEqual(await readdir(at(directory)), ["f"]);
  });

  test("an empty directory stays when no other can take its place", async () => {
    const store = join(mounted.cluster.dir, "other store");
    await mkdir(store);
    await mounted.files.mount("/other", store);
    await mounted.files.writeFile("/source/f", "mine");
    await mkdir(at("/other/empty"), { mode: 0o710 });
    await chown(at("/other/empty"), 65534, 65534);
    const before = await mounted.files.getStatus("/other/empty");
    await assert.rejects(rename(at("/source"), at("/other/empty")), { code: "EXDEV" });
    assert.equal((await mounted.files.getStatus("/other/empty")).id, before.id);
    const { mode, uid } = await stat(at("/other/empty"));
    assert.deepEqual([mode, uid], [0o40710, 65534]);
    assert.equal((await mounted.files.getStatus("/other/empty")).mode, 0o710);
    assert.equal(spawnSync("mv", ["-T", at("/source"), at("/other/empty")]).status, 0);
    assert.equal(await text("/other/empty/f"), "mine");
  });

  test("an empty directory keeps its access control lists after a failed rename over it", async () => {
    const { cluster, files } = mounted;
    await files.writeFile("/large/f", "too much");
    for (const path of ["/small/plain", "/small/listed"]) await files.createDirectory(path);
    await files.quotas.set({ path: "/small" }, { bytesMax: 1 });
    for (const words of [
      ["user:ann:rwx,mask::r-x,default:user:ben:r-x", "/small/listed"],
      ["default:user:cleo:rwx", "/small"],
    ])
      assert.equal((await cluster.cli("fs", "setfacl", "-m", ...words)).exit, 0);
    for (const path of ["/small/plain", "/small/listed"]) {
      const before = allAclEntries(await files.getStatus(path));
      // Node has no name for EDQUOT.
      await assert.rejects(rename(at("/large"), at(path)), { errno: -122 });
      assert.deepEqual(allAclEntries(await files.getStatus(path)), before);
    }
  });

  test("directories of the root list their parent", async () => {
    await mkdir(at("/top"));
    assert.equal(String(spawnSync("ls", ["-a", at("/top")]).stdout), ".\n..\n");
    assert.notEqual((await stat(at("/"))).ino, 0);
  });

  test("the removal of an open file leaves a directory alone", async () => {
    await mounted.files.writeFile("/open", "old");
    await open(at("/open"));
    await mounted.files.delete("/open");
    await mounted.files.writeFile("/open/f", "theirs");
    await assert.rejects(unlink(at("/open")));
    assert.equal(await text("/open/f"), "theirs");
  });
});
