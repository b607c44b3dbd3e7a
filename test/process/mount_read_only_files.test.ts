/**
 * Files in a mount whose mode lets nobody write them, and whose owner is not root.
 * @module
 */
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { appendFile, stat } from "node:fs/promises";
import { before, describe, test } from "node:test";
import { promisify } from "node:util";
import { useMount } from "./mounted_cluster.ts";
import { reasonNotToMount } from "./this_host.ts";

const run = promisify(execFile);

describe("read-only files of a user in a mount", { skip: reasonNotToMount() }, () => {
  const mounted = useMount();
  const { at, text } = mounted;
  const nobody = { uid: 65534, gid: 65534, cwd: "/" };
  const wordsOf = (script: string) => ["-ec", `cd "$0"; ${script}`, at("/own")];
  const shell = (script: string) => run("sh", wordsOf(script), nobody);

  before(() => mounted.files.createDirectory("/own", { mode: 0o777 }));

  test("their owner sets their times, and copies them with these", async () => {
    await shell("echo text >a; chmod 444 a; touch -d @1000 a; cp -p a b");
    for (const path of ["/own/a", "/own/b"]) {
      const { mode, mtimeMs } = await stat(at(path));
      assert.deepEqual([mode & 0o777, mtimeMs, await text(path)], [0o444, 1_000_000, "text\n"]);
    }
  });

  test("others do not set their times", async () => {
    await mounted.files.writeFile("/own/theirs", "", { mode: 0o444 });
    await assert.rejects(shell("touch -d @1000 theirs"));
    assert.equal((await mounted.files.getStatus("/own/theirs")).mode, 0o444);
  });

  test("others do not set the times of a file that is being written", async () => {
    const file = await mounted.open(at("/own/open"), "w");
    await file.write("text");
    await assert.rejects(shell("touch -c -d @1000 open"), /Operation not permitted/);
    await file.close();
    assert.notEqual((await stat(at("/own/open"))).mtimeMs, 1_000_000);
  });

  for (const mode of [0o666, 0o644])
    test(`the mode ${mode.toString(8)} says who touches a moved open file`, async () => {
      const path = `/own/moved-${mode}`;
      await mounted.files.writeFile(path, "a", { mode });
      const file = await mounted.open(at(path), "a");
      await file.write("b");
      await mounted.files.rename(path, `${path}-away`);
      // With "-", touch uses its standard output.
      const touch = spawn("touch", ["-"], { ...nobody, stdio: ["ignore", file.fd] });
      const [code] = await once(touch, "exit");
      await file.close();

      assert.deepEqual([code, await text(`${path}-away`)], [mode === 0o666 ? 0 : 1, "ab"]);
    });

  /** The user has a file open, which becomes read-only. Others act, and the user appends. */
  async function appendAfter(name: string, deed: (path: string) => Promise<void>) {
    const script = `umask 222; exec 3>>${name}; echo a >&3; echo opened; read go; echo b >&3`;
    const writer = spawn("sh", wordsOf(script), nobody);
    const ended = once(writer, "exit");
    await Promise.race([once(writer.stdout, "data"), ended]);
    await deed(`/own/${name}`).finally(() => writer.stdin.end("\n"));
    await ended;
    assert.equal(await text(`/own/${name}`), "a\nb\n");
    const status = await mounted.files.getStatus(`/own/${name}`);
    assert.equal(status.mode, 0o444);
    return status;
  }

  test("a new version keeps their extended attributes", async () => {
    const xattr = new Map([["color", Buffer.from("red")]]);
    const now = await appendAfter("red", (path) => mounted.files.setAttribute(path, { xattr }));
    assert.ok(now.xattr.has("color"));
  });

  for (const [name, ttlMs, ttlAction] of [
    ["spared", -1, "DELETE"],
    ["freed", 3_600_000, "FREE"],
  ] as const)
    test(`a new version takes the time to live of its close: ${name}`, async () => {
      const path = `/own/${name}`;
      await shell(`echo old >${name}`);
      await mounted.files.setAttribute(path, { ttlMs: 3_600_000, ttlAction: "DELETE" });
      const file = await mounted.open(at(path), "w");
      await file.write(Buffer.alloc(2 * 1024 ** 2)); // so much begins the new version
      await mounted.files.setAttribute(path, { ttlMs, ttlAction, mode: 0o444 });
      await file.close();
      const now = await mounted.files.getStatus(path);
      assert.deepEqual([now.ttlMs, now.ttlAction], [ttlMs, ttlAction]);
    });

  test("a new version keeps no time to live that only its directory gave it", async () => {
    await shell("mkdir timed; echo old >timed/f");
    const file = await mounted.open(at("/own/timed/f"), "w");
    await file.write(Buffer.alloc(2 * 1024 ** 2));
    assert.equal((await mounted.cluster.cli("fs", "setTtl", "/own/timed", "1h")).exit, 0);
    await mounted.files.setAttribute("/own/timed/f", { ttlMs: -1 });
    await file.close();
    assert.equal((await mounted.files.getStatus("/own/timed/f")).ttlMs, -1);
  });

  test("a new version keeps no mode or owner that only its directory gave it", async () => {
    await run("sh", wordsOf("mkdir opened; echo old >opened/f"));
    const { mode, owner } = await mounted.files.getStatus("/own/opened/f");
    const file = await mounted.open(at("/own/opened/f"), "w");
    await file.write(Buffer.alloc(2 * 1024 ** 2));
    assert.equal((await mounted.cluster.cli("fs", "chmod", "-R", "777", "/own/opened")).exit, 0);
    assert.equal((await mounted.cluster.cli("fs", "chown", "-R", "nobody", "/own/opened")).exit, 0);
    await mounted.files.setAttribute("/own/opened/f", { mode, owner });
    await file.close();
    const now = await mounted.files.getStatus("/own/opened/f");
    assert.deepEqual([now.mode, now.owner], [mode, owner]);
  });

  for (const owner of ["nobody", "daemon"])
    test(`a new version keeps the group of a file of ${owner}`, async () => {
      const name = `of-${owner}`;
      await mounted.files.writeFile(`/own/${name}`, "a\n");
      await mounted.files.setAttribute(`/own/${name}`, { owner, group: "daemon", mode: 0o666 });
      await shell(`echo b >>${name}; sync ${name}`);
      const now = await mounted.files.getStatus(`/own/${name}`);
      assert.deepEqual([now.group, await text(`/own/${name}`)], ["daemon", "a\nb\n"]);
    });

  for (const acl of [
    [],
    [{ type: "NAMED_USER", subject: "bin", bits: 4, isDefault: false }],
  ] as const)
    test(`a new version with ${acl.length} names in its ACL gets none of its directory`, async () => {
      const directory = `/acl-${acl.length}`;
      const path = `${directory}/f`;
      const { files } = mounted;
      await files.writeFile(path, "a\n", { mode: 0o640 });
      if (acl.length > 0) await files.setAcl(path, { action: "MODIFY", entries: acl });
      const entry = { type: "NAMED_USER", subject: "nobody", bits: 7, isDefault: true } as const;
      await files.setAcl(directory, { action: "MODIFY", entries: [entry] });
      const before = await files.getStatus(path);
      await appendFile(at(path), "b\n");
      const now = await files.getStatus(path);
      assert.deepEqual([now.mode, now.acl, await text(path)], [0o640, before.acl, "a\nb\n"]);
    });

  test("their writer does not bring them back after others have removed them", async () => {
    await assert.rejects(
      appendAfter("removed", (path) => mounted.files.delete(path)),
      { status: "NOT_FOUND" },
    );
  });
});
