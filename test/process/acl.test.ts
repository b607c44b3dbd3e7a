/**
 * Access control lists with real processes: what an entry grants and refuses to users who are not
 * the superuser, before and after the leader is killed.
 * @module
 */
import assert from "node:assert/strict";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { LocalCluster } from "./local_cluster.ts";

const TEXT = "for ann's eyes";

describe("access control lists", () => {
  let cluster: LocalCluster;
  before(async () => {
    cluster = await LocalCluster.start({ masters: 3, workers: 1 });
  });
  after(async () => {
    await cluster?.stop();
  });

  /** Runs a command as the superuser who runs the cluster. */
  async function run(...words: readonly string[]): Promise<string> {
    const { exit, stdout, stderr } = await cluster.cli("fs", ...words);
    assert.equal(exit, 0, `${words.join(" ")}: ${stdout}${stderr}`);
    return stdout;
  }
  const as = (user: string, ...words: readonly string[]) =>
    cluster.cli("fs", `-Dalluxio.security.login.username=${user}`, ...words);

  async function checkAccess(): Promise<void> {
    const ann = await as("ann", "cat", "/private/f");
    assert.equal(ann.stdout, TEXT, ann.stderr);
    const ben = await as("ben", "cat", "/private/f");
    assert.equal(ben.exit, 255);
    assert.match(
      ben.stderr + ben.stdout,
      /Permission denied: user=ben, access=--x, path=\/private/,
    );
  }

  test("persist fails for a directory that its user may not list, and takes the other files", async () => {
    const cached = "-Dalluxio.user.file.writetype.default=MUST_CACHE";
    for (const path of ["/team/open/f", "/team/shut/f"]) await run(cached, "touch", path);
    await run("chown", "-R", "ann", "/team");
    for (const mode of ["000", "400"]) {
      await run("chmod", mode, "/team/shut");
      const { exit, stderr } = await as("ann", "persist", "/team");
      assert.equal(exit, 255);
      assert.match(stderr, /Permission denied: user=ann.*\/team\/shut/);
    }
    assert.ok(existsSync(join(cluster.dir, "underFSStorage/team/open/f")));
  });

  test("an entry lets one user in and no other, and is there after kill -9 of the leader", async () => {
    const local = join(cluster.dir, "local.txt");
    writeFileSync(local, TEXT);
    await run("mkdir", "/private");
    await run("chmod", "700", "/private");
    await run("setfacl", "-m", "user:ann:rwx,default:user:ann:rw-,default:other::---", "/private");
    await run("copyFromLocal", local, "/private/f");
    await checkAccess();
    const lists = await run("getfacl", "/private*");
    assert.equal(
      lists.replace(/^# (owner|group): .*\n/gm, ""),
      [
        "# file: /private",
        "user::rwx",
        "group::---",
        "other::---",
        "user:ann:rwx",
        "mask::rwx",
        "default:user::rwx",
        "default:group::---",
        "default:other::---",
        "default:user:ann:rw-",
        "default:mask::rw-",
        "",
      ].join("\n"),
    );
    assert.match(await run("ls", "/"), /^drwx------\+ .*\/private\s*$/m);
    assert.match(await run("ls", "/private"), /^-rw-------\+ .*\/private\/f$/m);

    cluster.kill("master", await cluster.leader(), "SIGKILL");
    await checkAccess();
    assert.equal(await run("getfacl", "/private*"), lists);
    // She owns the files that she creates there, and may give them to others.
    assert.equal((await as("ann", "touch", "/private/hers")).exit, 0);
    assert.equal((await as("ann", "setfacl", "-m", "user:ben:r--", "/private/hers")).exit, 0);
    const stolen = await as("ann", "setfacl", "-m", "user:ben:r-x", "/private");
    assert.equal(stolen.exit, 255);
    assert.match(stolen.stdout + stolen.stderr, /user=ann is not the owner of path=\/private/);

    await run("setfacl", "-k", "/private");
    assert.equal(await run("getfacl", "/private"), lists.replace(/^default:.*\n/gm, ""));
    await run("setfacl", "-R", "-x", "user:ann", "/private");
    await run("setfacl", "-b", "/private");
    assert.match(await run("ls", "/"), /^drwx------ .*\/private\s*$/m);
    await run("setfacl", "-R", "-m", "user:ann:rwx", "/private");
    assert.equal((await as("ann", "cat", "/private/f")).exit, 0);
    await run("chmod", "-R", "700", "/private");
    const shut = await as("ann", "cat", "/private/f");
    assert.equal(shut.exit, 255, "chmod shuts her out");
  });

  test("chmod changes only the named bits of a mask", async () => {
    await run("touch", "/masked");
    await run("setfacl", "-m", "user:ann:rwx,mask::-wx", "/masked");
    for (const [change, bits] of [
      ["u+x", "rwx r-- r-- rwx -wx"],
      ["go-w", "rwx r-- r-- rwx --x"],
    ] as const) {
      await run("chmod", change, "/masked");
      const found = (await run("getfacl", "/masked")).match(/(?<=:)[rwx-]{3}$/gm);
      assert.equal(found?.join(" "), bits, change);
    }
  });

  test("an overwrite gives the group nothing that the mask denied", async () => {
    await run("touch", "/shut");
    await run("setfacl", "-m", "group::rw-,user:ann:r--,mask::r--", "/shut");
    await run("copyFromLocal", "--overwrite", import.meta.filename, "/shut");
    assert.match(await run("ls", "/shut"), /^-rw-r--r-- /);
  });

  test("cp -p keeps owner, group, mode and lists, and fills a directory that ends up read-only", async () => {
    const of = async (folder: string) => {
      const lists = await run("getfacl", folder);
      const below = [await run("getfacl", `${folder}/in`), await run("getfacl", `${folder}/in/f`)];
      return [lists, ...below].join("").replaceAll(folder, "");
    };
    await run("mkdir", "/kept/in", "/copies");
    await run("touch", "/kept/in/f");
    await run("setfacl", "-m", "user:ben:r-x,default:user:ben:r--", "/kept/in");
    await run("setfacl", "-m", "group:staff:r--", "/kept/in/f");
    await run("chown", "-R", "ann:crew", "/kept");
    await run("chmod", "555", "/kept/in");
    await run("chmod", "777", "/copies");
    const lists = await of("/kept");
    assert.match(lists, /# owner: ann\n# group: crew\nuser::r-x/);
    // The copies get these instead of what they would inherit.
    await run("setfacl", "-m", "default:user:eve:rwx", "/copies");
    await run("cp", "-R", "-p", "/kept", "/copies/all");
    assert.equal(await of("/copies/all"), lists);
    // Only the superuser gives files to others; the rest of his copy is whole.
    const his = await as("ben", "cp", "-R", "-p", "/kept", "/copies/his");
    assert.match(his.stderr, /^Copied to \/copies\/his\/in\/f, but not with .* denied/m);
    assert.match(his.stderr, /^0 not copied, 1 copied$/m);
    assert.equal(his.exit, 255);
    const unowned = (text: string) => text.replace(/^# (owner|group): .*$/gm, "");
    assert.equal(unowned(await of("/copies/his")), unowned(lists));
    await run("rm", "-R", "/kept", "/copies"); // the quotas below count his files
  });

  test("strangers load, free and pin no file that they may not read", async () => {
    const local = join(cluster.dir, "hidden.txt");
    writeFileSync(local, TEXT);
    await run("-Dalluxio.user.file.writetype.default=THROUGH", "copyFromLocal", local, "/hidden");
    await run("chmod", "600", "/hidden");
    for (const verb of ["load", "free", "pin"]) {
      const { exit, stdout, stderr } = await as("ben", verb, "/hidden");
      assert.equal(exit, 255, verb);
      assert.match(stdout + stderr, /Permission denied: user=ben, access=(r--|-w-), path=\/hidden/);
    }
    assert.match(await run("ls", "/hidden"), / 0% \/hidden$/m);
  });

  test("what makes no list is refused in a line that says what to write", async () => {
    await run("touch", "/f");
    const refused: readonly (readonly [readonly string[], RegExp])[] = [
      [
        ["-m", "user:ann:rw"],
        /^Invalid ACL entry "user:ann:rw": .* \(Write it like user:alice:r-x,/,
      ],
      [["-x", "other"], /^The ACL entry for other cannot be removed/],
      [["-d", "-m", "user:ann:rwx"], /^\/f is a file, and cannot have a default ACL/],
      [["--set", "user:ann:rwx"], /^A new ACL must have .* Missing: user, group, other/],
      [["-b", "-k"], /one of --set, -m, -x, -b and -k/],
    ];
    for (const [words, message] of refused) {
      const { exit, stdout, stderr } = await cluster.cli("fs", "setfacl", ...words, "/f");
      assert.equal(exit, 255, words.join(" "));
      assert.match(stdout + stderr, message);
    }
  });

  test("a quota holds for all users, and the next leader knows it", async () => {
    const local = join(cluster.dir, "ten bytes.txt");
    writeFileSync(local, "0123456789");
    await run("mkdir", "/q");
    await run("chmod", "777", "/q");
    await run("copyFromLocal", local, "/q/first");
    const table = await run("quota", "set", "/q", "--bytes", "25", "--files", "3");
    assert.match(table, /^ *10B +25B +1 +3 +\/q$/m);
    assert.equal((await as("ann", "copyFromLocal", local, "/q/second")).exit, 0);
    const refused = async (user: string, path: string, why: RegExp) => {
      const { exit, stdout, stderr } = await as(user, "copyFromLocal", local, path);
      assert.equal(exit, 255, stdout);
      assert.match(stderr, why);
      assert.equal((await cluster.cli("fs", "test", "-e", path)).exit, 3, "nothing is left of it");
    };
    await refused("ann", "/q/third", /Quota exceeded: Folder \/q may have 25B, and has 20B; /);
    // A file in the under store would count, and could not be refused any more.
    for (const type of ["THROUGH", "CACHE_THROUGH"]) {
      const through = `-Dalluxio.user.file.writetype.default=${type}`;
      const { exit, stderr } = await as("ann", through, "copyFromLocal", local, `/q/${type}`);
      assert.equal(exit, 255);
      assert.match(stderr, /has 20B; .* needs more than the rest/);
      assert.equal(existsSync(join(cluster.dir, "underFSStorage", "q", type)), false);
    }
    const denied = await as("ann", "quota", "set", "--user", "ann", "--bytes", "none");
    assert.match(denied.stderr, /User ann may not set quotas/);
    await run("quota", "set", "--user", "ben", "--files", "0");
    const leader = await cluster.leader();
    const next = [1, 2, 3].find((one) => one !== leader && cluster.isRunning("master", one)) ?? 0;
    const elect = ["quorum", "elect", "--address", cluster.journalAddress(next)];
    assert.equal((await cluster.cli(...elect)).exit, 0);
    await refused("ben", "/q/third", /Quota exceeded: User ben may have 0 files and directories/);
    const known: unknown = JSON.parse(await run("quota", "show", "--format", "json"));
    assert.deepEqual(known, [
      {
        path: "/q",
        bytesMax: 25,
        filesMax: 3,
        bytes: 20,
        files: 2,
        directories: 0,
        isCounted: true,
      },
      { user: "ben", filesMax: 0, bytes: 0, files: 0, directories: 0, isCounted: true },
    ]);
    await run("quota", "clear", "/q");
    await run("quota", "clear", "--user", "ben");
    assert.equal(await run("quota", "show"), "No quota applies\n");
  });
});
