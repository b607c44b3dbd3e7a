/** Tests with a fake HDFS for lost answers, slow writers and servers that are gone. */
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { isRockpoolError } from "../../base/common/errors.ts";
import { FakeHdfs, serve } from "./hdfs_fixture.ts";
import { HdfsUnderFileSystem } from "./hdfs_ufs.ts";

const OPTIONS = { owner: "", group: "", mode: 0o644 };
async function start(silenceMaxMs = 20_000) {
  const hdfs = new FakeHdfs();
  after(() => hdfs.stop());
  const nameNode = await hdfs.start();
  const options = { nameNodes: [nameNode], user: "u", uri: "hdfs://fake", silenceMaxMs };
  return { hdfs, ufs: new HdfsUnderFileSystem("/", options) };
}

test("rename() finds out whether it was done when answers are lost", async () => {
  for (const fate of ["lost", "doneAndLost", "lostAndDoneLater"] as const) {
    const { hdfs, ufs } = await start();
    hdfs.put("/a/from");
    hdfs.renames.push(fate);
    await ufs.rename("/a/from", "/a/to");
    assert.deepEqual([...hdfs.files.keys()], ["/a/to"], fate);
  }
});

test("remove() leaves a file that took the name after a removal whose answer was lost", async () => {
  const { hdfs, ufs } = await start();
  hdfs.put("/a/f");
  hdfs.losesRemoval = true;
  assert.equal(await ufs.remove("/a/f", false), true);
  assert.equal(hdfs.files.get("/a/f")?.length, 5);
  assert.equal(await ufs.remove("/a/f", false), true);
  assert.equal(hdfs.files.size, 0);
});

test("remove() leaves a file that took the name while no name node was active", async () => {
  const { hdfs, ufs } = await start();
  hdfs.put("/a/f");
  hdfs.refusesRemoval = true;
  assert.equal(await ufs.remove("/a/f", false), true);
  assert.equal(hdfs.files.get("/a/f")?.length, 5);
});

test("rename() does not try for ever", async () => {
  const { hdfs, ufs } = await start();
  hdfs.put("/a/from");
  hdfs.renames.push(...Array.from({ length: 50 }, () => "lost" as const));
  await assert.rejects(ufs.rename("/a/from", "/a/to"), (error: unknown) =>
    isRockpoolError(error, "UNAVAILABLE"),
  );
  assert.ok(hdfs.asked < 10);
});

test("a file is written once it has its name, also if the name node goes away then", async () => {
  const { hdfs, ufs } = await start();
  hdfs.put("/a/other");
  const writer = await ufs.create("/a/f", OPTIONS);
  await writer.write(Buffer.from("one"));
  const away = { status: 403, exception: "ConnectException" };
  hdfs.onStatus = () => (hdfs.files.has("/a/f") ? away : undefined);
  const { name, fingerprint } = await writer.commit();
  assert.deepEqual([name, fingerprint], ["f", `${hdfs.files.get("/a/f")?.fileId}-0-3`]);
});

test("a writer may pause for longer than a server may be silent", async () => {
  const silenceMaxMs = 200;
  const { hdfs, ufs } = await start(silenceMaxMs);
  const writer = await ufs.create("/a/slow", OPTIONS);
  await writer.write(Buffer.from("one"));
  // A fixed delay, because the test is about a pause.
  await delay(4 * silenceMaxMs);
  await writer.write(Buffer.from("two"));
  assert.equal((await writer.commit()).lengthBytes, 6);
  assert.deepEqual([...hdfs.files.keys()], ["/a/slow"]);
});

test("calls go to the other name node when one hangs", async () => {
  const { hdfs } = await start();
  const mute = await serve(() => {}); // accepts requests, and never answers
  const ufs = () =>
    new HdfsUnderFileSystem("/", {
      nameNodes: [mute, hdfs.address],
      user: "u",
      uri: "hdfs://fake",
      silenceMaxMs: 200,
    });
  hdfs.put("/a/old");
  assert.equal(await ufs().remove("/a/old", false), true);
  await (await ufs().create("/a/new", OPTIONS)).commit();
  await ufs().setMode("/a/new", 0o600);
  await ufs().setOwner("/a/new", "ann", "");
  assert.deepEqual([...hdfs.files.keys()], ["/a/new"]);
});

test("the reason of a standby does not hide that of the active name node", async () => {
  const refuse = (exception: string) =>
    serve((_, answer) =>
      answer.writeHead(403).end(JSON.stringify({ RemoteException: { exception } })),
    );
  const nameNodes = [await refuse("SafeModeException"), await refuse("StandbyException")];
  const ufs = new HdfsUnderFileSystem("/", { nameNodes, user: "u", uri: "hdfs://fake" });
  await assert.rejects(ufs.setMode("/a", 0o600), /SafeModeException; .*StandbyException/);
});

