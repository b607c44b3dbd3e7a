import assert from "node:assert/strict";
import { test } from "node:test";
import { RockpoolError } from "../../base/common/errors.ts";
import type { FileSystem, SeenPath } from "../../client/file_system.ts";
import type { StatusOptions } from "../../client/options.ts";
import {
  ATTRIBUTE,
  decodeAttributes,
  encodeAttributes,
  type ObjectAttributes,
  type Xattr,
} from "./attributes.ts";
import { checkRemoval } from "./conditions.ts";
import { Objects } from "./objects.ts";

type Given = { readonly ifUnchanged?: SeenPath };

/** One object, which another gateway changes right after this one has looked at it first. */
class Contested {
  id = 1n;
  xattr: Xattr;
  #others: Partial<ObjectAttributes> | null;
  readonly objects: Objects;

  constructor(first: Partial<ObjectAttributes>, others: Partial<ObjectAttributes>, newId: bigint) {
    this.xattr = encodeAttributes(first);
    this.#others = others;
    const status = () => {
      if (this.id === 0n) throw new RockpoolError("NOT_FOUND", "It is gone");
      const { id, xattr } = this;
      if (this.#others !== null) this.xattr = encodeAttributes(this.#others);
      if (this.#others !== null) this.id = newId;
      this.#others = null;
      return { id, xattr, path: "/b/k", isDirectory: false, lengthBytes: 1, modifiedMs: 1 };
    };
    const check = ({ ifUnchanged }: Given = {}) => {
      const wanted = ifUnchanged?.xattr?.get(ATTRIBUTE);
      const isSame = wanted !== undefined && Buffer.from(wanted).equals(this.#value);
      if (ifUnchanged?.id !== this.id || !isSame) throw new RockpoolError("ABORTED", "Changed");
    };
    const fake: Partial<Record<keyof FileSystem, unknown>> = {
      openFile: async () => ({ status: status() }),
      getStatus: async (path: string) =>
        path === "/b" ? { isDirectory: true, owner: "me", xattr: new Map() } : status(),
      setAttribute: async (_path: string, given: { xattr: Xattr }, target: Given) => {
        check(target);
        this.xattr = given.xattr;
      },
      delete: async (_path: string, options: Given) => {
        check(options);
        this.id = 0n;
      },
    };
    const options = { user: "me", overridesLocks: false, nowMs: Date.now };
    this.objects = new Objects(fake as unknown as FileSystem, options);
  }

  get #value(): Uint8Array {
    return this.xattr.get(ATTRIBUTE) ?? new Uint8Array(0);
  }
}

test("tags go to the object whose other attributes were read", async () => {
  const object = new Contested({ etag: "old" }, { etag: "new", meta: { of: "new" } }, 2n);
  await object.objects.describe("b", "k", async () => ({ tags: { a: "1" } }));
  const { etag, meta, tags } = decodeAttributes(object.xattr);
  assert.deepEqual({ etag, meta, tags }, { etag: "new", meta: { of: "new" }, tags: { a: "1" } });
});

test("tags do not take off a hold that another gateway has set meanwhile", async () => {
  const held = { etag: "e", lock: { retention: null, isHeld: true } };
  const object = new Contested({ etag: "e" }, held, 1n);
  await object.objects.describe("b", "k", async () => ({ tags: { a: "1" } }));
  const { lock, tags } = decodeAttributes(object.xattr);
  assert.deepEqual([lock.isHeld, tags], [true, { a: "1" }]);
});

test("a removal with a condition, or of a free object, does not take what came meanwhile", async () => {
  const replaced = new Contested({ etag: "old" }, { etag: "new" }, 2n);
  const headers = new Map([["if-match", '"old"']]);
  const removal = replaced.objects.remove("b", "k", (object) => checkRemoval(headers, object));
  await assert.rejects(removal, { code: "PreconditionFailed" });
  const held = { etag: "e", lock: { retention: null, isHeld: true } };
  const locked = new Contested({ etag: "e" }, held, 1n);
  await assert.rejects(
    locked.objects.remove("b", "k", () => {}),
    { code: "AccessDenied" },
  );
  assert.deepEqual([replaced.id, locked.id], [2n, 1n]);
});

test("a listing fails where the store refuses it, or the user may not list a directory", async () => {
  const refusal = new RockpoolError("PERMISSION_DENIED", "Refused");
  const invalid = new RockpoolError("INVALID_ARGUMENT", "HTTP 400");
  const missing = new RockpoolError("NOT_FOUND", "Not known");
  /** @param known what the masters say of the path without their store */
  const listing = async (path: string, error: RockpoolError, known: RockpoolError | boolean) => {
    const fake: Partial<Record<keyof FileSystem, unknown>> = {
      listPages: () => {
        throw error;
      },
      getStatus: async (asked: string, options: StatusOptions) => {
        const unasked = { loadMetadata: "NEVER", syncIntervalMs: -1 };
        assert.deepEqual([asked, options], [path, unasked]);
        if (typeof known !== "boolean") throw known;
        return { isDirectory: known };
      },
    };
    const options = { user: "me", overridesLocks: false, nowMs: Date.now };
    const { children } = new Objects(fake as unknown as FileSystem, options).tree("/b");
    const names: string[] = [];
    for await (const page of children(path, "")) names.push(...page.map(({ name }) => name));
    return names;
  };
  const isDirectory = true;
  const refused = { status: "PERMISSION_DENIED" };
  await assert.rejects(listing("/b/d", refusal, isDirectory), refused);
  await assert.rejects(listing("/b/new", refusal, missing), refused);
  await assert.rejects(listing("/b", refusal, refusal), refused);
  await assert.rejects(listing("/b/d", invalid, isDirectory), { status: "INVALID_ARGUMENT" });
  await assert.rejects(listing("/b/private", refusal, refusal), refused);
  assert.deepEqual(await listing("/b/a:b", invalid, missing), []);
  assert.deepEqual(await listing("/b/gone", missing, missing), []);
});

test("a folder goes although its last object was removed while it was", async () => {
  let [xattr, childCount] = [encodeAttributes({}), 1];
  const removed: string[] = [];
  const fake: Partial<Record<keyof FileSystem, unknown>> = {
    getStatus: async (path: string) => {
      if (removed.includes(path)) throw new RockpoolError("NOT_FOUND", "It is gone");
      return { id: 1n, path, isDirectory: true, isCompleted: true, lengthBytes: childCount, xattr };
    },
    delete: async (path: string) => {
      if (childCount > 0) throw new RockpoolError("FAILED_PRECONDITION", "It is not empty");
      removed.push(path);
    },
    setAttribute: async (_path: string, given: { readonly xattr: Xattr }) => {
      childCount = 0; // another request removes the object, and finds no implied folder
      xattr = given.xattr;
    },
  };
  const options = { user: "me", overridesLocks: false, nowMs: Date.now };
  await new Objects(fake as unknown as FileSystem, options).remove("b", "d/", () => {});
  assert.deepEqual(removed, ["/b/d"]);
});

test("the removal of a missing key leaves the folders that an upload has just made", async () => {
  const xattr = encodeAttributes({ isImplied: true });
  const removed: string[] = [];
  const fake: Partial<Record<keyof FileSystem, unknown>> = {
    getStatus: async (path: string) => {
      if (path === "/b/d/k") throw new RockpoolError("NOT_FOUND", "It is gone");
      return { id: 1n, path, isDirectory: true, lengthBytes: 0, xattr };
    },
    delete: async (path: string) => removed.push(path),
  };
  const options = { user: "me", overridesLocks: false, nowMs: Date.now };
  await new Objects(fake as unknown as FileSystem, options).remove("b", "d/k", () => {});
  assert.deepEqual(removed, []);
});

test("a folder is made although others remove its empty parent meanwhile", async () => {
  const asked: string[] = [];
  const fake: Partial<Record<keyof FileSystem, unknown>> = {
    getStatus: async (path: string) => ({ id: 1n, path, isDirectory: true, xattr: new Map() }),
    createDirectory: async (path: string) => {
      if (asked.push(path) === 2) throw new RockpoolError("NOT_FOUND", "The parent is gone");
    },
  };
  const options = { user: "me", overridesLocks: false, nowMs: Date.now };
  const objects = new Objects(fake as unknown as FileSystem, options);
  await objects.putDirectory("b", "d/e/", {}, { kind: "none" });
  assert.deepEqual(asked, ["/b/d", "/b/d/e", "/b/d", "/b/d/e"]);
});

test("If-Match does not bring back a folder that is removed after the look", async () => {
  const paths = new Set(["/b", "/b/d"]);
  const gone = () => new RockpoolError("NOT_FOUND", "It is gone");
  const fake: Partial<Record<keyof FileSystem, unknown>> = {
    getStatus: async (path: string) => {
      if (!paths.has(path)) throw gone();
      if (path === "/b/d") paths.delete(path);
      return { id: 1n, path, isDirectory: true, xattr: new Map() };
    },
    createDirectory: async (path: string) => paths.add(path),
    setAttribute: () => Promise.reject(gone()),
  };
  const options = { user: "me", overridesLocks: false, nowMs: Date.now };
  const objects = new Objects(fake as unknown as FileSystem, options);
  const put = objects.putDirectory("b", "d/", {}, { kind: "matches", header: "*" });
  await assert.rejects(put, { code: "NoSuchKey" });
  assert.deepEqual([...paths], ["/b"]);
});
