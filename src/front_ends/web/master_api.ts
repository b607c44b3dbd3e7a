/**
 * A master's web port: Alluxio's REST interface with its paths and field names, the data for the
 * UI, and short answers for scripts.
 *
 * `/healthz` returns 200 while the process works, that is for a serving leader and for a standby
 * that knows a leader and can read the journal; otherwise 503. A standby answers questions about
 * itself, and names the leader for all others.
 * @module
 */

import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import { formatSize } from "../../base/common/units.ts";
import { FAULT_NAMES } from "../../base/common/worker_faults.ts";
import { withoutNames } from "../../base/telemetry/health_report.ts";
import type {
  FileEntry,
  MasterStatus,
  MemberStatus,
  StatusDocument,
  WorkerSummary,
} from "./api_types.ts";
import {
  apiJson,
  attachment,
  commonReply,
  errorReply,
  leaderReply,
  needsLeader,
  numberOf,
  offsetOf,
  PREVIEW_BYTES,
  pageOf,
  rawConfiguration,
} from "./common_api.ts";
import { nameRefusal, refusalOf } from "./guard.ts";
import { MasterActions } from "./master_actions.ts";
import { masterMetrics } from "./metrics_shape.ts";
import {
  json,
  pathParameter,
  plainText,
  type WebHandler,
  type WebReply,
  type WebRequest,
} from "./server.ts";
import {
  blockShape,
  dateText,
  durationText,
  fileShape,
  joinTiers,
  percentOf,
  sumOf,
  tierShape,
} from "./shapes.ts";
import type { MasterSource } from "./sources.ts";

const DEGRADED_SHOWN_MAX = 100;
const API = "/api/v1/master/";
/** Maximum number of file transfers at once, in both directions. */
const STREAMS_MAX = 16;
const UNKNOWN_SIZE = "UNKNOWN";

export function masterCanServe(
  status: Pick<MasterStatus, "role" | "isServing" | "leader">,
): boolean {
  return status.role === "leader" ? status.isServing : status.leader !== null;
}

function health(status: MasterStatus): WebReply {
  const { role, isServing, term, leader } = status;
  const trouble = status.members.find(({ isSelf }) => isSelf)?.trouble;
  const isFit = masterCanServe(status) && trouble !== "cutOff";
  // Anybody may ask, so this tells no more than the metrics.
  const degradedWorkers = status.workers
    .flatMap(({ rpc, fault }) => (fault === undefined ? [] : `${rpc}: ${FAULT_NAMES[fault.cause]}`))
    .slice(0, DEGRADED_SHOWN_MAX);
  const body = {
    status: isFit ? "ok" : "unavailable",
    role,
    isServing,
    term,
    leader: leader?.rpc ?? null,
    ...(trouble !== undefined && { journal: trouble }),
    ...(degradedWorkers.length > 0 && { degradedWorkers }),
  };
  return json(body, isFit ? 200 : 503);
}

async function healthReport(source: MasterSource, namesFiles: boolean): Promise<WebReply> {
  const report = await source.health();
  return apiJson(namesFiles && source.settings().hasFileInfo ? report : withoutNames(report));
}

const live = (status: MasterStatus) => status.workers.filter(({ state }) => state === "live");

function capacityOf(status: MasterStatus) {
  const tiers = live(status).flatMap((worker) => worker.tiers);
  return {
    tiers,
    capacityBytes: sumOf(tiers, "capacityBytes"),
    usedBytes: sumOf(tiers, "usedBytes"),
  };
}

