/**
 * Calls the RPCs of a port as those who may not, by the tables of docs/reference/access.md.
 * @module
 */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { isRockpoolError } from "../../src/base/common/errors.ts";
import * as blockMaster from "../../src/network/proto/gen/block_master.ts";
import * as blockWorker from "../../src/network/proto/gen/block_worker.ts";
import * as edits from "../../src/network/proto/gen/edits.ts";
import * as fileSystemMaster from "../../src/network/proto/gen/file_system_master.ts";
import * as journalMaster from "../../src/network/proto/gen/journal_master.ts";
import * as masterRole from "../../src/network/proto/gen/master_role.ts";
import * as metaMaster from "../../src/network/proto/gen/meta_master.ts";
import * as metricMaster from "../../src/network/proto/gen/metric_master.ts";
import * as posix from "../../src/network/proto/gen/posix.ts";
import { FileType } from "../../src/network/proto/gen/posix_facts.ts";
import * as internal from "../../src/network/proto/gen/rockpool_internal.ts";
import * as sasl from "../../src/network/proto/gen/sasl_server.ts";
import * as sessions from "../../src/network/proto/gen/sessions.ts";
import * as version from "../../src/network/proto/gen/version.ts";
import { type Credentials, openChannel, type RpcChannel } from "../../src/network/rpc/channel.ts";
import type { MethodShape } from "../../src/network/rpc/service.ts";

type File = { readonly path: string; readonly blockId: bigint };
type Shape = MethodShape<unknown, unknown>;
type Service = { readonly name: string; readonly methods: Readonly<Record<string, Shape>> };

const MODULES = [
  edits,
  posix,
  sessions,
  ...[blockMaster, blockWorker, fileSystemMaster, journalMaster, metaMaster, metricMaster],
  ...[internal, masterRole, sasl, version],
];
/** The login itself is tested elsewhere. */
const LOGIN = "SaslAuthenticationService/authenticate";

/** The role of each method of a section, by "Service/Method". */
function documented(section: string): ReadonlyMap<string, string> {
  const page = readFileSync("docs/reference/access.md", "utf8");
  const rows = page
    .split(`## ${section}\n`)[1]
    ?.split("\n## ")[0]
    ?.matchAll(/^\| (\w+) \| (\w+) \| (\w[^|]*) \|$/gm);
  const roles = new Map<string, string>();
  for (const [, service = "", role = "", methods = ""] of rows ?? [])
    if (service !== "service")
      for (const method of methods.split(", ")) roles.set(`${service}/${method}`, role);
  assert.ok(roles.size > 10, `${section} has a table`);
  return roles;
}

function* allMethods(): Iterable<{ readonly name: string; readonly shape: Shape }> {
  const values = MODULES.flatMap((module) => Object.values<unknown>(module));
  // The generated modules have services and codecs.
  for (const { name: service, methods } of values as Service[])
    if (methods !== undefined)
      for (const [name, shape] of Object.entries(methods))
        yield { name: `${service.split(".").at(-1)}/${name}`, shape };
}

/** The session of OpenSession stays open for the lock calls. */
function sessionRequestFor(name: string, nodeId: bigint): unknown {
  return {
    sessionId: name.endsWith("/CloseSession") ? 2n : 1n,
    label: "roles",
    path: "/",
    startAfter: "",
    watch: { sessionId: 1n, durationMs: 1 },
    timeoutMs: 60_000,
    term: 0,
    sequence: 0,
    wantsLease: false,
    waits: false,
    nodeId,
    lock: { owner: 1n, isFlock: false, isExclusive: true, startBytes: 0, endBytes: 1, pid: 1 },
  };
}

/** A request that names the file, in whichever fields the method has. */
function requestFor(name: string, { path, blockId }: File, caller: string): unknown {
  const fileId = blockId | 0xff_ffffn;
  if (name.startsWith("FileEdits/"))
    return { fileId, revision: 1, isFromEnd: true, lengthMinBytes: 0 };
  if (name.startsWith("ClientSessions/")) return sessionRequestFor(name, fileId);
  const others: Readonly<Record<string, unknown>> = {
    AddQuorumServer: { address: "localhost:1" },
    AddToken: { user: caller, hash: randomBytes(32), canWrite: false },
    GetOnlyCopies: { workerHost: "localhost", workerWebPort: 0 },
    Derive: { block: { id: blockId | 0x40_0000n, lengthBytes: 1, isFull: false } },
    Exchange: { workerId: 1n },
    GetQuotas: {},
    CheckLoad: { path },
    MakeNode: { path: `${path}2`, type: FileType.FIFO, mode: 0o600 },
    SetAttributes: { path, mode: 0o600 },
    SetQuota: { user: "eve" },
    FindToken: { hash: new Uint8Array(32) },
    RemoveTokens: { ids: ["none"] },
    DecommissionWorker: { workerHostname: "localhost" },
    RemoveDisabledWorker: { workerHostname: "localhost" },
    GetTransferLeaderMessage: { transferId: "none" },
    BeginUpload: { fileId, ufsPath: "/none", path, key: "" },
    Drain: { workerId: 1n, persists: false },
    GetGrantKey: { user: "nobody" },
    GetOverwritten: { fileId },
    GetReceipt: { fileId },
    HasBlock: { blockId: 1n },
    Leave: { workerId: 1n },
    Load: { options: { tag: "", positionShort: false } },
    Prefetch: { blocks: [{ blockId, ufs: {} }] },
    ReadBlock: { blockId, offset: 0, length: 1 },
    ReadInPlace: { blockId, offset: 0, length: 1 },
    SetAcl: { path, action: fileSystemMaster.SetAclAction.REMOVE_ALL, entries: [] },
    WriteBlock: { command: { id: blockId, type: blockWorker.RequestType.ALLUXIO_BLOCK } },
  };
  const jobDescription = { type: "load", path };
  return (
    others[name.split("/")[1] ?? ""] ?? {
      ...{ path, dstPath: `${path}2`, alluxioPath: path, ufsPath: "/none" },
      ...{ blockId, length: 1, user: "bob", backupId: "none", jobDescription },
    }
  );
}

