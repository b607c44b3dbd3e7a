/** Changes of a file that are proposed while the under store takes it in place of another one. */
import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { RockpoolError } from "../../../base/common/errors.ts";
import { checkRows } from "../../commands/state_fixture.ts";
import { type Command, encodeEntry } from "../../model/command.ts";
import { at, CREATE_FILE, ROOT_USER, until } from "../../namespace/master_fixture.ts";
import { COMPLETE, createMaster, list, persistNext, writeAsync } from "../ufs_fixture.ts";

const path = at("/d/f");
const COMMANDS: Readonly<Record<string, readonly [Command, ...Command[]]>> = {
  "replaced by an empty file": [
    { kind: "replaceFile", path, ...CREATE_FILE, isOverwrite: true },
    { kind: "completeFile", path, ...COMPLETE, ufsLengthBytes: null, isAsyncPersist: true },
  ],
  "renamed to a new name": [{ kind: "rename", path, dstPath: at("/d/new"), isOverwrite: false }],
  "renamed to that of another file": [
    { kind: "rename", path, dstPath: at("/d/other"), isOverwrite: true },
  ],
  removed: [{ kind: "remove", path, isRecursive: false, isAlluxioOnly: false }],
  "removed from the cluster alone": [
    { kind: "remove", path, isRecursive: false, isAlluxioOnly: true },
  ],
};

/** The store's f, new and other then: at once, and once all is persisted. */
const TEXTS: Readonly<Record<string, readonly [taken: string, refused: string, last: string]>> = {
  "replaced by an empty file": [" - other", " - other", ""], // which needs no worker
  "renamed to a new name": ["- newer other", "- old other", "- newer other"],
  "renamed to that of another file": ["- - newer", "- - other", "- - newer"],
  removed: ["- - other", "- - other", "- - other"],
  "removed from the cluster alone": ["newer - other", "old - other", ""],
};

for (const [what, commands] of Object.entries(COMMANDS))
  for (const isRefused of [false, true])
    test(`a file is ${what} only after its store ${isRefused ? "refuses" : "takes"} it`, async () => {
      const fixture = createMaster();
      const { root: folder, ufs, journal, state, persistQueue } = fixture;
      fixture.put("d/f", "old");
      fixture.put("d/other", "other");
      await list(fixture, "/", { isRecursive: true });
      const texts = () =>
        ["f", "new", "other"]
          .map((name) => join(folder, "d", name))
          .map((file) => (existsSync(file) ? readFileSync(file, "utf8") : "-"))
          .join(" ");
      await writeAsync(fixture, "/d/f", [5], true);
      let isBegun = false;
      let reason: string | null = null;
      const propose = (command: Command) =>
        journal.propose(
          encodeEntry({ timeMs: 1, operationId: null, principal: ROOT_USER, command }),
        );
      ufs.before = async (call) => {
        if (isBegun || !call.startsWith("rename")) return;
        isBegun = true;
        const early = await propose(commands[0]);
        reason = early.isOk ? null : early.reason;
        if (isRefused) throw new RockpoolError("RESOURCE_EXHAUSTED", "The quota is exceeded");
      };
      await persistNext(fixture, "newer").catch(() => undefined);
      assert.equal(reason, "RESERVED");
      for (const command of commands) assert.ok((await propose(command)).isOk);
      const { view } = state;
      await until(() => view.intents(0, 10).every(({ row }) => row.refusal !== null));
      const [taken = "", refused = "", last = ""] = TEXTS[what] ?? [];
      assert.equal(texts(), isRefused ? refused : taken);
      checkRows({ state, store: state.store });
      assert.deepEqual(view.intents(0, 10), []);
      if (persistQueue.pending(1, null).length > 0) {
        await persistNext(fixture, "newer");
        assert.equal(texts(), last);
      }
    });
