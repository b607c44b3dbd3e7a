import assert from "node:assert/strict";
import {
  appendFileSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { hostname, tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { finishOthers, type UnfinishedFile, UnfinishedFiles } from "./unfinished.ts";

const folder = mkdtempSync(join(tmpdir(), "rockpool-unfinished-"));
after(() => rmSync(folder, { recursive: true, force: true }));

const ann = (
  id: bigint,
  hidden: string | null = null,
  back: string | null = null,
): UnfinishedFile => ({ id, user: "ann", hidden, back });

async function found(cluster = "c"): Promise<readonly UnfinishedFile[]> {
  const files: UnfinishedFile[] = [];
  await finishOthers(folder, cluster, async (file) => void files.push(file));
  return files;
}

test("what a process has not finished is found when it has ended, by its own cluster, once", async () => {
  const notes = await UnfinishedFiles.open(folder, "c");
  notes.begin(ann(1n));
  notes.begin(ann(2n ** 62n, ".h", "/a \n b"));
  notes.begin(ann(1n, ".i"));
  assert.deepEqual(await found(), [], "it runs");
  notes.close(); // as the kernel does when a process is killed
  const [name = ""] = readdirSync(folder).filter((one) => one.endsWith(".notes"));
  appendFileSync(join(folder, name), '["3","a');
  assert.deepEqual(await found("other"), []);
  const failed = finishOthers(folder, "c", () => Promise.reject(new Error("no leader")));
  await assert.rejects(failed, /no leader/);
  assert.deepEqual(await found(), [ann(1n, ".i"), ann(2n ** 62n, ".h", "/a \n b")]);
  assert.deepEqual(readdirSync(folder), []);
});

test("a mount that has finished everything leaves nothing, and its notes stay short", async () => {
  const notes = await UnfinishedFiles.open(folder, "c");
  const [name = ""] = readdirSync(folder).filter((one) => one.endsWith(".notes"));
  notes.begin(ann(1n));
  for (let id = 2n; id < 100_000n; id++) {
    notes.begin(ann(id));
    notes.end(id);
  }
  assert.ok(statSync(join(folder, name)).size < 1.1 * 1024 * 1024);
  notes.end(1n);
  notes.close();
  assert.deepEqual(readdirSync(folder), []);
});

test("notes of every version are understood", async () => {
  const notes = await UnfinishedFiles.open(folder, "c");
  notes.begin(ann(1n));
  notes.close();
  const [name = ""] = readdirSync(folder).filter((one) => one.endsWith(".notes"));
  const about = { version: 1, cluster: "c", boot: "", host: hostname() };
  const lines = ['["12","ann"]', '["13","ann",".h"]', '["14","ann",".i","/x"]'];
  lines.push('["15","ann",".j","/d/x","7"]');
  writeFileSync(join(folder, name), `${[JSON.stringify(about), ...lines].join("\n")}\n`);
  assert.deepEqual(await found(), [
    ann(12n),
    ann(13n, ".h"),
    { ...ann(15n, ".j", "/d/x"), directoryId: 7n },
    ann(14n, ".i", "/x"),
  ]);
});

test("files that may have to return get a first chance, and are finished after those of all mounts", async () => {
  for (const first of [10n, 20n]) {
    const notes = await UnfinishedFiles.open(folder, "c");
    notes.begin(ann(first));
    notes.begin(ann(first + 1n));
    notes.begin(ann(first + 2n, ".appended", "/log"));
    notes.begin(ann(first + 1n, ".aside", "/x"));
    notes.close();
  }
  const steps: string[] = [];
  const note =
    (step: string) =>
    async ({ id }: UnfinishedFile) =>
      void steps.push(step + (id % 10n));
  await finishOthers(folder, "c", note("end"), note("back"));
  assert.equal(steps.join(" "), "back1 back2 back1 back2 end0 end0 end1 end2 end1 end2");
});

test("files of the mount that has noted last get the first chance to return", async () => {
  const ids = [1n, 2n, 3n, 4n, 5n, 6n];
  for (const id of ids) {
    const before = readdirSync(folder);
    const notes = await UnfinishedFiles.open(folder, "c");
    notes.begin(ann(id, `.h${id}`, "/x"));
    notes.close();
    for (const name of readdirSync(folder).filter((name) => !before.includes(name)))
      utimesSync(join(folder, name), Number(id), Number(id));
  }
  assert.deepEqual(
    (await found()).map(({ id }) => id),
    ids.toReversed(),
  );
});