test("a file whose creation fails leaves no temporary file, also when the data node makes it late", async () => {
  const { hdfs, ufs } = await start();
  hdfs.creations.push("hidden");
  await assert.rejects(ufs.create("/a/f", OPTIONS), { status: "PERMISSION_DENIED" });
  assert.deepEqual([...hdfs.files.keys()], []);
  hdfs.creations.push("late");
  const writer = await ufs.create("/a/g", OPTIONS);
  assert.equal(hdfs.files.size, 2, "the second attempt's file, and that of the first");
  await writer.commit();
  while (hdfs.files.size > 1) await delay(50);
  assert.deepEqual([...hdfs.files.keys()], ["/a/g"]);
});

test("a folder that is gone is not made again by a file that needs none", async () => {
  const { hdfs, ufs } = await start();
  const options = { ...OPTIONS, makesParents: false };
  await assert.rejects(ufs.create("/gone/f", options), { status: "NOT_FOUND" });
  assert.deepEqual([...hdfs.files.keys()], []);
  await (await ufs.create("/at-the-root", options)).commit();
  await (await ufs.create("/d/there", OPTIONS)).commit();
  await (await ufs.create("/d/f", options)).commit();
  assert.deepEqual([...hdfs.files.keys()], ["/at-the-root", "/d/there", "/d/f"]);
});

test("a data node that is gone is tried only once", async () => {
  const { hdfs, ufs } = await start();
  const gone = new FakeHdfs();
  hdfs.goneDataNode = await gone.start();
  gone.stop();
  for (const name of ["one", "two"]) await (await ufs.create(`/a/${name}`, OPTIONS)).commit();
  assert.deepEqual([...hdfs.files.keys()], ["/a/one", "/a/two"]);
});

test("name nodes that require Kerberos are reported as such", async () => {
  const nameNode = await serve((_, response) =>
    response
      .writeHead(401, { "www-authenticate": "Negotiate" })
      .end("<html>Authentication required"),
  );
  const ufs = new HdfsUnderFileSystem("/", {
    nameNodes: [nameNode],
    user: "u",
    uri: "hdfs://safe",
  });
  await assert.rejects(
    ufs.status("/x"),
    (error) => isRockpoolError(error, "PERMISSION_DENIED") && /Kerberos/.test(error.remedy),
  );
});

test("placesOf() tells the hosts of a file's blocks", async () => {
  const { hdfs, ufs } = await start();
  hdfs.put("/a/f", 150);
  assert.deepEqual(await ufs.placesOf("/a/f"), [
    { offsetBytes: 0, lengthBytes: 100, hosts: ["node0"] },
    { offsetBytes: 100, lengthBytes: 50, hosts: ["node1"] },
  ]);
  await assert.rejects(ufs.placesOf("/a/none"), (error) => isRockpoolError(error, "NOT_FOUND"));
});

test("listInPieces() passes each answer on before it asks for the next", async () => {
  const { hdfs, ufs } = await start();
  hdfs.listedAtOnce = 2;
  for (const name of ["a", "b", ".rockpool.tmp.1", "c", "d"]) hdfs.put(`/many/${name}`);
  const pieces: string[][] = [];
  const limits: (string | undefined)[] = [];
  const isThere = await ufs.listInPieces("/many", async (children, before) => {
    limits.push(before);
    pieces.push(children.map(({ name }) => name));
    if (pieces.length === 1) hdfs.put("/many/late");
  });
  assert.deepEqual([isThere, pieces], [true, [["a"], ["b", "c"], ["d", "late"]]]);
  assert.deepEqual(limits, ["a", "c", undefined]);
  assert.equal(await ufs.listInPieces("/none", async () => {}), false);
});

test("the limits of a listing hold although HDFS gives names beyond ASCII first", async () => {
  const { hdfs, ufs } = await start();
  hdfs.listedAtOnce = 1;
  for (const name of ["a", "bé", "b1", "c", "é", "\u{1f600}"]) hdfs.put(`/many/${name}`);
  const pieces: string[] = [];
  await ufs.listInPieces("/many", async (children, before = "") => {
    pieces.push(`${children[0]?.name}<${before}`);
  });
  assert.deepEqual(pieces, ["é<", "\u{1f600}<", "a<a", "bé<b", "b1<b1", "c<"]);
});

for (const server of ["name node", "gateway"])
  test(`list() goes on after names with percent escapes, on a ${server}`, async () => {
    const { hdfs, ufs } = await start();
    hdfs.isGateway = server === "gateway";
    hdfs.listedAtOnce = 1;
    const names = ["10%3A00", "10%3A01", "10%3A02", "11%3A00", "é%3A"];
    for (const name of names) hdfs.put(`/many/${name}`);
    const listed = (await ufs.list("/many"))?.map(({ name }) => name);
    assert.deepEqual(listed, names);
  });

