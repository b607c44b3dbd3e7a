import assert from "node:assert/strict";
import { tmpdir } from "node:os";
import { Writable } from "node:stream";
import { test } from "node:test";
import type { FileStatus, WriteType } from "../client/file_status.ts";
import type { Attributes, FileSystem, RenameOptions } from "../client/file_system.ts";
import type { StatusOptions } from "../client/options.ts";
import type { FileOutStream } from "../client/write/file_out_stream.ts";
import { isRockpoolError, RockpoolError } from "../common/errors.ts";
import { orNull } from "../common/or_null.ts";
import type { Path } from "../common/path.ts";
import { decodeAttributes, encodeAttributes, NO_ATTRIBUTES } from "../s3/attributes.ts";
import { Draft } from "./draft.ts";
import { isHidden } from "./hidden_files.ts";
import { MEMORY_BYTES_MAX, Spool } from "./scratch.ts";

const LOG = "/log" as Path;
const isStale = { code: "ESTALE" };

/** A cluster in memory, whose next rename can fail, with or without an effect. */
class FakeFiles {
  readonly #files = new Map<
    string,
    { readonly id: bigint; bytes: Buffer; isCompleted?: boolean }
  >();
  #lastId = 0n;
  nextRename: "done" | "failed" | "doneAndLost" = "done";
  /** Extended attributes by file id. */
  readonly xattr = new Map<bigint, ReadonlyMap<string, Uint8Array>>();
  /** Files that others have written into the under store, and the masters do not know yet. */
  unseen: string | null = null;
  /** Files that a killed process would leave behind. */
  readonly unfinished = new Set<bigint>();
  readCount = 0;
  /** How often the masters were asked where a file is. */
  askCount = 0;
  writeType: WriteType = "MUST_CACHE";
  /** Called when a worker gets bytes. */
  onBytes: (() => void) | null = null;
  /** Called when a file is compared, which waits for the under store. */
  onCompared: (() => void) | null = null;
  /** Workers do not answer. */
  isUnreadable = false;

  text(path: string): string {
    return this.#files.get(path)?.bytes.toString() ?? "";
  }

  get names(): string[] {
    return [...this.#files.keys()];
  }

  put(path: string, text: string): FileStatus {
    this.#lastId += 1n;
    this.#files.set(path, { id: this.#lastId, bytes: Buffer.from(text) });
    return this.status(path);
  }

  status(path: string): FileStatus {
    const file = this.#files.get(path);
    if (file === undefined) throw new RockpoolError("NOT_FOUND", `${path} is not there`);
    const { id, bytes, isCompleted = true } = file;
    const name = path.slice(1);
    const facts = {
      path,
      name,
      isCompleted,
      id,
      lengthBytes: bytes.length,
      modifiedMs: 1,
      mode: 0o644,
      acl: [],
    };
    return {
      ...facts,
      xattr: this.xattr.get(id) ?? new Map(),
      isPinned: false,
    } as unknown as FileStatus;
  }

  create(path: string) {
    const status = this.put(path, "");
    this.#files.set(path, { id: status.id, bytes: Buffer.alloc(0), isCompleted: false });
    const pieces: Buffer[] = [];
    let place = path;
    const out = new Writable({
      write: (bytes: Buffer, _, done) => {
        this.onBytes?.();
        pieces.push(Buffer.from(bytes));
        done();
      },
      final: (done) => {
        if (this.writeType === "THROUGH" && this.#files.get(path)?.id !== status.id)
          return done(new RockpoolError("NOT_FOUND", `${path} was moved`));
        if (place !== path) this.#files.delete(path);
        this.#files.set(place, { id: status.id, bytes: Buffer.concat(pieces) });
        done();
      },
      destroy: (error, done) => {
        const isIncomplete = !out.writableFinished && this.#files.get(path)?.id === status.id;
        if (isIncomplete) this.#files.delete(path);
        done(error);
      },
    });
    const completeAt = (to: string) => {
      place = to;
      return true;
    };
    return Object.assign(out, {
      status,
      writeType: this.writeType,
      fate: "removed",
      completeAt,
      keepMoved() {},
      requireBlocks: async () => {
        if (this.isUnreadable) throw new RockpoolError("UNAVAILABLE", "No worker answers");
      },
    });
  }

  move(from: string, to: string): void {
    this.#rename(from, to, {});
  }

  #byId(id: bigint): FileStatus | null {
    return this.names.map((name) => this.status(name)).find((one) => one.id === id) ?? null;
  }

  #rename(from: string, to: string, { ifUnchanged }: RenameOptions): void {
    const how = this.nextRename;
    this.nextRename = "done";
    const lost = new RockpoolError("UNAVAILABLE", "The answer was lost");
    if (how === "failed") throw lost;
    if (ifUnchanged !== undefined && this.status(to).id !== ifUnchanged.id)
      throw new RockpoolError("ABORTED", "It was replaced");
    const file = this.#files.get(from);
    if (file === undefined) throw new RockpoolError("NOT_FOUND", `${from} is not there`);
    this.#files.delete(from);
    this.#files.set(to, file);
    if (how === "doneAndLost") throw lost;
  }

