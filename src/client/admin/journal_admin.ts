/**
 * Commands that show or change the masters' journal.
 *
 * A command that only reads asks every master at once, waits at most {@link LOOK_MS}, and uses the
 * answers that arrive, with or without a leader. A command that changes something goes to the
 * leader.
 * @module
 */
import { ignoring, isRockpoolError, messageOf, RockpoolError } from "../../base/common/errors.ts";
import type { HostPort } from "../../base/conf/key_spec.ts";
import { retry, sleep } from "../../base/world/waiting.ts";
import { JournalMasterClientService } from "../../network/proto/gen/journal_master.ts";
import { MetaMasterClientService } from "../../network/proto/gen/meta_master.ts";
import {
  JournalAdmin,
  type RaftMember,
  type RaftReport,
} from "../../network/proto/gen/rockpool_internal.ts";
import { type Credentials, openChannel, type RpcChannel } from "../../network/rpc/channel.ts";
import { MasterChannel } from "../../network/rpc/master_channel.ts";

const LOOK_MS = 1500;
/** As Alluxio's command. */
const TRANSFER_MS = 180_000;
const ASK_EVERY_MS = 5;
const ASK_WHY_EVERY_MS = 200;

export type AdminOptions = {
  /** RPC addresses of the masters. */
  readonly masters: readonly HostPort[];
  readonly auth: Credentials;
  /** How long a change may wait for a leader. */
  readonly retryBudgetMs: number;
};

/** The answer of a master, or the reason why there is none. */
export type MasterAnswer = {
  /** host:port of its RPC port, as configured. */
  readonly rpc: string;
} & (
  | { readonly report: RaftReport; readonly tookMs: number }
  | { readonly report: null; readonly why: string }
);

/** The state of the journal, from the answers of the masters. */
export type JournalView = {
  readonly answers: readonly MasterAnswer[];
  /** The leader's answer; null when no leader answers. */
  readonly leader: RaftReport | null;
  /**
   * The leader's members; without a leader, those of the answer with the newest term. Empty when no
   * master answers.
   */
  readonly members: readonly RaftMember[];
};

/** Splits an address of the journal into the host and port of the wire format. */
export function netAddressOf(address: string): { readonly host: string; readonly rpcPort: number } {
  const match = /^(?:\[([^\]]+)\]|([^:]+)):(\d{1,5})$/.exec(address.trim());
  const host = match?.[1] ?? match?.[2];
  if (host === undefined || Number(match?.[3]) > 65_535)
    throw new RockpoolError(
      "INVALID_ARGUMENT",
      `"${address}" is no address of a journal`,
      "Give host:port, as `journal quorum info` prints it",
    );
  return { host, rpcPort: Number(match?.[3]) };
}

function shortly(error: unknown): string {
  const text = messageOf(error);
  if (text.includes("ECONNREFUSED")) return "refuses connections";
  if (isRockpoolError(error, "DEADLINE_EXCEEDED")) return `no answer within ${LOOK_MS} ms`;
  return text.replace(/^Cannot connect to \S+: /, "cannot be reached: ");
}

/** @returns the members from the leader's answer, else from the answer with the highest term */
function membersOf(
  reports: readonly RaftReport[],
  leader: RaftReport | null,
): readonly RaftMember[] {
  if (leader !== null) return leader.members;
  const [newest] = [...reports].sort((a, b) => b.term - a.term || b.lastIndex - a.lastIndex);
  return newest?.members ?? [];
}

export class JournalAdminClient {
  readonly #masters: readonly RpcChannel[];
  readonly #leader: MasterChannel;

