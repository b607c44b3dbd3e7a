import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { after, before, beforeEach, test } from "node:test";
import { entriesOf, isIndex } from "./web_index.ts";
import { parsePage } from "./web_page.ts";
import { WebUnderFileSystem } from "./web_ufs.ts";

const TITLES = ["Index of", "Directory listing for"];
const files = new Map<string, string>();
let knowsRanges = true;
let redirects = true;
let hasEtags = true;
const asked: string[] = [];

/** A web server as nginx, and without ranges and redirections as simple ones. */
const server = createServer((request, response) => {
  const path = decodeURIComponent(request.url ?? "");
  asked.push(`${request.method} ${path}`);
  const isFolder = [...files.keys()].some((name) => name.startsWith(path.replace(/\/?$/, "/")));
  const file = path.replace(/\/$/, "/index.html");
  const body = files.get(file);
  if (path === "/pub/loop") {
    response.writeHead(302, { location: path }).end();
  } else if (body === undefined && !isFolder) {
    response.writeHead(path.includes("closed") ? 403 : 404).end();
  } else if (body === undefined && !path.endsWith("/") && redirects) {
    response.writeHead(301, { location: `${encodeURI(path)}/` }).end();
  } else if (body === undefined) {
    const folder = path.replace(/\/?$/, "/");
    const below = [...files.keys()].filter((name) => name.startsWith(folder));
    const names = new Set(below.map((name) => name.slice(folder.length).replace(/\/.*/, "/")));
    const links = [...names].map((name) => {
      const href = name.replace(/[^/]+/, encodeURIComponent);
      return `<a href="${href}">${name}</a>`;
    });
    response.writeHead(200, { "content-type": "text/html" });
    response.end(`<title>Index of ${path}</title><a href="../">../</a>${links.join("\n")}`);
  } else {
    const bytes = Buffer.from(body);
    const [range, first, last] = /^bytes=(\d+)-(\d+)$/.exec(request.headers.range ?? "") ?? [];
    const isPart = range !== undefined && knowsRanges;
    const sent = isPart ? bytes.subarray(Number(first), Number(last) + 1) : bytes;
    response.writeHead(isPart ? 206 : 200, {
      "content-length": sent.length,
      "content-type": file.endsWith(".html") ? "text/html" : "text/plain",
      "last-modified": "Wed, 21 Oct 2015 07:28:00 GMT",
      ...(isPart && { "content-range": `bytes ${first}-${last}/${bytes.length}` }),
      ...(hasEtags && { etag: `"${bytes.length}-${body.slice(0, 3).replace(/\W/g, "")}"` }),
    });
    response.end(request.method === "HEAD" ? undefined : sent);
  }
});
before(async () => {
  await once(server.listen(0, "127.0.0.1"), "listening");
});
beforeEach(() => {
  files.clear();
  knowsRanges = true;
  redirects = true;
  hasEtags = true;
  asked.length = 0;
});
after(() => {
  server.closeAllConnections();
  server.close();
});

function store(root = "/pub"): WebUnderFileSystem {
  const { port } = server.address() as AddressInfo; // it listens on TCP
  const origin = `http://127.0.0.1:${port}`;
  return new WebUnderFileSystem(root, { origin, titles: TITLES, silenceMaxMs: 20_000 });
}

async function read(path: string, positionBytes: number, lengthBytes: number): Promise<string> {
  const reader = await store().open(path);
  const into = Buffer.alloc(lengthBytes);
  const count = await reader.read(into, positionBytes);
  await reader.close();
  return into.subarray(0, count).toString();
}

test("directories and files are listed and read, with and without ranges and redirections", async () => {
  for (const isSimple of [false, true]) {
    knowsRanges = !isSimple;
    redirects = !isSimple;
    files.set("/pub/a b.txt", "0123456789");
    files.set("/pub/100%.html", "<title>A page</title>");
    files.set("/pub/sub/below", "x");
    files.set("/other", "x");
    const children = await store().list("/pub");
    assert.deepEqual(
      children?.map(({ name, isDirectory, lengthBytes }) => [name, isDirectory, lengthBytes]),
      [
        ["100%.html", false, 21],
        ["a b.txt", false, 10],
        ["sub", true, 0],
      ],
    );
    assert.equal(children?.[1]?.lastModifiedMs, Date.UTC(2015, 9, 21, 7, 28));
    assert.equal((await store().status("/pub/sub"))?.isDirectory, true);
    assert.equal(await store().status("/pub/none"), null);
    assert.equal(await store().list("/pub/a b.txt"), null);
    assert.equal(await read("/pub/a b.txt", 4, 3), "456");
    assert.equal(await read("/pub/a b.txt", 8, 10), "89");
  }
});

test("a page that stands in for a list is refused, and the files behind it are read", async () => {
  for (const folder of ["/pub", "/pub/year=2024"])
    for (const page of ['<title>Report</title><a href="a">a</a>', "", '[{ "name": "a" }]']) {
      files.set(`${folder}/index.html`, page).set(`${folder}/a`, "1").set(`${folder}/b`, "2");
      await assert.rejects(store().list(folder), {
        status: "PERMISSION_DENIED",
        message: /not a list of files/,
      });
      assert.equal(await read(`${folder}/b`, 0, 1), "2");
    }
});

