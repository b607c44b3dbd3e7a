import assert from "node:assert/strict";
import { Readable, Writable } from "node:stream";
import { test } from "node:test";
import { RockpoolError } from "../../base/common/errors.ts";
import type { FileSystem, SeenPath } from "../../client/file_system.ts";
import { ATTRIBUTE, encodeAttributes } from "./attributes.ts";
import { publish, removeImplied } from "./publish.ts";

test("an implied directory that becomes an object stays when its last child is removed", async () => {
  let xattr = encodeAttributes({ isImplied: true });
  const removed: string[] = [];
  const fake: Partial<Record<keyof FileSystem, unknown>> = {
    getStatus: async () => {
      const seen = { id: 1n, lengthBytes: 0, xattr };
      xattr = encodeAttributes({}); // another client puts the object `d/`
      return seen;
    },
    delete: async (path: string, { ifUnchanged }: { readonly ifUnchanged?: SeenPath } = {}) => {
      const wanted = ifUnchanged?.xattr?.get(ATTRIBUTE) ?? xattr.get(ATTRIBUTE);
      if (!Buffer.from(wanted ?? []).equals(xattr.get(ATTRIBUTE) ?? Buffer.alloc(0)))
        throw new RockpoolError("ABORTED", "It was changed");
      removed.push(path);
    },
  };
  await removeImplied(fake as unknown as FileSystem, "/b", "/b/d/k");
  assert.deepEqual(removed, []);
});

test("a write that fails at the first bytes ends their source", async () => {
  let isOpen = true;
  async function* source() {
    try {
      for (;;) yield Buffer.alloc(1024 * 1024);
    } finally {
      isOpen = false;
    }
  }
  const full = new RockpoolError("RESOURCE_EXHAUSTED", "There is no room");
  const out = new Writable({ write: (_bytes, _encoding, callback) => callback(full) });
  const fake: Partial<Record<keyof FileSystem, unknown>> = {
    createFile: async () => Object.assign(out, { dropOn() {} }),
    getStatus: async () => ({ id: 1n, lengthBytes: 0, xattr: new Map() }),
  };
  const { signal } = new AbortController();
  const file = { path: "/b/k", root: "/b", source: source(), isNew: false, signal };
  const published = publish(fake as unknown as FileSystem, { ...file, xattr: () => new Map() });
  await assert.rejects(published, full);
  assert.equal(isOpen, false);
});

test("a small file that the store refuses fails with that reason", async () => {
  const refusal = new RockpoolError("ALREADY_EXISTS", "It is below a file in the under store");
  const fake: Partial<Record<keyof FileSystem, unknown>> = {
    createFile: async (path: string) => {
      const out = new Writable({
        write: (_bytes, _encoding, callback) => callback(),
      });
      return Object.assign(out, {
        status: { path, ttlMs: -1 },
        fate: "removed",
        dropOn() {},
        publish: () => Promise.reject(refusal),
      });
    },
    getStatus: async () => ({ isDirectory: false }),
    setAttribute: () => Promise.reject(new RockpoolError("NOT_FOUND", "It is gone")),
  };
  const source = Readable.from([Buffer.from("x")]);
  const { signal } = new AbortController();
  const file = { path: "/b/k", root: "/b", source, isNew: false, signal, xattr: () => new Map() };
  await assert.rejects(publish(fake as unknown as FileSystem, file), refusal);
});