function overview(source: MasterSource): WebReply {
  const status = source.status();
  const { tiers, capacityBytes, usedBytes } = capacityOf(status);
  const { rootSpace: space, checkpoint } = status;
  const since = status.appliedIndex - (checkpoint?.index ?? 0);
  const isLate = since > 2 * status.checkpointEveryEntries;
  return apiJson({
    debug: source.isDebug,
    masterNodeAddress: status.rpc,
    masterRole: status.role === "leader" ? "PRIMARY" : "STANDBY",
    leaderId: status.members.find(({ isLeader }) => isLeader)?.journal ?? "",
    clusterId: status.clusterId,
    startTime: dateText(status.startedMs),
    uptime: durationText(status.uptimeMs),
    version: status.version,
    revision: "",
    liveWorkerNodes: String(live(status).length),
    capacity: formatSize(capacityBytes),
    usedCapacity: formatSize(usedBytes),
    freeCapacity: formatSize(capacityBytes - usedBytes),
    storageTierInfos: joinTiers(tiers).map(tierShape),
    diskCapacity: space === null ? UNKNOWN_SIZE : formatSize(space.capacityBytes),
    diskUsedCapacity: space === null ? UNKNOWN_SIZE : formatSize(space.usedBytes),
    diskFreeCapacity:
      space === null
        ? UNKNOWN_SIZE
        : formatSize(space.freeBytes ?? space.capacityBytes - space.usedBytes),
    configCheckStatus: "PASSED",
    configCheckErrors: {},
    configCheckErrorNum: 0,
    configCheckWarns: {},
    configCheckWarnNum: 0,
    ...source.configCheck(),
    journalDiskWarnings: status.journalWarnings,
    journalCheckpointTimeWarning: isLate
      ? `${since} entries were applied since the last checkpoint, which are more than twice ${status.checkpointEveryEntries}`
      : null,
  });
}

function nodeShape(worker: WorkerSummary, nowMs: number) {
  const capacityBytes = sumOf(worker.tiers, "capacityBytes");
  const usedBytes = sumOf(worker.tiers, "usedBytes");
  const usedSpacePercent = percentOf(usedBytes, capacityBytes);
  return {
    workerId: BigInt(worker.id),
    host: worker.host,
    webPort: Number(worker.web.slice(worker.web.lastIndexOf(":") + 1)),
    lastHeartbeat: String(Math.floor(worker.sinceContactMs / 1000)),
    state: { live: "ACTIVE", lost: "LOST", decommissioned: "DECOMMISSIONED" }[worker.state],
    capacity: formatSize(capacityBytes),
    usedMemory: formatSize(usedBytes),
    usedSpacePercent,
    freeSpacePercent: 100 - usedSpacePercent,
    uptimeClockTime: durationText(nowMs - worker.startedMs),
    blockCount: worker.blockCount,
    version: worker.version,
    revision: worker.revision,
    // Additional fields, not in Alluxio:
    rpc: worker.rpc,
    web: worker.web,
    capacityBytes,
    usedBytes,
  };
}

function workers(source: MasterSource): WebReply {
  const status = source.status();
  const nowMs = status.startedMs + status.uptimeMs;
  const of = (state: WorkerSummary["state"]) =>
    status.workers.filter((worker) => worker.state === state).map((each) => nodeShape(each, nowMs));
  return apiJson({
    debug: source.isDebug,
    normalNodeInfos: of("live"),
    failedNodeInfos: of("lost"),
    decommissionedNodeInfos: of("decommissioned"),
  });
}

function masterShape(member: MemberStatus, status: MasterStatus) {
  const at = member.rpc.lastIndexOf(":");
  const own = {
    startTime: dateText(status.startedMs),
    gainPrimacyTime: status.lastGainedMs === null ? "" : dateText(status.lastGainedMs),
    losePrimacyTime: status.lastLostMs === null ? "" : dateText(status.lastLostMs),
    lastCheckpointTime: status.checkpoint === null ? "" : dateText(status.checkpoint.timeMs),
    journalEntriesSinceCheckpoint: status.appliedIndex - (status.checkpoint?.index ?? 0),
    version: status.version,
  };
  return {
    address: { host: member.rpc.slice(0, at), rpcPort: Number(member.rpc.slice(at + 1)) },
    lastUpdatedTime: durationText(0),
    // Only each master itself knows these values. The others show them on their own pages.
    ...(member.isSelf ? own : {}),
    state: member.isLeader ? "PRIMARY" : member.isAvailable ? "STANDBY" : "LOST",
    web: member.web,
    journal: member.journal,
  };
}

