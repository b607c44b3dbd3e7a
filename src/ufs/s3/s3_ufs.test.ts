/**
 * Tests with a fake S3 for events that cannot be produced with a real one: changes by others during
 * a rename, and calls that are cut off.
 */
import assert from "node:assert/strict";
import { after, before, beforeEach, test } from "node:test";
import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import { isFinal } from "../store_error.ts";
import { FakeS3 } from "./s3_fixture.ts";
import { S3UnderFileSystem } from "./s3_ufs.ts";
import { partBytesAt } from "./s3_upload.ts";

const s3 = new FakeS3();
before(() => s3.start());
beforeEach(() => s3.reset());
after(() => s3.stop());

const store = () => new S3UnderFileSystem("/", { ...s3.options, attemptsMax: 1 });

test("a directory's rename that was cut off continues when it is repeated", async () => {
  const ufs = store();
  for (const key of ["from/", "from/a", "from/b/c"]) s3.put(key, key.endsWith("/") ? "" : key);
  s3.onAsk = (asked) => {
    s3.fates = [asked === "PUT to/b/c" ? "lost" : "done"];
  };
  await assert.rejects(ufs.rename("/from", "/to"), { status: "UNAVAILABLE" });
  assert.equal((await ufs.status("/to"))?.isDirectory, true);
  assert.ok(s3.objects.has("from/a"));
  s3.onAsk = () => {};
  s3.fates = [];
  await ufs.rename("/from", "/to");
  const copies = s3.asked.filter((asked) => asked === "PUT to/a");
  assert.equal(copies.length, 1, "what was copied before is not copied again");
  assert.deepEqual(s3.texts, { "to/": "", "to/a": "from/a", "to/b/c": "from/b/c" });
  // A rename from another directory does not continue that one, and is refused.
  s3.put("other/x", "x");
  await assert.rejects(ufs.rename("/other", "/to"), { status: "ALREADY_EXISTS" });
});

test("a leader that is deposed while it looks makes no directory", async () => {
  const confirm = () => {
    if (s3.asked.length > 0) throw new RockpoolError("UNAVAILABLE", "deposed", "");
  };
  const options = { owner: "", group: "", mode: 0o755, confirm };
  await assert.rejects(store().createDirectory("/d", options), /deposed/);
  assert.deepEqual(s3.texts, {});
});

test("a directory's rename succeeds when somebody removes a file in it meanwhile", async () => {
  for (const name of ["a", "b", "c"]) s3.put(`from/${name}`, name);
  s3.onAsk = (asked) => {
    if (asked === "PUT to/b") s3.objects.delete("from/b");
  };
  await store().rename("/from", "/to");
  assert.deepEqual(s3.texts, { "to/a": "a", "to/c": "c" });
});

test("a directory's rename also moves files that somebody writes into it meanwhile", async () => {
  for (const name of ["a", "c"]) s3.put(`from/${name}`, name);
  s3.onAsk = (asked) => {
    if (asked !== "PUT to/c") return;
    s3.put("from/b", "new");
    s3.put("from/a", "longer than before");
  };
  await store().rename("/from", "/to");
  assert.deepEqual(s3.texts, { "to/a": "longer than before", "to/b": "new", "to/c": "c" });
});

test("a directory's rename and removal stop when another master has taken over", async () => {
  for (const change of ["rename", "remove"]) {
    s3.reset();
    for (const name of ["a", "b", "c"]) s3.put(`from/${name}`, name);
    let confirmed = 0;
    const confirm = async () => {
      confirmed += 1;
      if (confirmed === 1) return;
      // The next leader has made the change, and its clients have written there again.
      for (const name of ["a", "b", "c"]) s3.objects.delete(`from/${name}`);
      s3.put("from/new", "new");
      throw new RockpoolError("UNAVAILABLE", "This master leads no more");
    };
    const work =
      change === "rename"
        ? store().rename("/from", "/to", { confirm })
        : store().remove("/from", true, { confirm });
    await assert.rejects(work, { status: "UNAVAILABLE" });
    assert.equal(s3.texts["from/new"], "new");
  }
});

test("bytes written to the old name during a rename are not lost", async () => {
  for (const from of ["from", "from/b"]) {
    s3.reset();
    s3.put(from, "older");
    let isWritten = false;
    // At this point the file is already copied.
    s3.onAsk = (asked) => {
      if (isWritten || !s3.objects.has(from.replace("from", "to")) || /PUT/.test(asked)) return;
      isWritten = true;
      s3.put(from, "newer");
    };
    await store().rename("/from", "/to");
    assert.deepEqual(s3.texts, { [from.replace("from", "to")]: "newer" });
  }
});

