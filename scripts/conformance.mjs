/**
 * `npm run conformance`: runs the test scripts of etcd's raft, fetched through Go's module proxy,
 * on our Raft core. Then it plants bugs in the core; each one must change the result of a script.
 * With a word as argument it runs only scripts whose path contains it, and plants no bugs.
 * Without Go it is skipped with a message; with ROCKPOOL_REQUIRE_GO=1 that is a failure.
 */
import { spawnSync } from "node:child_process";
import { mkdirSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { build } from "esbuild";
import { nodeTarget } from "../build.mjs";
import { plant } from "./plant.mjs";
import { root } from "./prepare.mjs";
import "./help.mjs";

const MODULE = "go.etcd.io/raft/v3@v3.7.0";
/** Go's hash of the whole module, so that the scripts never change unnoticed. */
const SUM = "h1:BGzlwx07bLv8PW6OU5HObuz1y4hlPZUXA07pM1mPUh4=";
const DOWNLOAD_TIMEOUT_MS = 120_000;

const core = "src/consensus/raft/core.ts";
const log = "src/consensus/raft/log.ts";
const leadership = "src/consensus/raft/leadership.ts";
/** Each bug replaces one piece of source, which must occur exactly once. */
const PLANTED = [
  {
    name: "half of the voters are a quorum",
    file: "src/consensus/raft/quorum.ts",
    find: "Math.floor(voterCount / 2) + 1",
    replace: "Math.ceil(voterCount / 2)",
  },
  {
    name: "a leader commits alone",
    file: leadership,
    find: ": (this.#peers.get(voter)?.matchIndex ?? 0),",
    replace: ": this.#log.lastIndex,",
  },
  {
    name: "any log is good enough for a vote",
    file: log,
    find: "isAtOrBehind(other, this.#last()) &&",
    replace: "",
  },
  {
    name: "voters hearing a leader help to depose it",
    file: core,
    find: 'this.#role.kind === "leader" || this.#electionElapsedTicks < this.#electionTimeout.ticks',
    replace: "false",
  },
  {
    name: "an append is taken without its predecessor",
    file: core,
    find: "if (known === 0 && !log.has(prevLogIndex, prevLogTerm)) {",
    replace: "if (known === 0 && prevLogIndex > log.lastIndex) {",
  },
  {
    name: "entries that conflict stay",
    file: log,
    find: "if (entry.index > this.#lastIndex || this.termOf(entry.index) !== entry.term) break;",
    replace: "if (this.termOf(entry.index) === undefined) break;",
  },
  {
    name: "a heartbeat tells what the peer may not hold",
    file: leadership,
    find: "commitIndex: Math.min(peer.matchIndex, this.#log.commitIndex),",
    replace: "commitIndex: this.#log.commitIndex,",
  },
  {
    name: "a leader without a quorum goes on",
    file: leadership,
    find: "return silenceTicks < timeoutTicks;",
    replace: "return silenceTicks >= 0 || timeoutTicks > 0;",
  },
  {
    name: "a removed leader still counts itself",
    file: leadership,
    find: "const index = majorityValue(this.#membership.voters, (voter) =>",
    replace:
      "const index = majorityValue([...new Set([...this.#membership.voters, this.#config.id])], (voter) =>",
  },
  {
    name: "a peer without the trimmed entries gets no snapshot",
    file: leadership,
    find: "    if (prevLogTerm === undefined) {\n      this.#offerSnapshot(peer);",
    replace: "    if (prevLogTerm === undefined) {",
  },
  {
    name: "the window of entries is ignored",
    file: "src/consensus/raft/progress.ts",
    find: "entriesMax - this.#inflightEntries",
    replace: "entriesMax",
  },
  {
    name: "a rejected probe is not followed by another",
    file: "src/consensus/raft/progress.ts",
    find: 'return this.#mode === "replicate" || rejectedIndex === this.#nextIndex - 1;',
    replace: 'return this.#mode === "replicate";',
  },
  {
    name: "learners do not vote",
    file: core,
    find: "    const isGranted =\n      this.#mayVoteFor(request.from) &&",
    replace: "    const isGranted =\n      this.#isVoter() && this.#mayVoteFor(request.from) &&",
  },
  {
    name: "a step of membership is never in force",
    file: leadership,
    find: "      this.#adoptMembership();\n    }",
    replace: "    }",
  },
];

function run(command, args, options = {}) {
  return spawnSync(command, args, { encoding: "utf8", maxBuffer: 64 << 20, ...options });
}

/** @returns the folder of the unpacked module */
function fetchModule() {
  const cache = resolve(root, process.env.ROCKPOOL_CACHE ?? ".cache", "go");
  mkdirSync(cache, { recursive: true });
  const env = {
    ...process.env,
    GOPATH: cache,
    GOMODCACHE: join(cache, "mod"),
    GOFLAGS: "-modcacherw",
    GOTOOLCHAIN: "local",
    // This script compares the hash itself.
    GONOSUMDB: "*",
  };
  const { status, stdout, stderr } = run("go", ["mod", "download", "-json", MODULE], {
    cwd: cache,
    env,
    timeout: DOWNLOAD_TIMEOUT_MS,
  });
  if (status !== 0) return skip(`${MODULE} can't be fetched: ${stderr || stdout}`);
  const { Dir, Sum } = JSON.parse(stdout);
  if (Sum !== SUM) throw new Error(`${MODULE} has the hash ${Sum}, and should have ${SUM}`);
  return Dir;
}

function skip(reason) {
  console.log(`\n!!! SKIPPED: conformance with etcd's raft. ${reason} !!!\n`);
  process.exit(process.env.ROCKPOOL_REQUIRE_GO === "1" ? 1 : 0);
}

/** Bundles the test driver and our core, with a bug planted if one is given. */
async function bundle(outfile, bug) {
  const entryPoints = ["test/conformance/main.ts"];
  const plugins = bug === undefined ? [] : [plant(bug)];
  await build({ ...nodeTarget, absWorkingDir: root, entryPoints, outfile, plugins });
}

if (run("go", ["version"]).status !== 0) skip("It needs Go.");
const folder = fetchModule();
const outfile = join(root, `dist/tests/conformance-${process.pid}.js`);
const word = process.argv[2];
await bundle(outfile);
const args = ["--enable-source-maps", outfile, folder];
let { status } = spawnSync(process.execPath, word === undefined ? args : [...args, word], {
  stdio: "inherit",
});
for (const bug of word === undefined && status === 0 ? PLANTED : []) {
  await bundle(outfile, bug);
  const found = run(process.execPath, args);
  const scripts = found.stdout.split("\n").filter((line) => line.startsWith("DIFFERS"));
  console.log(`planted: ${bug.name}: ${scripts.length} scripts differ`);
  if (found.status !== 1 || scripts.length === 0) status = 1;
}
rmSync(outfile, { force: true });
rmSync(`${outfile}.map`, { force: true });
process.exit(status ?? 1);
