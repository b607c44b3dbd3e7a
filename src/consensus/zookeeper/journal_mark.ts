/**
 * The journal that the masters share, as the data of the election path's node:
 *
 *     {"group":"<16 hex digits>","folder":"<its location, as the master that wrote this sees it>"}
 *
 * A master with another journal does not stand beside others: chosen later, it would show another
 * namespace, or an empty one. When nobody stands, the next master writes its own, so that a journal
 * can be formatted or replaced. Other data, or none, is of masters that write no mark.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import { invariant } from "../../base/common/invariant.ts";
import { encodeAddress, readContestants } from "./masters.ts";
import { isZooKeeperError } from "./protocol.ts";
import type { ZooKeeper } from "./zookeeper.ts";

export type JournalMark = { readonly group: string; readonly folder: string };

export type CandidateNode = {
  readonly electionPath: string;
  /** Name of the node, without the number that the server appends. */
  readonly name: string;
  readonly address: string;
};

/**
 * Creates a candidate's node. Each creation also changes the mark's version, in one transaction, so
 * that of two masters with different journals only one can stand.
 * @returns the path of the node
 * @throws RockpoolError FAILED_PRECONDITION when masters with another journal stand
 */
export async function createCandidate(
  keeper: ZooKeeper,
  node: CandidateNode,
  mark: JournalMark,
): Promise<string> {
  const { electionPath, name, address } = node;
  const path = `${electionPath}/${name}`;
  const mode = { isEphemeral: true, isSequential: true };
  for (;;) {
    const { data, stat } = await keeper.getData(electionPath);
    const known = decodeMark(data);
    if (known !== null && known.group !== mark.group) {
      const others = await othersWithMark(keeper, node, stat.modifiedZxid);
      if (others.length > 0) throw besideAnother(others, known, mark);
    }
    try {
      const [, made] = await keeper.multi([
        { kind: "setData", path: electionPath, data: encodeMark(mark), version: stat.version },
        { kind: "create", path, data: encodeAddress(address), ...mode },
      ]);
      invariant(made?.kind === "created", "the second step creates the node");
      return made.path;
    } catch (error) {
      // Whoever made the path may let masters create nodes there and write nothing else.
      if (isZooKeeperError(error, "NOAUTH"))
        return keeper.create(path, encodeAddress(address), mode);
      if (!isZooKeeperError(error, "BADVERSION")) throw error;
    }
  }
}

/**
 * The other masters that share the marked journal: each wrote the mark when it stood. Who stands
 * since a later time writes no marks, as earlier versions do, and says nothing about its journal.
 */
async function othersWithMark(
  keeper: ZooKeeper,
  { electionPath, address }: CandidateNode,
  markedZxid: bigint,
): Promise<readonly string[]> {
  const others: string[] = [];
  for (const contestant of await readContestants(keeper, electionPath)) {
    if (contestant.address === address) continue;
    const stat = await keeper.exists(`${electionPath}/${contestant.name}`);
    if (stat !== null && stat.createdZxid <= markedZxid) others.push(contestant.address);
  }
  return others;
}

function besideAnother(
  others: readonly string[],
  theirs: JournalMark,
  own: JournalMark,
): RockpoolError {
  return new RockpoolError(
    "FAILED_PRECONDITION",
    `This master has the journal ${own.folder} (group ${own.group}), and ${others.join(", ")} share another one, ${theirs.folder} (group ${theirs.group})`,
    "Make alluxio.master.journal.folder the same shared folder on all masters, and check that it is mounted here. Masters of another cluster need their own alluxio.zookeeper.election.path and alluxio.zookeeper.leader.path. If this journal is the right one, stop the others first",
  );
}

function encodeMark({ group, folder }: JournalMark): Uint8Array {
  return new TextEncoder().encode(JSON.stringify({ group, folder }));
}

function decodeMark(data: Uint8Array): JournalMark | null {
  try {
    const read: unknown = JSON.parse(new TextDecoder().decode(data));
    const { group, folder } = (read ?? {}) as Partial<Record<keyof JournalMark, unknown>>;
    return typeof group === "string" && typeof folder === "string" ? { group, folder } : null;
  } catch (error) {
    if (error instanceof SyntaxError) return null;
    throw error;
  }
}