test("a file that somebody makes at the new name during a rename stays, also when large files are moved", async () => {
  for (const copyPartBytes of [100, 4]) {
    s3.reset();
    const ufs = new S3UnderFileSystem("/", { ...s3.options, attemptsMax: 1, copyPartBytes });
    s3.put("from", "0123456789");
    s3.onAsk = (asked) => {
      if (asked === "PUT to") s3.put("to", "theirs");
    };
    await assert.rejects(ufs.rename("/from", "/to"), { status: "ALREADY_EXISTS" });
    assert.deepEqual(s3.texts, { from: "0123456789", to: "theirs" });
    await ufs.rename("/from", "/to", { replaces: true });
  }
});

test("a file that somebody makes in the new directory during a rename stays, and the rename is undone", async () => {
  for (const name of ["a", "b", "c"]) s3.put(`from/${name}`, name);
  const before = s3.texts;
  s3.onAsk = (asked) => {
    if (asked === "PUT to/b") s3.put("to/b", "theirs");
  };
  for (let attempts = 0; attempts < 2; attempts++) {
    await assert.rejects(store().rename("/from", "/to"), { status: "ALREADY_EXISTS" });
    assert.deepEqual(s3.texts, { ...before, "to/b": "theirs" });
  }
});

test("two leaders that move the same directory lose nothing", async () => {
  for (const name of ["a", "b"]) s3.put(`from/${name}`, name);
  let isMoved = false;
  s3.onAsk = (asked) => {
    // The other one is ahead with this file.
    if (asked === "PUT to/b" && !isMoved) s3.put("to/b", "b");
    if (asked === "HEAD from/b" && s3.objects.has("to/b") && !isMoved) {
      isMoved = true;
      s3.objects.delete("from/b");
    }
  };
  await store().rename("/from", "/to");
  assert.deepEqual(s3.texts, { "to/a": "a", "to/b": "b" });
});

test("a move that goes on meets what others put there, and keeps all files together", async () => {
  for (const name of ["a", "b"]) s3.put(`from/${name}`, name);
  s3.fates = ["done", "done", "busy"];
  await assert.rejects(store().rename("/from", "/to"), { status: "UNAVAILABLE" });
  // The first attempt had removed "c" by then.
  s3.put("to/c", "c");
  s3.objects.delete("to/b");
  s3.onAsk = (asked) => {
    if (asked === "PUT to/b") s3.put("to/b", "theirs");
  };
  await assert.rejects(store().rename("/from", "/to"), { status: "UNAVAILABLE" });
  assert.equal(s3.texts["to/c"], "c");
  assert.equal(s3.texts["from/b"], "b");
  s3.onAsk = () => {};
  s3.objects.delete("to/b");
  await store().rename("/from", "/to");
  assert.deepEqual(s3.texts, { "to/a": "a", "to/b": "b", "to/c": "c" });
});

test("a move that goes on does not take another program's file of the same length for its copy", async () => {
  s3.put("from/a", "ours");
  s3.nowMs = 1000;
  s3.fates = ["done", "lost"]; // the note is made, and the copy is not
  await assert.rejects(store().rename("/from", "/to"), { status: "UNAVAILABLE" });
  s3.nowMs = 2000;
  s3.put("to/a", "them");
  await assert.rejects(store().rename("/from", "/to"), { status: "ALREADY_EXISTS" });
  assert.equal(s3.texts["from/a"], "ours");
  assert.equal(s3.texts["to/a"], "them");
});

test("a move that goes on leaves another program's older file, also when the original is rewritten", async () => {
  s3.put("from/a", "ours");
  s3.put("from/b", "b");
  s3.onAsk = (asked) => {
    if (asked.startsWith("PUT to/")) s3.fates = ["lost"];
  };
  await assert.rejects(store().rename("/from", "/to"), { status: "UNAVAILABLE" });
  s3.onAsk = () => {};
  s3.fates = [];
  s3.nowMs = 2000;
  s3.put("to/a", "theirs");
  s3.nowMs = 4000;
  s3.put("from/a", "ours, again");
  await assert.rejects(store().rename("/from", "/to"), { status: "ALREADY_EXISTS" });
  assert.deepEqual(s3.texts, { "from/a": "ours, again", "from/b": "b", "to/a": "theirs" });
});

