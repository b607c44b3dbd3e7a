/** Renames of directories of which the store refuses a part. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { after, before, beforeEach, test } from "node:test";
import { S3Bucket } from "./s3_client.ts";
import { s3Error } from "./s3_errors.ts";
import { FakeS3 } from "./s3_fixture.ts";
import { S3UnderFileSystem } from "./s3_ufs.ts";

const s3 = new FakeS3();
before(() => s3.start());
after(() => s3.stop());
beforeEach(begin);

function begin(): void {
  s3.reset();
  for (const key of ["from/", "from/a", "from/b/", "from/b/c", "from/d"])
    s3.put(key, key.endsWith("/") ? "" : key);
}

/** Attempts by one leader. */
function newLeader(): () => Promise<void> {
  const store = new S3UnderFileSystem("/", { ...s3.options, attemptsMax: 1 });
  return () => store.rename("/from", "/to");
}

const rename = () => newLeader()();
const MOVED = { "to/": "", "to/a": "from/a", "to/b/": "", "to/b/c": "from/b/c", "to/d": "from/d" };
const DENIED = { status: "PERMISSION_DENIED", message: /AccessDenied/ };

/** Gives the next write to a key another outcome than "done". */
function meet(key: string, fate: "denied" | "busy"): void {
  s3.onAsk = (asked) => {
    s3.fates = [asked === `PUT ${key}` ? fate : "done"];
  };
}

test("an object that cannot be copied ends the rename, and nothing stays at the new name", async () => {
  const rename = newLeader();
  for (const hasEtagsByKey of [false, true]) {
    s3.hasEtagsByKey = hasEtagsByKey;
    const before = s3.texts;
    meet("to/d", "denied");
    await assert.rejects(rename(), DENIED);
    assert.deepEqual(s3.texts, before);
    // Another attempt knows the copies of the first one.
    meet("to/b/c", "busy");
    await assert.rejects(rename(), { status: "UNAVAILABLE" });
    assert.equal(s3.texts["to/a"], "from/a");
    meet("to/b/c", "denied");
    await assert.rejects(rename(), DENIED);
    assert.deepEqual(s3.texts, before);
  }
  s3.onAsk = () => {};
  await rename();
  assert.deepEqual(s3.texts, MOVED);
});

test("a rename that would make a key too long for S3 is refused, also where a store takes it", async () => {
  s3.put(`from/${"n".repeat(1019)}`, "long");
  const before = s3.texts;
  const store = new S3UnderFileSystem("/", s3.options);
  await assert.rejects(store.rename("/from", "/further"), /up to 1024 bytes, and it has 1027/);
  assert.deepEqual(s3.texts, before);
});

test("a rename goes on when some originals are removed and others must stay", async () => {
  for (const removeMany of [null, s3.removeVersions]) {
    begin();
    s3.removeMany = removeMany;
    s3.kept.add("from/b/c");
    for (let attempts = 0; attempts < 2; attempts++) {
      const message = /half moved.*from\/b\/c: AccessDenied/;
      await assert.rejects(rename(), { status: "UNAVAILABLE", message });
      assert.equal(s3.texts["from/d"], undefined);
      assert.equal(s3.texts["to/d"], "from/d");
    }
    s3.kept.clear();
    await rename();
    assert.deepEqual(s3.texts, MOVED);
  }
});

test("without the right to remove anything from it, a directory keeps its name", async () => {
  const before = s3.texts;
  for (const key of Object.keys(before)) s3.kept.add(key);
  await assert.rejects(rename(), DENIED);
  assert.deepEqual(s3.texts, before);
  // Nor anything else: the copies stay, and are whole.
  for (const key of Object.keys(MOVED)) s3.kept.add(key);
  await assert.rejects(rename(), DENIED);
  assert.deepEqual({ ...s3.texts, ...before, ...MOVED }, s3.texts);
});

test("copies of some files that cannot be removed keep the rename going", async () => {
  for (const key of Object.keys(MOVED)) s3.kept.add(key);
  meet("to/d", "denied");
  await assert.rejects(rename(), { status: "UNAVAILABLE", message: /half moved/ });
  s3.onAsk = () => {};
  await rename();
  assert.deepEqual(s3.texts, MOVED);
});

