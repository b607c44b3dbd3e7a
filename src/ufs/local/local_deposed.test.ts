/** Changes in a local folder whose leader is deposed half way. */
import assert from "node:assert/strict";
import {
  chmodSync,
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import files from "node:fs/promises";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, test } from "node:test";
import { RockpoolError } from "../../base/common/errors.ts";
import { TEMPORARY_PREFIX } from "../under_file_system.ts";
import { Accounts } from "./accounts.ts";
import { HeldNames } from "./held_folder.ts";
import { moveAcross } from "./local_across.ts";
import { removeTree } from "./local_folders.ts";
import { changeInside, localTree } from "./local_places.ts";
import { LocalUnderFileSystem } from "./local_ufs.ts";

/** Calls that a folder gets at a time. */
const SLOTS = 12;
let [root, from, to] = ["", "", ""];
let store: LocalUnderFileSystem;

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), "rockpool-deposed-"));
  [from, to] = [join(root, "from"), join(root, "to")];
  store = new LocalUnderFileSystem(root);
});
afterEach(() => rmSync(root, { recursive: true }));

const deposedWhen = (isDeposed: () => boolean) => () => {
  if (isDeposed()) throw new RockpoolError("UNAVAILABLE", "deposed", "");
};

test("files of a tree that wait for their turn are not removed", async () => {
  const count = 100;
  mkdirSync(from);
  for (let n = 0; n < count; n++) writeFileSync(join(from, `${n}`), "");
  const confirm = deposedWhen(() => readdirSync(from).length < count);
  await assert.rejects(store.removeKnown(from, { child: () => "file", confirm }), /deposed/);
  assert.ok(readdirSync(from).length >= count - SLOTS);
});

const REMOVALS = {
  "known files": (check: () => void, confirm: () => void) =>
    localTree(new HeldNames(), check, confirm).removeFile(join(from, "file")),
  "a whole tree": (check: () => void, confirm: () => void) =>
    removeTree(Buffer.from(from), { check, confirm }).catch(() => {}),
};

for (const [name, remove] of Object.entries(REMOVALS)) {
  const skip = !existsSync("/proc/self/fd");
  test(`a late removal of ${name} spares a folder that was made again`, { skip }, async () => {
    const fill = (text: string) => {
      rmSync(from, { recursive: true, force: true });
      mkdirSync(from);
      writeFileSync(join(from, "file"), text);
    };
    fill("old");
    let isDeposed = false;
    const suspend = () => {
      fill("new");
      isDeposed = true;
    };
    const confirm = deposedWhen(() => isDeposed);
    await remove(suspend, confirm);
    assert.equal(readFileSync(join(from, "file"), "utf8"), "new");
  });
}

const OWNER = { owner: "", group: "", mode: 0o755 };
const MAKINGS = {
  "a directory": (path: string, confirm: () => void) =>
    store.createDirectory(path, { ...OWNER, confirm }),
  "a file": (path: string, confirm: () => void) => store.create(path, { ...OWNER, confirm }),
  "a rename": (path: string, confirm: () => void) => store.rename(from, path, { confirm }),
};

for (const [name, make] of Object.entries(MAKINGS))
  test(`no further folder is made for ${name}`, async () => {
    writeFileSync(from, "ours");
    const confirm = deposedWhen(() => existsSync(to));
    await assert.rejects(make(join(to, "a/b"), confirm), /deposed/);
    assert.deepEqual(readdirSync(to), []);
  });

test("a directory whose making was cut off is finished, and one of others is not", async (t) => {
  const isRoot = process.getuid?.() === 0;
  const options = { owner: isRoot ? "nobody" : "", group: "", mode: 0o770 };
  const give = t.mock.method(Accounts.prototype, "give");
  give.mock.mockImplementationOnce(() => Promise.reject(new Error("cut off")));
  await assert.rejects(store.createDirectory(to, options), /cut off/);
  mkdirSync(from);
  chmodSync(from, 0o1777);
  const theirs = statSync(from);

  const next = new LocalUnderFileSystem(root);
  for (const path of [to, from]) await next.createDirectory(path, { ...options, isFirst: false });
  assert.equal(statSync(to).mode & 0o7777, 0o770);
  if (isRoot) assert.equal((await next.status(to))?.owner, "nobody");
  assert.deepEqual(statSync(from), theirs);
});