function masters(source: MasterSource): WebReply {
  const status = source.status();
  const leader = status.members.find(({ isLeader }) => isLeader);
  const others = status.members.filter(({ isLeader }) => !isLeader);
  const shapes = (members: readonly MemberStatus[]) =>
    members.map((member) => masterShape(member, status));
  return apiJson({
    debug: source.isDebug,
    leaderMasterInfo: leader === undefined ? null : masterShape(leader, status),
    normalMasterInfos: shapes(others.filter(({ isAvailable }) => isAvailable)),
    failedMasterInfos: shapes(others.filter(({ isAvailable }) => !isAvailable)),
  });
}

function mountTable(source: MasterSource): WebReply {
  const shapes = source.status().mounts.map((mount) => ({
    mountPoint: mount.path,
    ufsUri: mount.ufsUri,
    ufsType: mount.type,
    ufsCapacityBytes: formatSize(mount.capacityBytes),
    ufsUsedBytes: formatSize(mount.usedBytes),
    readOnly: mount.isReadOnly,
    shared: mount.isShared,
    properties: `{${Object.entries(mount.properties)
      .map(([name, value]) => `${name}=${value}`)
      .join(", ")}}`,
  }));
  return apiJson({
    debug: source.isDebug,
    mountPointInfos: Object.fromEntries(shapes.map((shape) => [shape.mountPoint, shape])),
  });
}

function info(source: MasterSource): WebReply {
  const status = source.status();
  const { tiers, capacityBytes, usedBytes } = capacityOf(status);
  const { gauges, counters } = source.metrics.json();
  const numbers = Object.entries({
    ...Object.fromEntries(Object.entries(counters).map(([name, { count }]) => [name, count])),
    ...Object.fromEntries(Object.entries(gauges).map(([name, { value }]) => [name, value])),
  }).filter(([, value]) => typeof value === "number");
  return apiJson({
    capacity: { total: capacityBytes, used: usedBytes },
    configuration: rawConfiguration(source),
    lostWorkers: source
      .status()
      .workers.filter(({ state }) => state === "lost")
      .map((worker) => workerInfo(worker)),
    metrics: Object.fromEntries(numbers),
    mountPoints: Object.fromEntries(
      status.mounts.map((mount) => [
        mount.path,
        {
          ufsUri: mount.ufsUri,
          ufsType: mount.type,
          ufsCapacityBytes: mount.capacityBytes,
          ufsUsedBytes: mount.usedBytes,
          readOnly: mount.isReadOnly,
          shared: mount.isShared,
          properties: mount.properties,
        },
      ]),
    ),
    rpcAddress: status.rpc,
    startTimeMs: status.startedMs,
    tierCapacity: Object.fromEntries(
      joinTiers(tiers).map((tier) => [
        tier.alias,
        { total: tier.capacityBytes, used: tier.usedBytes },
      ]),
    ),
    ufsCapacity: {
      total: status.rootSpace?.capacityBytes ?? -1,
      used: status.rootSpace?.usedBytes ?? -1,
    },
    uptimeMs: status.uptimeMs,
    version: status.version,
    workers: live(status).map((worker) => workerInfo(worker)),
  });
}