test("a move that goes on replaces its own older copy when the original is rewritten", async () => {
  for (const hasEtagsByKey of [false, true]) {
    s3.reset();
    s3.hasEtagsByKey = hasEtagsByKey;
    for (const name of ["a", "b"]) s3.put(`from/${name}`, name);
    s3.onAsk = (asked) => {
      if (asked === "PUT to/b") s3.fates = ["busy"];
    };
    await assert.rejects(store().rename("/from", "/to"), { status: "UNAVAILABLE" });
    assert.equal(s3.texts["to/a"], "a");
    s3.onAsk = () => {};
    s3.fates = [];
    s3.put("from/a", "newer");
    await store().rename("/from", "/to");
    assert.deepEqual(s3.texts, { "to/a": "newer", "to/b": "b" });
  }
});

test("a bulk removal spares what was written after the listing", async () => {
  s3.removeMany = (xml) => {
    // Written between the listing and this call.
    s3.removeMany = s3.removeVersions;
    s3.put("from/a", "newer");
    return s3.removeVersions(xml);
  };
  for (const name of ["a", "b", "c"]) s3.put(`from/${name}`, name);
  const late = s3.removeMany;
  await store().rename("/from", "/to");
  assert.deepEqual(s3.texts, { "to/a": "newer", "to/b": "b", "to/c": "c" });
  s3.reset();
  s3.removeMany = late;
  for (const name of ["a", "b"]) s3.put(`from/${name}`, name);
  const known = { child: () => "file" as const };
  assert.equal(await store().removeKnown("/from", known), "/from/a");
  assert.deepEqual(s3.texts, { "from/a": "newer" });
});

test("a store that refuses etags in bulk removals still removes in bulk", async () => {
  let calls = 0;
  s3.removeMany = (xml) => {
    calls += 1;
    if (xml.includes("<ETag>")) return "<Error><Code>MalformedXML</Code></Error>";
    return s3.removeVersions(xml);
  };
  for (const name of ["a", "b", "c"]) s3.put(`from/${name}`, name);
  await store().rename("/from", "/to");
  assert.deepEqual(s3.texts, { "to/a": "a", "to/b": "b", "to/c": "c" });
  assert.equal(calls, 2);
});

test("a late file whose new name others took stays, and the directory is not torn apart", async () => {
  for (const name of ["a", "b"]) s3.put(`from/${name}`, name);
  s3.removeMany = (xml) => {
    s3.put("from/c", "late");
    s3.put("to/c", "theirs");
    return s3.removeVersions(xml);
  };
  await assert.rejects(store().rename("/from", "/to"), { status: "UNAVAILABLE" });
  s3.removeMany = null;
  assert.deepEqual([s3.texts["from/c"], s3.texts["to/c"]], ["late", "theirs"]);
  s3.objects.delete("to/c");
  await store().rename("/from", "/to");
  assert.deepEqual(s3.texts, { "to/a": "a", "to/b": "b", "to/c": "late" });
});

test("a move that goes on knows its copies where etags are no digests of the bytes", async () => {
  s3.hasEtagsByKey = true;
  for (const name of ["a", "b", "c"]) s3.put(`from/${name}`, name);
  s3.onAsk = (asked) => {
    if (asked === "PUT to/c") s3.fates = ["busy"];
  };
  await assert.rejects(store().rename("/from", "/to"), { status: "UNAVAILABLE" });
  s3.onAsk = () => {};
  s3.fates = [];
  await store().rename("/from", "/to");
  assert.deepEqual(s3.texts, { "to/a": "a", "to/b": "b", "to/c": "c" });
});

test("where etags are no digests of the bytes, copies are known by their notes", async () => {
  s3.hasEtagsByKey = true;
  const ufs = store();
  for (const name of ["a", "b", "c"]) s3.put(`from/${name}`, name);
  await ufs.rename("/from", "/to");
  assert.deepEqual(s3.texts, { "to/a": "a", "to/b": "b", "to/c": "c" });
  s3.onAsk = (asked) => {
    if (asked === "PUT back/c") s3.put("back/c", "theirs");
  };
  await assert.rejects(ufs.rename("/to", "/back"), { status: "ALREADY_EXISTS" });
  assert.deepEqual(s3.texts, { "to/a": "a", "to/b": "b", "to/c": "c", "back/c": "theirs" });
});

