/**
 * Connects the edge gateway to a master: the configuration decides who may connect, the journal
 * knows the leader, and applied commands trigger watches.
 * @module
 */
import { isFileId } from "../../common/ids.ts";
import { childOf, type Path, parentOf } from "../../common/path.ts";
import { EdgeKeys } from "../../conf/edge_keys.ts";
import { parseHostPort } from "../../conf/key_spec.ts";
import { blockUrlPath } from "../../edge/block_url.ts";
import { EdgeGateway } from "../../edge/gateway.ts";
import { EDGE_LIMITS, type EdgeChange } from "../../edge/ports.ts";
import type { Command } from "../../master/model/command.ts";
import { type NamespaceView, targetOf } from "../../master/model/inode_tree.ts";
import type { Reading } from "../../telemetry/metrics.ts";
import { refuseUpgrade, type WebHandler } from "../../web/server.ts";
import type { DaemonContext } from "../daemon.ts";
import { EdgeFront } from "../edge_front.ts";
import { edgeSecret } from "../edge_secret.ts";
import { holderIn, tokenRules } from "../web_login.ts";
import { EdgeFiles } from "./edge_files.ts";
import { UPLOAD_PREFIX } from "./edge_upload.ts";
import type { MasterObservers } from "./observers.ts";
import type { MasterParts } from "./parts.ts";
import type { MasterStatusPage } from "./status.ts";

/**
 * Lifetime of signed URLs. Clients use them at once; reading a large block may take longer, since
 * only the start is checked.
 */
const URL_LIFE_MS = 5 * 60_000;

const ROOT = "/" as Path; // a valid one

/** The changes that watchers are notified of after a command. */
export function edgeChanges(command: Command, view: NamespaceView): readonly EdgeChange[] {
  return allChanges(command, view).filter(({ path }) => !isUpload(path));
}

/** @param view may show later commands, too, which were applied together with this one */
function allChanges(command: Command, view: NamespaceView): readonly EdgeChange[] {
  const change = (kind: EdgeChange["kind"], path: Path, mayMakeParents = false): EdgeChange => ({
    ...{ kind, path, mayMakeParents },
  });
  switch (command.kind) {
    case "createDirectory":
    case "createFile":
    case "replaceFile":
      return [change("created", command.path, command.isRecursive)];
    case "openFile": {
      const { path, isRecursive } = command.file;
      if (command.placement === "named" || command.placement === "shadow")
        return [change("created", path, isRecursive)];
      return isRecursive ? parentsMadeWith(path, view).map((made) => change("created", made)) : [];
    }
    case "publishFile": {
      const named = command.place?.path ?? command.path;
      const isMoved = named !== command.path && targetOf(view.walk(command.path)) === null;
      return [...(isMoved ? [change("deleted", command.path)] : []), change("completed", named)];
    }
    case "revokeLease":
      return targetOf(view.walk(command.path)) === null ? [change("deleted", command.path)] : [];
    case "createWithParents":
      return allChanges(command.creation, view);
    case "byWriter":
    case "ifUnchanged":
    case "openReserved":
    case "publishDeferred":
    case "publishWithAttributes":
    case "yieldName":
      return allChanges(command.change, view);
    case "finishFile": {
      const { path } = command.completion;
      const named = command.place?.path ?? path;
      const completed = change("completed", named);
      return named === path ? [completed] : [change("deleted", path), completed];
    }
    case "link":
      return [change("completed", command.dstPath)];
    case "setPosixAttributes":
      return [
        {
          ...change("changed", command.path),
          reachesBelow: targetOf(view.walk(command.path))?.kind === "directory",
        },
      ];
    case "makeSpecial":
    case "completeFile":
      return [change("completed", command.path)];
    case "remove":
    case "removeUnchecked":
      return [change("deleted", command.path)];
    case "rename":
    case "renameToPersist":
      // An upload that replaces a file is complete now.
      if (isUpload(command.path)) return [change("completed", command.dstPath)];
      return [{ ...change("renamed", command.path), to: command.dstPath }];
    case "commitEdit": {
      const path = view.pathOf(command.fileId);
      return path === null ? [] : [change("completed", path)];
    }
    case "setAttribute":
    case "setAcl":
    case "setMedia":
    case "setXattr":
      return command.ids.flatMap((id) => {
        const path = view.pathOf(id);
        if (path === null) return [];
        const changed = change("changed", path);
        // The rights of a directory decide what those who watch below it are told.
        return [isFileId(id) ? changed : { ...changed, reachesBelow: true }];
      });
    case "loadedFromUfs":
    case "syncedWithUfs": {
      const path = view.pathOf(command.directoryId);
      if (path === null) return [];
      const found = command.facts.map(({ name }) => change("changed", childOf(path, name)));
      // The names of what is gone are no longer known.
      const isAnyGone = command.kind === "syncedWithUfs" && command.gone.length > 0;
      return isAnyGone ? [...found, change("missed", path)] : found;
    }
    case "mount":
      // It may replace another mount, with all that is below.
      return [change("created", command.path), change("missed", command.path)];
    case "unmount":
      return [change("deleted", command.path)];
    case "restoreEnd":
    case "endRestore":
      return [change("missed", ROOT)];
    case "intentsDone":
      // Changes that an under store refuses are undone, at any place.
      return command.outcomes.some(({ refusal }) => refusal !== null)
        ? [change("missed", ROOT)]
        : [];
    case "expire":
    case "removeAbandoned":
      // Paths that still exist were changed or moved meanwhile, and kept.
      return command.ended
        .filter(({ id }) => view.pathOf(id) === null)
        .map(({ path }) =>
          // Another inode may have taken the name before this command, or after it.
          targetOf(view.walk(path)) === null
            ? change("deleted", path)
            : change("missed", parentOf(path)),
        );
    default:
      return [];
  }
}