test("the rename is done even if its hidden note has to stay", async () => {
  s3.onAsk = (asked) => {
    const [, key = ""] = asked.split(" ");
    if (key.startsWith(".rockpool.tmp.")) s3.kept.add(key);
  };
  await rename();
  assert.deepEqual({ ...s3.texts, ...MOVED }, s3.texts);
  assert.equal(s3.objects.has("from/a"), false);
});

test("a new file with the name of a removed original stays when a rename goes on", async () => {
  for (const name of ["from/d", "from/e"]) {
    begin();
    s3.kept.add("from/b/c");
    await assert.rejects(rename(), { status: "UNAVAILABLE" });
    assert.equal(s3.texts["from/d"], undefined);
    s3.put(name, "new");
    s3.kept.clear();
    await rename();
    assert.deepEqual(s3.texts, { ...MOVED, [name]: "new" });
  }
});

test("the object of a directory keeps its bytes, also when the rename is undone or repeated", async () => {
  const bytes = { "from/": "of the top", "from/b/": "of b" };
  for (const [key, text] of Object.entries(bytes)) s3.put(key, text);
  const before = s3.texts;
  meet("to/d", "denied");
  await assert.rejects(rename(), DENIED);
  assert.deepEqual(s3.texts, before);
  meet("to/d", "busy");
  await assert.rejects(rename(), { status: "UNAVAILABLE" });
  s3.onAsk = () => {};
  await rename();
  assert.deepEqual(s3.texts, { ...MOVED, "to/": "of the top", "to/b/": "of b" });
});

test("a rename goes on over a first copy that lacks its note", async () => {
  s3.reset();
  s3.hasEtagsByKey = true;
  for (const key of ["from/a", "from/b"]) s3.put(key, key);
  let isFirst = true;
  s3.onAsk = (asked) => {
    const isLost = isFirst && asked === "PUT to/a";
    if (isLost) isFirst = false;
    s3.fates = [isLost ? "doneAndLost" : "done"];
  };
  s3.kept.add("from/a");
  const store = new S3UnderFileSystem("/", { ...s3.options, attemptsMax: 2 });
  await assert.rejects(store.rename("/from", "/to"), { message: /half moved.*AccessDenied/ });
  s3.kept.clear();
  await rename();
  assert.deepEqual(s3.texts, { "to/a": "from/a", "to/b": "from/b" });
});

test("a rename that goes on takes no other object for its copy where both have no etag", async () => {
  const rename = newLeader();
  s3.etag = "";
  meet("to/d", "busy");
  await assert.rejects(rename(), { status: "UNAVAILABLE" });
  s3.onAsk = () => {};
  s3.put("to/d", "theirs");
  await assert.rejects(rename(), { status: "ALREADY_EXISTS" });
  assert.deepEqual([s3.texts["from/d"], s3.texts["to/d"]], ["from/d", "theirs"]);
  s3.objects.delete("to/d");
  await rename();
  assert.deepEqual(s3.texts, MOVED);
});

test("a directory keeps its name when the store garbles a key in its listing", async () => {
  for (const key of ["from/e\u0001", "from/e\u0001/"]) {
    begin();
    s3.put(key, "");
    const before = s3.texts;
    await assert.rejects(rename(), { status: "FAILED_PRECONDITION", message: /another name/ });
    assert.deepEqual(s3.texts, before);
  }
});

test("a rename knows its copies of files that have no etag, as those behind a gateway", async () => {
  const rename = newLeader();
  for (const end of ["done", "denied", "others"] as const) {
    begin();
    for (const [key, object] of s3.objects) s3.objects.set(key, { ...object, etag: "" });
    const before = s3.texts;
    meet("to/d", "busy");
    await assert.rejects(rename(), { status: "UNAVAILABLE" });
    s3.onAsk = () => {};
    if (end === "done") {
      await rename();
      assert.deepEqual(s3.texts, MOVED);
    } else if (end === "denied") {
      meet("to/d", "denied");
      await assert.rejects(rename(), DENIED);
      assert.deepEqual(s3.texts, before);
    } else {
      s3.put("to/a", "theirs");
      await assert.rejects(rename(), { status: "ALREADY_EXISTS" });
      assert.deepEqual(s3.texts, { ...before, "to/a": "theirs" });
    }
  }
});

