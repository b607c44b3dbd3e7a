import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { RockpoolError } from "../../../base/common/errors.ts";
import { type Disk, nodeDisk } from "../disk.ts";
import { type Folder, id, inFolder, quotaBytes } from "../store_fixture.ts";
import { type OverflowNote, OverflowNotes } from "./overflow_notes.ts";

const KEY = "0123456789ab";
const begun = { blockId: id(1), mountId: 1n, ufsPath: "/s/f", sideFile: Buffer.alloc(0) };
const whole = { ...begun, sideFile: randomBytes(1000) };

/** Makes files, but takes no bytes for them. */
const fullDisk: Disk = {
  ...nodeDisk(),
  async writeAll(path, bytes, isSynced) {
    await nodeDisk().writeAll(path, new Uint8Array(0), isSynced);
    if (bytes.length > 0) throw new RockpoolError("RESOURCE_EXHAUSTED", "No space left");
  },
};

function notesIn({ path, events }: Folder, disk: Disk) {
  const tiers = [{ alias: "MEM", directories: [{ path, quotaBytes, mediumType: "MEM" }] }];
  const onEvent = events.push.bind(events);
  return new OverflowNotes({ disk, onEvent, options: { tiers, isSynced: false } });
}

async function noteOf(notes: OverflowNotes): Promise<OverflowNote | undefined> {
  const note = (await notes.readAll()).get(KEY);
  return note && { ...note, sideFile: Buffer.from(note.sideFile) };
}

test("a full RAM disk keeps a note for the next start, and nothing once it is removed", () =>
  inFolder(async (folder) => {
    const notes = notesIn(folder, fullDisk);
    await notes.write(KEY, begun);
    await notes.write(KEY, whole);
    const restarted = notesIn(folder, fullDisk);
    assert.deepEqual(await noteOf(restarted), whole);
    await restarted.remove(KEY);
    assert.deepEqual(readdirSync(join(folder.path, "overflow")), []);
  }));

test("a note that was half written into names leaves the one before it in force", () =>
  inFolder(async (folder) => {
    const [notes, path] = [notesIn(folder, fullDisk), join(folder.path, "overflow")];
    await notes.write(KEY, begun);
    const before = readdirSync(path);
    await notes.write(KEY, whole);
    rmSync(join(path, readdirSync(path).find((name) => !before.includes(name)) ?? "none"));
    assert.deepEqual(await noteOf(notesIn(folder, fullDisk)), begun);
    assert.deepEqual(readdirSync(path), before);
  }));
