import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { CALLER, mountFake } from "./mount_fixture.ts";
import { OPEN_MODE } from "./protocol.ts";
import type { Caller } from "./request.ts";

const OTHER_PROCESS = { ...CALLER, pid: process.ppid };
const skip = process.platform === "linux" ? false : "mounts need Linux";

/** A mount in which a program has emptied /d/f, and has written some bytes. */
async function setUp(written = "half") {
  const mount = await mountFake();
  const { files, tree, view, open } = mount;
  const { root } = view.nodes;
  const client = await view.ownFiles();
  await client.createDirectory("/d");
  await client.writeFile("/d/f", "old");
  const folder = await view.lookup(root, "d", CALLER);
  const writer = await open("f", OPEN_MODE.WRITE_ONLY | OPEN_MODE.TRUNCATE, folder);
  await files.flush(writer, CALLER); // as a shell does
  if (written !== "") await files.write(writer, 0, Buffer.from(written));
  const move = (name: "d" | "f", toName: string, caller: Caller) => {
    const parent = name === "d" ? root : folder;
    const rename = { kind: "rename", name, toNode: parent.id, toName, flags: 0 } as const;
    return tree.rename(parent, rename, caller);
  };
  const text = async (path: string) => Buffer.from(await client.readFile(path)).toString();
  return { ...mount, client, folder, writer, move, text };
}

test("touch does not publish a file that another program has half written", async () => {
  const { files, folder, writer, open, text } = await setUp();
  const toucher = await open("f", OPEN_MODE.WRITE_ONLY, folder);
  await files.flush(toucher, OTHER_PROCESS);
  await files.release(toucher);
  assert.equal(await text("/d/f"), "old");
  await files.release(writer);
  assert.equal(await text("/d/f"), "half");
});

for (const written of ["", "half", "large".repeat(300_000)])
  for (const [name, toName, path] of [
    ["f", "g", "/d/g"],
    ["d", "e", "/e/f"],
  ] as const)
    test(`mv of ${name} keeps the old version after ${written.length} new bytes`, {
      skip,
    }, async () => {
      const { files, writer, move, text } = await setUp(written);
      await move(name, toName, OTHER_PROCESS);
      assert.ok((await text(path)) === "old");
      await files.write(writer, written.length, Buffer.from(" and the rest"));
      await files.flush(writer, CALLER);
      assert.ok((await text(path)) === `${written} and the rest`);
      await files.release(writer);
    });

test("a program that renames its own file publishes what it has written", async () => {
  const { files, writer, move, text } = await setUp();
  await move("f", "g", CALLER);
  assert.equal(await text("/d/g"), "half");
  await files.release(writer);
});

test("mv publishes what a command has written to a descriptor of its shell", {
  skip,
}, async (t) => {
  const { files, writer, move, text } = await setUp();
  const child = spawn("cat");
  t.after(() => child.kill());
  const command = { ...CALLER, pid: child.pid ?? 0 };
  await files.flush(writer, command);
  await move("f", "g", command);
  assert.equal(await text("/d/g"), "half");
  await files.release(writer);
});

for (const [written, expected] of [
  ["new", "new"],
  ["", "old"],
])
  test(`mv moves "${expected}" after its own shell has echoed "${written}"`, {
    skip,
  }, async (t) => {
    const { files, writer, move, text } = await setUp(written);
    const child = spawn("cat");
    t.after(() => child.kill());
    await move("f", "g", { ...CALLER, pid: child.pid ?? 0 });
    assert.equal(await text("/d/g"), expected);
    await files.release(writer);
  });

test("mv by others keeps the old version between two commands of a script", { skip }, async () => {
  const { files, writer, move, text } = await setUp();
  await files.flush(writer, OTHER_PROCESS);
  await move("f", "g", OTHER_PROCESS);
  assert.equal(await text("/d/g"), "old");
  await files.release(writer);
  assert.equal(await text("/d/g"), "half");
});

test("touch does not publish a file that an open without an answer is emptying", async () => {
  const { files, view, folder, writer, open, text } = await setUp("whole");
  await files.flush(writer, CALLER);
  const toucher = await open("f", OPEN_MODE.WRITE_ONLY, folder);
  const draft = (await view.lookup(folder, "f", CALLER)).draft ?? assert.fail();
  let endCommit = () => {};
  const slow = new Promise<void>((resolve) => {
    endCommit = resolve;
  });
  void draft.commit(() => slow);
  const opening = open("f", OPEN_MODE.WRITE_ONLY | OPEN_MODE.TRUNCATE, folder);
  while (draft.writerCount < 3) await setImmediate();
  const released = files.release(toucher);
  endCommit();
  const [emptier] = await Promise.all([opening, released]);
  assert.equal(await text("/d/f"), "whole");
  for (const one of [emptier, writer]) await files.release(one);
});
