/**
 * Starts a worker's web server, and connects its pages to the parts of the worker.
 * @module
 */

import { isRockpoolError } from "../../base/common/errors.ts";
import { type BlockId, fileIdOfBlock } from "../../base/common/ids.ts";
import { masterWebAddresses } from "../../base/conf/cluster.ts";
import { CommonKeys } from "../../base/conf/common_keys.ts";
import type { Configuration } from "../../base/conf/configuration.ts";
import { formatHostPort, type HostPort, parseHostPort } from "../../base/conf/key_spec.ts";
import { MasterKeys } from "../../base/conf/master_keys.ts";
import { memberTls } from "../../base/conf/security_keys.ts";
import { WorkerKeys } from "../../base/conf/worker_keys.ts";
import type { CachedFile, WorkerStatus } from "../../front_ends/web/api_types.ts";
import { askForLeader } from "../../front_ends/web/leader_client.ts";
import { startWebServer, type WebServer } from "../../front_ends/web/server.ts";
import type { Page } from "../../front_ends/web/sources.ts";
import { workerHandler } from "../../front_ends/web/worker_api.ts";
import type { WorkerProcess } from "../../worker/worker_process.ts";
import { type DaemonContext, machineName } from "../daemon.ts";
import { commonSource, LazyClient } from "../process_web.ts";
import { behindLogin } from "../web_login.ts";
import { createWorkerEdge } from "./edge_routes.ts";

/** Timeout for requests to a master on behalf of a page. */
const ASK_TIMEOUT_MS = 500;
const NAME_TIMEOUT_MS = 2_000;

/**
 * How long the sorted list of blocks is reused, since sorting very many blocks for each request is
 * slow.
 */
const GROUPED_MS = 3_000;

type CachedBlock = { readonly id: BlockId; readonly lengthBytes: number };
type CachedBlocks = readonly [fileId: bigint, blocks: readonly CachedBlock[]];

class WorkerPages {
  readonly #context: DaemonContext;
  readonly #worker: WorkerProcess;
  readonly #hostname: string;
  readonly client: LazyClient;
  #grouped: readonly CachedBlocks[] = [];
  #groupedMs = Number.NEGATIVE_INFINITY;

  constructor(context: DaemonContext, worker: WorkerProcess, hostname: string) {
    this.#context = context;
    this.#worker = worker;
    this.#hostname = hostname;
    this.client = new LazyClient(context.configuration);
  }

  status(): WorkerStatus {
    const { configuration, world } = this.#context;
    const status = this.#worker.status();
    const { startedMs, blockCount, address, tiers, masters, counters, isHandingOver } = status;
    const [firstMaster] = masterWebs(configuration, this.#worker);
    const host = address.host ?? this.#hostname;
    return {
      id: status.workerId?.toString() ?? "",
      rpc: formatHostPort({ host, port: address.rpcPort ?? 0 }),
      version: configuration.get(CommonKeys.version),
      startedMs,
      uptimeMs: world.clock.wallMs() - startedMs,
      isRegistered: masters.some(({ state }) => state === "registered"),
      masters: masters.map((master) => ({ address: master.address, state: master.state })),
      tiers: tiers.map(({ tierAlias, capacityBytes, usedBytes }) => ({
        alias: tierAlias,
        capacityBytes,
        usedBytes,
      })),
      directories: tiers.flatMap(({ tierAlias, directories }) =>
        directories.map(({ path, quotaBytes, usedBytes }) => ({
          alias: tierAlias,
          path,
          capacityBytes: quotaBytes,
          usedBytes,
        })),
      ),
      blockCount,
      activeReads: counters.readsActive,
      activeWrites: counters.writesActive,
      activePersists: counters.persistsActive,
      ...(isHandingOver && { isHandingOver }),
      masterWeb: firstMaster ?? null,
    };
  }

  /** Cached blocks by file, in order of the ids. */
  #blocksByFile(): readonly CachedBlocks[] {
    const nowMs = this.#context.world.clock.monotonicMs();
    if (nowMs - this.#groupedMs < GROUPED_MS) return this.#grouped;
    const byFile = new Map<bigint, CachedBlock[]>();
    for (const block of this.#worker.blocks()) {
      const fileId = fileIdOfBlock(block.id);
      const known = byFile.get(fileId);
      if (known === undefined) byFile.set(fileId, [block]);
      else known.push(block);
    }
    this.#grouped = [...byFile].sort(([a], [b]) => (a < b ? -1 : 1));
    this.#groupedMs = nowMs;
    return this.#grouped;
  }

  async cached(offset: number, limit: number): Promise<Page<CachedFile>> {
    const files = this.#blocksByFile();
    const signal = AbortSignal.timeout(NAME_TIMEOUT_MS);
    const entries = await Promise.all(
      files.slice(offset, offset + limit).map(async ([fileId, blocks]) => ({
        id: fileId.toString(),
        path: await this.#pathOf(fileId, signal),
        blocks: blocks.map(({ id, lengthBytes }) => ({ id: id.toString(), lengthBytes })),
      })),
    );
    return { entries, total: files.length };
  }

  async #pathOf(fileId: bigint, signal: AbortSignal): Promise<string | null> {
    try {
      return await (await this.client.get()).pathOf(fileId, { signal });
    } catch (error) {
      if (isRockpoolError(error)) return null; // removed meanwhile, or no master answers
      throw error;
    }
  }
}

/**
 * ZooKeeper knows only the hosts of masters, so they are assumed to have the configured web port.
 */
function masterWebs(configuration: Configuration, worker: WorkerProcess): readonly HostPort[] {
  const listed = masterWebAddresses(configuration);
  if (listed.length > 0) return listed;
  const port = configuration.get(MasterKeys.webPort);
  return worker
    .status()
    .masters.map(({ address }) => parseHostPort(address))
    .flatMap((address) => (address === null ? [] : [{ host: address.host, port }]));
}

export async function startWorkerWeb(
  context: DaemonContext,
  worker: WorkerProcess,
  hostname: string,
): Promise<WebServer> {
  const { configuration, telemetry } = context;
  const pages = new WorkerPages(context, worker, hostname);
  const common = commonSource(context, () => [machineName(configuration), hostname]);
  const leader = () => askForLeader(masterWebs(configuration, worker), ASK_TIMEOUT_MS);
  const edge = createWorkerEdge(context, worker, { hosts: common.guard.allowedHosts, leader });
  const pagesHandler = workerHandler({
    ...common,
    peers: () => masterWebs(configuration, worker).map(formatHostPort),
    status: () => pages.status(),
    leader,
    cached: (offset, limit) => pages.cached(offset, limit),
  });
  const server = await startWebServer({
    bindHost: configuration.get(WorkerKeys.webBindHost),
    port: configuration.get(WorkerKeys.webPort),
    tls: memberTls(configuration),
    handle: behindLogin(
      context,
      (hash) => worker.holderOf(hash),
      pages.client,
      async (request) => (await edge?.handle(request)) ?? pagesHandler(request),
    ),
    onError: (path, error) => telemetry.logger.log("error", "web", "page failed", { path, error }),
  });
  return {
    port: server.port,
    async close() {
      await server.close();
      await edge?.close();
      await pages.client.close();
    },
  };
}
