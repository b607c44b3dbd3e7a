import assert from "node:assert/strict";
import { test } from "node:test";
import { asMaster, openRpcServer } from "../../../test/rpc/open_server.ts";
import { OLDEST_PEER_VERSION, VERSION } from "../../base/common/version.ts";
import { WorkerKeys } from "../../base/conf/worker_keys.ts";
import { RegisterWorkerPOptions } from "../proto/gen/block_master.ts";
import { FileSystemMasterClientService } from "../proto/gen/file_system_master.ts";
import { ClientSessions } from "../proto/gen/sessions.ts";
import { MasterChannel } from "./master_channel.ts";
import {
  MASTER_PROBE_PATH,
  requireSupportedCache,
  requireSupportedCaller,
  requireSupportedLogin,
  requireSupportedWorker,
  WORKER_REVISION,
} from "./peer_version.ts";
import { trustingAuthenticator } from "./sasl.ts";
import { unary } from "./service.ts";

const { name, methods } = FileSystemMasterClientService;
const MISMATCH = { status: "FAILED_PRECONDITION", reason: "VERSION_MISMATCH" };
const JAVA = "grpc-java-netty/1.37.0";

test("a server decides for both sides, by numbers", () => {
  const call = (version: string, oldest: string) => () =>
    requireSupportedCaller(`rockpool/${version} (oldest peer ${oldest})`);
  call(OLDEST_PEER_VERSION, "0.0.1")();
  call("0.100.0-rc.1", VERSION)();
  assert.throws(call("0.0.99", "0.0.1"), { ...MISMATCH, message: /0\.0\.99 is too old.* Install/ });
  assert.throws(call("100.0.0", "99.10.0"), { ...MISMATCH, message: /Stop the cluster/ });
  for (const other of [JAVA, "", undefined]) requireSupportedCaller(other);
});

test("a client without a version is refused only if it lacks what the oldest peer sends", () => {
  const caller = { user: "ann", connectionUser: "ann" };
  const { path } = methods.GetStatus;
  assert.throws(() => requireSupportedLogin(undefined, path, caller), MISMATCH);
  requireSupportedLogin(undefined, path, { ...caller, instanceId: "1" });
  requireSupportedLogin(JAVA, path, caller);
  requireSupportedLogin(undefined, "/alluxio.grpc.block.BlockMasterWorkerService/X", caller);
  assert.throws(() => requireSupportedCache({}), MISMATCH);
  requireSupportedCache({ recallsNames: true });
});

test("a worker that knows too few properties is refused, unless it is Alluxio's", () => {
  const register = (revision: string) => () => {
    const configs = [{ name: WorkerKeys.drainTimeout.key }];
    const bytes = RegisterWorkerPOptions.encode({ buildVersion: { revision }, configs });
    requireSupportedWorker(RegisterWorkerPOptions.decode(bytes));
  };
  assert.throws(register(WORKER_REVISION), MISMATCH);
  register("0a1b2c3d")();
});

for (const isSupported of [true, false])
  test(`a master without a version is probed once, before any call (${isSupported})`, async (t) => {
    assert.equal(MASTER_PROBE_PATH, ClientSessions.methods.ReportListed.path);
    const paths: string[] = [];
    const server = await openRpcServer("h2", {
      authenticator: trustingAuthenticator("ann"),
      messageBytesMax: 1000,
      onCallEnd: (path) => paths.push(path),
    });
    const exists = unary(methods.Exists, () => ({ exists: true }));
    server.addService({ name, isAuthenticated: true, methods: [exists] });
    if (isSupported) asMaster(server);
    const addresses = [{ host: "127.0.0.1", port: await server.listen("127.0.0.1", 0) }];
    const channel = new MasterChannel({ addresses, auth: { kind: "none" } });
    t.after(() => {
      channel.close();
      return server.close(0);
    });
    for (const _time of [1, 2]) {
      const call = channel.unary(methods.Exists, { path: "/" });
      await (isSupported ? call : assert.rejects(call, MISMATCH));
    }
    const { path } = methods.Exists;
    assert.deepEqual(paths, isSupported ? [MASTER_PROBE_PATH, path, path] : []);
  });
