import assert from "node:assert/strict";
import { test } from "node:test";
import { RockpoolError } from "../../src/base/common/errors.ts";
import { clusterOf, until } from "./fake_masters.ts";
import { respond } from "./response.ts";

const PATH = "/a.txt";

function files() {
  const masters = clusterOf({ [PATH]: Buffer.from("0123456789") });
  const client = masters.client();
  const ask = (headers: Record<string, string>, method = "GET") =>
    respond(client, new Request(`http://x${PATH}`, { method, headers }), PATH, {
      cacheControl: "public, max-age=60",
    });
  return { masters, client, ask };
}

test("HEAD tells of the whole file, whatever range it names", async () => {
  const { ask, client } = files();
  for (const range of ["bytes=2-4", "bytes=50-"]) {
    const { status, headers } = await ask({ range }, "HEAD");
    assert.deepEqual(
      [status, headers.get("content-length"), headers.get("content-range")],
      [200, "10", null],
    );
  }
  client.close();
});

test("an answer that there is no such range is not to be kept", async () => {
  const { ask, client } = files();
  const { status, headers } = await ask({ range: "bytes=50-" });
  assert.equal(status, 416);
  assert.equal(headers.get("content-range"), "bytes */10");
  assert.equal(headers.get("cache-control"), null);
  client.close();
});

test("If-Match and If-None-Match name ETags, strong and weak ones", async () => {
  const { ask, client } = files();
  const statusOf = async (headers: Record<string, string>, method?: string) =>
    (await ask(headers, method)).status;
  assert.equal(await statusOf({ "if-match": '"zzz"' }), 412);
  assert.equal(await statusOf({ "if-match": '"zzz"' }, "HEAD"), 412);
  assert.equal(await statusOf({ "if-match": 'W/"10"' }), 412);
  assert.equal(await statusOf({ "if-match": '"zzz", "10"' }), 200);
  assert.equal(await statusOf({ "if-match": "*" }), 200);
  assert.equal(await statusOf({ "if-match": '"10"', range: "bytes=0-1" }), 206);
  assert.equal(await statusOf({ "if-none-match": '"zzz", W/"10"' }), 304);
  assert.equal(await statusOf({ "if-none-match": '"zzz"' }), 200);
  client.close();
});

test("If-Unmodified-Since refuses a newer file, unless If-Match names it", async () => {
  const { ask, client } = files();
  const date = (await ask({}, "HEAD")).headers.get("last-modified") ?? "";
  const before = new Date(Date.parse(date) - 1000).toUTCString();
  const statusOf = async (since: string, more = {}) =>
    (await ask({ "if-unmodified-since": since, ...more })).status;
  assert.equal(await statusOf(before), 412);
  assert.equal(await statusOf(before, { range: "bytes=5-" }), 412);
  assert.equal(await statusOf(before, { "if-match": '"10"' }), 200);
  assert.equal(await statusOf(date, { range: "bytes=5-" }), 206);
  assert.equal(await statusOf("no date"), 200);
  client.close();
});

test("a file that turns out to be replaced in its store is looked at again, once", async () => {
  const { masters, ask, client } = files();
  const open = masters.files.open.bind(masters.files);
  let texts = ["another text"];
  masters.files.open = async (user, path) => {
    const text = texts.shift();
    if (text === undefined) return open(user, path);
    masters.files.files.set(PATH, Buffer.from(text));
    throw new RockpoolError("ABORTED", `${path} was changed`);
  };
  const response = await ask({ range: "bytes=0-6" });
  assert.deepEqual([response.status, await response.text()], [206, "another"]);
  assert.equal(response.headers.get("content-range"), "bytes 0-6/12");
  texts = ["again", "and again"];
  assert.equal((await ask({ range: "bytes=0-6" })).status, 502);
  client.close();
});

test("directories have an index page, errors have a page, and neither tells a path", async () => {
  const pages = { "/s/index.html": "home", "/s/404.html": "lost" };
  const masters = clusterOf(
    Object.fromEntries(Object.entries(pages).map(([path, text]) => [path, Buffer.from(text)])),
  );
  const client = masters.client();
  let ends = 0;
  const ask = async (path: string, notFound = "/s/404.html") => {
    const options = { index: "index.html", notFound, onEnd: () => void ends++ };
    const request = new Request(`http://x${path}`, { headers: { "if-none-match": '"x"' } });
    const response = await respond(client, request, `/s${path}`, options);
    return [response.status, await response.text(), response.headers.has("etag")];
  };
  assert.deepEqual(await ask("/"), [200, "home", true]);
  assert.deepEqual(await ask("/none"), [404, "lost", false]);
  assert.deepEqual(await ask("/none", "/s/no-page"), [404, "Not found\n", false]);
  masters.files.failure = new RockpoolError("PERMISSION_DENIED", "/s belongs to ann");
  assert.deepEqual(await ask("/"), [403, "Forbidden\n", false]);
  await until(() => ends === 4);
  client.close();
});

test("only the given origins may read answers, also errors", async () => {
  const { client } = files();
  const allowed = async (origin: string, method: string, path = PATH) => {
    const request = new Request("http://x/", { method, headers: { origin } });
    const { status, headers } = await respond(client, request, path, { origins: ["https://a"] });
    assert.equal(headers.get("vary"), "Origin");
    return [status, headers.get("access-control-allow-origin")];
  };
  assert.deepEqual(await allowed("https://a", "OPTIONS"), [204, "https://a"]);
  assert.deepEqual(await allowed("https://a", "HEAD"), [200, "https://a"]);
  assert.deepEqual(await allowed("https://a", "GET", "/none"), [404, "https://a"]);
  assert.deepEqual(await allowed("https://b", "HEAD"), [200, null]);
  client.close();
});

test("stored headers are sent, except metadata and what no header can hold", async () => {
  const { masters, ask, client } = files();
  masters.files.headers.set(PATH, {
    ...{ "content-type": "text/x-own", "content-encoding": "gzip", "cache-control": "no-store" },
    ...{ "content-language": "a\r\nb", "x-amz-meta-owner": "ann" },
  });
  const { status, headers } = await ask({ range: "bytes=0-1,3-4" });
  assert.equal(status, 200, "encoded parts could not be decoded");
  assert.deepEqual(
    [
      "content-type",
      "content-encoding",
      "cache-control",
      "content-language",
      "x-amz-meta-owner",
    ].map((name) => headers.get(name)),
    ["text/x-own", "gzip", "public, max-age=60", null, null],
  );
  client.close();
});

test("an answer whose stored headers are not known is not cached", async () => {
  const { masters, ask, client } = files();
  masters.files.headers.set(PATH, null);
  const answer = await ask({});
  assert.equal(answer.headers.get("cache-control"), "no-store");
  assert.equal(await answer.text(), "0123456789");
  client.close();
});