test("files are moved also on a store that knows no conditions for copies", async () => {
  s3.knowsNewCopies = false;
  for (const name of ["a", "b"]) s3.put(`from/${name}`, name);
  await store().rename("/from", "/to");
  assert.deepEqual(s3.texts, { "to/a": "a", "to/b": "b" });
});

test("a listing without a continuation token goes on after its last key", async () => {
  s3.keysAtOnce = 2;
  const names = ["a", "b", "c", "d", "e"];
  for (const name of names) s3.put(`from/${name}`, name);
  assert.deepEqual(
    (await store().list("/from"))?.map(({ name }) => name),
    names,
  );
  await store().rename("/from", "/to");
  assert.deepEqual(
    Object.keys(s3.texts),
    names.map((name) => `to/${name}`),
  );
  await store().remove("/to", true);
  assert.deepEqual(s3.texts, {});
  // A store that always says that there is more, and gives nothing, must not cause an endless loop.
  s3.keysAtOnce = 0;
  s3.put("from/a", "a");
  await assert.rejects(store().list("/from"), { status: "UNIMPLEMENTED" });
});

test("large files are moved whole, also when the store cannot copy parts", async () => {
  for (const copiesParts of [true, false]) {
    s3.reset();
    s3.copiesParts = copiesParts;
    const ufs = new S3UnderFileSystem("/", { ...s3.options, attemptsMax: 1, copyPartBytes: 4 });
    s3.put("from", "0123456789", "text/x-digits");
    await ufs.rename("/from", "/to");
    assert.deepEqual(s3.texts, { to: "0123456789" });
    assert.equal(s3.objects.get("to")?.contentType, "text/x-digits");
    // If others write to the file while its parts are copied, the rename fails as UNAVAILABLE, and
    // leaves no upload behind.
    s3.onAsk = (asked) => {
      if (asked === "PUT again") s3.put("to", `${s3.asked.length} is another`);
    };
    await assert.rejects(ufs.rename("/to", "/again"), { status: "UNAVAILABLE" });
    assert.equal(s3.unfinishedCount, 0);
    s3.onAsk = () => {};
    const { to = "" } = s3.texts;
    await ufs.rename("/to", "/again");
    assert.deepEqual(s3.texts, { again: to });
  }
});

test("a write fails when others replace the file before its version is known", async () => {
  const ufs = store();
  const options = { owner: "", group: "", mode: 0o600 };
  await (await ufs.create("/before", options)).commit();
  const writer = await ufs.create("/f", options);
  await writer.write(Buffer.from("ours"));
  s3.objects.delete("before");
  s3.onAsk = (asked) => {
    if (asked === "HEAD f") s3.put("f", "them");
  };
  await assert.rejects(writer.commit(), { status: "ALREADY_EXISTS", message: /was replaced/ });
  assert.deepEqual(s3.texts, { f: "them" });
});

test("removing a file spares the one that takes its place at that moment", async () => {
  s3.put("f", "old");
  s3.onAsk = (asked) => {
    if (asked === "DELETE f") s3.put("f", "theirs");
  };
  assert.equal(await store().remove("/f", false), true);
  assert.deepEqual(s3.texts, { f: "theirs" });
  s3.onAsk = () => {};
  assert.equal(await store().remove("/f", false), true);
  assert.deepEqual(s3.texts, {});
});

test("removing an empty directory keeps a file that is made in it at that moment", async () => {
  s3.put("d/", "");
  let listings = 0;
  s3.onAsk = (asked) => {
    // The first two listings have found an empty directory.
    if (asked === "GET " && ++listings === 3) s3.put("d/new", "new");
  };
  assert.equal(await store().remove("/d", false), true);
  assert.equal(listings, 3);
  assert.deepEqual(s3.texts, { "d/new": "new" });
});

test("a bulk removal without permission fails as PERMISSION_DENIED, and names the object", async () => {
  for (const name of ["a", "b"]) s3.put(`closed/${name}`, name);
  const error = "<Error><Key>closed/b</Key><Code>AccessDenied</Code><Message>no</Message></Error>";
  s3.removeMany = () => `<DeleteResult>${error}</DeleteResult>`;
  await assert.rejects(store().remove("/closed", true), {
    status: "PERMISSION_DENIED",
    message: "Cannot remove s3://bucket/closed/b: AccessDenied: no",
  });
});

