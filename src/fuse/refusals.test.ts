import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import type { StatusOptions } from "../client/options.ts";
import { RockpoolError } from "../common/errors.ts";
import { CALLER, mountFake } from "./mount_fixture.ts";
import { OPEN_MODE } from "./protocol.ts";

const REFUSED = new RockpoolError("PERMISSION_DENIED", "It is not yours");
const NAMES = ["rm", "mv over", "mv", "mv of the directory"] as const;

/** A mount in which a program has emptied /d/f, and has written "half". */
async function setUp(t: TestContext) {
  const mount = await mountFake();
  const { files, tree, view, open } = mount;
  const { root } = view.nodes;
  const client = await view.ownFiles();
  await client.createDirectory("/d");
  for (const path of ["/d/f", "/d/other"]) await client.writeFile(path, "old");
  const folder = await view.lookup(root, "d", CALLER);
  const writer = await open("f", OPEN_MODE.WRITE_ONLY | OPEN_MODE.TRUNCATE, folder);
  await files.write(writer, 0, Buffer.from("half"));
  const move = (parent: typeof root, name: string, toName: string) =>
    tree.rename(parent, { kind: "rename", name, toNode: parent.id, toName, flags: 0 }, CALLER);
  const calls = {
    rm: () => tree.unlink(folder, "f", CALLER),
    "mv over": () => move(folder, "other", "f"),
    mv: () => move(folder, "f", "g"),
    "mv of the directory": () => move(root, "d", "e"),
  };
  /** Has the masters refuse the next change of a name that is not the writer's own. */
  const refuse = (meanwhile: () => void = () => {}) => {
    const rename = client.rename.bind(client);
    const refusal = async () => {
      meanwhile();
      throw REFUSED;
    };
    t.mock.method(client, "delete", refusal, { times: 1 });
    t.mock.method(client, "rename", (...words: Parameters<typeof rename>) =>
      words[0].includes(".rockpool") ? rename(...words) : refusal(),
    );
  };
  /** Has the masters say that the caller may not write in directories. */
  const deny = () => {
    const getStatus = client.getStatus.bind(client);
    t.mock.method(client, "getStatus", (path: string, options?: StatusOptions) =>
      options?.accessBits === 3 ? Promise.reject(REFUSED) : getStatus(path, options),
    );
  };
  const text = async () => Buffer.from(await client.readFile("/d/f")).toString();
  return { ...mount, folder, writer, calls, refuse, deny, text };
}

for (const name of NAMES.slice(0, 2)) {
  test(`a close during a refused ${name} returns when the cluster has the file`, async (t) => {
    const { cluster, files, writer, calls, refuse } = await setUp(t);
    const closes: Promise<unknown>[] = [];
    const lengthNow = () => cluster.files.get("/d/f")?.lengthBytes;
    refuse(() => void closes.push(files.flush(writer, CALLER).then(lengthNow)));
    await assert.rejects(calls[name](), { code: "EACCES" });
    assert.deepEqual(await Promise.all(closes), ["half".length]);
    await files.release(writer);
  });

  test(`a file whose writer leaves during a refused ${name} is written`, async (t) => {
    const { files, writer, calls, refuse, text } = await setUp(t);
    const releases: Promise<void>[] = [];
    refuse(() => void releases.push(files.release(writer)));
    await assert.rejects(calls[name](), { code: "EACCES" });
    await Promise.all(releases);
    assert.equal(await text(), "half");
  });

  test(`a failed ${name} does not publish a half-written file`, async (t) => {
    const { files, writer, calls, refuse, text } = await setUp(t);
    refuse();
    await assert.rejects(calls[name](), { code: "EACCES" });
    assert.equal(await text(), "old");
    await files.release(writer);
    assert.equal(await text(), "half");
  });
}

for (const name of NAMES.slice(2))
  test(`${name} without the right does not publish a half-written file`, async (t) => {
    const { files, writer, calls, refuse, deny, text } = await setUp(t);
    refuse();
    deny();
    await assert.rejects(calls[name](), { code: "EACCES" });
    assert.equal(await text(), "old");
    await files.release(writer);
  });

test("rm without the right does not complete a large file that is being made", async (t) => {
  const { cluster, files, tree, folder, writer, refuse, deny } = await setUp(t);
  const { handle } = await files.create(folder, "new", { mode: 0o644, flags: 1 }, CALLER);
  await files.write(handle, 0, Buffer.alloc(1_500_000));
  refuse();
  deny();
  await assert.rejects(tree.unlink(folder, "new", CALLER), { code: "EACCES" });
  assert.equal(cluster.files.get("/d/new")?.isCompleted, false);
  for (const one of [writer, handle]) await files.release(one);
});

test("a file is changed with the rights of its writer, not of who has opened it first", async (t) => {
  const { clients, files, view, open } = await mountFake();
  const client = await view.ownFiles();
  await client.writeFile("/f", "old");
  const stranger = { ...CALLER, uid: CALLER.uid + 54_321 };
  const node = await view.lookup(view.nodes.root, "f", CALLER);
  const [first] = await files.open(node, OPEN_MODE.WRITE_ONLY, stranger);
  const writer = await open("f", OPEN_MODE.WRITE_ONLY);
  await files.release(first);
  await clients.use(await view.accounts.users.nameOf(stranger.uid), async (theirs) => {
    t.mock.method(theirs, "getStatus", () => Promise.reject(REFUSED));
    t.mock.method(theirs, "createFile", () => Promise.reject(REFUSED));
    t.mock.method(theirs, "openKnown", () => assert.fail("they may no longer read it"));
  });
  await files.write(writer, 3, Buffer.from(" new"));
  await files.release(writer);
  assert.equal(Buffer.from(await client.readFile("/f")).toString(), "old new");
});

test("while the store is away, a file is written anew, but not appended to", async (t) => {
  // With ASYNC_THROUGH, no close needs the store.
  const { files, view, open } = await mountFake({ writeType: "MUST_CACHE" });
  const client = await view.ownFiles();
  await client.writeFile("/f", "old");
  const getStatus = client.getStatus.bind(client);
  const away = t.mock.method(client, "getStatus", (path: string, options?: StatusOptions) =>
    options?.loadMetadata === "ALWAYS"
      ? Promise.reject(new RockpoolError("UNAVAILABLE", "The store is away"))
      : getStatus(path, options),
  );
  const writer = await open("f", OPEN_MODE.WRITE_ONLY | OPEN_MODE.TRUNCATE);
  await files.write(writer, 0, Buffer.from("new"));
  await files.flush(writer, CALLER);
  await files.release(writer);
  const appender = await open("f", OPEN_MODE.WRITE_ONLY | OPEN_MODE.APPEND);
  await files.write(appender, 3, Buffer.from(" more"), { isAppended: true });
  await assert.rejects(files.flush(appender, CALLER), { code: "EIO" });
  assert.equal(Buffer.from(await client.readFile("/f")).toString(), "new");
  away.mock.restore();
  await files.release(appender);
});
