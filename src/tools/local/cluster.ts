/**
 * Creates, starts and queries a local cluster.
 *
 * A cluster is formatted only while its folder has no local.json, which is written last. So an
 * interrupted first start is repeated, and later starts never format. If there are journals without
 * local.json, they are kept and the start is refused. Ports are checked before anything is started.
 * The under store's folder is never emptied.
 * @module
 */
import { resolve } from "node:path";
import { RockpoolError } from "../../base/common/errors.ts";
import { findLeader } from "../processes/probe.ts";
import { waitFor } from "../processes/supervisor.ts";
import { beginMaking, prepareFolders, readShape, writeShape } from "./cluster_files.ts";
import { requireOwnPlace, requireUnused } from "./place.ts";
import {
  type ClusterShape,
  DEFAULT_SHAPE,
  type LocalCluster,
  type LocalNode,
  type NodeKind,
  planNodes,
} from "./plan.ts";
import {
  PROBE_TIMEOUT_MS,
  READY_TIMEOUT_MS,
  requireFreePorts,
  runningIdentity,
  type Started,
  startNode,
  type WaitedFor,
  waitUntilHealthy,
} from "./processes.ts";

/** Functions and paths that the command line provides, since this folder must not import them. */
export type LocalParts = {
  readonly mainScript: string;
  /**
   * Formats the journal and metadata of a master, or the cache of a worker, by its configuration
   * folder.
   */
  readonly format: (node: {
    readonly kind: NodeKind;
    readonly home: string;
    readonly confDir: string;
    readonly definitions: readonly string[];
  }) => Promise<void>;
};

export type OpenOptions = {
  readonly dir: string;
  /**
   * The options that the user gave; others keep their value, or get the default in a new cluster.
   */
  readonly shape: Partial<ClusterShape>;
  readonly definitions: readonly string[];
  /** Whether processes of this cluster may already run; otherwise their ports count as taken. */
  readonly mayRun: boolean;
};

function requireSameShape(dir: string, was: ClusterShape, asked: Partial<ClusterShape>): void {
  const fixed = [
    ["masterCount", "--masters"],
    ["portOffset", "--port-offset"],
  ] as const;
  for (const [name, option] of fixed) {
    const value = asked[name];
    if (value !== undefined && value !== was[name])
      throw new RockpoolError(
        "FAILED_PRECONDITION",
        `The cluster in ${dir} was made with ${option} ${was[name]}, not ${value}`,
        `Leave ${option} out, or make another cluster with --dir`,
      );
  }
}

/** The shape of an existing cluster in this folder, or of the one to create. */
export function shapeFor(
  dir: string,
  asked: Partial<ClusterShape>,
): { shape: ClusterShape; isNew: boolean } {
  const was = readShape(dir);
  if (was !== null) requireSameShape(dir, was, asked);
  const given = Object.fromEntries(
    Object.entries(asked).filter(([, value]) => value !== undefined),
  );
  return { shape: { ...(was ?? DEFAULT_SHAPE), ...given }, isNew: was === null };
}

export type OpenedCluster = {
  readonly cluster: LocalCluster;
  readonly isNew: boolean;
};

/**
 * Prepares the folder, and formats nodes that were never formatted.
 * @throws RockpoolError when the shape differs from the existing cluster's, that one was made in
 * another folder, a port is taken, or a new node names a folder that is in use; nothing is
 * formatted then
 */
export async function openCluster(parts: LocalParts, options: OpenOptions): Promise<OpenedCluster> {
  const dir = resolve(options.dir);
  const { shape, isNew } = shapeFor(dir, options.shape);
  requireOwnPlace(dir, options.definitions);
  const nodes = planNodes(shape);
  const { mainScript } = parts;
  const cluster: LocalCluster = { dir, nodes, mainScript, definitions: options.definitions };
  const isUp = (node: LocalNode) => options.mayRun && runningIdentity(cluster, node) !== null;
  await requireFreePorts(nodes.filter((node) => !isUp(node)));
  const before = readShape(dir);
  const known = new Set((before === null ? [] : planNodes(before)).map((node) => node.name));
  if (before === null) beginMaking(dir, nodes);
  prepareFolders(dir, shape);
  const added = nodes.filter((node) => !known.has(node.name));
  for (const node of added) requireUnused(dir, node, options.definitions);
  for (const node of added)
    await parts.format({
      kind: node.kind,
      home: `${dir}/${node.name}`,
      confDir: `${dir}/${node.name}/conf`,
      definitions: options.definitions,
    });
  if (before === null || before.workerCount < shape.workerCount) writeShape(dir, shape);
  return { cluster, isNew };
}

/**
 * Opens an existing cluster.
 * @throws RockpoolError NOT_FOUND when there is none
 */
export function existingCluster(parts: LocalParts, dir: string): LocalCluster {
  const absolute = resolve(dir);
  const shape = readShape(absolute);
  if (shape === null)
    throw new RockpoolError(
      "NOT_FOUND",
      `There is no local cluster in ${absolute}`,
      "Start one with `npm start` or `bin/rockpool local start`, or name its folder with --dir",
    );
  return { dir: absolute, nodes: planNodes(shape), mainScript: parts.mainScript, definitions: [] };
}

export type StartedNode = Started & { readonly node: LocalNode };

/** Starts all processes that do not run. */
export function startDown(cluster: LocalCluster): readonly StartedNode[] {
  return cluster.nodes
    .filter((node) => runningIdentity(cluster, node) === null)
    .map((node) => ({ node, ...startNode(cluster, node) }));
}

/**
 * Waits until a master serves, then until every process is ready.
 * @throws RockpoolError UNAVAILABLE when one of them ends meanwhile, or there is no leader in time
 */
export async function waitUntilServing(
  cluster: LocalCluster,
  started: readonly WaitedFor[],
): Promise<LocalNode> {
  const masters = cluster.nodes.filter((node) => node.kind === "master");
  const fail = (message: string): never => {
    throw new RockpoolError("UNAVAILABLE", message, `See the logs in ${cluster.dir}/logs`);
  };
  await waitUntilHealthy(cluster, started);
  const leader = await waitFor(async () => {
    const found = await findLeader(masters, PROBE_TIMEOUT_MS);
    const running = masters.filter((node) => runningIdentity(cluster, node) !== null).length;
    if (found !== null || running > masters.length / 2) return found;
    return fail(`Only ${running} of ${masters.length} masters run`);
  }, READY_TIMEOUT_MS);
  return leader ?? fail(`No master leads after ${READY_TIMEOUT_MS} ms`);
}
