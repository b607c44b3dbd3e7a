/**
 * Which system calls publish a file that is still open; see docs/reference/mount.md.
 * @module
 */
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { chmod, stat } from "node:fs/promises";
import { describe, test } from "node:test";
import { promisify } from "node:util";
import { useMount } from "./mounted_cluster.ts";
import { reasonNotToMount } from "./this_host.ts";

const HARMLESS = [
  ...["touch f", "touch -d @5 f", "touch -m f", "chmod 600 f", "chmod u+s f", "chown 1:1 f"],
  ...["cat f", "ls -l", ": >> f", "mv f g; mv g f", "sync .", "sync -f f"],
];
const NOBODY = { uid: 65_534, gid: 65_534 };
const AS_ROOT = { skip: process.getuid?.() !== 0 && "only root can act as another user" };
const CLOSES = [
  ...["sync f", "flock -s f true", "ln f g", "truncate -s 3 f"],
  `python3 -c 'import os; os.truncate("f", 3)'`,
];

/** The flags of their opens. */
const KINDS = { rewrite: "w", patch: "r+" } as const;

describe("what publishes an open file", { skip: reasonNotToMount() }, () => {
  const mounted = useMount();
  const { at, open, text } = mounted;
  let count = 0;

  async function begin(flags: string) {
    const directory = `/${++count}`;
    const path = `${directory}/f`;
    await mounted.files.writeFile(path, "old", { mode: 0o666 });
    const file = await open(at(path), flags);
    await file.write("new");
    const sh = (script: string, options = {}) =>
      promisify(execFile)("sh", ["-ec", script], { cwd: at(directory), ...options });
    return { path, file, sh };
  }

  for (const [kind, flags] of Object.entries(KINDS)) {
    test(`other calls of other programs do not publish a ${kind}`, async () => {
      const { path, file, sh } = await begin(flags);
      for (const script of HARMLESS) {
        await sh(script);
        assert.equal(await text(path), "old", script);
      }
      await file.close();
      assert.equal(await text(path), "new");
    });

    test(`the calls that count as a close publish a ${kind}`, async () => {
      for (const script of CLOSES) {
        const { path, sh } = await begin(flags);
        await sh(script);
        assert.equal(await text(path), "new", script);
      }
    });

    test(`a time that is set on a ${kind} comes with its bytes, unless more are written`, async () => {
      for (const more of ["", "er"]) {
        const { path, file, sh } = await begin(flags);
        const secondsOnMasters = async () => (await mounted.files.getStatus(path)).mtime.seconds;
        await sh("touch -d @5 f");
        assert.equal((await stat(at(path))).mtimeMs, 5000);
        assert.notEqual(await secondsOnMasters(), 5);
        await file.write(more);
        await file.close();
        assert.equal((await secondsOnMasters()) === 5, more === "");
      }
    });
  }

  test("the last atime that is set on an open file is committed", async () => {
    const { path, file, sh } = await begin("w");
    await sh("touch -d @5 f; touch -a -d @7 f");
    await file.close();
    const { atime, mtime } = await mounted.files.getStatus(path);
    assert.deepEqual([atime.seconds, mtime.seconds], [7, 5]);
  });

  test("another user may touch an open file, and may not set its time", AS_ROOT, async () => {
    const { path, sh } = await begin("w");
    await sh("touch f", NOBODY);
    await assert.rejects(sh("touch -d @5 f", NOBODY), /not permitted/);
    assert.equal(await text(path), "old");
  });

  test("a write that clears setuid does not publish a rewrite", AS_ROOT, async () => {
    await mounted.files.writeFile("/setuid", "old");
    await chmod(at("/setuid"), 0o4777);
    const script = "exec > setuid; printf half; (stat -c %a setuid >&2); read _";
    const writer = spawn("sh", ["-c", script], { cwd: at("/"), ...NOBODY });
    try {
      assert.equal(String((await once(writer.stderr, "data"))[0]), "777\n");
      assert.equal(await text("/setuid"), "old");
    } finally {
      writer.stdin.end();
      await once(writer, "close");
    }
    assert.equal(await text("/setuid"), "half");
  });

  test("a mixed write publishes a patch, and a read a log", async () => {
    const patch = await begin("r+");
    await (await open(at(patch.path), "a")).write("!");
    assert.match(await text(patch.path), /^new/);
    const log = await begin("a");
    await log.sh("cat f");
    assert.equal(await text(log.path), "oldnew");
  });
});

describe("a mount whose own user is no superuser", { skip: reasonNotToMount() }, () => {
  const mounted = useMount(["-Dalluxio.security.login.username=ann"], 1, {
    definitions: ["alluxio.master.security.impersonation.ann.users=*"],
  });

  /** Another user writes the file, while root runs a script. */
  async function statusAfter(flags: string, name: string, script: string) {
    const cwd = mounted.at("/");
    const program = `const file = fs.openSync("${name}", "${flags}");
      fs.writeSync(file, "new");
      console.log();
      process.stdin.resume().on("end", () => fs.closeSync(file));`;
    const setUser = `process.setgid(${NOBODY.gid}); process.setuid(${NOBODY.uid});`;
    const writer = spawn(process.execPath, ["-e", setUser + program], { cwd });
    await once(writer.stdout, "data");
    await promisify(execFile)("sh", ["-ec", script], { cwd }).finally(() => writer.stdin.end());
    assert.deepEqual(await once(writer, "close"), [0, null]);
    assert.equal(await mounted.text(`/${name}`), "new");
    return mounted.files.getStatus(`/${name}`);
  }

  for (const [kind, flags] of Object.entries(KINDS))
    test(`the owner's time is set with another user's ${kind}`, AS_ROOT, async () => {
      await mounted.files.writeFile(`/${kind}`, "old", { mode: 0o666 });
      const { mtime } = await statusAfter(flags, kind, `touch -d @5 ${kind}`);
      assert.equal(mtime.seconds, 5);
    });

  test("and with a new file that was given away", AS_ROOT, async () => {
    await mounted.files.posix.setAttributes("/", { mode: 0o777 });
    const { mtime, owner } = await statusAfter("w", "given", "chown 0 given; touch -d @5 given");
    assert.deepEqual([mtime.seconds, owner], [5, "root"]);
  });
});
