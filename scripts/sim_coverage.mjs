/**
 * Line coverage of the system simulator, from V8's block counts. A line of the bundle counts if it
 * is inside a function and has more than punctuation. It is covered if its first character has run.
 */
import { readdirSync, readFileSync } from "node:fs";

/** The code that changes namespace or store, in whole folders. */
const GROUPS = [
  /^src\/master\/commands\//,
  /^src\/master\/leader\//,
  /^src\/master\/namespace\//,
  /^src\/ufs\/s3/,
  /^src\/ufs\/local/,
  /^src\/worker\/streams\//,
  /^src\/client\//,
  /^src\/fuse\//,
  /^src\/s3\/(objects|publish|write_object)/,
];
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
  let [file, offset] = ["", 0];
  for (const line of source.split("\n")) {
    file = /^\/\/ (\S+\.ts)$/.exec(line)?.[1] ?? file;
    const state = /^\s*(\/[/*]|\*)|^\W*$/.test(line) ? OUTSIDE : states[offset + line.search(/\w/)];
    if (!files.has(file)) files.set(file, []);
    if (state !== OUTSIDE) files.get(file).push(state);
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
  const groups = GROUPS.map((group) => [...files.keys()].filter((name) => group.test(name)).sort());
  for (const name of groups.flat()) show(name, [name]);
  for (const [at, names] of groups.entries()) show(GROUPS[at].source.replaceAll("\\", ""), names);
  show("all of these", groups.flat());
}