test("what a bulk removal reports of one object is final, unless the store is to blame", async () => {
  for (const name of ["a", "b"]) s3.put(`kept/${name}`, name);
  const removal = async (code: string) => {
    s3.removeMany = () =>
      `<DeleteResult><Error><Key>kept/b</Key><Code>${code}</Code></Error></DeleteResult>`;
    return store()
      .remove("/kept", true)
      .then(
        () => null,
        (error: unknown) => isFinal(error),
      );
  };
  for (const code of ["FileImmutable", "ObjectLocked"]) assert.equal(await removal(code), true);
  for (const code of ["InternalError", "SlowDown", "OperationAborted"])
    assert.equal(await removal(code), false, code);
});

test("calls that have to wait for a free socket do not time out", async () => {
  const silenceMaxMs = 300;
  const ufs = new S3UnderFileSystem("/", {
    ...s3.options,
    attemptsMax: 1,
    socketsMax: 1,
    silenceMaxMs,
  });
  s3.put("f", "bytes");
  s3.answersAfterMs = 20;
  const calls = Array.from({ length: 20 }, () => ufs.status("/f"));
  assert.deepEqual(
    new Set((await Promise.all(calls)).map((one) => one?.lengthBytes)),
    new Set([5]),
  );
});

test("an invalid region is reported as such", async () => {
  const ufs = new S3UnderFileSystem("/", { ...s3.options, region: "no region" });
  await assert.rejects(
    ufs.status("/x"),
    (error) =>
      isRockpoolError(error, "INVALID_ARGUMENT") &&
      /s3:\/\/bucket\/x: BadRegion/.test(error.message) &&
      error.remedy.includes("alluxio.underfs.s3.endpoint.region"),
  );
});

test("the longest path that S3 takes can be written, and a longer one is refused with the reason", async () => {
  const path = `/${"d/".repeat(500)}${"ü".repeat(12)}`;
  const options = { owner: "", group: "", mode: 0o600 };
  const writer = await store().create(path, options);
  await writer.write(Buffer.from("x"));
  await writer.commit();
  assert.deepEqual(s3.texts, { [path.slice(1)]: "x" });
  const isRefused = { status: "INVALID_ARGUMENT", message: /up to 1024 bytes, and it has 1025$/ };
  await assert.rejects(store().create(`${path}x`, options), isRefused);
  await assert.rejects(store().rename(path, `${path}x`), isRefused);
  assert.deepEqual(s3.texts, { [path.slice(1)]: "x" });
});

test("bytes damaged on their way are reported as UNAVAILABLE, not as an error of the configuration", async () => {
  s3.fates = Array.from({ length: 10 }, () => "damaged" as const);
  const writer = await store().create("/f", { owner: "", group: "", mode: 0o600 });
  await writer.write(Buffer.from("x"));
  await assert.rejects(writer.commit(), { status: "UNAVAILABLE" });
});

test("a name that is not UTF-8 does not hide other files", async () => {
  s3.hasEncodedKeys = true;
  for (const key of ["a%2Bb+c", "caf%E9", "%E2%82%AC"]) s3.put(key, "");
  const names = (await store().list("/"))?.map(({ name }) => name);
  assert.deepEqual(names, ["a+b c", "caf\ufffd", "€"]);
});

test("a store that ignores ranges causes an error, not wrong bytes", async () => {
  s3.put("f", "0123456789");
  s3.keepsRanges = false;
  const reader = await store().open("/f");
  const into = Buffer.alloc(4);
  assert.equal(await reader.read(into, 0), 4);
  assert.equal(into.toString(), "0123");
  await assert.rejects(reader.read(into, 5), { status: "UNIMPLEMENTED" });
  await reader.close();
});

test("a file that was uploaded in parts keeps its former etags when it is moved", async () => {
  const ufs = store();
  s3.put("f", "bytes");
  for (const [etag, from, to] of [
    ["one-2", "/f", "/g"],
    ["two-1", "/g", "/h"],
  ] as const) {
    s3.etag = etag; // S3 computes it from the parts, and a copy has other parts
    await ufs.rename(from, to);
  }
  s3.etag = "three";
  const reader = await ufs.open("/h");
  await reader.close();
  assert.equal(reader.version.fingerprint, "three");
  assert.deepEqual(reader.version.formerFingerprints, ["one-2", "two-1"]);
});

test("a file of 3.9 TiB fits into the parts that S3 takes", () => {
  const sizes = Array.from({ length: 10_000 }, (_, at) => partBytesAt(at));
  assert.ok(sizes.reduce((sum, size) => sum + size, 0) >= 3.89 * 1024 ** 4);
  assert.ok(Math.max(...sizes) < 5 * 1024 ** 3, "the longest part that S3 takes");
});