test("list() fails when a server gives the same page again", async () => {
  for (const pathSuffix of ["plain", "10%3A00"]) {
    let asked = 0;
    const nameNode = await serve((_, response) => {
      const partialListing = { FileStatuses: { FileStatus: [{ pathSuffix, type: "FILE" }] } };
      const remainingEntries = ++asked < 10 ? 1 : 0;
      response.end(JSON.stringify({ DirectoryListing: { partialListing, remainingEntries } }));
    });
    const options = { nameNodes: [nameNode], user: "u", uri: "hdfs://fake" };
    await assert.rejects(new HdfsUnderFileSystem("/", options).list("/many"), /does not go on/);
  }
});

test("a new name keeps the blank at its end on a gateway", async () => {
  const { hdfs, ufs } = await start();
  hdfs.isGateway = true;
  hdfs.put("/a/from");
  await ufs.rename("/a/from", "/a/to ");
  assert.deepEqual([...hdfs.files.keys()], ["/a/to "]);
});

test("a write fails on a gateway when others take its name at the last moment", async () => {
  const { hdfs, ufs } = await start();
  hdfs.isGateway = true;
  const writer = await ufs.create("/a/f", { ...OPTIONS, confirm: () => void hdfs.put("/a/f", 5) });
  await assert.rejects(writer.commit(), { status: "ALREADY_EXISTS" });
  assert.deepEqual([...hdfs.files.keys()], ["/a/f"]);
});

test("a rename that a gateway does not carry out fails", async () => {
  const { hdfs, ufs } = await start();
  hdfs.isGateway = true;
  hdfs.put("/a/from");
  hdfs.put("/a/to");
  await assert.rejects(ufs.rename("/a/from", "/a/to", { replaces: true }), /replaces no file/);
  const confirm = () => void hdfs.files.delete("/a/from");
  await assert.rejects(ufs.rename("/a/from", "/a/free", { confirm }), { status: "NOT_FOUND" });
});

const EXACT = { versions: [0, 1, 100].map((lengthBytes) => ({ ufsFingerprint: "", lengthBytes })) };

test("remove() leaves a file that its writer closes with more bytes while it is looked at", async () => {
  const { hdfs, ufs } = await start();
  hdfs.put("/a/f", 100);
  hdfs.onLocate = () => void Object.assign(hdfs.files.get("/a/f") ?? {}, { length: 5100 });
  await assert.rejects(ufs.remove("/a/f", false, EXACT), { status: "FAILED_PRECONDITION" });
  assert.equal(hdfs.files.size, 1);
});

test("remove() takes a closed file whose last block is not reported yet", async () => {
  const { hdfs, ufs } = await start();
  hdfs.put("/a/f", 100);
  hdfs.unreported.add("/a/f");
  assert.equal(await ufs.remove("/a/f", false, EXACT), true);
});

test("a file counts as closed when the server will not tell whether it is open", async () => {
  const { hdfs, ufs } = await start();
  for (const refusal of [
    { status: 403, exception: "AccessControlException" },
    { status: 400, exception: "IllegalArgumentException" },
    { status: 400, exception: "UnsupportedOperationException" },
    { status: 404, exception: "QueryParamException" },
    { status: 500, exception: "QueryParamException" },
    { status: 400 },
    { status: 403 },
  ]) {
    hdfs.onLocate = () => refusal;
    hdfs.put("/a/f");
    hdfs.put("/a/new");
    await ufs.rename("/a/new", "/a/f", { replaces: true });
    assert.equal(await ufs.remove("/a/f", false, EXACT), true);
  }
});

test("a file stays while the server cannot tell whether it is open", async () => {
  const { hdfs, ufs } = await start();
  hdfs.put("/a/f");
  for (const refusal of [{ status: 403, exception: "ConnectException" }, { status: 429 }]) {
    hdfs.onLocate = () => refusal;
    await assert.rejects(ufs.remove("/a/f", false, EXACT), { status: "UNAVAILABLE" });
  }
  assert.equal(hdfs.files.size, 1);
});

test("changes by name and of temporary files do not ask whether a file is open", async () => {
  const { hdfs, ufs } = await start();
  const temporary = "/a/.rockpool.tmp.1";
  for (const path of ["/a/f", temporary]) {
    hdfs.put(path);
    hdfs.held.add(path);
  }
  await (await ufs.create(temporary, { ...OPTIONS, replaces: true })).commit();
  assert.equal(await ufs.remove(temporary, false, EXACT), true);
  await (await ufs.create("/a/new", OPTIONS)).commit();
  await ufs.rename("/a/new", "/a/newer");
  assert.equal(await ufs.remove("/a/f", false), true);
  assert.deepEqual(hdfs.located, []);
});