  /** A program of one host that has the file open. */
  open(path: Path, created: Writable | null = null): Draft {
    const fake: Partial<Record<keyof FileSystem, unknown>> = {
      getStatus: async (at: string, { syncIntervalMs = -1 }: StatusOptions = {}) => {
        if (at === "/") return { path: at };
        if (syncIntervalMs === 0) this.onCompared?.();
        if (syncIntervalMs === 0 && this.unseen !== null) this.put(at, this.unseen);
        if (syncIntervalMs === 0) this.unseen = null;
        return this.status(at);
      },
      pathOf: async (id: bigint) => {
        this.askCount += 1;
        return this.#byId(id)?.path;
      },
      removeIncomplete: async ({ path: at }: FileStatus) => void this.#files.delete(at),
      createFile: async (at: string, { xattr = new Map() }: Attributes) => {
        const out = this.create(at);
        this.xattr.set(out.status.id, xattr);
        return out;
      },
      rename: async (from: string, to: string, options: RenameOptions) =>
        this.#rename(from, to, options),
      setAttribute: async (at: string, { xattr = new Map() }: Attributes) => {
        const before = this.status(at);
        this.xattr.set(before.id, new Map([...before.xattr, ...xattr]));
      },
      delete: async (at: string) => void this.#files.delete(at),
      openKnown: ({ path: at }: FileStatus) => {
        const { bytes } = this.#files.get(at) ?? { bytes: Buffer.alloc(0) };
        if (this.isUnreadable) throw new RockpoolError("UNAVAILABLE", "No worker answers");
        this.readCount += 1;
        const chunks = async function* ({ lengthBytes = bytes.length } = {}) {
          yield Buffer.from(bytes.subarray(0, lengthBytes));
        };
        return { status: this.status(at), lengthBytes: bytes.length, chunks };
      },
    };
    const files = fake as unknown as FileSystem; // what a draft calls
    const spool = new Spool(tmpdir(), 16 * MEMORY_BYTES_MAX);
    const place = async ({ ids }: { readonly ids: readonly bigint[] }, options: StatusOptions) => {
      this.askCount += 1;
      const shown = ids.map((id) => this.#byId(id)).find((one) => one && !isHidden(one.name));
      const at = (shown?.path ?? path) as Path;
      return { path: at, status: await orNull(files.getStatus(at, options)) };
    };
    const byId = async (id: bigint) => this.#byId(id);
    const parts = { files, ownFiles: async () => files, place, byId, spool };
    const unfinished = {
      begin: (id: bigint) => void this.unfinished.add(id),
      end: (id: bigint) => void this.unfinished.delete(id),
    };
    return new Draft(
      { ...parts, unfinished, onCreated: () => {}, onStored: () => {} },
      this.status(path),
      created as FileOutStream | null, // what a draft uses of it
    );
  }
}

const append = (draft: Draft, text: string) => draft.write(draft.lengthBytes, Buffer.from(text));

test("of two hosts that append to a file at once, the second one hears of it", async () => {
  const cluster = new FakeFiles();
  cluster.put(LOG, "old ");
  const [here, there] = [cluster.open(LOG), cluster.open(LOG)];
  await append(here, "here ");
  await append(there, "there ");
  await there.commit();
  await assert.rejects(here.commit(), isStale);
  await here.close();
  await append(there, "again ");
  await there.commit();
  assert.equal(cluster.text(LOG), "old there again ");
  assert.deepEqual(cluster.names, [LOG], "nothing is left");
});

/** A program that has emptied the file, and has written a text. */
async function rewriting(cluster: FakeFiles, text: string): Promise<Draft> {
  const draft = cluster.open(LOG);
  await draft.truncate(0);
  await append(draft, text);
  return draft;
}

test("of hosts that write a file anew at once, the last one wins", async () => {
  const cluster = new FakeFiles();
  cluster.put(LOG, "old");
  const slow = await rewriting(cluster, "slow");
  for (const text of ["quick", "quick again"]) await (await rewriting(cluster, text)).commit();
  await slow.commit();
  assert.equal(cluster.text(LOG), "slow");
  assert.deepEqual(cluster.names, [LOG], "nothing is left");
});

test("emptying an empty file gives no right to replace what others write after its close", async () => {
  const cluster = new FakeFiles();
  cluster.put(LOG, "");
  const [here, there] = [cluster.open(LOG), cluster.open(LOG)];
  await here.truncate(0);
  await here.commit();
  await append(there, "theirs");
  await there.commit();
  await append(here, "mine");
  await assert.rejects(here.commit(), isStale);
  assert.equal(cluster.text(LOG), "theirs");
});

test("a file that appears again under its name is another one than that which was moved", async () => {
  const cluster = new FakeFiles();
  cluster.put(LOG, "old");
  const slow = await rewriting(cluster, "slow");
  await (await rewriting(cluster, "theirs")).commit();
  cluster.move(LOG, "/kept");
  await slow.commit();
  const next = await rewriting(cluster, "next");
  await (await rewriting(cluster, "quick")).commit();
  await next.commit();
  await next.truncate(0);
  cluster.move("/kept", LOG);
  await assert.rejects(next.commit(), isStale);
  assert.equal(cluster.text(LOG), "theirs");
});

test("a file that others put into the under store stays, although the old one was emptied", async () => {
  const cluster = new FakeFiles();
  cluster.put(LOG, "old");
  const draft = await rewriting(cluster, "mine");
  cluster.unseen = "theirs";
  await assert.rejects(draft.commit(), isStale);
  assert.equal(cluster.text(LOG), "theirs");
});

test("what others write into the under store is not replaced by a part of the old bytes", async () => {
  const cluster = new FakeFiles();
  cluster.put(LOG, "old ");
  const draft = cluster.open(LOG);
  await append(draft, "new ");
  cluster.unseen = "theirs ";
  await assert.rejects(draft.commit(), isStale);
  await draft.close();
  assert.equal(cluster.text(LOG), "theirs ");
});

test("an object of S3 keeps what its clients have said of it, and gets another etag", async () => {
  const cluster = new FakeFiles();
  const { id } = cluster.put(LOG, "old ");
  const said = {
    ...{ headers: { "content-type": "text/csv" }, meta: { by: "me" }, tags: { a: "1" } },
    lock: { retention: { mode: "GOVERNANCE", untilMs: 5 }, isHeld: true },
  } as const;
  const checksum = { algorithm: "SHA256", value: "s", type: "FULL_OBJECT" } as const;
  const digests = { etag: "e", checksum, parts: [[1, 4]], uploadId: "u" } as const;
  cluster.xattr.set(id, encodeAttributes({ ...said, ...digests }));
  const draft = cluster.open(LOG);
  await append(draft, "new");
  await draft.commit();
  const { xattr } = cluster.status(LOG);
  assert.deepEqual(decodeAttributes(xattr), { ...NO_ATTRIBUTES, ...said });
  await draft.close();
});

for (const outcome of ["failed", "doneAndLost"] as const)
  for (const lengthBytes of [10, 2 * MEMORY_BYTES_MAX])
    test(`${lengthBytes} bytes whose rename was ${outcome} are there after another sync`, async () => {
      const cluster = new FakeFiles();
      cluster.put(LOG, "old ");
      const draft = cluster.open(LOG);
      const text = "x".repeat(lengthBytes);
      await append(draft, text);
      cluster.nextRename = outcome;
      await assert.rejects(draft.commit(), (error) => isRockpoolError(error, "UNAVAILABLE"));
      if (outcome === "failed") await append(draft, " more");
      await draft.commit();
      await draft.close();
      const more = outcome === "failed" ? " more" : "";
      assert.ok(cluster.text(LOG) === `old ${text}${more}`);
      assert.deepEqual(cluster.names, [LOG], "nothing is left");
    });

test("a sync whose answer is lost, and one that fails after it, do not make the file that of others", async () => {
  const cluster = new FakeFiles();
  cluster.put(LOG, "old ");
  const draft = cluster.open(LOG);
  for (const outcome of ["doneAndLost", "failed"] as const) {
    await append(draft, `${outcome} `);
    cluster.nextRename = outcome;
    await assert.rejects(draft.commit(), (error) => isRockpoolError(error, "UNAVAILABLE"));
  }
  await draft.commit();
  await draft.close();
  assert.equal(cluster.text(LOG), "old doneAndLost failed ");
});

const LARGE = "x".repeat(2 * MEMORY_BYTES_MAX);

test("a program goes on writing after a sync of a large file whose answer was lost", async () => {
  const cluster = new FakeFiles();
  cluster.put(LOG, "old ");
  const draft = cluster.open(LOG);
  await append(draft, LARGE);
  cluster.nextRename = "doneAndLost";
  await assert.rejects(draft.commit(), (error) => isRockpoolError(error, "UNAVAILABLE"));
  await append(draft, " more");
  await draft.commit();
  await draft.close();
  assert.ok(cluster.text(LOG) === `old ${LARGE} more`);
  assert.deepEqual(cluster.names, [LOG], "nothing is left");
});

/** A large file whose sync has timed out. The store answers at the next comparison. */
async function afterLateSync(isRefused: boolean) {
  const cluster = new FakeFiles();
  cluster.writeType = "CACHE_THROUGH";
  cluster.put(LOG, "old ");
  const draft = cluster.open(LOG);
  await append(draft, LARGE);
  const hidden = cluster.names.find((name) => name !== LOG) ?? assert.fail("no upload");
  cluster.nextRename = "doneAndLost";
  await assert.rejects(draft.commit(), (error) => isRockpoolError(error, "UNAVAILABLE"));
  cluster.onCompared = () => {
    cluster.onCompared = null;
    if (!isRefused) return;
    cluster.move(LOG, hidden);
    cluster.put(LOG, "old ");
  };
  return { cluster, draft };
}

for (const isRefused of [false, true])
  test(`a repeated sync of a large file waits for a store that ${isRefused ? "refuses" : "takes"} it`, async () => {
    const { cluster, draft } = await afterLateSync(isRefused);
    await (isRefused ? assert.rejects(draft.commit(), isStale) : draft.commit());
    await draft.close();
    assert.equal(cluster.onCompared, null);
    assert.ok(cluster.text(LOG) === (isRefused ? "old " : `old ${LARGE}`));
    assert.deepEqual(cluster.names, [LOG], "nothing is left");
  });

test("a large file whose sync was answered too late keeps its bytes when it is removed", async () => {
  const cluster = new FakeFiles();
  cluster.put(LOG, "old ");
  const draft = cluster.open(LOG);
  await append(draft, LARGE);
  cluster.nextRename = "doneAndLost";
  await assert.rejects(draft.commit(), (error) => isRockpoolError(error, "UNAVAILABLE"));
  await draft.remove(async () => {
    assert.equal(draft.hasBytes, false, "the cluster's file has them all");
  });
  assert.equal(await draft.read(0, 1), null);
});

test("a removal that fails takes no name for stored that the store then refuses", async () => {
  const { draft } = await afterLateSync(true);
  await assert.rejects(draft.remove(() => Promise.reject(new Error("The file stays"))));
  await assert.rejects(draft.commit(), isStale);
  await draft.close();
});

test("a large file that is removed while it is made is not fetched again", async () => {
  const cluster = new FakeFiles();
  const draft = cluster.open(LOG, cluster.create(LOG));
  await append(draft, LARGE);
  await draft.remove(async (hasName) => {
    assert.equal(draft.hasBytes, false, "the cluster has them all");
    assert.equal(cluster.text(LOG).length, LARGE.length);
    assert.ok(hasName);
  });
  assert.equal(cluster.readCount, 0);
  assert.deepEqual([...cluster.unfinished], []);
});

test("a large new file that cannot be fetched when a part of it changes keeps what it has", async () => {
  const cluster = new FakeFiles();
  const draft = cluster.open(LOG, cluster.create(LOG));
  await append(draft, LARGE);
  cluster.isUnreadable = true;
  const change = () => draft.write(0, Buffer.from("X"));
  await assert.rejects(change(), (error) => isRockpoolError(error, "UNAVAILABLE"));
  assert.equal(cluster.text(LOG), "", "others see no part of it");
  await assert.rejects(draft.commit(), (error) => isRockpoolError(error, "UNAVAILABLE"));
  cluster.isUnreadable = false;
  await draft.commit();
  assert.ok(cluster.text(LOG) === LARGE);
  await change();
  await draft.commit();
  await draft.close();
  assert.ok(cluster.text(LOG) === `X${LARGE.slice(1)}`);
  assert.deepEqual(cluster.names, [LOG], "nothing is left");
  assert.deepEqual([...cluster.unfinished], []);
});

test("a new version goes on to its hidden file when the file is removed", async () => {
  const cluster = new FakeFiles();
  cluster.put(LOG, "old ");
  const draft = cluster.open(LOG);
  await append(draft, LARGE);
  assert.equal(cluster.unfinished.size, 1);
  const readBefore = cluster.readCount;
  await draft.remove(async () => {});
  await append(draft, LARGE);
  assert.equal(cluster.readCount, readBefore);
  await draft.commit();
  assert.equal(cluster.text(LOG), "old ", "nothing takes its place");
  assert.equal((await draft.read(4, 5))?.toString(), "xxxxx");
  await draft.close();
  assert.deepEqual(cluster.names, [LOG], "the hidden file is gone");
  assert.deepEqual([...cluster.unfinished], []);
});

test("what is written to a file is kept when its removal fails", async () => {
  const cluster = new FakeFiles();
  cluster.put(LOG, "old ");
  const draft = cluster.open(LOG);
  await append(draft, "new");
  const refused = new RockpoolError("PERMISSION_DENIED", "It is not yours");
  await assert.rejects(
    draft.remove(() => Promise.reject(refused)),
    refused,
  );
  await draft.commit();
  assert.equal(cluster.text(LOG), "old new");
});

test("a file that is overwritten at once is looked for only before the rename", async (t) => {
  const clock = t.mock.method(performance, "now", () => 0);
  const cluster = new FakeFiles();
  cluster.put(LOG, "old");
  const asksAfter = async (openMs: number) => {
    cluster.askCount = 0;
    const draft = cluster.open(LOG);
    await draft.truncate(0);
    await append(draft, "new");
    clock.mock.mockImplementationOnce(() => openMs);
    await draft.commit();
    return cluster.askCount;
  };
  assert.deepEqual([await asksAfter(1), await asksAfter(1000)], [1, 2]);
});

test("a small file that others move on its way to the under store is written again", async () => {
  const cluster = new FakeFiles();
  cluster.writeType = "THROUGH";
  const draft = cluster.open(LOG, cluster.create(LOG));
  await append(draft, "mine");
  cluster.onBytes = () => {
    cluster.onBytes = null;
    cluster.move(LOG, "/moved");
    cluster.put(LOG, "theirs");
  };
  await draft.commit();
  await draft.close();
  assert.deepEqual([cluster.text("/moved"), cluster.text(LOG)], ["mine", "theirs"]);
  assert.deepEqual(cluster.names.sort(), [LOG, "/moved"]);
});
