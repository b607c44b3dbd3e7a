/**
 * Tests for any remote store: others write, or the leader is deposed, while a call of a change is
 * held up.
 * @module
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { RockpoolError } from "../../src/base/common/errors.ts";
import { fileIdOf } from "../../src/base/common/ids.ts";
import { execute, olderAt } from "../../src/master/leader/store_ops/store_calls.ts";
import { MIGRATION } from "../../src/master/migration/migration.ts";
import type { NamespaceView } from "../../src/master/model/inode_tree.ts";
import type { IntentAction } from "../../src/master/model/intent.ts";
import type { UnderFileSystem } from "../../src/ufs/under_file_system.ts";
import type { HeldCalls } from "./held_calls.ts";

export type SlowStore = {
  readonly uri: string;
  /** Goes through the proxy. */
  readonly held: UnderFileSystem;
  readonly others: UnderFileSystem;
  readonly proxy: HeldCalls;
};

const OWNER = { owner: "", group: "", mode: 0o644 };
const [MOVED, REPLACED] = [fileIdOf(1n), fileIdOf(2n)];

/** @param renames how the store moves a file */
export function testSlowChanges(
  storeOf: () => SlowStore,
  renames: "atOnce" | "byCopy" | "byConditionalCopy",
): void {
  const isBucket = renames !== "atOnce";

  async function put(path: string, text: string) {
    const writer = await storeOf().others.create(path, { ...OWNER, replaces: true });
    await writer.write(Buffer.from(text));
    const { fingerprint, lengthBytes } = await writer.commit();
    return { ufsFingerprint: fingerprint, lengthBytes };
  }

  async function textAt(path: string): Promise<string> {
    const reader = await storeOf().others.open(path);
    const into = Buffer.alloc(reader.version.lengthBytes);
    await reader.read(into, 0);
    await reader.close();
    return String(into);
  }

  /** Makes the files `from` and `to`, and a leader that knows them. */
  async function setUp(folder: string) {
    const { uri, held } = storeOf();
    const [from, to] = [`/${folder}/from`, `/${folder}/to`];
    const [ours, old] = [await put(from, "ours"), await put(to, "old")];
    const file = { kind: "file", isInUfs: true, ...ours, replaces: [old], xattr: {} };
    const view = { inode: () => file, rules: () => 12 } as unknown as NamespaceView; // all that files need
    const leader = { isDeposed: false };
    const confirm = () => {
      if (leader.isDeposed) throw new RockpoolError("UNAVAILABLE", "deposed", "");
    };
    const carryOut = async (given: IntentAction, mayBeDone = false) => {
      const attempt = { store: held, view, confirm, mayBeDone, madeMs: 0 };
      const older = (ufsPath: string) => olderAt(attempt, ufsPath);
      const action = await MIGRATION.currentAction(view, { id: 1, action: given }, older);
      const { refusal } = await execute(attempt, { action }, async () => {});
      if (refusal !== null) throw refusal;
    };
    const places = { inodeId: MOVED, fromUfsPath: uri + from, toUfsPath: uri + to };
    return { from, to, ours, old, leader, places, carryOut };
  }

  // Nothing holds back a copy in a store that ignores its condition.
  for (const kind of renames === "byCopy" ? [] : (["commitFile", "renameOver"] as const))
    test(`${kind} replaces nothing that others write while its call is held up`, async () => {
      const { to, places, carryOut } = await setUp(kind);
      const meanwhile = async () => void (await put(to, "theirs"));
      // HDFS takes no condition, so only a repeated call can spare it.
      storeOf().proxy.holdNext({ call: /^PUT .*\/to/, meanwhile, isLost: !isBucket });
      const named = { tempUfsPath: places.fromUfsPath, ufsPath: places.toUfsPath };
      const action =
        kind === "commitFile"
          ? { kind, fileId: MOVED, ...named, lengthBytes: 4, ...OWNER }
          : { kind, ...places, replacedId: REPLACED };
      await assert.rejects(carryOut(action), { status: "ALREADY_EXISTS" });
      assert.equal(await textAt(to), "theirs");
    });

  if (renames !== "byCopy")
    test("a rename over a file replaces nothing that others write while its call is held up", async () => {
      const { to, old, places, carryOut } = await setUp("held");
      const meanwhile = async () => {
        await put(to, "theirs");
      };
      storeOf().proxy.holdNext({ call: /^PUT .*\/to/, meanwhile, isLost: !isBucket });
      const over = { ...places, versions: [old], isExact: false };
      const renamed = carryOut({ kind: "renameOverVersions", ...over });
      await assert.rejects(renamed, { status: "ALREADY_EXISTS" });
      assert.equal(await textAt(to), "theirs");
    });

  test("a repeated rename over a file replaces only the version that it knows", async () => {
    const { from, to, old, places, carryOut } = await setUp("known");
    const over = { kind: "renameOverVersions", ...places, isExact: false } as const;
    const theirs = await put(to, "theirs");
    await assert.rejects(carryOut({ ...over, versions: [old] }, true), {
      status: "ALREADY_EXISTS",
    });
    assert.deepEqual([await textAt(from), await textAt(to)], ["ours", "theirs"]);
    await carryOut({ ...over, versions: [old, theirs] }, true);
    assert.equal(await textAt(to), "ours");
  });

  test("a repeated rename does not move one file of others over another", async () => {
    const { from, to, places, carryOut } = await setUp("reused");
    await carryOut({ kind: "rename", ...places });
    await Promise.all([put(from, "first"), put(to, "second")]);
    const repeated = carryOut({ kind: "rename", ...places }, true);
    await assert.rejects(repeated, { status: "ALREADY_EXISTS" });
    assert.deepEqual([await textAt(from), await textAt(to)], ["first", "second"]);
  });

  test("a leader that is deposed while it looks at a file does not remove it", async () => {
    const { from, ours, leader, places, carryOut } = await setUp("look");
    const meanwhile = async () => {
      leader.isDeposed = true;
    };
    storeOf().proxy.holdNext({ call: /^(GET|HEAD) .*\/from/, meanwhile });
    const removal = { ufsPath: places.fromUfsPath, ...ours, isExact: false };
    await assert.rejects(carryOut({ kind: "removeFile", ...removal }), /deposed/);
    assert.equal(await textAt(from), "ours");
  });

  test("an empty file replaces nothing once its leader is deposed, or others have written", async () => {
    for (const isDeposed of [true, false]) {
      const { to, leader, places, carryOut } = await setUp(`empty-${isDeposed}`);
      const meanwhile = async () => {
        leader.isDeposed = isDeposed;
        if (!isDeposed) await put(to, "theirs");
      };
      storeOf().proxy.holdNext({ call: /op=CREATE|prefix=[^&]*\/to\//, meanwhile });
      const empty = { tempUfsPath: null, ufsPath: places.toUfsPath, lengthBytes: 0 };
      await assert.rejects(carryOut({ kind: "commitFile", fileId: MOVED, ...empty, ...OWNER }));
      assert.equal(await textAt(to), isDeposed ? "old" : "theirs");
    }
  });

  test("a deposed leader's lost call of a rename replaces no later file", async () => {
    const { to, leader, places, carryOut } = await setUp("lost");
    const meanwhile = async () => {
      leader.isDeposed = true;
      await put(to, "new");
    };
    storeOf().proxy.holdNext({ call: /^PUT .*\/to/, meanwhile, isLost: true });
    await assert.rejects(carryOut({ kind: "rename", ...places }));
    assert.equal(await textAt(to), "new");
  });

  if (!isBucket) return;
  // The call of a killed leader may arrive after the next one has persisted a newer file.
  test("an empty file replaces nothing that is written while its call is held up", async () => {
    for (const isWritten of [true, false]) {
      const { to, places, carryOut } = await setUp(`late-${isWritten}`);
      const meanwhile = async () => void (isWritten && (await put(to, "newer")));
      storeOf().proxy.holdNext({ call: /^PUT .*\/to/, meanwhile });
      const empty = { tempUfsPath: null, ufsPath: places.toUfsPath, lengthBytes: 0 };
      const made = carryOut({ kind: "commitFile", fileId: MOVED, ...empty, ...OWNER });
      await (isWritten ? assert.rejects(made, { status: "ALREADY_EXISTS" }) : made);
      assert.equal(await textAt(to), isWritten ? "newer" : "");
    }
  });

  test("a deposed leader does not copy a new file of the old name over the moved one", async () => {
    const { from, to, leader, places, carryOut } = await setUp("again");
    const { proxy } = storeOf();
    const meanwhile = async () => {
      leader.isDeposed = true;
      await put(from, "new");
    };
    const afterCopy = { call: /^(HEAD|DELETE) .*\/from/, meanwhile };
    proxy.holdNext({ call: /^PUT .*\/to/, meanwhile: () => proxy.holdNext(afterCopy) });
    await assert.rejects(carryOut({ kind: "rename", ...places }), /deposed/);
    assert.deepEqual([await textAt(from), await textAt(to)], ["new", "ours"]);
  });

  // One object is looked at and removed. Several are removed by one call, which may be repeated.
  for (const count of [1, 2])
    test(`a deposed leader stops removing the ${count} originals of a directory`, async () => {
      const { held, others, proxy } = storeOf();
      const [from, to] = [`/tree${count}/from`, `/tree${count}/to`];
      for (let n = 0; n < count; n++) await put(`${from}/${n}`, "ours");
      let isDeposed = false;
      const meanwhile = () => {
        isDeposed = true;
      };
      const confirm = () => {
        if (isDeposed) throw new RockpoolError("UNAVAILABLE", "deposed", "");
      };
      proxy.holdNext({
        call: /^POST .*delete|^(HEAD|DELETE) .*\/from\/0/,
        meanwhile,
        isLost: true,
      });
      await assert.rejects(held.rename(from, to, { confirm }), /deposed/);
      assert.notEqual(await others.status(`${from}/0`), null);
    });

  // The next leader may have finished the rename, and a user may have renamed the file back.
  test("a leader that is deposed during a copy does not remove the original", async () => {
    const { from, leader, places, carryOut } = await setUp("copy");
    const meanwhile = () => void Object.assign(leader, { isDeposed: true });
    storeOf().proxy.holdNext({ call: /^PUT .*\/to/, meanwhile });
    await assert.rejects(carryOut({ kind: "rename", ...places }), /deposed/);
    assert.equal(await textAt(from), "ours");
  });
}
