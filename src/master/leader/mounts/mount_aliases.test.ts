import assert from "node:assert/strict";
import { mkdirSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { LocalUnderFileSystem } from "../../../ufs/local/local_ufs.ts";
import { at, createMasterFixture, FakeWorld, until } from "../../namespace/master_fixture.ts";
import { newFolder, rejects, root } from "../ufs_fixture.ts";
import { checkNoAlias } from "./mount_aliases.ts";

test("a folder is not mounted twice by way of a symbolic link", async () => {
  const [rootUfsUri, data, links] = [newFolder(), newFolder(), newFolder()];
  const openUfs = (uri: string) => new LocalUnderFileSystem(uri);
  const { fileSystem } = createMasterFixture({ ufs: openUfs(rootUfsUri), openUfs, rootUfsUri });
  const mount = (path: string, ufsUri: string, isRemount = false) =>
    fileSystem.mount(root, at(path), {
      ...{ ufsUri, isRemount, isReadOnly: false, isShared: false, properties: new Map() },
    });
  mkdirSync(join(data, "inner"));
  symlinkSync(data, join(links, "data"));
  symlinkSync(rootUfsUri, join(links, "root"));
  await mount("/a", join(links, "data"));
  for (const ufsUri of [data, join(data, "inner"), join(links, "root")])
    await rejects(mount("/b", ufsUri), "INVALID_ARGUMENT", /by way of a symbolic link/);
  await mount("/a", data, true);
  await rejects(
    mount("/b", join(links, "data")),
    "INVALID_ARGUMENT",
    /overlaps .* mounted at \/a,/,
  );
  await rejects(mount("/b", join(data, "inner")), "INVALID_ARGUMENT", /is a prefix of/);
});

test("a mounted folder that hangs does not hold up another mount", async () => {
  const world = new FakeWorld();
  let isAsked = false;
  const realRoot = () => {
    isAsked = true;
    return new Promise<string>(() => {});
  };
  const wanted = { path: "/b", ufsUri: "/new", store: { realRoot: async () => "/new" } };
  const hanging = { path: "/a", ufsUri: "/nfs", store: { realRoot } };
  const checked = checkNoAlias(wanted, [hanging], world.timers);
  await until(() => isAsked);
  world.pass(60_000);
  await assert.doesNotReject(checked);
});