test("a first mkdir leaves a folder of others that looks unfinished", async () => {
  mkdirSync(to, 0o1700);
  await store.createDirectory(to, { owner: "", group: "", mode: 0o777 });
  assert.equal(statSync(to).mode & 0o7777, 0o1700);
});

test("a directory is made by a process that may change the mode only of its own", async (t) => {
  const uid = process.geteuid?.();
  t.mock.method(files, "chmod", async (path: string, mode: number) => {
    if (statSync(path).uid !== uid) throw Object.assign(new Error("EPERM"), { code: "EPERM" });
    chmodSync(path, mode);
  });
  syncBuiltinESMExports();
  try {
    await store.createDirectory(to, { owner: "nobody", group: "", mode: 0o770 });
  } finally {
    t.mock.restoreAll();
    syncBuiltinESMExports();
  }
  assert.equal(statSync(to).mode & 0o7777, 0o770);
  if (uid === 0) assert.equal((await store.status(to))?.owner, "nobody");
});

test("the old name of a file stays once the new one is linked", async () => {
  writeFileSync(from, "ours");
  const confirm = deposedWhen(() => existsSync(to));
  await assert.rejects(store.rename(from, to, { confirm }), /deposed/);
  assert.ok(existsSync(from));
});

type Change = {
  readonly prepare: () => void;
  readonly make: (confirm: () => void) => Promise<unknown>;
  /** A call that the file system refuses, and its error. */
  readonly refuses?: readonly ["link" | "rename", string];
};

const makeFile = () => writeFileSync(from, "ours");
const renameIt = (confirm: () => void) => store.rename(from, to, { confirm });
const CHANGES: Record<string, Change> = {
  "a rename of a folder": { prepare: () => mkdirSync(from), make: renameIt },
  "a rename of a file": { prepare: makeFile, make: renameIt },
  "a rename without hard links": { prepare: makeFile, make: renameIt, refuses: ["link", "EPERM"] },
  "a rename on a full disk": { prepare: makeFile, make: renameIt, refuses: ["rename", "ENOSPC"] },
  "a rename that replaces": {
    prepare: makeFile,
    make: (confirm) => store.rename(from, to, { replaces: true, confirm }),
  },
  "a removal of a file": {
    prepare: makeFile,
    make: (confirm) => store.remove(from, false, { confirm }),
  },
  "a removal of a link to a folder": {
    prepare: () => symlinkSync(".", from),
    make: (confirm) => store.removeKnown(from, { child: () => null, confirm }),
  },
};

for (const [name, { prepare, make, refuses }] of Object.entries(CHANGES))
  test(`${name} changes no name once the leader is deposed, whichever call it waits for`, async (t) => {
    const names = () => readdirSync(root).filter((found) => !found.startsWith(TEMPORARY_PREFIX));
    let callsLeft = 0;
    let namesThen: string[] = [];
    const answered = () => {
      if (--callsLeft === 0) namesThen = names();
    };
    t.mock.method(files, "lstat", async (...call: Parameters<typeof lstatSync>) => {
      answered();
      return lstatSync(...call);
    });
    if (refuses !== undefined)
      t.mock.method(files, refuses[0], async () => {
        answered();
        throw Object.assign(new Error("refused"), { code: refuses[1] });
      });
    syncBuiltinESMExports();
    try {
      for (let calls = 1; callsLeft <= 0; calls++) {
        for (const found of readdirSync(root)) rmSync(join(root, found), { recursive: true });
        prepare();
        callsLeft = calls;
        await make(deposedWhen(() => callsLeft <= 0)).catch((error: unknown) =>
          assert.match(String(error), /deposed/),
        );
        if (callsLeft <= 0) assert.deepEqual(names(), namesThen, `deposed in call ${calls}`);
      }
    } finally {
      t.mock.restoreAll();
      syncBuiltinESMExports();
    }
  });

test("a copy on another disk replaces nothing", async () => {
  writeFileSync(from, "ours");
  writeFileSync(to, "new");
  const move = { replaces: true, check: () => {}, confirm: deposedWhen(() => true) };
  await assert.rejects(moveAcross(store, from, to, move), /deposed/);
  assert.deepEqual([readdirSync(root).sort(), readFileSync(to, "utf8")], [["from", "to"], "new"]);
});

test("a mode is changed right after the check, with no wait in between", async () => {
  writeFileSync(from, "ours");
  let isChecked = false;
  const check = () => {
    isChecked = true;
    queueMicrotask(() => {
      isChecked = false;
    });
  };
  await changeInside(root, from, async () => assert.ok(isChecked), check);
});
