/**
 * Lets administrators see and change the members of the journal's quorum.
 *
 * Every master answers queries, also when there is no leader. Changes require the leader and a
 * superuser. Members are identified by the address of their journal; the error for an unknown
 * address lists the members.
 *
 * As in Alluxio, one call starts a transfer of leadership, and others query its result. The master
 * that started them remembers the last {@link TRANSFERS_KEPT} results.
 * @module
 */
import { randomUUID } from "node:crypto";
import { messageOf, RockpoolError } from "../../base/common/errors.ts";
import { formatHostPort } from "../../base/conf/key_spec.ts";
import type { NetAddress } from "../../network/proto/gen/common.ts";
import {
  JournalDomain,
  JournalMasterClientService,
  NodeState,
  QuorumServerState,
} from "../../network/proto/gen/journal_master.ts";
import { JournalAdmin } from "../../network/proto/gen/rockpool_internal.ts";
import { type CallContext, type ServiceTable, unary } from "../../network/rpc/service.ts";
import {
  type JournalPort,
  leaderChange,
  leaderUnary,
  type MasterServicePorts,
  type QuorumMember,
  requireSuperuser,
} from "./ports.ts";

const TRANSFERS_KEPT = 16;
/** As long as Alluxio's command waits for an election. */
const ADD_TIMEOUT_MS = 180_000;

function addressOf({ host = "", rpcPort = 0 }: NetAddress = {} as NetAddress): string {
  return formatHostPort({ host, port: rpcPort });
}

function netAddress(address: string) {
  const colon = address.lastIndexOf(":");
  const host = address.slice(0, colon).replace(/^\[(.*)\]$/, "$1");
  return { host, rpcPort: Number(address.slice(colon + 1)) };
}

/** @throws RockpoolError NOT_FOUND with a list of the members */
export function memberAt(members: readonly QuorumMember[], address: string): QuorumMember {
  const found = members.find((member) => member.address === address);
  if (found !== undefined) return found;
  const known = members.map((member) => member.address).join(", ");
  throw new RockpoolError(
    "NOT_FOUND",
    `${address} is no member of the quorum: its members are ${known}`,
    "Give the address of its journal, as `journal quorum info` prints it",
  );
}

/**
 * Checks that leadership can be transferred to a member now.
 * @throws RockpoolError FAILED_PRECONDITION with the reason why not
 */
function requireHeir(member: QuorumMember): void {
  const { address } = member;
  const refuse = (message: string, remedy = "") =>
    new RockpoolError("FAILED_PRECONDITION", message, remedy);
  if (member.isSelf) throw refuse(`${address} is already the leader`);
  if (!member.isVoter)
    throw refuse(
      `${address} is a learner and cannot lead`,
      "It becomes a voter when it has caught up: see `fsadmin report raft`",
    );
  if (!member.isAvailable) throw refuse(`${address} is not available`, "Start that master first");
  if (member.trouble === "readOnly")
    throw refuse(
      `${address} could not write the journal`,
      "See its log, and try again in a minute",
    );
  if (member.trouble !== undefined)
    throw refuse(
      `${address} has not caught up`,
      "Wait until `fsadmin report raft` shows it following",
    );
}

class Transfers {
  readonly #journal: JournalPort;
  readonly #messages = new Map<string, string>();

  constructor(journal: JournalPort) {
    this.#journal = journal;
  }

  begin(address: string): string {
    requireHeir(memberAt(this.#journal.members(), address));
    const id = randomUUID();
    this.#messages.set(id, "");
    const [oldest] = this.#messages.keys();
    if (this.#messages.size > TRANSFERS_KEPT && oldest !== undefined) this.#messages.delete(oldest);
    this.#journal.transferTo(address).catch((error: unknown) => {
      if (this.#messages.has(id)) this.#messages.set(id, messageOf(error));
    });
    return id;
  }

  /**
   * The error of a failed transfer. Empty while it is in progress, after a success, and for an
   * unknown id.
   */
  message(id: string): string {
    return this.#messages.get(id) ?? "";
  }
}

export function journalClientService(ports: MasterServicePorts): ServiceTable {
  const { methods, name } = JournalMasterClientService;
  const { journal } = ports;
  const transfers = new Transfers(journal);
  const superuser = (context: CallContext, what: string) => requireSuperuser(ports, context, what);
  return {
    name,
    isAuthenticated: true,
    methods: [
      unary(methods.GetQuorumInfo, () => ({
        domain: JournalDomain.MASTER,
        serverInfo: journal.members().map((member) => ({
          serverAddress: netAddress(member.address),
          serverState: member.isAvailable
            ? QuorumServerState.AVAILABLE
            : QuorumServerState.UNAVAILABLE,
          isLeader: member.isLeader,
          priority: Number(member.isVoter),
        })),
      })),
      unary(methods.GetNodeState, () => ({
        nodeState: ports.isServing() ? NodeState.PRIMARY : NodeState.STANDBY,
      })),
      leaderChange(ports, methods.TransferLeadership, async ({ serverAddress }, context) => {
        await superuser(context, "hand leadership over");
        return { transferId: transfers.begin(addressOf(serverAddress)) };
      }),
      unary(methods.GetTransferLeaderMessage, ({ transferId }) => ({
        transMsg: { msg: transfers.message(transferId) },
      })),
      // Elections have no priorities here, so there is nothing to reset.
      leaderUnary(ports, methods.ResetPriorities, () => ({})),
      leaderChange(ports, methods.RemoveQuorumServer, async ({ serverAddress }, context) => {
        await superuser(context, "remove a master");
        await journal.removeMember(memberAt(journal.members(), addressOf(serverAddress)).address);
        return {};
      }),
    ],
  };
}

export function journalAdminService(ports: MasterServicePorts): ServiceTable {
  const { methods, name } = JournalAdmin;
  return {
    name,
    isAuthenticated: true,
    methods: [
      unary(methods.GetRaftReport, () => ports.journal.report()),
      leaderChange(ports, methods.AddQuorumServer, async ({ address, timeoutMs }, context) => {
        await requireSuperuser(ports, context, "add a master");
        await ports.journal.addMember(address, timeoutMs ?? ADD_TIMEOUT_MS);
        return {};
      }),
    ],
  };
}
