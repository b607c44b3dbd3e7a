/**
 * The layout of the code as a test: which folder may import which, and what must stay pure.
 * Reads every file under src/ once; needs no build and no network.
 * @module
 */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { posix } from "node:path";
import { test } from "node:test";

/**
 * Imports that each room of src/ may have besides itself. A room is a folder, or a subfolder with a
 * line of its own. An allowed folder stands for all its rooms. A file in a folder without a line
 * fails. Tests may import anything.
 */
const WORDS = ["common", "world"];
const BASE = [...WORDS, "conf", "telemetry", "kernels", "data_plane", "proto", "tls"];
const MODEL = [...WORDS, "conf", "kv", "raft", "ufs", "journal/api"];
const JOURNAL = [...WORDS, "raft", "telemetry"];
const MAY_IMPORT: Readonly<Record<string, readonly string[]>> = {
  common: [],
  world: ["common"],
  conf: ["common"],
  telemetry: WORDS,
  kernels: ["common"],
  data_plane: [...WORDS, "conf", "kernels", "tls"],
  kv: [...WORDS, "kernels"],
  proto: ["common", "rpc"],
  raft: WORDS,
  tls: WORDS,
  h2: [...WORDS, "kernels", "data_plane", "tls"],
  ldap: WORDS,
  rpc: [...BASE, "h2"],
  ufs: BASE,
  "journal/log": JOURNAL,
  "journal/api": [...JOURNAL, "journal/log"],
  "journal/checkpoints": [...JOURNAL, "journal/log", "journal/api"],
  "journal/members": [...JOURNAL, "journal/log", "journal/api"],
  "journal/peers": [...JOURNAL, "journal/log", "journal/api", "tls"],
  "journal/thread": [
    ...JOURNAL,
    ...["journal/log", "journal/api", "journal/members", "journal/checkpoints"],
  ],
  "journal/tools": [...JOURNAL, "journal/log", "journal/members", "journal/checkpoints"],
  journal: [...JOURNAL, "journal"],
  ufs_journal: [...BASE, "journal", "raft", "ufs"],
  "master/model": MODEL,
  "master/commands": [...MODEL, "master/model"],
  "master/migration": [...MODEL, "master/model", "master/commands"],
  "master/leader": [...MODEL, "master/model", "master/commands"],
  "master/namespace": [...MODEL, "master/model", "master/commands", "master/leader"],
  "master/workers": [...WORDS, "proto", "rpc", "master/model", "master/leader"],
  "master/health": [...WORDS, "proto", "telemetry", "master/model"],
  "master/backup": [
    ...MODEL,
    "kernels",
    "proto",
    "telemetry",
    "master/model",
    "master/commands",
    "master/leader",
  ],
  "master/services": [...BASE, "journal/api", "rpc", "master"],
  "worker/api": [...WORDS, "rpc", "telemetry"],
  "worker/store": [...BASE, "worker/api"],
  "worker/masters": [...BASE, "rpc", "worker/api", "worker/store"],
  "worker/fetch": [...BASE, "ufs", "worker/api", "worker/store"],
  "worker/peers": [...BASE, "rpc", "worker"],
  "worker/streams": [...BASE, "rpc", "ufs", "worker"],
  worker: [...BASE, "rpc", "ufs", "worker"],
  client: [...BASE, "rpc"],
  "shell/core": [...BASE, "client", "rpc", "launch"],
  "shell/fs": [...BASE, "client", "shell/core"],
  "shell/cluster": [...BASE, "client", "rpc", "shell/core", "shell/fs"],
  "shell/hosts": [
    ...BASE,
    ...["client", "s3", "edge", "fuse", "local", "processes", "launch", "shell/core"],
  ],
  "shell/exec": [...BASE, "client", "local", "processes", "ufs", "journal", "shell"],
  "shell/journal": [...BASE, "raft", "journal", "ufs", "ufs_journal", "master", "shell/core"],
  shell: [...BASE, "local", "shell"],
  launch: BASE,
  processes: [...BASE, "client"],
  local: [...BASE, "client", "rpc", "ufs", "processes"],
  edge: [...BASE, "client", "web"],
  "edge/master": [...BASE, "client", "master", "s3", "edge"],
  web: BASE,
  s3: [...BASE, "client", "web"],
  fuse: [...BASE, "client"],
  "fuse/profile": [...BASE, "rpc", "fuse"],
  csi: [...BASE, "client", "rpc", "fuse"],
  rest: [...BASE, "client", "web", "s3"],
  // Runs in the browser: of the others it takes types alone, and what computes.
  web_ui: ["common", "telemetry", "web"],
  zookeeper: [...WORDS, "ufs_journal"], // it implements that folder's Elector
  // Joins the parts to the machine; only entry points import it.
  daemon: [
    ...[...BASE, "raft", "rpc", "kv", "ufs", "ufs_journal", "journal", "zookeeper"],
    ...["master", "worker", "client", "edge", "web", "s3", "rest", "fuse", "local", "processes"],
    ...["launch", "shell", "ldap", "csi"],
  ],
};
/** Files that start a process or are a package's door; nothing imports them. */
const ENTRY_POINTS = /^src\/(main|cli_main|journal_thread_main|data_thread_main|library)\.ts$/;

