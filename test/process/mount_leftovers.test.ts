/**
 * The next mount cleans up after a killed one, in the under store and for other users.
 * @module
 */
import assert from "node:assert/strict";
import { readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { FileSystem } from "../../src/client/file_system.ts";
import { UserClients } from "../../src/client/user_clients.ts";
import { RockpoolError } from "../../src/common/errors.ts";
import { newHiddenName } from "../../src/fuse/hidden_files.ts";
import { finishFile } from "../../src/fuse/leftovers.ts";
import { LocalCluster } from "./local_cluster.ts";

test("of incomplete files, the store loses the copies with hidden names, and no others", async (t) => {
  const cluster = await LocalCluster.start({ masters: 1, workers: 1 });
  const clients = new UserClients(() => FileSystem.connect({ masters: cluster.masters }));
  t.after(async () => {
    await clients.close();
    await cluster.stop();
  });
  const store = join(cluster.dir, "underFSStorage");
  for (const hidden of [newHiddenName(), null])
    await clients.use("ann", async (files) => {
      const name = hidden ?? "named";
      const out = await files.createFile(`/${name}`, { writeType: "THROUGH" });
      out.on("error", () => undefined);
      // As a worker does before the writer completes the file.
      await writeFile(join(store, name), "whole");
      await finishFile(clients, "ann", { id: out.status.id, user: "ann", hidden, back: null });
    });
  assert.deepEqual(await readdir(store), ["named"]);
});

describe("files that their user cannot find by id", () => {
  let cluster: LocalCluster;
  /** The cluster does not let the mount act for this user. */
  const REFUSED = "cleo";
  const clients = new UserClients(async (user) => {
    if (user === REFUSED) throw new RockpoolError("UNAUTHENTICATED", "May not impersonate");
    return FileSystem.connect({ masters: cluster.masters, user });
  });
  before(async () => {
    cluster = await LocalCluster.start({ masters: 1, workers: 1 });
  });
  after(async () => {
    await clients.close();
    await cluster?.stop();
  });

  const asAdmin = <T>(work: (files: FileSystem) => Promise<T>) => clients.use(cluster.user, work);
  const namesIn = (directory: string) =>
    asAdmin(async (files) => {
      const names: string[] = [];
      for await (const { name } of files.listStatus(directory)) names.push(name);
      return names;
    });

  /** The file `f` of a directory that only its owner ann may list, as a rename has set it aside. */
  const setAside = (directory: string, user: string) =>
    asAdmin(async (files) => {
      const hidden = newHiddenName();
      await files.createDirectory(directory);
      await files.setAttribute(directory, { owner: "ann", mode: 0o733 });
      await files.writeFile(`${directory}/${hidden}`, "old");
      const { id } = await files.getStatus(`${directory}/${hidden}`);
      return { id, user, hidden, back: `${directory}/f` };
    });

  test("one returns to a directory that neither its user nor the mount's may list", async () => {
    await finishFile(clients, "dan", await setAside("/unlisted", "ben"));
    assert.deepEqual(await namesIn("/unlisted"), ["f"]);
  });

  test("a half-written one is removed if the mount's user finds it", async () => {
    await finishFile(clients, "ann", await setAside("/half", "ben"));
    const out = await clients.use("ben", (files) => files.createFile("/half/new"));
    out.on("error", () => undefined);
    await finishFile(clients, "ann", { id: out.status.id, user: "ben", hidden: null, back: null });
    assert.deepEqual(await namesIn("/half"), ["f"]);
  });

  test("one of a user who is refused returns, or its note stays", async () => {
    const file = await setAside("/refused", REFUSED);
    await asAdmin((files) => files.setAttribute("/refused", { mode: 0o700 }));
    await assert.rejects(finishFile(clients, "dan", file));
    await finishFile(clients, "ann", file);
    assert.deepEqual(await namesIn("/refused"), ["f"]);
  });
});
