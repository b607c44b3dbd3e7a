/**
 * Tests that every under file system must pass. Each implementation's test file runs them.
 * @module
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import { isRockpoolError, RockpoolError, type StatusName } from "../base/common/errors.ts";
import { isFinal } from "./store_error.ts";
import {
  type KnownDirectory,
  overflowName,
  TEMPORARY_PREFIX,
  type UfsReplacing,
  type UnderFileSystem,
} from "./under_file_system.ts";
import { versionOfFile } from "./version.ts";

const OWNER = { owner: "", group: "", mode: 0o644 };

function hasStatus(status: StatusName) {
  return (error: unknown) => isRockpoolError(error, status);
}

async function put(ufs: UnderFileSystem, path: string, text: string, options: UfsReplacing = {}) {
  const writer = await ufs.create(path, { ...OWNER, ...options });
  await writer.write(new TextEncoder().encode(text));
  return writer.commit();
}

async function get(ufs: UnderFileSystem, path: string, positionBytes = 0, lengthBytes = 100) {
  const reader = await ufs.open(path);
  try {
    const into = new Uint8Array(lengthBytes);
    return new TextDecoder().decode(into.subarray(0, await reader.read(into, positionBytes)));
  } finally {
    await reader.close();
  }
}

async function names(ufs: UnderFileSystem, path: string) {
  return (await ufs.list(path))?.map(({ name }) => name) ?? null;
}

type Names = { readonly [name: string]: Names | "file" };

function knowing(names: Names): KnownDirectory {
  return {
    child: (name) => {
      const found = names[name];
      return found === undefined || found === "file" ? (found ?? null) : knowing(found);
    },
  };
}

/**
 * @param create opens a store, and gives an empty root path in it that no other test uses
 * @param wanted leaves out other tests, for stores that differ in little from one that passes all
 * @param refused names that the store cannot hold
 */
