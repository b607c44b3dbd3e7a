import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import {
  COMPLETE,
  createMaster,
  list,
  newFolder,
  REMOVE,
  root,
} from "../../../master/leader/ufs_fixture.ts";
import type { Command } from "../../../master/model/command.ts";
import type { NamespaceView } from "../../../master/model/inode_tree.ts";
import {
  at,
  CREATE_DIRECTORY,
  CREATE_FILE,
  STATUS,
} from "../../../master/namespace/master_fixture.ts";
import { Watches } from "../watches.ts";
import type { EdgeEvent } from "../words.ts";
import { edgeChanges } from "./changes.ts";

test("edgeChanges() reports a path when its access control list has changed", async () => {
  const { fileSystem, state } = createMaster();
  await fileSystem.createFile(root, at("/f"), CREATE_FILE);
  const { id } = await fileSystem.getStatus(root, at("/f"), STATUS);
  const command = { kind: "setAcl", ids: [id], action: "REMOVE_ALL", entries: [] } as const;
  assert.deepEqual(edgeChanges(command, state.view), [
    { kind: "changed", path: "/f", mayMakeParents: false },
  ]);
});

test("edgeChanges() reports what others replace and remove in the under store, and mounts", async () => {
  const master = createMaster();
  const { fileSystem, state } = master;
  let heard: string[] = [];
  state.onCommands((commands) => {
    for (const command of commands)
      heard.push(...edgeChanges(command, state.view).map(({ kind, path }) => `${kind} ${path}`));
  });
  const heardOf = async (work: Promise<unknown>) => {
    heard = [];
    await work;
    return heard;
  };
  const sync = () =>
    heardOf(fileSystem.getStatus({ ...root, syncIntervalMs: 0 }, at("/d/f"), STATUS));
  master.put("d/f", "one");
  await list(master, "/d");
  master.put("d/f", "other");
  assert.deepEqual(await sync(), ["changed /d/f", "missed /d"]);
  rmSync(join(master.root, "d/f"));
  await assert.rejects(sync(), { status: "NOT_FOUND" });
  assert.deepEqual(heard, ["missed /d"]);

  const options = { isReadOnly: false, isShared: false, properties: new Map() };
  const mounting = { ...options, ufsUri: newFolder(), isRemount: false };
  assert.deepEqual(await heardOf(fileSystem.mount(root, at("/m"), mounting)), [
    "created /m",
    "missed /m",
  ]);
  assert.deepEqual(await heardOf(fileSystem.unmount(root, at("/m"))), ["deleted /m"]);
});

function said(command: Command, view: NamespaceView): readonly string[] {
  return edgeChanges(command, view).map(({ kind, path }) => `${kind} ${path}`);
}

test("edgeChanges() does not call a file deleted that took the name of an expired one", async () => {
  const { fileSystem, state } = createMaster();
  const path = at("/d/f");
  const { id } = await fileSystem.createFile(root, path, { ...CREATE_FILE, isRecursive: true });
  const ended = [{ id, path }];
  const expire = { kind: "expire", ended, action: "DELETE", throughMs: 1 } as const;
  await fileSystem.remove(root, path, REMOVE);
  assert.deepEqual(said(expire, state.view), ["deleted /d/f"]);
  await fileSystem.createFile(root, path, CREATE_FILE);
  assert.deepEqual(said(expire, state.view), ["missed /d"]);
  assert.deepEqual(said({ kind: "removeAbandoned", ended }, state.view), ["missed /d"]);
});

test("edgeChanges() reports the directories that an upload makes, and not the upload", async () => {
  const { fileSystem, state } = createMaster();
  await fileSystem.createDirectory(root, at("/d"), CREATE_DIRECTORY);
  const heard: string[] = [];
  state.onCommands((commands) => heard.push(...commands.flatMap((one) => said(one, state.view))));
  await fileSystem.createFile(root, at("/d/x/y/f"), {
    ...CREATE_FILE,
    placement: "staged",
    isRecursive: true,
  });
  assert.deepEqual(heard, ["created /d/x", "created /d/x/y"]);
});

test("edgeChanges() reports the end of the name that a file gives up as it is completed", async () => {
  const { fileSystem, state } = createMaster();
  const { id: fileId } = await fileSystem.createFile(root, at("/draft"), CREATE_FILE);
  const completion = { ...COMPLETE, path: at("/draft") };
  const command = { kind: "finishFile", fileId, completion, lastBlock: null, place: null } as const;
  assert.deepEqual(said(command, state.view), ["completed /draft"]);
  const place = { path: at("/f"), isOverwrite: true };
  assert.deepEqual(said({ ...command, place }, state.view), ["deleted /draft", "completed /f"]);
});

test("a watch hears when the rights of a directory above it change", async () => {
  const { fileSystem, state } = createMaster();
  await fileSystem.createFile(root, at("/d/w/f"), { ...CREATE_FILE, isRecursive: true });
  const { id } = await fileSystem.getStatus(root, at("/d"), STATUS);
  const watches = new Watches();
  const heard: EdgeEvent[] = [];
  watches.add({ path: "/d/w", isRecursive: false, tell: (event) => heard.push(event) });
  const command = { kind: "setAcl", ids: [id], action: "REMOVE_ALL", entries: [] } as const;
  for (const change of edgeChanges(command, state.view)) watches.publish(change);
  assert.deepEqual(heard, [{ kind: "changed", path: "/d" }]);
});