function workerInfo(worker: WorkerSummary) {
  const rpcPort = Number(worker.rpc.slice(worker.rpc.lastIndexOf(":") + 1));
  const byTier = (field: "capacityBytes" | "usedBytes") =>
    Object.fromEntries(worker.tiers.map((tier) => [tier.alias, tier[field]]));
  return {
    id: BigInt(worker.id),
    address: {
      host: worker.host,
      containerHost: "",
      rpcPort,
      dataPort: rpcPort,
      webPort: Number(worker.web.slice(worker.web.lastIndexOf(":") + 1)),
      domainSocketPath: "",
    },
    lastContactSec: Math.floor(worker.sinceContactMs / 1000),
    state: worker.state === "live" ? "ACTIVE" : "LOST",
    capacityBytes: sumOf(worker.tiers, "capacityBytes"),
    usedBytes: sumOf(worker.tiers, "usedBytes"),
    startTimeMs: worker.startedMs,
    capacityBytesOnTiers: byTier("capacityBytes"),
    usedBytesOnTiers: byTier("usedBytes"),
    blockCount: worker.blockCount,
  };
}

function init(source: MasterSource): WebReply {
  const status = source.status();
  const { refreshMs, hasFileInfo } = source.settings();
  return apiJson({
    debug: source.isDebug,
    newerVersionAvailable: false,
    webFileInfoEnabled: hasFileInfo,
    securityAuthorizationPermissionEnabled: true,
    workerPort: status.workerRpcPort,
    refreshInterval: refreshMs,
    proxyDownloadFileApiUrl: {
      prefix: `http://${status.members.find(({ isSelf }) => isSelf)?.web ?? ""}${API}download?path=`,
      suffix: "",
    },
  });
}

const INVALID_PATH = "Error: Invalid Path";

async function browse(request: WebRequest, source: MasterSource): Promise<WebReply> {
  const { query } = request;
  if (!source.settings().hasFileInfo) return apiJson({});
  const path = query.get("path") || "/";
  const common = {
    debug: source.isDebug,
    showPermissions: true,
    masterNodeAddress: source.status().rpc,
    accessControlException: null,
    fileDoesNotExistException: null,
    invalidPathException: null,
    invalidPathError: "",
    fatalError: null,
    currentPath: path,
    highestTierAlias: "MEM",
    viewingOffset: 0,
  };
  try {
    const current = await source.files.status(path);
    const shape = fileShape(current);
    const about = { ...common, currentDirectory: shape, blockSizeBytes: shape["blockSizeBytes"] };
    return apiJson(
      current.isDirectory
        ? { ...about, ...(await directory(current, request, source)) }
        : { ...about, ...(await preview(current, query, source)) },
    );
  } catch (error) {
    if (!isRockpoolError(error) || error.status === "UNAVAILABLE") throw error;
    const { message, status } = error;
    const failure = message.startsWith("Error:")
      ? { fatalError: message }
      : { invalidPathError: status === "NOT_FOUND" ? `${INVALID_PATH} ${message}` : message };
    return apiJson({ ...common, ...failure, fileInfos: [], ntotalFile: 0 });
  }
}

async function directory(current: FileEntry, { query, signal }: WebRequest, source: MasterSource) {
  const { offset, limit } = pageOf(query);
  const filter = query.get("filter") ?? "";
  const names = current.path.split("/").slice(1, -1);
  const above = ["/", ...names.map((_, at) => `/${names.slice(0, at + 1).join("/")}`)];
  const [page, quotas, parents] = await Promise.all([
    filter === ""
      ? source.files.list(current.path, offset, limit)
      : source.files.search(current.path, filter, { offset, limit }, signal),
    source.files.quotas(current.path),
    current.path === "/" ? [] : Promise.all(above.map((path) => source.files.status(path))),
  ]);
  return {
    pathInfos: parents.map(fileShape),
    fileInfos: page.entries.map(fileShape),
    ntotalFile: page.total,
    quotas,
    fileBlocks: null,
    fileData: null,
  };
}

/** A file that cannot be read still has details to show. */
async function contentOf(file: FileEntry, offset: number, length: number, source: MasterSource) {
  if (!file.isCompleted || length <= 0) return { bytes: new Uint8Array(0) };
  try {
    return { bytes: await source.files.read(file.path, offset, length) };
  } catch (error) {
    if (!isRockpoolError(error)) throw error;
    return {
      bytes: new Uint8Array(0),
      fileDataError: [error.message, error.remedy].filter(Boolean).join(". "),
    };
  }
}

