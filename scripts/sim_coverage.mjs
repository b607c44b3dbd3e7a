/**
 * Line coverage of the system simulator, from V8's block counts. A line of the bundle counts if it
 * is inside a function and has more than punctuation. It is covered if its first character has run.
 */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";

/** Masters, workers and drivers change namespace and store. A new file here counts by default. */
const SERVERS = [
  "master/commands",
  "master/leader",
  "master/namespace",
  "worker/streams",
  "ufs/s3",
  "ufs/local",
];
/** These only send requests. */
const FRONT_ENDS = [
  "client",
  "front_ends/fuse",
  "front_ends/s3/(objects|publish|write_object|uploads)",
];

/** Whole files of the servers that take no part in a user's change of a file, by their role. */
const OTHER_ROLES = {
  "only answers reads": [
    "namespace/(block_places|census|file_info|groups|listing_|namespace_reader|posix/followed_links)",
    "s3/s3_(heads|listing|name_order|pinned_read|short_listings|tree_listing)",
    "local/(accounts|local_listing|local_reader|local_space)",
  ],
  "serves only the cache": [
    "leader/replication/",
    "namespace/(free_and_check|pinned_files)",
    "streams/(?!persist_|write_ufs_file|overflow_)",
  ],
  "administers the cluster": [
    "commands/(load_job|login_token|path_configuration|quota|restore|unfinished_changes|store_ops/refusals)",
    "leader/(login_tokens|quotas/|mounts/|store_ops/store_changes|sync/lost_stores)",
  ],
  "connects to a store, or keeps a journal there": [
    "s3/s3_(agents|dialect|loading|region)",
    "_log_store",
  ],
  "serves only older rules": ["master/migration/", "commands/finish", "writes/unleased"],
};

const MISSED_LINES = "dist/sim/missed.txt";
const [OUTSIDE, MISSED, COVERED] = [0, 1, 2];

/** The state of each character of the script, over all processes. */
function statesOf(script, length, folder) {
  const merged = new Uint8Array(length);
  for (const name of readdirSync(folder)) {
    const { result } = JSON.parse(readFileSync(`${folder}/${name}`, "utf8"));
    const states = new Uint8Array(length);
    // Outer ranges come first. Those of the script and of lazy modules are not functions' bodies.
    for (const { functionName, ranges } of result
      .find(({ url }) => url.endsWith(script))
      .functions.slice(1))
      if (!/\.ts$|^</.test(functionName))
        for (const { startOffset, endOffset, count } of ranges)
          states.fill(count > 0 ? COVERED : MISSED, startOffset, endOffset);
    for (let at = 0; at < length; at++) merged[at] = Math.max(merged[at], states[at]);
  }
  return merged;
}

export function reportCoverage(script, folder) {
  const source = readFileSync(script, "utf8");
  const states = statesOf(script, source.length, folder);
  const files = new Map();
  const missed = [];
  let [file, offset] = ["", 0];
  for (const line of source.split("\n")) {
    file = /^\/\/ (\S+\.ts)$/.exec(line)?.[1] ?? file;
    const state = /^\s*(\/[/*]|\*)|^\W*$/.test(line) ? OUTSIDE : states[offset + line.search(/\w/)];
    if (!files.has(file)) files.set(file, []);
    if (state !== OUTSIDE) files.get(file).push(state);
    if (state === MISSED) missed.push([file, line.trim()]);
    offset += line.length + 1;
  }
  const show = (label, names) => {
    const lines = names.flatMap((name) => files.get(name));
    const percent = Math.floor(
      (100 * lines.filter((state) => state === COVERED).length) / lines.length,
    );
    if (lines.length > 0)
      console.log(
        `${String(percent).padStart(4)} % of ${String(lines.length).padStart(5)}  ${label}`,
      );
  };
  const matching = (patterns, names) =>
    names.filter((name) => new RegExp(patterns.join("|")).test(name));
  const inFolders = (folders) =>
    matching(
      folders.map((one) => `^src/${one}`),
      [...files.keys()].sort(),
    );
  const servers = inFolders(SERVERS);
  const others = matching(Object.values(OTHER_ROLES).flat(), servers);
  const changing = servers.filter((name) => !others.includes(name));
  for (const name of changing) show(name, [name]);
  for (const [role, patterns] of Object.entries(OTHER_ROLES))
    show(`left out: ${role}`, matching(patterns, servers));
  for (const one of [...SERVERS, ...FRONT_ENDS]) show(`all of src/${one}`, inFolders([one]));
  show("all of these folders", inFolders([...SERVERS, ...FRONT_ENDS]));
  show("the code that changes namespace or store", changing);
  writeFileSync(
    MISSED_LINES,
    missed
      .filter(([name]) => changing.includes(name))
      .map((pair) => pair.join(": "))
      .join("\n"),
  );
  console.log(`The lines that have not run are in ${MISSED_LINES}`);
}