  constructor({ masters, auth, retryBudgetMs }: AdminOptions) {
    this.#masters = masters.map((address) => openChannel({ ...address, auth }));
    this.#leader = new MasterChannel({
      addresses: masters,
      auth,
      retry: { baseMs: 20, maxMs: 200, budgetMs: retryBudgetMs },
    });
  }

  /** Never rejects. */
  async look(): Promise<JournalView> {
    const answers = await Promise.all(this.#masters.map((channel) => this.#ask(channel)));
    const reports = answers.flatMap(({ report }) => (report === null ? [] : [report]));
    // A former leader may not know yet that there is a newer one.
    const serving = reports.filter(({ isServing }) => isServing).sort((a, b) => b.term - a.term);
    const leader = serving[0] ?? null;
    return { answers, leader, members: membersOf(reports, leader) };
  }

  async #ask(channel: RpcChannel): Promise<MasterAnswer> {
    const rpc = channel.address;
    const startedMs = performance.now();
    try {
      const report = await channel.unary(
        JournalAdmin.methods.GetRaftReport,
        {},
        { deadlineMs: LOOK_MS },
      );
      return { rpc, report, tookMs: performance.now() - startedMs };
    } catch (error) {
      return { rpc, report: null, why: shortly(error) };
    }
  }

  /** Finds the leader and logs in there. @throws RockpoolError UNAVAILABLE */
  async requireLeader(): Promise<void> {
    await this.#leader.unary(JournalMasterClientService.methods.GetQuorumInfo, {});
  }

  /**
   * Transfers leadership to the member with this journal address.
   * @returns milliseconds from the request until that member serves
   * @throws RockpoolError from the leader; DEADLINE_EXCEEDED
   */
  async transferTo(address: string): Promise<number> {
    const { methods } = JournalMasterClientService;
    const { answers, leader: before } = await this.look();
    const heir = this.#masters.find(
      (_, at) => answers[at]?.report !== null && answers[at]?.report?.address === address,
    );
    const request = { serverAddress: netAddressOf(address) };
    await this.requireLeader();
    const startedMs = performance.now();
    const { transferId } = await this.#leader.unary(methods.TransferLeadership, request);
    const former = this.#masters.find(({ address: rpc }) => rpc === this.#leader.leaderAddress());
    let askWhyMs = startedMs + ASK_WHY_EVERY_MS;
    for (;;) {
      const isThere =
        heir === undefined
          ? (await this.look()).leader?.address === address
          : await this.#serves(heir);
      const nowMs = performance.now();
      if (isThere) return nowMs - startedMs;
      if (nowMs > askWhyMs) {
        askWhyMs = nowMs + ASK_WHY_EVERY_MS;
        const why = await former
          ?.unary(methods.GetTransferLeaderMessage, { transferId }, { deadlineMs: LOOK_MS })
          .catch(() => null); // this master may have ended; only the new leader matters
        const message = why?.transMsg.msg ?? "";
        if (message !== "") throw new RockpoolError("FAILED_PRECONDITION", message);
        // With a shared journal, a chosen master may yield to another one.
        if (before !== null && before.isShared === true)
          await this.#requireNoOther(address, before.term);
      }
      if (nowMs - startedMs > TRANSFER_MS)
        throw new RockpoolError("DEADLINE_EXCEEDED", `it does not lead after ${TRANSFER_MS} ms`);
      await sleep(ASK_EVERY_MS);
    }
  }

  /** @throws RockpoolError FAILED_PRECONDITION when another master has taken over since `term` */
  async #requireNoOther(address: string, term: number): Promise<void> {
    const { leader } = await this.look();
    if (leader === null || leader.term <= term || leader.address === address) return;
    throw new RockpoolError("FAILED_PRECONDITION", `${leader.address} could take over sooner`);
  }

  async #serves(channel: RpcChannel): Promise<boolean> {
    const { report } = await this.#ask(channel);
    return report?.isServing === true;
  }

  /** Resolves when the removal is committed. */
  async removeMember(address: string): Promise<void> {
    const { methods } = JournalMasterClientService;
    const request = { serverAddress: netAddressOf(address) };
    const { members } = await this.look();
    const wasMember = members.some((member) => member.address === address);
    try {
      await this.#leader.unary(methods.RemoveQuorumServer, request);
    } catch (error) {
      // A leader that removes itself may end before it answers. The next leader is asked then, and
      // no longer knows the member.
      if (!wasMember || !isRockpoolError(error, "NOT_FOUND")) throw error;
    }
  }

  /** Resolves when the master at that address is a voter, even if the leader changes meanwhile. */
  async addMember(address: string, timeoutMs: number): Promise<void> {
    netAddressOf(address);
    const deadlineMs = performance.now() + timeoutMs;
    const retryIf = (error: unknown) =>
      isRockpoolError(error, "UNAVAILABLE") && performance.now() < deadlineMs;
    const adding = retry(
      { attemptsMax: Infinity, retryIf, delayMs: () => ASK_WHY_EVERY_MS },
      () => {
        const timeoutMs = Math.max(1, Math.round(deadlineMs - performance.now()));
        return this.#leader.unary(JournalAdmin.methods.AddQuorumServer, { address, timeoutMs });
      },
    );
    // A master joins by itself, so it may be a member already.
    await adding.catch(ignoring("ALREADY_EXISTS"));
  }

  async resetPriorities(): Promise<void> {
    await this.#leader.unary(JournalMasterClientService.methods.ResetPriorities, {});
  }

  /** @returns the host that made the checkpoint */
  async checkpoint(): Promise<string> {
    const answer = await this.#leader.unary(MetaMasterClientService.methods.Checkpoint, {});
    return answer.masterHostname ?? "";
  }

  /**
   * Starts a backup.
   * @param directory "" for the configured one
   * @param isForAlluxio write it in the form of Alluxio 2.9
   */
  beginBackup(
    directory: string,
    { isLocal, isForAlluxio }: { readonly isLocal: boolean; readonly isForAlluxio: boolean },
  ) {
    return this.#leader.unary(MetaMasterClientService.methods.Backup, {
      ...(directory === "" ? {} : { targetDirectory: directory }),
      options: { localFileSystem: isLocal, runAsync: true, ...(isForAlluxio && { isForAlluxio }) },
    });
  }

  backupStatus(backupId: string) {
    return this.#leader.unary(MetaMasterClientService.methods.GetBackupStatus, { backupId });
  }

  close(): void {
    for (const channel of this.#masters) channel.close();
    this.#leader.close();
  }
}
