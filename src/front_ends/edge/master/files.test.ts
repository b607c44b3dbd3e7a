import assert from "node:assert/strict";
import { test } from "node:test";
import { createMaster, rejects, root } from "../../../master/leader/ufs_fixture.ts";
import { Principals } from "../../../master/namespace/groups.ts";
import { at, CREATE_DIRECTORY, CREATE_FILE } from "../../../master/namespace/master_fixture.ts";
import type { WatchedCall } from "../../../master/services/call_watch.ts";
import { EdgeFiles } from "./files.ts";

test("edge clients have the permissions of their user, including ACLs", async (context) => {
  const master = createMaster();
  const { fileSystem } = master;
  const principals = new Principals({ groupsOf: () => Promise.resolve([]) }, { superUser: "root" });
  const defaults = { clusterDefaults: () => new Map(), pathDefaults: () => new Map() };
  const parts = { namespace: master, principals, state: master.state, configuration: defaults };
  const calls: string[] = [];
  const watch = {
    nowMs: () => 0,
    isServing: () => true,
    permissionOf: () => null,
    onCall: ({ command, source, user, via, allowed }: WatchedCall) =>
      void calls.push([command, source, user, via, allowed].join(" ")),
  };
  const unused = () => assert.fail("no bytes are moved");
  const data = { client: unused, clientOf: unused, reader: { read: unused } };
  const files = new EdgeFiles({ ...data, parts, urlOf: null, watch });
  context.after(() => files.close());

  await fileSystem.createDirectory(root, at("/shut"), { ...CREATE_DIRECTORY, mode: 0o711 });
  await fileSystem.createDirectory(root, at("/shut/in"), CREATE_DIRECTORY);
  await fileSystem.createFile(root, at("/shut/in/f"), CREATE_FILE);
  await rejects(files.list("ann", "/shut", "", 10), "PERMISSION_DENIED");
  await rejects(files.watchable("ann", "/shut"), "PERMISSION_DENIED");
  const removal = { isRecursive: false, operation: null };
  await rejects(files.remove("ann", "/shut/in/f", removal), "PERMISSION_DENIED");

  // Watchers of a path do not learn names above or below it that a listing would not show.
  const mayKnow = async (path: string) => {
    const isKnown = await files.watchable("ann", path);
    return ["/shut", "/shut/in", "/shut/new", "/shut/in/f"].filter(isKnown);
  };
  assert.deepEqual(await mayKnow("/"), ["/shut", "/shut/in/f"]);
  assert.deepEqual(await mayKnow("/shut/in"), ["/shut", "/shut/in", "/shut/in/f"]);

  const entry = { type: "NAMED_USER", subject: "ann", bits: 7, isDefault: false } as const;
  const change = { isRecursive: false, action: "MODIFY", entries: [entry] } as const;
  await fileSystem.setAcl(root, at("/shut"), change);
  assert.deepEqual(await mayKnow("/"), ["/shut", "/shut/in", "/shut/new", "/shut/in/f"]);
  const { entries } = await files.list("ann", "/shut", "", 10);
  assert.deepEqual(
    entries.map(({ name }) => name),
    ["in"],
  );
  await rejects(files.list("ben", "/shut", "", 10), "PERMISSION_DENIED");
  await fileSystem.setAcl(root, at("/shut/in"), change);
  await files.remove("ann", "/shut/in/f", removal);
  assert.equal(calls[0], "listStatus /shut ann edge false");
  assert.equal(calls.at(-1), "delete /shut/in/f ann edge true");
});
