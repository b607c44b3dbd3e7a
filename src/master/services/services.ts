/**
 * The services of a master, ready to be added to its server.
 *
 * Every master offers all services, in every role. Standbys refuse methods that need the leader
 * with UNAVAILABLE, the only status after which all clients try another master. This includes the
 * query for a service's version, by which clients find the leader. Standbys do serve registrations
 * and heartbeats of workers, which go to all masters, and the cluster's defaults, which are the
 * same on all.
 *
 * Unsupported methods fail with INVALID_ARGUMENT, since after UNIMPLEMENTED Alluxio's client would
 * retry for two minutes.
 * @module
 */

import { RockpoolError } from "../../base/common/errors.ts";
import { MasterRole } from "../../network/proto/gen/master_role.ts";
import { ServiceType, ServiceVersionClientService } from "../../network/proto/gen/version.ts";
import { type ServiceTable, unary } from "../../network/rpc/service.ts";
import { activityService } from "./activity.ts";
import { blockClientService, workerOutliersService } from "./block.ts";
import {
  configurationAdminService,
  metaConfigurationService,
  metaMasterService,
} from "./configuration.ts";
import { fileEditsService, replacedBlocksService } from "./edits.ts";
import { fileSystemClientService } from "./file_system.ts";
import { journalAdminService, journalClientService } from "./journal.ts";
import { loginTokensService, tokenHoldersService } from "./login_tokens.ts";
import { metaClientService, metricsService } from "./meta.ts";
import { type MasterServicePorts, requireServing } from "./ports.ts";
import { posixService } from "./posix.ts";
import { metaProxyService, Proxies } from "./proxies.ts";
import { cacheSharesService, quotasService } from "./quotas.ts";
import { sessionsService } from "./sessions.ts";
import { underStoreAdminService } from "./store_changes.ts";
import { uploadsService } from "./uploads.ts";
import { userRightsService } from "./user_rights.ts";
import {
  blockWorkerService,
  clusterIdentityService,
  fileSystemJobService,
  fileSystemWorkerService,
  foundBlocksService,
  workerFarewellService,
} from "./worker.ts";

/** Versions of the services in Alluxio 2.9.4; clients accept no others. */
const VERSIONS: ReadonlyMap<ServiceType | undefined, number> = new Map([
  [ServiceType.FILE_SYSTEM_MASTER_CLIENT_SERVICE, 2],
  [ServiceType.FILE_SYSTEM_MASTER_WORKER_SERVICE, 2],
  [ServiceType.FILE_SYSTEM_MASTER_JOB_SERVICE, 2],
  [ServiceType.BLOCK_MASTER_CLIENT_SERVICE, 2],
  [ServiceType.BLOCK_MASTER_WORKER_SERVICE, 2],
  [ServiceType.META_MASTER_CONFIG_SERVICE, 2],
  [ServiceType.META_MASTER_CLIENT_SERVICE, 2],
  [ServiceType.META_MASTER_MASTER_SERVICE, 2],
  [ServiceType.META_MASTER_PROXY_SERVICE, 1],
  [ServiceType.METRICS_MASTER_CLIENT_SERVICE, 2],
  [ServiceType.JOURNAL_MASTER_CLIENT_SERVICE, 1],
]);

/** All services of a master except the login (see `rpc/sasl.ts`). */
export function masterServices(ports: MasterServicePorts): ServiceTable[] {
  const proxies = new Proxies(() => ports.nowMs());
  return [
    versionService(ports),
    roleService(ports),
    fileSystemClientService(ports),
    fileSystemWorkerService(ports),
    fileSystemJobService(ports),
    blockClientService(ports),
    workerOutliersService(ports),
    blockWorkerService(ports),
    workerFarewellService(ports),
    fileEditsService(ports),
    replacedBlocksService(ports),
    foundBlocksService(ports),
    userRightsService(ports),
    uploadsService(ports),
    loginTokensService(ports),
    tokenHoldersService(ports),
    quotasService(ports),
    cacheSharesService(ports),
    ...(ports.sessions === undefined ? [] : [sessionsService(ports, ports.sessions)]),
    posixService(ports),
    clusterIdentityService(ports),
    metaConfigurationService(ports),
    metaClientService(ports, proxies),
    metaProxyService(ports, proxies),
    metaMasterService(ports),
    configurationAdminService(ports),
    underStoreAdminService(ports),
    metricsService(ports),
    activityService(ports),
    journalClientService(ports),
    journalAdminService(ports),
  ];
}

function roleService(ports: MasterServicePorts): ServiceTable {
  return {
    name: MasterRole.name,
    isAuthenticated: false,
    methods: [
      unary(MasterRole.methods.GetRole, () => ({ ...ports.group(), isServing: ports.isServing() })),
    ],
  };
}

function versionService(ports: MasterServicePorts): ServiceTable {
  const { getServiceVersion } = ServiceVersionClientService.methods;
  return {
    name: ServiceVersionClientService.name,
    isAuthenticated: false,
    methods: [
      unary(getServiceVersion, ({ serviceType }) => {
        requireServing(ports);
        const version = VERSIONS.get(serviceType);
        if (version !== undefined) return { version };
        const name = Object.entries(ServiceType).find(([, number]) => number === serviceType)?.[0];
        throw new RockpoolError("NOT_FOUND", `Service ${name ?? "of this number"} is not served`);
      }),
    ],
  };
}
