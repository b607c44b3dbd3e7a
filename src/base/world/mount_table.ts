/**
 * The mounts of this machine, as Linux lists them. Reading the list never waits for a mounted file
 * system.
 * @module
 */
import { readFileSync } from "node:fs";

const TABLE = "/proc/self/mountinfo";

export type MountEntry = {
  /** Number by which the kernel knows the mount. */
  readonly id: string;
  /** Major and minor number of the mount's device, as "0:52". */
  readonly device: string;
  readonly folder: string;
  readonly type: string;
  readonly source: string;
};

/** The table writes blanks, tabs, line ends and backslashes as octal numbers. */
function unescaped(text: string): string {
  return text.replace(/\\([0-7]{3})/g, (_, digits: string) =>
    String.fromCharCode(Number.parseInt(digits, 8)),
  );
}

/** Parses /proc/self/mountinfo. */
export function parseMounts(text: string): readonly MountEntry[] {
  return text.split("\n").flatMap((line) => {
    const [before = "", after = ""] = line.split(" - ");
    const [id = "", , device = "", , folder] = before.split(" ");
    const [type = "", source = ""] = after.split(" ");
    if (folder === undefined) return [];
    return [{ id, device, folder: unescaped(folder), type, source: unescaped(source) }];
  });
}

/** @throws the system's error where there is no such list */
export function readMounts(): readonly MountEntry[] {
  return parseMounts(readFileSync(TABLE, "utf8"));
}

/** The table is read at most once in this time: that takes milliseconds for thousands of mounts. */
const RECENT_MS = 250;
let recent = { text: "", mounts: [] as readonly MountEntry[], readMs: Number.NEGATIVE_INFINITY };

function tableText(): string {
  try {
    return readFileSync(TABLE, "utf8");
  } catch {
    return ""; // not on Linux, or out of descriptors
  }
}

/** The mounts of a moment ago; the same list while they stay the same, and none without a table. */
export function recentMounts(): readonly MountEntry[] {
  const readMs = performance.now();
  if (readMs - recent.readMs < RECENT_MS) return recent.mounts;
  const text = tableText() || recent.text;
  recent = { text, mounts: text === recent.text ? recent.mounts : parseMounts(text), readMs };
  return recent.mounts;
}

/** The mount that holds a path. */
export function mountIn(mounts: readonly MountEntry[], path: string): MountEntry | undefined {
  const holding = mounts.filter(
    ({ folder }) => folder === "/" || path === folder || path.startsWith(`${folder}/`),
  );
  // The last of several mounts on one folder is on top.
  return holding.toReversed().sort((one, other) => other.folder.length - one.folder.length)[0];
}

/** Tells the mount that holds a path from all earlier ones; "" where the system has no list. */
export function mountOver(path: string): string {
  const top = mountIn(parseMounts(tableText()), path);
  return top === undefined ? "" : `${top.id} ${top.device} ${top.source}`;
}