/** The one import from outside into the code for the data of earlier releases. */
const MIGRATION_ENTRY = {
  from: "src/master/commands/state_machine.ts",
  to: "src/master/migration/migration.ts",
};

/** These folders only group others, which the rules name without them. */
const ungrouped = (path: string) =>
  path.replace(/^src\/(base|network|consensus|front_ends|tools)\//, "src/");

/** The room that a file or folder of src/ belongs to, or null. */
function roomOf(path: string): string | null {
  const [, folder = "", subfolder = ""] = ungrouped(path).split("/");
  const inner = `${folder}/${subfolder}`;
  return inner in MAY_IMPORT ? inner : folder in MAY_IMPORT ? folder : null;
}

function mayImport(from: string, to: string): boolean {
  const allowed = MAY_IMPORT[from] ?? [];
  return from === to || allowed.some((room) => to === room || to.startsWith(`${room}/`));
}

/** Code that decides and never touches the world: the simulator runs it under its own. */
const PURE =
  /^src\/(common|raft|master\/(model|commands|migration))\/|^src\/h2\/(?!socket|listener|client)|^src\/world\/ports\.ts$|^src\/kv\/(kv|memory_kv)\.ts$|^src\/journal\/(log\/record|api\/journal_system)\.ts$|^src\/conf\/(?!load(_env_file)?\.)/;
const WORLD =
  /\bDate\.now\(|new Date\(\)|Math\.random\(|\bperformance\.now\(|\bset(Timeout|Interval|Immediate)\(|from "node:|\bprocess\./;
const COMMENT = /^\s*(\*|\/\/|\/\*)/;
/** Longest line of a comment in prose. The formatter wraps code, not comments. */
const COMMENT_COLUMNS_MAX = 100;
/** Drawings, tables and links keep their lines. */
const DRAWN = /^\s*(?:\*|\/\/) (?: {4}|\||.*\S {2,}\S|.*https?:|.*biome-ignore)/;

type Source = { readonly path: string; readonly lines: readonly string[] };

function sources(): Source[] {
  return readdirSync("src", { recursive: true, encoding: "utf8" })
    .filter((path) => /\.tsx?$/.test(path) && !path.includes("gen/"))
    .map((path) => `src/${path.replaceAll("\\", "/")}`)
    .map((path) => ({ path, lines: readFileSync(path, "utf8").split("\n") }));
}

function problems({ path, lines }: Source): string[] {
  const found: string[] = [];
  const report = (line: number, text: string) => found.push(`${path}:${line + 1} ${text}`);
  const room = roomOf(path);
  const isTest = /(\.test|_fixture)\.ts$/.test(path);
  const isEntry = ENTRY_POINTS.test(path);
  if (lines[0] !== "/**" && !isTest) report(0, "begin with a module comment: what it is for");
  if (!isEntry && room === null) report(0, "say in MAY_IMPORT what this folder may import");
  let isFenced = false;
  for (const [at, line] of lines.entries()) {
    if (/^export default/.test(line)) report(at, "name the export");
    if (COMMENT.test(line) && line.includes("```")) isFenced = !isFenced;
    const isProse = COMMENT.test(line) && !isFenced && !DRAWN.test(line);
    if (isProse && line.length > COMMENT_COLUMNS_MAX)
      report(at, `wrap comments at ${COMMENT_COLUMNS_MAX} columns`);
    if (/^export \* from/.test(line)) report(at, "import from the file that declares it");
    if (PURE.test(ungrouped(path)) && !isTest && !COMMENT.test(line) && WORLD.test(line))
      report(at, "take the world as an argument");
    const target = /from "(\.{1,2}\/[^"]+)"/.exec(line)?.[1];
    if (target === undefined || isTest || isEntry || room === null) continue;
    const imported = posix.join(posix.dirname(path), target);
    const to = roomOf(imported);
    if (ENTRY_POINTS.test(imported)) report(at, `nothing imports the entry point ${imported}`);
    else if (to === "master/migration" && room !== to) {
      if (path !== MIGRATION_ENTRY.from || imported !== MIGRATION_ENTRY.to)
        report(at, "reach master/migration/ through MasterState.migration");
    } else if (to === null || !mayImport(room, to))
      report(at, `${room}/ may not import ${imported}`);
  }
  return found;
}

test("every file of src/ keeps the layout and the purity rules", () => {
  assert.deepEqual(sources().flatMap(problems), []);
});

test("no file of src/ is in an import cycle, not even by types", () => {
  const imports = new Map<string, string[]>();
  for (const { path, lines } of sources()) {
    const targets = lines.flatMap((line) => /(?:from |import\()"(\.[^"]+)"/.exec(line)?.[1] ?? []);
    imports.set(
      path,
      targets.map((target) => posix.join(posix.dirname(path), target)),
    );
  }
  const visit = (path: string, chain: readonly string[]) => {
    assert.ok(!chain.includes(path), [...chain, path].join(" → "));
    for (const next of imports.get(path) ?? []) visit(next, [...chain, path]);
    imports.delete(path);
  };
  for (const path of imports.keys()) visit(path, []);
});