test("a rename that was cut off while it copied goes on over a copy that lacks its note", async () => {
  s3.hasEtagsByKey = true;
  let copyCount = 0;
  s3.onAsk = (asked) => {
    s3.fates = [asked === "PUT to/a" && ++copyCount > 1 ? "busy" : "done"];
  };
  await assert.rejects(rename(), { status: "UNAVAILABLE" });
  s3.onAsk = () => {};
  await rename();
  assert.deepEqual(s3.texts, MOVED);
});

test("a rename that goes on replaces its older copy that the listing did not show", async () => {
  for (const keepsConditions of [true, false]) {
    begin();
    s3.keepsConditions = keepsConditions;
    meet("to/d", "busy");
    await assert.rejects(rename(), { status: "UNAVAILABLE" });
    s3.put("from/d", "newer");
    // The first attempt's copy arrives after the listings, when the second one writes its note.
    s3.onAsk = (asked) => {
      const isNote = asked.startsWith("PUT .rockpool.tmp.");
      if (isNote && !s3.objects.has("to/d")) s3.put("to/d", "from/d");
    };
    await rename();
    assert.deepEqual(s3.texts, { ...MOVED, "to/d": "newer" });
  }
});

test("a rename that goes on looks once at the new name of an object without a copy", async () => {
  meet("to/d", "busy");
  await assert.rejects(rename(), { status: "UNAVAILABLE" });
  s3.onAsk = () => {};
  s3.asked = [];
  await rename();
  assert.deepEqual(s3.texts, MOVED);
  const asked = s3.asked.filter((request) => request.endsWith(" to/d"));
  assert.deepEqual(asked, ["HEAD to/d", "PUT to/d"]);
});

test("an undone rename leaves a file of others with the bytes of an original that it never copied", async () => {
  for (const hasEtagsByKey of [false, true]) {
    begin();
    s3.hasEtagsByKey = hasEtagsByKey;
    s3.pageKeysMax = 2;
    const before = s3.texts;
    meet("to/a", "busy");
    await assert.rejects(rename(), { status: "UNAVAILABLE" });
    s3.onAsk = () => {};
    const others = { "to/a": "theirs", "to/d": "from/d" };
    for (const [key, text] of Object.entries(others)) s3.put(key, text);
    await assert.rejects(rename(), { status: "ALREADY_EXISTS" });
    assert.deepEqual(s3.texts, { ...before, ...others });
  }
});

for (const request of ["HEAD to/a", "PUT to/a"])
  test(`an undone rename spares an equal external object that appears before ${request}`, async () => {
    for (const hasEtagsByKey of [false, true]) {
      begin();
      s3.hasEtagsByKey = hasEtagsByKey;
      const before = s3.texts;
      for (const key of Object.keys(before)) s3.kept.add(key);
      meanwhile([new RegExp(request), () => s3.put("to/a", "from/a")]);
      await assert.rejects(rename(), DENIED);
      assert.deepEqual(s3.texts, { ...before, "to/a": "from/a" });
    }
  });

test("a new leader that undoes a rename deletes only the copies that it has created", async () => {
  for (const hasEtagsByKey of [false, true]) {
    begin();
    s3.hasEtagsByKey = hasEtagsByKey;
    const before = s3.texts;
    s3.gate = ({ method }, { pathname }) =>
      method === "PUT" && /to\/(a|d)$/.test(pathname) ? { status: 503, code: "SlowDown" } : null;
    await assert.rejects(rename(), { status: "UNAVAILABLE" });
    s3.gate = () => null;
    s3.put("to/a", "from/a");
    for (const key of Object.keys(before)) s3.kept.add(key);
    await assert.rejects(rename(), DENIED);
    assert.deepEqual(s3.texts, { ...before, "to/a": "from/a", "to/b/c": "from/b/c" });
  }
});

test("a rename replaces its copy of an unmarked object that another cluster has rewritten", async () => {
  meet("to/d", "busy");
  await assert.rejects(rename(), { status: "UNAVAILABLE" });
  s3.onAsk = () => {};
  s3.objects.set("from/a", { bytes: Buffer.from("newer"), maker: "other" });
  await rename();
  assert.deepEqual(s3.texts, { ...MOVED, "to/a": "newer" });
});

