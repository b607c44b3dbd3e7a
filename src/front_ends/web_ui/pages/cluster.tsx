/**
 * The pages for the cluster's workers, masters and mounts.
 * @module
 */
import { FAULT_NAMES } from "../../../base/common/worker_faults.ts";
import type { MasterStatus, MemberStatus, WorkerSummary } from "../../web/api_types.ts";
import { Badge, Card, type Column, Parts, Table, Usage, WebLink } from "../components.tsx";
import { count, duration, plural } from "../format.ts";
import { Problems, StoreBadge, useHealth } from "./health.tsx";
import { sum } from "./overview.tsx";

const WORKER_COLUMNS: readonly Column<WorkerSummary>[] = [
  { head: "Address", cell: ({ web, rpc }) => <WebLink web={web}>{rpc}</WebLink> },
  {
    head: "State",
    cell: ({ state, fault, isSilent }) =>
      isSilent ? (
        <Badge mood="bad">silent</Badge>
      ) : fault !== undefined ? (
        <Badge mood="bad">{`${fault.isEjected ? "ejected" : "degraded"}: ${FAULT_NAMES[fault.cause]}`}</Badge>
      ) : (
        <Badge mood={state === "live" ? "good" : state === "lost" ? "bad" : "quiet"}>{state}</Badge>
      ),
  },
  {
    head: "Last seen",
    isNumber: true,
    cell: ({ sinceContactMs }) => `${duration(sinceContactMs)} ago`,
  },
  {
    head: "Cached",
    cell: ({ tiers }) => (
      <Usage usedBytes={sum(tiers, "usedBytes")} capacityBytes={sum(tiers, "capacityBytes")} />
    ),
  },
  { head: "Blocks", isNumber: true, cell: ({ blockCount }) => count(blockCount) },
  { head: "Protocol", cell: ({ version }) => version },
];

export function WorkersPage({ master }: { readonly master: MasterStatus }) {
  const of = (state: WorkerSummary["state"]) =>
    master.workers.filter((each) => each.state === state);
  const groups = [
    ["Live", of("live"), "No worker is registered."],
    ["Lost", of("lost"), "No worker was lost."],
    ["Decommissioned", of("decommissioned"), "No worker was taken out of service."],
  ] as const;
  return (
    <>
      {groups.map(([title, rows, empty]) => (
        <Card key={title} title={`${title} (${rows.length})`}>
          <Table
            label={`${title} workers`}
            rows={rows}
            columns={WORKER_COLUMNS}
            keyOf={({ rpc }) => rpc}
            empty={empty}
          />
        </Card>
      ))}
    </>
  );
}

const MASTER_COLUMNS: readonly Column<MemberStatus>[] = [
  {
    head: "Address",
    cell: ({ web, rpc, isSelf }) => (
      <>
        <WebLink web={web}>{rpc}</WebLink> {isSelf ? <Badge mood="accent">this one</Badge> : null}
      </>
    ),
  },
  {
    head: "State",
    cell: ({ isLeader, isAvailable, isVoter }) =>
      isLeader ? (
        <Badge mood="good">primary</Badge>
      ) : isAvailable ? (
        <Badge mood="quiet">{isVoter ? "standby" : "learner"}</Badge>
      ) : (
        <Badge mood="bad">lost</Badge>
      ),
  },
  { head: "Web", cell: ({ web }) => web },
  { head: "Journal", cell: ({ journal }) => journal },
  {
    head: "Behind",
    isNumber: true,
    cell: ({ lagEntries }) => (lagEntries === null ? "–" : plural(lagEntries, "entry", "entries")),
  },
];

export function MastersPage({ master }: { readonly master: MasterStatus }) {
  const others = master.members.filter(({ isLeader }) => !isLeader);
  const groups = [
    ["Primary", master.members.filter(({ isLeader }) => isLeader), "No master leads."],
    ["Standby", others.filter(({ isAvailable }) => isAvailable), "There is no standby."],
    ["Lost", others.filter(({ isAvailable }) => !isAvailable), "All masters are available."],
  ] as const;
  return (
    <>
      {groups.map(([title, rows, empty]) => (
        <Card key={title} title={`${title} (${rows.length})`}>
          <Table
            label={`${title} masters`}
            rows={rows}
            columns={MASTER_COLUMNS}
            keyOf={({ journal }) => journal}
            empty={empty}
          />
        </Card>
      ))}
    </>
  );
}

export function MountsPage({ master }: { readonly master: MasterStatus }) {
  const { stores = [], problems = [] } = useHealth().value ?? {};
  const stateOf = (mount: string) => stores.find(({ path }) => path === mount)?.state ?? "unknown";
  return (
    <Card title={`Mount table (${master.mounts.length})`}>
      <Problems problems={problems} />
      <Table
        label="Mounts"
        rows={master.mounts}
        keyOf={({ path }) => path}
        columns={[
          { head: "Path", isLong: true, cell: ({ path }) => <Parts text={path} /> },
          { head: "Under store", isLong: true, cell: ({ ufsUri }) => <Parts text={ufsUri} /> },
          { head: "Type", cell: ({ type }) => type },
          { head: "State", cell: ({ path }) => <StoreBadge state={stateOf(path)} /> },
          { head: "Space", isLong: true, cell: (mount) => <Usage {...mount} /> },
          {
            head: "Access",
            cell: ({ isReadOnly, isShared }) => (
              <>
                <div>{isReadOnly ? "read only" : "read and write"},</div>
                <div>{isShared ? "shared" : "not shared"}</div>
              </>
            ),
          },
          {
            head: "Options",
            isLong: true,
            cell: ({ properties }) =>
              Object.entries(properties).map(([name, value]) => (
                <div key={name}>
                  <Parts text={`${name}=${value}`} />
                </div>
              )),
          },
        ]}
      />
    </Card>
  );
}
