/**
 * The mount of a cluster in memory, without the kernel.
 * @module
 */
import assert from "node:assert/strict";
import { tmpdir } from "node:os";
import { after } from "node:test";
import { FakeCluster } from "../../test/fake_cluster.ts";
import type { WriteType } from "../client/file_status.ts";
import { FileSystem } from "../client/file_system.ts";
import { UserClients } from "../client/user_clients.ts";
import { ROOT_PATH } from "../common/path.ts";
import { Accounts } from "./accounts.ts";
import { Nodes } from "./nodes.ts";
import { OpenFiles } from "./open_files.ts";
import { Spool } from "./scratch.ts";
import { Tree } from "./tree.ts";
import { View } from "./view.ts";

const KB = 1024;
export const CALLER = { uid: process.getuid?.() ?? 0, gid: 0, pid: process.pid };

/** Things to close when the file is done, last first. */
const cleanups: (() => Promise<void>)[] = [];
after(async () => {
  for (const cleanup of cleanups.reverse()) await cleanup();
});

type Options = {
  /** Whether the test expects writes that are lost; they are listed in `lost`. */
  readonly mayLose?: boolean;
  /** Whether the disk of the notes has no room. */
  readonly isDiskFull?: boolean;
  readonly writeType?: WriteType;
};

export async function mountFake({
  mayLose = false,
  isDiskFull = false,
  ...defaults
}: Options = {}) {
  const cluster = await FakeCluster.start({ masters: 1, workers: ["w1"] });
  cleanups.push(() => cluster.stop());
  const { masters } = cluster;
  const blockSizeBytes = 256 * KB;
  const clients = new UserClients((user) =>
    FileSystem.connect({ masters, user, blockSizeBytes, comparesWithStore: false, ...defaults }),
  );
  cleanups.push(() => clients.close());
  const root = await clients.use("root", (files) => files.getStatus("/"));
  const accounts = new Accounts({ name: "root", id: CALLER.uid });
  const nodes = new Nodes(ROOT_PATH, root);
  const view = new View({ nodes, accounts, clients, ownUser: "root", validMs: 1000 });
  const unfinished = new Set<bigint>();
  const notes = {
    begin: ({ id }: { readonly id: bigint }) => void unfinished.add(id),
    beginDurably({ id }: { readonly id: bigint }) {
      if (!isDiskFull) unfinished.add(id);
      return !isDiskFull;
    },
    end: (id: bigint) => void unfinished.delete(id),
  };
  const spool = new Spool(tmpdir(), 4096 * KB);
  const lost: string[] = [];
  const files = new OpenFiles(view, { spool, unfinished: notes }, (event) => {
    if (!mayLose || event.kind !== "writeLost") assert.fail(event.kind);
    lost.push(event.path);
  });
  /** Opens a file as a program does that names it. */
  const open = async (name: string, flags: number, parent = nodes.root) => {
    const node = await view.lookup(parent, name, CALLER);
    const [handle] = await files.open(node, flags, CALLER);
    return handle;
  };
  const tree = new Tree(view, files);
  return { cluster, clients, files, tree, view, spool, notes, unfinished, lost, open };
}
