import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { RockpoolError } from "../../../base/common/errors.ts";
import type { FileSystem } from "../../../client/file_system.ts";
import { isInsideByMount } from "./copy_mounted.ts";
import type { Place } from "./copy_places.ts";

const folder = mkdtempSync(join(tmpdir(), "rockpool-copy-mounted-"));
after(() => rmSync(folder, { recursive: true }));

test("a folder of another host with the same path is not the local one", async () => {
  const directories = new Set(["/"]);
  const files = {
    async getStatus(path: string) {
      if (!directories.has(path)) throw new RockpoolError("NOT_FOUND", path);
      return { isDirectory: true, ufsPath: join(folder, path), mode: 0o755, acl: [] };
    },
    createDirectory: async (path: string) => directories.add(path),
    delete: async (path: string) => directories.delete(path),
  } as unknown as FileSystem; // the rest is not called
  const there = (path: string): Place => ({ kind: "cluster", files, path });
  const here = (path: string): Place => ({ kind: "local", path: join(folder, path) });
  const { signal } = new AbortController();
  assert.equal(await isInsideByMount(here("."), there("/bak"), signal), false);
  assert.equal(await isInsideByMount(there("/"), here("bak"), signal), false);
  assert.deepEqual([[...directories], readdirSync(folder)], [["/"], []]);
});