/** Part of a file as text and as raw bytes. */
async function preview(file: FileEntry, query: URLSearchParams, source: MasterSource) {
  const offset = offsetOf(query, file.lengthBytes);
  const wanted = Math.min(numberOf(query, "length", PREVIEW_BYTES), 2 * PREVIEW_BYTES);
  const length = Math.min(wanted, file.lengthBytes - offset);
  const { bytes, ...failure } = await contentOf(file, offset, length, source);
  const text = Buffer.from(bytes).toString("utf8");
  return {
    fileData: file.isCompleted ? text : "The requested file is not complete yet.",
    fileDataBase64: Buffer.from(bytes).toString("base64"),
    ...failure,
    fileBlocks: file.blocks.map(blockShape),
    viewingOffset: offset,
    fileInfos: null,
    pathInfos: null,
    ntotalFile: 0,
  };
}

async function data({ query }: WebRequest, source: MasterSource): Promise<WebReply> {
  if (!source.settings().hasFileInfo) return apiJson({});
  const { offset, limit } = pageOf(query);
  const { entries, total, atMs } = await source.files.cached(offset, limit);
  return apiJson({
    masterNodeAddress: source.status().rpc,
    fatalError: "",
    permissionError: null,
    showPermissions: true,
    inAlluxioFileNum: total,
    fileInfos: entries.map(fileShape),
    // Not in Alluxio: the time of the count.
    atMs,
  });
}

/** Without the options of mounts, and the errors of workers, which may name files. */
function forAnybody(status: MasterStatus): MasterStatus {
  return {
    ...status,
    mounts: status.mounts.map((mount) => ({ ...mount, properties: {} })),
    workers: status.workers.map(({ fault, ...worker }) => ({
      ...worker,
      ...(fault && { fault: { ...fault, text: FAULT_NAMES[fault.cause] } }),
    })),
  };
}

function statusDocument(source: MasterSource, { isAnonymous }: WebRequest): WebReply {
  const master = isAnonymous ? forAnybody(source.status()) : source.status();
  const document: StatusDocument = {
    kind: "master",
    settings: source.settings(),
    nowMs: master.startedMs + master.uptimeMs,
    master,
  };
  return apiJson(document);
}

class MasterApi {
  readonly #source: MasterSource;
  readonly #actions: MasterActions;
  #streamCount = 0;

  constructor(source: MasterSource) {
    this.#source = source;
    this.#actions = new MasterActions(source);
  }

  async reply(request: WebRequest): Promise<WebReply | null> {
    const source = this.#source;
    const { path } = request;
    const refusal = nameRefusal(request, source.guard);
    if (refusal !== null) return refusal;
    try {
      if (path === "/livez") return json({ status: "ok" });
      // The status fails while a checkpoint replaces the metadata.
      if (path === "/healthz") return health(source.status());
      if (path === "/leader") return leaderReply(source.status().leader);
      if (path === "/api/v1/rockpool/health") return await healthReport(source, false);
      if (path === "/api/v1/rockpool/problems") return await healthReport(source, true);
      const leading = this.#leading(request);
      if (leading !== null) return this.#ofLeader(leading);
      const own = request.method === "GET" ? this.#own(request) : null;
      return own ?? (await commonReply(request, source, "master"));
    } catch (error) {
      const reply = errorReply(error, null);
      if (reply === null) throw error;
      return reply;
    }
  }

