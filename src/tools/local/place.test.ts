import assert from "node:assert/strict";
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, test } from "node:test";
import { isRockpoolError } from "../../base/common/errors.ts";
import { prepareFolders, writeShape } from "./cluster_files.ts";
import { runLocal } from "./commands.ts";
import { requireOwnPlace } from "./place.ts";
import { DEFAULT_SHAPE } from "./plan.ts";
import { freeOffset } from "./ports_fixture.ts";

let folder = "";
let made = "";
let other = "";
beforeEach(() => {
  folder = realpathSync(mkdtempSync(join(tmpdir(), "place-")));
  made = join(folder, "data");
  other = join(folder, "disk", "data");
  mkdirSync(join(folder, "disk"));
  prepareFolders(made, DEFAULT_SHAPE);
  writeShape(made, DEFAULT_SHAPE);
});
afterEach(() => rmSync(folder, { recursive: true }));

function refusalOf(dir: string, ...definitions: readonly string[]): string {
  try {
    requireOwnPlace(dir, definitions);
    return "";
  } catch (error) {
    if (!isRockpoolError(error, "FAILED_PRECONDITION")) throw error;
    return `${error.message}\n${error.remedy}`;
  }
}

test("a copy of a local cluster does not start beside the original", async () => {
  cpSync(made, other, { recursive: true });
  assert.match(refusalOf(other), /was made in .*, where another one is now/);
  assert.notEqual(refusalOf(other, "alluxio.master.mount.table.root.ufs=s3://bucket/data"), "");
  assert.equal(refusalOf(made), "");
  const before = readFileSync(join(other, "local.json"), "utf8");
  const commands = ["start", "start master 1", "run", "add master", "restart masters --rolling"];
  for (const command of commands) {
    const lines: string[] = [];
    const exitCode = await runLocal([...command.split(" "), "--dir", other], {
      ...{ mainScript: "none", cliScript: "none", defaultDir: made },
      checkStore: () => assert.fail("no store is given"),
      format: () => Promise.reject(new Error("nothing is formatted")),
      say: () => assert.fail("an error belongs on standard error"),
      sayError: (line) => void lines.push(line),
    });
    assert.equal(exitCode, 1);
    assert.match(lines.join("\n"), /it would change the files of that one/, command);
  }
  assert.equal(readFileSync(join(other, "local.json"), "utf8"), before);
});

test("a moved local cluster starts once the old place is a link to it", () => {
  renameSync(made, other);
  const steps = /ln -s (\S+) (\S+)$/.exec(refusalOf(other));
  assert.deepEqual(steps?.slice(1), [other, made]);
  symlinkSync(other, made);
  assert.equal(refusalOf(other), "");
  assert.equal(refusalOf(made), "");
  // More processes do not change where the cluster was made.
  writeShape(other, { ...DEFAULT_SHAPE, workerCount: 3 });
  rmSync(made);
  assert.notEqual(refusalOf(other), "");
  // An older build has started it there, and wrote into the old place.
  mkdirSync(join(made, "underFSStorage"), { recursive: true });
  assert.match(refusalOf(other), /Bring what is in .*, move .* away, and link/);
  assert.ok(existsSync(other));
});

test("a moved local cluster starts where its files are elsewhere", () => {
  renameSync(made, other);
  assert.equal(refusalOf(other, "alluxio.master.mount.table.root.ufs=s3://bucket/data"), "");
  assert.equal(refusalOf(other, `alluxio.master.mount.table.root.ufs=${folder}/files`), "");
  assert.notEqual(refusalOf(other, `alluxio.master.mount.table.root.ufs=${other}/files`), "");
});

test("clusters of older builds start, also by a link", () => {
  const file = join(made, "local.json");
  const { madeIn, ...state } = JSON.parse(readFileSync(file, "utf8")) as Record<string, unknown>;
  assert.equal(madeIn, made);
  writeFileSync(file, JSON.stringify(state));
  symlinkSync(made, other);
  for (const dir of [made, other]) assert.equal(refusalOf(dir), "");
  rmSync(other);
  renameSync(made, other);
  assert.notEqual(refusalOf(other), "");
  // Without that folder, as after the file was restored by hand.
  writeFileSync(join(other, "local.json"), JSON.stringify(DEFAULT_SHAPE));
  assert.equal(refusalOf(other), "");
});

test("a new local cluster formats no journal or cache that is in use outside of its folder", async () => {
  const used = join(folder, "used");
  mkdirSync(join(used, "alluxioworker"), { recursive: true });
  writeFileSync(join(used, "alluxioworker", "16777216"), "the only copy");
  const portOffset = await freeOffset({ ...DEFAULT_SHAPE, workerCount: 3 }, -16_500);
  writeShape(made, { ...DEFAULT_SHAPE, portOffset });
  for (const [dir, ...words] of [
    [other, `-Dalluxio.worker.tieredstore.level0.dirs.path=${used}`],
    [other, `-Dalluxio.master.journal.folder=${used}`],
    [other, `-Dalluxio.master.journal.folder=file://${used}`],
    [made, `-Dalluxio.worker.tieredstore.level0.dirs.path=${used}`, "--workers", "3"],
  ]) {
    const lines: string[] = [];
    const exitCode = await runLocal(["start", "--port-offset", String(portOffset), ...words], {
      ...{ mainScript: "none", cliScript: "none", defaultDir: dir ?? "" },
      checkStore: () => assert.fail("no store is given"),
      format: () => Promise.reject(new Error("nothing is formatted")),
      say: () => assert.fail("an error belongs on standard error"),
      sayError: (line) => void lines.push(line),
    });
    assert.equal(exitCode, 1);
    assert.match(lines.join("\n"), /used\S* is not empty, and a new \w+ \d would format it/);
  }
});