test("a list is also known by its path in the title, or by its link to the parent", async () => {
  for (const head of [
    "<title>host - /pub/a b/</title>",
    '<title>Jars</title><a href="../">../</a>',
  ]) {
    files.set("/pub/a b/index.html", `${head}<a href="f">f</a>`).set("/pub/a b/f", "1");
    assert.deepEqual(
      (await store().list("/pub/a b"))?.map(({ name }) => name),
      ["f"],
    );
  }
});

test("a file with the title of a list is a file", async () => {
  files.set("/pub/terms.html", "<title>Index of terms</title>");
  assert.equal(await read("/pub/terms.html", 7, 5), "Index");
});

test("the lists of Go's server need no title", () => {
  const head = '<!doctype html>\n<meta name="viewport" content="width=device-width">\n';
  assert.equal(isIndex(parsePage(`${head}<pre>\n<a href="a">a</a>\n</pre>\n`), TITLES), true);
  assert.equal(isIndex(parsePage("<pre>\n</pre>\n"), TITLES), true);
  assert.equal(isIndex(parsePage("<pre>\nBack soon\n</pre>\n"), TITLES), false);
});

test("links may escape the path of their directory in another way", () => {
  const url = new URL("http://host/a%3D%C3%A9(1)/");
  assert.deepEqual(entriesOf(parsePage('<a href="/a=%c3%a9%281%29/f">f</a>'), url), [
    { name: "f", isDirectory: false },
  ]);
});

test("a reader sees one version of a file, or fails", async () => {
  files.set("/pub/f", "a".repeat(400_000));
  const reader = await store().open("/pub/f");
  assert.equal(await reader.read(Buffer.alloc(10), 0), 10);
  files.set("/pub/f", "b".repeat(400_000));
  const status = "FAILED_PRECONDITION";
  await assert.rejects(reader.read(Buffer.alloc(10), 300_000), { status });
  await reader.close();
});

test("nothing is written, and refusals say why", async () => {
  files.set("/pub/f", "x");
  const ufs = store();
  for (const change of [ufs.create(), ufs.remove(), ufs.rename(), ufs.createDirectory()])
    await assert.rejects(change, { status: "PERMISSION_DENIED", message: /read only/ });
  await assert.rejects(ufs.status("/pub/closed"), {
    status: "PERMISSION_DENIED",
    message: /HTTP 403/,
  });
  await assert.rejects(ufs.status("/pub/loop"), {
    status: "FAILED_PRECONDITION",
    message: /HTTP 302 leads to no page/,
  });
  await assert.rejects(ufs.status("/elsewhere"), { status: "INVALID_ARGUMENT" });
  await assert.rejects(ufs.open("/pub/none"), { status: "NOT_FOUND" });
  assert.ok(asked.every((one) => /^(GET|HEAD) /.test(one)));
});

test("entriesOf() takes what lies directly below a page, in the words of several servers", () => {
  const url = new URL("http://host/pub/");
  const apache = `<title>Index of /pub</title><a href="?C=N;O=D">Name</a> <a href="/">Parent Directory</a>
    <a href="x.tar.gz">x.tar.gz</a> <A class=d HREF='sub/'>sub/</A> <a href="a&amp;b">a&amp;b</a>
    <a href="http://host/pub/full">full</a> <a href="http://elsewhere/pub/no">no</a>
    <a href="/pub/rooted">rooted</a> <a href="sub/deeper">deeper</a> <a href="%ff">?</a>`;
  assert.equal(isIndex(parsePage(apache), TITLES), true);
  assert.equal(isIndex(parsePage("<title>News</title>"), TITLES), false);
  assert.deepEqual(
    entriesOf(parsePage(apache), url).map(({ name, isDirectory }) =>
      isDirectory ? `${name}/` : name,
    ),
    ["x.tar.gz", "sub/", "a&b", "full", "rooted"],
  );
});

test("a read fails when the file gets another length and keeps its time", async () => {
  hasEtags = false;
  for (const withRanges of [true, false]) {
    knowsRanges = withRanges;
    files.set("/pub/f", "first");
    const reader = await store().open("/pub/f");
    files.set("/pub/f", "the second");
    await assert.rejects(reader.read(Buffer.alloc(5), 0), { status: "FAILED_PRECONDITION" });
    await reader.close();
  }
});

test("parsePage() decodes all of HTML's entities, and finds no links in comments or scripts", () => {
  const { title, links } = parsePage(
    `<TITLE>Index&nbsp;of /</TITLE><!-- <a href="old"> --><script>"<a href=x>"</script>
     <svg><title>icon</title></svg><A data-href="no" HREF=it&apos;s>1</A><a href="a&copy=1">2</a>`,
  );
  assert.deepEqual([title, links], ["Index\u00a0of /", ["it's", "a&copy=1"]]);
});