  /** Requests that every master answers about itself. */
  #own(request: WebRequest): WebReply | null {
    const source = this.#source;
    switch (request.path) {
      case "/api/v1/rockpool/status":
        return statusDocument(source, request);
      case `${API}info`:
        return info(source);
      case `${API}webui_init`:
        return init(source);
      case `${API}webui_overview`:
        return overview(source);
      case `${API}webui_workers`:
        return workers(source);
      case `${API}webui_masters`:
        return masters(source);
      case `${API}webui_mounttable`:
        return mountTable(source);
      case `${API}webui_metrics`:
        return apiJson(masterMetrics(source.metrics.json(), source.status()));
      default:
        return null;
    }
  }

  /** Requests that only the leader answers; null for other paths. */
  #leading(request: WebRequest): (() => Promise<WebReply>) | null {
    const source = this.#source;
    switch (request.path) {
      case "/api/v1/rockpool/activity":
        return async () =>
          apiJson(
            source.activity(
              Object.fromEntries(new URLSearchParams(request.search)),
              source.settings().hasFileInfo,
            ),
          );
      case `${API}webui_browse`:
        return () => browse(request, source);
      case `${API}webui_data`:
        return () => data(request, source);
      case `${API}download`:
        return () => this.#download(request);
      case `${API}upload`:
        return () => this.#upload(request);
      default:
        return request.path.startsWith(API)
          ? this.#actions.of(request.path.slice(API.length), request)
          : null;
    }
  }

  async #ofLeader(answer: () => Promise<WebReply>): Promise<WebReply> {
    const { isServing, leader } = this.#source.status();
    if (!isServing) return needsLeader(leader?.web === undefined ? null : leader);
    try {
      return await answer();
    } catch (error) {
      const now = this.#source.status();
      if (isRockpoolError(error, "UNAVAILABLE") && !now.isServing) return needsLeader(now.leader);
      const reply = errorReply(error, now.leader);
      if (reply === null) throw error;
      return reply;
    }
  }

  async #download(request: WebRequest): Promise<WebReply> {
    const { query, method, signal } = request;
    const { files, settings } = this.#source;
    if (method !== "GET") return plainText(405, "Use GET");
    if (!settings().hasFileInfo)
      return plainText(403, "Showing files is off (alluxio.web.file.info.enabled=false)");
    const path = pathParameter(request);
    const offset = Math.max(0, numberOf(query, "offset", 0));
    const length = numberOf(query, "length", -1);
    return this.#streaming(async (ended) => {
      const { body, lengthBytes } = await files.open(
        path,
        offset,
        length < 0 ? null : length,
        signal,
      );
      body.once("close", ended);
      return {
        status: 200,
        contentType: "application/octet-stream",
        body,
        lengthBytes,
        headers: attachment(path.slice(path.lastIndexOf("/") + 1)),
      };
    });
  }

  async #upload(request: WebRequest): Promise<WebReply> {
    const { files, guard, onAction } = this.#source;
    const refusal = refusalOf(request, guard);
    if (refusal !== null) return refusal;
    const path = pathParameter(request);
    if (request.headers["content-range"] !== undefined)
      throw new RockpoolError(
        "INVALID_ARGUMENT",
        "An upload cannot be resumed",
        "Send the whole file, without Content-Range",
      );
    return this.#streaming(async (ended) => {
      try {
        const made = await files.create(path, request.body, request.signal);
        onAction("upload", request.peer, { path, lengthBytes: made.lengthBytes });
        return apiJson({ path: made.path, lengthBytes: made.lengthBytes });
      } finally {
        ended();
      }
    });
  }

  /** Limits and counts file transfers. Each one calls `ended` once at its end. */
  async #streaming(run: (ended: () => void) => Promise<WebReply>): Promise<WebReply> {
    if (this.#streamCount >= STREAMS_MAX)
      throw new RockpoolError(
        "RESOURCE_EXHAUSTED",
        `${STREAMS_MAX} files are on their way over this web port already`,
        "Try again in a while, or use the command line",
      );
    this.#streamCount += 1;
    let isOver = false;
    const ended = () => {
      if (!isOver) this.#streamCount -= 1;
      isOver = true;
    };
    try {
      return await run(ended);
    } catch (error) {
      ended();
      throw error;
    }
  }
}

export function masterHandler(source: MasterSource): WebHandler {
  const api = new MasterApi(source);
  return (request) => api.reply(request);
}
