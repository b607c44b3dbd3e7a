/**
 * Prepares another master for a running local cluster: its folder, its formatted journal, and its
 * addresses in all site files.
 *
 * The new master starts with the list of all masters, asks the running ones to add it, and fetches
 * the state from them. The others read the new list at their next start; until then they know the
 * new member from the journal. A site file whose lists a user has changed is not modified, but
 * reported.
 * @module
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { RockpoolError } from "../../base/common/errors.ts";
import { formatProperty } from "../../base/conf/properties_file.ts";
import type { LocalParts } from "./cluster.ts";
import {
  clientConfDir,
  nodeConfDir,
  nodeDir,
  prepareFolders,
  readShape,
  writeAtomically,
  writeShape,
} from "./cluster_files.ts";
import { requireOwnPlace } from "./place.ts";
import { type LocalNode, planNodes, sharedProperties } from "./plan.ts";
import { requireFreePorts } from "./processes.ts";

export type AddedMaster = {
  readonly node: LocalNode;
  /** Site files with changed lists, which were not modified. */
  readonly leftAlone: readonly string[];
};

/** @returns false when a line differs from the one that was written originally */
function replaceLists(path: string, from: readonly string[], to: readonly string[]): boolean {
  if (!existsSync(path)) return true;
  const lines = readFileSync(path, "utf8").split("\n");
  for (const [at, line] of from.entries()) {
    const place = lines.indexOf(line);
    if (place < 0) return lines.includes(to[at] ?? "");
    lines[place] = to[at] ?? line;
  }
  writeAtomically(path, lines.join("\n"));
  return true;
}

const linesOf = (nodes: readonly LocalNode[]) =>
  sharedProperties(nodes).map(([key, value]) => formatProperty(key, value));

/**
 * Prepares the next master, so that it can be started.
 * @throws RockpoolError NOT_FOUND when there is no cluster; FAILED_PRECONDITION when it was made in
 * another folder; UNAVAILABLE when a port is taken
 */
export async function prepareMaster(parts: LocalParts, dir: string): Promise<AddedMaster> {
  const was = readShape(dir);
  if (was === null)
    throw new RockpoolError(
      "NOT_FOUND",
      `There is no local cluster in ${dir}`,
      "Start one with `npm start` or `bin/rockpool local start`, or name its folder with --dir",
    );
  requireOwnPlace(dir, []);
  const shape = { ...was, masterCount: was.masterCount + 1 };
  const nodes = planNodes(shape);
  const node = nodes[was.masterCount];
  if (node === undefined) throw new RockpoolError("INTERNAL", "A plan lacks its last master");
  await requireFreePorts([node]);
  prepareFolders(dir, shape);
  const [before, after] = [linesOf(planNodes(was)), linesOf(nodes)];
  const folders = [
    clientConfDir(dir),
    ...nodes.filter((one) => one.name !== node.name).map((one) => nodeConfDir(dir, one)),
  ];
  const files = folders.map((folder) => join(folder, "alluxio-site.properties"));
  const leftAlone = files.filter((path) => !replaceLists(path, before, after));
  await parts.format({
    kind: "master",
    home: nodeDir(dir, node),
    confDir: nodeConfDir(dir, node),
    definitions: [],
  });
  writeShape(dir, shape);
  return { node, leftAlone };
}
