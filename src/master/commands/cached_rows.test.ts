import assert from "node:assert/strict";
import { test } from "node:test";
import type { InodeId } from "../../base/common/ids.ts";
import type { Path } from "../../base/common/path.ts";
import { MemoryKeyValueStore } from "../../base/kv/memory_kv.ts";
import type { Command, CommandOf } from "../model/command.ts";
import { NamespaceView, targetOf } from "../model/inode_tree.ts";
import { dentryKey, dentryValue } from "../model/row_keys.ts";
import { noting, TreeCache } from "../model/tree_cache.ts";
import { INITIALIZE, mountCommand, Replica } from "./state_fixture.ts";

const parent = 7n as InodeId;

test("TreeCache forgets what a transaction changes, and nothing else", () => {
  const cache = new TreeCache();
  cache.setChild(parent, "ä", 8n as InodeId);
  cache.setChild(parent, "b", null);
  const store = new MemoryKeyValueStore();
  store.transact((transaction) => {
    const rows = noting(transaction, cache);
    rows.put(dentryKey(parent, "b"), dentryValue(9n as InodeId));
    assert.equal(cache.childId(parent, "b"), undefined);
    assert.equal(cache.childId(parent, "ä"), 8n);
    assert.equal(new NamespaceView(rows, null, cache).childId(parent, "b"), 9n);
    assert.equal(cache.childId(parent, "b"), 9n);
    rows.remove(dentryKey(parent, "ä"));
    assert.equal(cache.childId(parent, "ä"), undefined);
  });
});

test("a name with half a surrogate pair is cached as its row has it", () => {
  const cache = new TreeCache();
  const store = new MemoryKeyValueStore();
  store.transact((rows) => rows.put(dentryKey(parent, "d\ufffd"), dentryValue(8n as InodeId)));
  assert.equal(new NamespaceView(store, null, cache).childId(parent, "d\ud83d"), 8n);
  store.transact((rows) => noting(rows, cache).remove(dentryKey(parent, "d\ufffd")));
  assert.equal(new NamespaceView(store, null, cache).childId(parent, "d\ud83d"), null);
});

test("cached rows equal those of the store after every kind of change", () => {
  const replica = new Replica();
  const { state, store } = replica;
  const directory = (path: string): CommandOf<"createDirectory"> => ({
    ...{ kind: "createDirectory", path: path as Path, isRecursive: true, allowExists: false },
    ...{ mode: 0o755, isPersisted: false, ttlMs: -1, ttlAction: "FREE", xattr: {} },
  });
  const paths = ["/a", "/a/b", "/c", "/c/b", "/mounted", "/d"] as Path[];
  const check = () => {
    const fresh = new NamespaceView(store);
    for (const path of paths)
      assert.deepEqual(targetOf(state.view.walk(path)), targetOf(fresh.walk(path)), path);
    assert.deepEqual(state.view.mounts().rows, fresh.mounts().rows);
    assert.deepEqual(state.view.pathConfigurations(), fresh.pathConfigurations());
    assert.equal(state.view.rules(), fresh.rules());
    assert.deepEqual(state.view.restoring(), fresh.restoring());
  };
  const name = "alluxio.user.file.writetype.default";
  replica.run(INITIALIZE);
  check();
  const commands: readonly Command[] = [
    directory("/a/b"),
    { kind: "rename", path: "/a" as Path, dstPath: "/c" as Path, isOverwrite: false },
    directory("/a"),
    mountCommand("/mounted", "/elsewhere"),
    { kind: "setPathConfiguration", path: "/c" as Path, properties: [{ name, value: "THROUGH" }] },
    { kind: "adoptRules", rules: 11 },
    { kind: "remove", path: "/c" as Path, isRecursive: true, isAlluxioOnly: true },
    directory("/c"),
  ];
  for (const command of commands) {
    const result = replica.run(command);
    assert.ok(result.isOk, command.kind);
    check();
  }
});