export function testUnderFileSystem(
  name: string,
  create: () => Promise<{ readonly ufs: UnderFileSystem; readonly root: string }>,
  { wanted = /^/, refused = [] }: { wanted?: RegExp; refused?: readonly string[] } = {},
): void {
  const check = (
    what: string,
    body: (ufs: UnderFileSystem, root: string) => Promise<void>,
  ): void => {
    if (!wanted.test(what)) return;
    test(`${name}: ${what}`, async () => {
      const { ufs, root } = await create();
      await body(ufs, root);
    });
  };

  check("a file is there after commit, with its parents, and not before", async (ufs, root) => {
    const writer = await ufs.create(`${root}/a/b/file`, OWNER);
    await writer.write(new TextEncoder().encode("hello "));
    await writer.write(new TextEncoder().encode("world"));
    assert.equal(await ufs.status(`${root}/a/b/file`), null);
    assert.deepEqual((await names(ufs, `${root}/a/b`)) ?? [], []);
    const status = await writer.commit();
    assert.equal(status.name, "file");
    assert.equal(status.lengthBytes, 11);
    assert.equal(status.isDirectory, false);
    assert.equal(await get(ufs, `${root}/a/b/file`), "hello world");
    assert.equal((await ufs.status(`${root}/a/b`))?.isDirectory, true);
  });

  check("nothing is made or moved below a file", async (ufs, root) => {
    for (const path of ["theirs", "ours", "tree/file"]) await put(ufs, `${root}/${path}`, path);
    const below = `${root}/theirs/deeper/new`;
    await assert.rejects(put(ufs, below, "new"), hasStatus("ALREADY_EXISTS"));
    await assert.rejects(ufs.createDirectory(below, OWNER), isFinal);
    await assert.rejects(ufs.rename(`${root}/ours`, below), isFinal);
    await assert.rejects(ufs.rename(`${root}/tree`, below), isFinal);
    for (const path of ["theirs", "ours", "tree/file"])
      assert.equal(await get(ufs, `${root}/${path}`), path);
  });

  check("a directory is not moved in the place of a file", async (ufs, root) => {
    await put(ufs, `${root}/name/theirs`, "theirs");
    const renamed = ufs.rename(`${root}/name`, `${root}/new`, { source: [] });
    await assert.rejects(renamed, hasStatus("FAILED_PRECONDITION"));
    assert.deepEqual(await names(ufs, root), ["name"]);
  });

  check("a first attempt takes no file with the same bytes for its copy", async (ufs, root) => {
    for (const path of ["claim", "lock"]) await put(ufs, `${root}/${path}`, "");
    const renamed = ufs.rename(`${root}/claim`, `${root}/lock`, { isFirst: true });
    await assert.rejects(renamed, hasStatus("ALREADY_EXISTS"));
    assert.deepEqual(await names(ufs, root), ["claim", "lock"]);
  });

  check("abort leaves no trace", async (ufs, root) => {
    const writer = await ufs.create(`${root}/gone`, OWNER);
    await writer.write(new Uint8Array(10));
    await writer.abort();
    assert.equal(await ufs.status(`${root}/gone`), null);
    assert.deepEqual((await names(ufs, root)) ?? [], []);
  });

  check("commit replaces a file when asked to, and its fingerprint changes", async (ufs, root) => {
    const before = await put(ufs, `${root}/f`, "one");
    const after = await put(ufs, `${root}/f`, "two!", { replaces: true });
    assert.equal(await get(ufs, `${root}/f`), "two!");
    assert.notEqual(after.fingerprint, before.fingerprint);
    assert.equal((await ufs.status(`${root}/f`))?.fingerprint, after.fingerprint);
  });

  check("a new file does not replace one that others made meanwhile", async (ufs, root) => {
    for (const size of [4, 9_000_000]) {
      const path = `${root}/f-${size}`;
      const late = await ufs.create(path, OWNER);
      await late.write(Buffer.alloc(size, "late"));
      await put(ufs, path, "first");
      await assert.rejects(late.commit(), hasStatus("ALREADY_EXISTS"));
      await assert.rejects(ufs.create(path, OWNER), hasStatus("ALREADY_EXISTS"));
      assert.equal(await get(ufs, path), "first");
      assert.deepEqual(await names(ufs, root), [`f-${size}`]);
      await ufs.remove(path, false);
    }
  });

  check("when many make the same file at a time, one succeeds", async (ufs, root) => {
    const made = await Promise.allSettled(
      ["a", "b", "c", "d"].map(async (text) => {
        await put(ufs, `${root}/f`, text);
        return text;
      }),
    );
    const winners = made.flatMap((one) => (one.status === "fulfilled" ? [one.value] : []));
    assert.deepEqual(winners, [await get(ufs, `${root}/f`)]);
  });

  check("reads at positions stop at the end of the file", async (ufs, root) => {
    await put(ufs, `${root}/f`, "0123456789");
    assert.equal(await get(ufs, `${root}/f`, 3, 4), "3456");
    assert.equal(await get(ufs, `${root}/f`, 8, 4), "89");
    assert.equal(await get(ufs, `${root}/f`, 50, 4), "");
  });

  check("a reader sees one version of a file, or fails", async (ufs, root) => {
    const lengthBytes = 3_000_000; // more than any store sends at once when a file is opened
    const putMany = async (text: string) => {
      const writer = await ufs.create(`${root}/f`, { ...OWNER, replaces: true });
      await writer.write(Buffer.alloc(lengthBytes, text));
      await writer.commit();
    };
    await putMany("a");
    const reader = await ufs.open(`${root}/f`);
    assert.equal(reader.version.fingerprint, (await ufs.status(`${root}/f`))?.fingerprint);
    const into = Buffer.alloc(1000);
    assert.equal(await reader.read(into, 0), into.length);
    await putMany("b");
    const count = await reader.read(into, 2_000_000).catch((error: unknown) => {
      if (hasStatus("FAILED_PRECONDITION")(error) || hasStatus("NOT_FOUND")(error)) return 0;
      throw error;
    });
    await reader.close();
    assert.ok(!into.subarray(0, count).includes("b"));
  });

  check("an empty file exists, too", async (ufs, root) => {
    await put(ufs, `${root}/empty`, "");
    assert.equal((await ufs.status(`${root}/empty`))?.lengthBytes, 0);
    assert.equal(await get(ufs, `${root}/empty`), "");
  });

  check("list gives direct children in byte order of their names", async (ufs, root) => {
    for (const file of ["b", "a", "Z", "ä", "日本", "a b%20#?", "dir/below"])
      await put(ufs, `${root}/${file}`, file);
    const expected = ["Z", "a", "a b%20#?", "b", "dir", "ä", "日本"];
    assert.deepEqual(await names(ufs, root), expected);
    assert.equal(await get(ufs, `${root}/a b%20#?`), "a b%20#?");
  });

  check("names of all kinds are written, listed, moved, read and removed", async (ufs, root) => {
    const all = [
      "a+b",
      "a%2Bb",
      "100%",
      "q?x=1&y",
      "#",
      "'\"",
      "x\ty",
      "~!$(),;=@",
      "a\\b",
      "&amp;",
    ];
    all.push("...", " a ", "\u{1f600}", "e\u0301", "\u00e9", "<b>", "[1]{2}|^`");
    const odd = all.filter((name) => !refused.includes(name));
    for (const name of odd) await put(ufs, `${root}/d/${name}`, name);
    for (const name of refused)
      await assert.rejects(put(ufs, `${root}/d/${name}`, name), hasStatus("INVALID_ARGUMENT"));
    assert.deepEqual(new Set(await names(ufs, `${root}/d`)), new Set(odd));
    for (const name of odd) {
      await ufs.rename(`${root}/d/${name}`, `${root}/${name}/${name}`);
      assert.equal(await get(ufs, `${root}/${name}/${name}`), name);
      await ufs.rename(`${root}/${name}`, `${root}/moved${name}`);
      assert.deepEqual(await names(ufs, `${root}/moved${name}`), [name]);
      assert.equal(await ufs.remove(`${root}/moved${name}/${name}`, false), true);
    }
    assert.deepEqual((await names(ufs, `${root}/d`)) ?? [], []);
  });

  check("list is null when the path is not a directory", async (ufs, root) => {
    await put(ufs, `${root}/f`, "x");
    assert.equal(await ufs.list(`${root}/f`), null);
    assert.equal(await ufs.list(`${root}/missing`), null);
  });

  check("createDirectory makes parents, and accepts an existing directory", async (ufs, root) => {
    const options = { ...OWNER, mode: 0o755 };
    await ufs.createDirectory(`${root}/x/y`, options);
    await ufs.createDirectory(`${root}/x/y`, options);
    assert.equal((await ufs.status(`${root}/x/y`))?.isDirectory, true);
    assert.deepEqual(await names(ufs, `${root}/x`), ["y"]);
  });

  check(
    "rename moves a file, makes parents, and replaces a file if asked to",
    async (ufs, root) => {
      await put(ufs, `${root}/from`, "new");
      await put(ufs, `${root}/to/file`, "old");
      await assert.rejects(
        ufs.rename(`${root}/from`, `${root}/to/file`),
        hasStatus("ALREADY_EXISTS"),
      );
      assert.equal(await get(ufs, `${root}/to/file`), "old");
      await ufs.rename(`${root}/from`, `${root}/to/file`, { replaces: true });
      assert.equal(await get(ufs, `${root}/to/file`), "new");
      assert.equal(await ufs.status(`${root}/from`), null);
      await ufs.rename(`${root}/to/file`, `${root}/deep/er/file`);
      assert.equal(await get(ufs, `${root}/deep/er/file`), "new");
    },
  );

  check("rename moves a directory with what is in it", async (ufs, root) => {
    await put(ufs, `${root}/d/e/f`, "x");
    await ufs.rename(`${root}/d`, `${root}/moved`);
    assert.equal(await get(ufs, `${root}/moved/e/f`), "x");
    assert.equal(await ufs.status(`${root}/d`), null);
  });

  check("rename of a directory replaces nothing", async (ufs, root) => {
    await put(ufs, `${root}/d/f`, "x");
    await put(ufs, `${root}/file`, "theirs");
    await put(ufs, `${root}/other/theirs`, "theirs");
    for (const to of ["file", "other"])
      await assert.rejects(ufs.rename(`${root}/d`, `${root}/${to}`), hasStatus("ALREADY_EXISTS"));
    assert.deepEqual(await names(ufs, root), ["d", "file", "other"]);
    assert.deepEqual(await names(ufs, `${root}/other`), ["theirs"]);
    assert.equal(await get(ufs, `${root}/file`), "theirs");
  });

  check("rename refuses a missing source and a directory as target", async (ufs, root) => {
    await put(ufs, `${root}/f`, "x");
    await ufs.createDirectory(`${root}/dir`, OWNER);
    await assert.rejects(ufs.rename(`${root}/no`, `${root}/t`), hasStatus("NOT_FOUND"));
    await assert.rejects(ufs.rename(`${root}/f`, `${root}/dir`), hasStatus("ALREADY_EXISTS"));
    assert.equal(await get(ufs, `${root}/f`), "x");
  });

  check("remove tells whether there was something", async (ufs, root) => {
    await put(ufs, `${root}/f`, "x");
    assert.equal(await ufs.remove(`${root}/f`, false), true);
    assert.equal(await ufs.remove(`${root}/f`, false), false);
    assert.equal(await ufs.status(`${root}/f`), null);
  });

  check("remove of a directory that is not empty must be recursive", async (ufs, root) => {
    await put(ufs, `${root}/d/e/f`, "x");
    await assert.rejects(ufs.remove(`${root}/d`, false), hasStatus("FAILED_PRECONDITION"));
    assert.equal(await ufs.remove(`${root}/d`, true), true);
    assert.equal(await ufs.status(`${root}/d`), null);
  });

  check("a directory is removed with what is known in it, and nothing else", async (ufs, root) => {
    const known = knowing({ a: "file", gone: "file", b: { c: "file", d: {} }, e: { f: "file" } });
    assert.equal(await ufs.findUnknown(`${root}/d`, known), null);
    assert.equal(await ufs.removeKnown(`${root}/d`, known), null);
    for (const name of ["a", "b/c", "e/f"]) await put(ufs, `${root}/d/${name}`, name);
    await ufs.createDirectory(`${root}/d/b/d`, OWNER);
    assert.equal(await ufs.findUnknown(`${root}/d`, known), null);
    await put(ufs, `${root}/d/b/theirs/x`, "theirs");
    assert.match((await ufs.findUnknown(`${root}/d`, known)) ?? "", /\/d\/b\/theirs/);
    assert.match((await ufs.removeKnown(`${root}/d`, known)) ?? "", /\/d\/b\/theirs/);
    assert.deepEqual(await names(ufs, `${root}/d/b`), ["theirs"]);
    assert.equal(await get(ufs, `${root}/d/b/theirs/x`), "theirs");
    assert.equal(await ufs.remove(`${root}/d/b/theirs`, true), true);
    await put(ufs, `${root}/d/b/c`, "back");
    assert.equal(await ufs.removeKnown(`${root}/d`, known), null);
    assert.equal(await ufs.status(`${root}/d`), null);
  });

  check("a temporary file goes with its directory, and only with it", async (ufs, root) => {
    const temporary = `${root}/d/${TEMPORARY_PREFIX}left`;
    await put(ufs, temporary, "half");
    await put(ufs, `${root}/d/theirs`, "theirs");
    assert.match((await ufs.removeKnown(`${root}/d`, knowing({}))) ?? "", /\/d\/theirs/);
    assert.equal(await get(ufs, temporary), "half");
    await ufs.remove(`${root}/d/theirs`, false);
    assert.equal(await ufs.findUnknown(`${root}/d`, knowing({})), null);
    assert.equal(await ufs.removeKnown(`${root}/d`, knowing({})), null);
    assert.equal(await ufs.status(`${root}/d`), null);
  });

  check("a block that has overflowed in another cluster is not removed", async (ufs, root) => {
    const block = `${root}/d/${overflowName("0123456789ab", 1n << 24n)}`;
    await ufs.createDirectory(`${root}/d`, { ...OWNER, mode: 0o755 });
    await put(ufs, block, "the only copy");
    assert.equal(await ufs.findUnknown(`${root}/d`, knowing({})), block);
    assert.equal(await ufs.removeKnown(`${root}/d`, knowing({})), block);
    await assert.rejects(ufs.remove(`${root}/d`, false), { status: "FAILED_PRECONDITION" });
    assert.equal(await get(ufs, block), "the only copy");
  });

  check("an unfinished file with a name like a block's is removed", async (ufs, root) => {
    for (const name of ["block-7", "block-00000007", "data.block-16777216"])
      await put(ufs, `${root}/d/${TEMPORARY_PREFIX}0123456789ab.${name}`, "half");
    assert.equal(await ufs.removeKnown(`${root}/d`, knowing({})), null);
  });

  check("known names with U+FFFD are removed like others", async (ufs, root) => {
    for (const name of ["a\ufffd", "b\ufffd/c"]) await put(ufs, `${root}/d/${name}`, "x");
    const known = knowing({ "a\ufffd": "file", "b\ufffd": { c: "file" } });
    assert.equal(await ufs.findUnknown(`${root}/d`, known), null);
    assert.equal(await ufs.removeKnown(`${root}/d`, known), null);
    assert.equal(await ufs.status(`${root}/d`), null);
  });

  check("a file of another version than the one that is meant stays", async (ufs, root) => {
    const version = versionOfFile(await put(ufs, `${root}/d/f`, "x"));
    const known = knowing({ f: "file" });
    const other = { versions: [{ ...version, ufsFingerprint: "other" }] };
    const removal = ufs.remove(`${root}/d/f`, false, {
      ...other,
      isFirst: true,
      isPlaceKnown: true,
    });
    await assert.rejects(removal, hasStatus("FAILED_PRECONDITION"));
    const left = await ufs.removeKnown(`${root}/d`, { ...known, conditionOf: () => other });
    assert.match(left ?? "", /\/d\/f$/);
    assert.equal(await get(ufs, `${root}/d/f`), "x");
    const conditionOf = () => ({ versions: [version] });
    assert.equal(await ufs.removeKnown(`${root}/d`, { ...known, conditionOf }), null);
    assert.equal(await ufs.status(`${root}/d`), null);
  });

  check("nothing is removed or renamed that is not confirmed", async (ufs, root) => {
    await put(ufs, `${root}/d/f`, "x");
    const confirm = async () => {
      throw new RockpoolError("UNAVAILABLE", "not now");
    };
    const known = { ...knowing({ f: "file" }), confirm };
    for (const change of [
      () => ufs.remove(`${root}/d/f`, false, { confirm }),
      () => ufs.remove(`${root}/d`, true, { confirm }),
      () => ufs.removeKnown(`${root}/d`, known),
      () => ufs.rename(`${root}/d/f`, `${root}/g`, { confirm }),
      () => ufs.rename(`${root}/d`, `${root}/e`, { confirm }),
    ])
      await assert.rejects(change, hasStatus("UNAVAILABLE"));
    assert.equal(await get(ufs, `${root}/d/f`), "x");
    assert.deepEqual(await names(ufs, root), ["d"]);
  });

  check("an exact rename replaces the file that stays as it is", async (ufs, root) => {
    await put(ufs, `${root}/from`, "new");
    const old = versionOfFile(await put(ufs, `${root}/to`, "old"));
    const renameOver = (version: typeof old) =>
      ufs.rename(`${root}/from`, `${root}/to`, { replaces: [version] });
    await assert.rejects(
      renameOver({ ...old, ufsFingerprint: "other" }),
      hasStatus("ALREADY_EXISTS"),
    );
    await renameOver(old);
    assert.equal(await get(ufs, `${root}/to`), "new");
    assert.deepEqual(await names(ufs, root), ["to"]);
  });

  check("an entry of another kind than known counts as unknown", async (ufs, root) => {
    await put(ufs, `${root}/d/was-file/x`, "x");
    await put(ufs, `${root}/d/was-directory`, "x");
    const known = knowing({ "was-file": "file", "was-directory": { x: "file" } });
    assert.notEqual(await ufs.findUnknown(`${root}/d`, known), null);
    assert.notEqual(await ufs.removeKnown(`${root}/d`, known), null);
    assert.deepEqual(await names(ufs, `${root}/d`), ["was-directory", "was-file"]);
    assert.equal(await get(ufs, `${root}/d/was-file/x`), "x");
  });

  check("open is NOT_FOUND when the path is not a file", async (ufs, root) => {
    await ufs.createDirectory(`${root}/d`, OWNER);
    await assert.rejects(ufs.open(`${root}/missing`), hasStatus("NOT_FOUND"));
    await assert.rejects(ufs.open(`${root}/d`), hasStatus("NOT_FOUND"));
  });

  check("a large file comes back as it was", async (ufs, root) => {
    const bytes = Uint8Array.from({ length: 3_000_001 }, (_, i) => (i * 31) & 255);
    const writer = await ufs.create(`${root}/large`, OWNER);
    for (let at = 0; at < bytes.length; at += 1_000_000)
      await writer.write(bytes.subarray(at, at + 1_000_000));
    assert.equal((await writer.commit()).lengthBytes, bytes.length);
    const reader = await ufs.open(`${root}/large`);
    const back = new Uint8Array(bytes.length);
    assert.equal(await reader.read(back, 0), bytes.length);
    await reader.close();
    assert.equal(Buffer.compare(back, bytes), 0);
  });
}