/** @returns the status of a call; "OK" also for an answer */
async function statusOf(
  channel: RpcChannel,
  shape: Shape,
  request: unknown,
  isAuthenticated: boolean,
): Promise<string> {
  const options = { deadlineMs: 30_000, isAuthenticated };
  try {
    if (shape.requestStream) {
      const call = await channel.bidi(shape, options);
      call.send(request);
      for await (const _ of call.responses) break;
    } else if (shape.responseStream)
      for await (const _ of channel.serverStream(shape, request, options)) break;
    else await channel.unary(shape, request, options);
    return "OK";
  } catch (error) {
    if (!isRockpoolError(error)) throw error;
    return error.status;
  }
}

const DENIED = new Set(["UNAUTHENTICATED", "PERMISSION_DENIED"]);

/** The methods that the page closes to bare names. */
function needingProof(): ReadonlySet<string> {
  const page = readFileSync("docs/reference/access.md", "utf8");
  const [, list = ""] = /never reaches these methods:([^.]+)\./.exec(page) ?? [];
  assert.notEqual(list, "");
  return new Set(list.trim().split(/,\s+/));
}

/** A caller, and the port by which it reaches the server. */
export type Visitor = { readonly auth: Credentials; readonly port: number };

export type Visitors = {
  /** Tries to log in, without a proof. */
  readonly stranger: Visitor;
  /** Each has no permission. */
  readonly users: readonly Visitor[];
  /** Has a token. */
  readonly administrator: Visitor;
  /** Gives the superuser's name from a trusted host. */
  readonly bareName?: Visitor;
};

/** @param file a complete file that only its owner may reach or read */
export async function checkRoles(section: string, who: Visitors, file: File): Promise<void> {
  const [roles, closed] = [documented(section), needingProof()];
  using channels = new DisposableStack();
  const open = ({ auth, port }: Visitor) =>
    channels.adopt(openChannel({ host: "localhost", port, auth }), (channel) => channel.close());
  const [stranger, administrator] = [open(who.stranger), open(who.administrator)];
  const users = who.users.map(open);
  const names = new Map(
    who.users.map(({ auth }, at) => [users[at], "user" in auth ? auth.user : ""]),
  );
  const bareName = who.bareName && open(who.bareName);
  for (const { name, shape } of allMethods()) {
    if (name === LOGIN) continue;
    const ask = (channel: RpcChannel, isLoggedIn = true) =>
      statusOf(channel, shape, requestFor(name, file, names.get(channel) ?? ""), isLoggedIn);
    const role = roles.get(name);
    const withoutLogin = await ask(stranger, false);
    if (role === "anyone") {
      assert.ok(!DENIED.has(withoutLogin), `${name} needs no login`);
      continue;
    }
    if (role !== undefined) assert.ok(DENIED.has(withoutLogin), `${name}: ${withoutLogin}`);
    assert.equal(await ask(stranger), "UNAUTHENTICATED", name);
    if (role === "member") assert.equal(await ask(administrator), "PERMISSION_DENIED", name);
    if (
      bareName &&
      (role === "member" || closed.has(name.split("/")[1] ?? "")) &&
      role !== undefined
    )
      assert.equal(await ask(bareName), "PERMISSION_DENIED", `${name} by a bare name`);
    for (const user of users) {
      const status = await ask(user);
      const isServed = status !== "UNIMPLEMENTED" && status !== "INVALID_ARGUMENT";
      if (role === undefined) assert.ok(!isServed, `${name} (${status}) is in access.md`);
      else if (role === "user") assert.ok(!DENIED.has(status), `${name} is for all users`);
      else assert.equal(status, "PERMISSION_DENIED", name);
    }
  }
}