/** The directories that may have been made for a staged file, from the top. */
function parentsMadeWith(path: Path, view: NamespaceView): readonly Path[] {
  const { inodes } = view.walk(parentOf(path));
  const parent = inodes.at(-1);
  if (parent?.kind !== "directory" || parent.childVersion > 0) return [];
  return inodes
    .slice(1)
    .filter(({ createdMs }) => createdMs === parent.createdMs)
    .flatMap(({ id }) => view.pathOf(id) ?? []);
}

function isUpload(path: string): boolean {
  return path.includes(`/${UPLOAD_PREFIX}`);
}

export type MasterEdge = {
  readonly gateway: EdgeGateway;
  readonly routes: WebHandler;
  close(): Promise<void>;
};

/**
 * @param hosts names by which clients reach this master
 * @param serve registers a metric
 */
export function createMasterEdge(
  context: DaemonContext,
  parts: MasterParts & { readonly watch: MasterObservers },
  page: MasterStatusPage,
  hosts: () => readonly string[],
  serve: (reading: Reading) => void,
): MasterEdge | null {
  const { configuration, world } = context;
  if (!configuration.get(EdgeKeys.edgeEnabled)) return null;
  const secret = edgeSecret(configuration);
  const urlOf =
    secret === null
      ? null
      : (blockId: bigint) => blockUrlPath(blockId, world.clock.wallMs() + URL_LIFE_MS, secret());
  const files = new EdgeFiles({ configuration, parts, urlOf, watch: parts.watch.callWatch() });
  const leadership = {
    serves: () => parts.isServing(),
    term: () => parts.journal.status().term,
    leader: () => page.members().leader?.web ?? null,
    masters: () => page.members().members.map(({ web }) => web),
  };
  const otherLeader = () => {
    const { members, leader } = page.members();
    const isOther = members.some(({ web, isSelf }) => web === leader?.web && !isSelf);
    return isOther ? parseHostPort(leader?.web ?? "") : null;
  };
  const front = new EdgeFront(context, { hosts, leader: otherLeader });
  const gateway = new EdgeGateway({
    ...{ files, leadership, ...front.shared },
    limits: {
      ...EDGE_LIMITS,
      connectionsMax: configuration.get(EdgeKeys.edgeConnectionsMax),
      writeBytesMax: configuration.get(EdgeKeys.edgeWriteMax) ?? EDGE_LIMITS.writeBytesMax,
    },
    clock: world.clock,
    timers: world.timers,
    tokenRules: tokenRules(configuration, holderIn(parts.tokens)),
    refuse: refuseUpgrade,
    tunnel(...upgrade) {
      const leader = otherLeader();
      if (leader !== null) front.link.tunnel(leader, ...upgrade);
      return leader !== null;
    },
  });
  const routes = front.routes(gateway.counters, () => {
    const masters = leadership.masters();
    return leadership.serves()
      ? { calls: gateway.calls, routing: { leader: null, masters } }
      : { calls: front.forwarded, routing: { leader: leadership.leader(), masters } };
  });
  parts.state.onCommands((commands) => {
    if (gateway.watches.count === 0) return;
    for (const command of commands)
      for (const change of edgeChanges(command, parts.state.view)) gateway.watches.publish(change);
  });
  parts.journal.onLeadership(({ kind }) => {
    if (kind === "lost") gateway.leadershipLost();
  });
  const { counters } = gateway;
  const reading = (
    name: string,
    help: string,
    kind: "gauge" | "counter",
    read: () => number,
  ): Reading => ({ name, help, kind, read });
  for (const each of [
    reading(
      "Master.EdgeConnections",
      "Edge clients connected",
      "gauge",
      () => gateway.connectionCount,
    ),
    reading(
      "Master.EdgeMemoryBytes",
      "Memory reserved for edge clients",
      "gauge",
      () => front.shared.memory.usedBytes,
    ),
    reading("Master.EdgeRequests", "Requests of edge clients", "counter", () => counters.requests),
    reading(
      "Master.EdgeBytesSent",
      "Bytes sent to edge clients",
      "counter",
      () => counters.bytesSent,
    ),
    reading(
      "Master.EdgeStoredChecksumBytes",
      "Bytes sent to edge clients with the checksums that workers keep",
      "counter",
      () => counters.bytesWithStoredChecksums,
    ),
  ])
    serve(each);
  return {
    gateway,
    routes,
    async close() {
      front.close();
      gateway.close();
      await files.close();
    },
  };
}