test("a new leader that may not look at a half moved directory does not give its rename up", async (t) => {
  const attempt = (isFirst: boolean) =>
    new S3UnderFileSystem("/", s3.options).rename("/from", "/to", { source: "directory", isFirst });
  const revoke = () =>
    t.mock.method(S3Bucket.prototype, "head", async () => {
      throw s3Error("look", { name: "AccessDenied", $metadata: { httpStatusCode: 403 } }, []);
    }).mock;
  let revoked = revoke();
  await assert.rejects(attempt(true), DENIED);
  revoked.restore();
  meet("to/d", "denied");
  await assert.rejects(attempt(false), DENIED);
  begin();
  s3.kept.add("from/b/c");
  await assert.rejects(attempt(true), { message: /is half moved/ });
  revoked = revoke();
  await assert.rejects(attempt(false), { status: "UNAVAILABLE", message: /may be half moved/ });
  revoked.restore();
  s3.kept.clear();
  s3.put("to", "theirs");
  await assert.rejects(attempt(false), { status: "UNAVAILABLE", message: /half moved/ });
  s3.objects.delete("to");
  await attempt(false);
  assert.deepEqual(s3.texts, MOVED);
});

/** Runs each act once, in order, right before the store carries out a request that it matches. */
function meanwhile(...steps: readonly (readonly [RegExp, () => unknown])[]): () => void {
  const rest = [...steps];
  s3.onAsk = (asked) => {
    if (rest[0]?.[0].test(asked)) rest.shift()?.[1]();
  };
  return () => assert.equal(rest.length, 0);
}

const COPY_OF_A = /^PUT to\/a$/;
const LISTING = /^GET $/;

test("an object that is gone or other for its copy, and then gets its bytes back, moves", async () => {
  for (const change of [() => s3.objects.delete("from/a"), () => s3.put("from/a", "other!")])
    for (const hasEtagsByKey of [false, true]) {
      begin();
      s3.hasEtagsByKey = hasEtagsByKey;
      const requireAll = meanwhile(
        [COPY_OF_A, change],
        [LISTING, () => s3.put("from/a", "from/a")],
      );
      await rename();
      requireAll();
      assert.ok([s3.texts["from/a"], s3.texts["to/a"]].includes("from/a"));
    }
});

test("the copy of a rewritten object does not pass for the version that was listed", async () => {
  for (const keepsConditions of [true, false]) {
    begin();
    s3.keepsConditions = keepsConditions;
    const listed = createHash("md5").update("from/a").digest("hex");
    const notes: string[] = [];
    let isRewritten = false;
    s3.onAsk = (asked) => {
      notes.push(JSON.stringify(s3.objects.get("to/a")?.notes ?? {}));
      if (isRewritten || !COPY_OF_A.test(asked)) return;
      isRewritten = true;
      s3.put("from/a", "other!");
    };
    await rename();
    assert.deepEqual(s3.texts, { ...MOVED, "to/a": "other!" });
    assert.ok(!notes.some((note) => note.includes(listed)));
  }
});

test("a rename goes on after others have replaced a copy whose original was due for removal", async () => {
  for (const pageKeysMax of [2, 1000]) {
    begin();
    s3.pageKeysMax = pageKeysMax;
    s3.kept.add("from/b/c");
    await assert.rejects(rename(), /half moved/);
    s3.put("to/b/c", "theirs");
    s3.kept.clear();
    await rename();
    assert.deepEqual(s3.texts, { ...MOVED, "to/b/c": "theirs" });
  }
});

test("an original that came during the removal stays while others have its new name", async () => {
  s3.pageKeysMax = 2;
  s3.onAsk = () => {
    if (s3.objects.has("from/a") || s3.objects.has("to/e")) return;
    s3.put("from/e", "late");
    s3.put("to/e", "theirs");
  };
  for (let attempts = 0; attempts < 3; attempts++) await assert.rejects(rename(), /half moved/);
  assert.deepEqual([s3.texts["from/e"], s3.texts["to/e"]], ["late", "theirs"]);
});
