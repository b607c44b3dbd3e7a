/**
 * What users build on the edge client: a site, which is compared with nginx on the same files, the
 * examples, and data libraries.
 * @module
 */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { gzipSync } from "node:zlib";
import { crc32c } from "@node-rs/crc32";
import * as fc from "fast-check";
import { FileSystem } from "../../src/client/file_system.ts";
import { isRunnable } from "../interop/java_client.ts";
import { type EdgeClient, edgePackage } from "../process/edge_package.ts";
import { LocalCluster } from "../process/local_cluster.ts";
import { serve } from "../services/minio_server.ts";
import { freePorts } from "../services/ports.ts";
import { library, salesParquet } from "./libraries.ts";
import { missingRuntime, startWorker } from "./runtimes.ts";

const edge = await edgePackage();
const NGINX = ["nginx", "/usr/sbin/nginx"].find((program) => isRunnable(program, "-v"));
const SECRET = randomBytes(32).toString("hex");
const SIZES = [1, 1000, 300_000, 1_500_000];
const folder = mkdtempSync(join(tmpdir(), "rockpool-edge-site-"));
let cluster: LocalCluster;
let files: FileSystem;
let client: EdgeClient;
let [master, token] = ["", ""];

before(async () => {
  writeFileSync(join(folder, "secret"), SECRET);
  const definitions = [`rockpool.edge.secret.path=${join(folder, "secret")}`];
  cluster = await LocalCluster.start({ masters: 1, workers: 1, definitions });
  files = await FileSystem.connect({ masters: cluster.masters });
  master = `http://localhost:${cluster.node("master", 1).webPort}`;
  token = await edge.signToken({ secret: SECRET, user: cluster.user, write: true, ttlMs: 3.6e6 });
  client = edge.connect({ masters: master, token });
});

after(async () => {
  client?.close();
  await files?.close();
  await cluster?.stop();
  rmSync(folder, { recursive: true, force: true });
});

/** Headers with the placeholders ETAG, and BEFORE, DATE and AFTER for the time of modification. */
function requests(size: number) {
  const position = fc.oneof(fc.nat(size + 2), fc.constantFrom(0, size - 1, size));
  const spec = fc.oneof(
    fc.tuple(position, fc.nat(size)).map(([first, more]) => `${first}-${first + more}`),
    position.map((first) => `${first}-`),
    position.map((count) => `-${count}`),
  );
  const range = fc.array(spec, { minLength: 1, maxLength: 3 }).map((all) => `bytes=${all.join()}`);
  const tags = ["ETAG", "*", '"other"', '"other", ETAG'];
  const date = fc.constantFrom("BEFORE", "DATE", "AFTER");
  const oneOf = (...choices: Record<string, fc.Arbitrary<string>>[]) =>
    fc.oneof({ weight: 4, arbitrary: fc.constant({}) }, ...choices.map((one) => fc.record(one)));
  // nginx evaluates both headers of a pair, where RFC 9110 ignores the date.
  const groups = fc.tuple(
    oneOf({ "if-match": fc.constantFrom(...tags, "W/ETAG") }, { "if-unmodified-since": date }),
    oneOf({ "if-none-match": fc.constantFrom(...tags, "W/ETAG") }, { "if-modified-since": date }),
    oneOf({ "if-range": fc.constantFrom("ETAG", "W/ETAG", '"other"') }, { "if-range": date }),
    fc.option(fc.record({ range }), { nil: {} }),
  );
  const headers = groups.map((all): Record<string, string> => Object.assign({}, ...all));
  // nginx also applies ranges to HEAD, which RFC 9110 forbids.
  return fc.oneof(
    { weight: 5, arbitrary: fc.record({ method: fc.constant("GET"), headers }) },
    headers.map(({ range: _, ...rest }) => ({ method: "HEAD", headers: rest })),
  );
}

type Server = (name: string, init: RequestInit) => Promise<Response>;

async function outcome(server: Server, name: string, method: string, given: object) {
  const { headers: known } = await server(name, { method: "HEAD" });
  const timeMs = Date.parse(known.get("last-modified") ?? "");
  const date = (seconds: number) => new Date(timeMs + 1000 * seconds).toUTCString();
  const values = { ETAG: known.get("etag"), BEFORE: date(-1), DATE: date(0), AFTER: date(1) };
  const filled = (text: string) => text.replace(/[A-Z]{4,}/, (word) => Object(values)[word]);
  const headers = Object.entries(given).map(([key, text]): [string, string] => [key, filled(text)]);
  const response = await server(name, { method, headers });
  const body = Buffer.from(await response.arrayBuffer());
  const { status, ok } = response;
  const boundary = /boundary=(.*)/.exec(response.headers.get("content-type") ?? "")?.[1];
  const length = Number(response.headers.get("content-length"));
  if (ok && method === "GET") assert.equal(length, body.length);
  const parts = boundary ? body.toString("latin1").replaceAll(boundary, "") : body;
  const range = response.headers.get("content-range");
  return { status, range, ...(ok && { crc: crc32c(parts), length: boundary ? 0 : length }) };
}

test("seeded requests get the answers of nginx", { skip: !NGINX && "needs nginx" }, async (t) => {
  const root = join(folder, "nginx");
  mkdirSync(root);
  for (const size of SIZES) {
    const bytes = randomBytes(size);
    writeFileSync(join(root, `${size}`), bytes);
    utimesSync(join(root, `${size}`), 1e9, 1e9);
    await files.writeFile(`/same/${size}`, bytes, { blockSizeBytes: 1 << 20 });
  }
  const [port] = await freePorts(1);
  const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
  writeFileSync(
    join(root, "conf"),
    `daemon off; master_process off; pid ${root}/pid; events {}
    http { access_log off; default_type application/octet-stream; if_modified_since before;
      ${temporary.map((name) => `${name}_temp_path ${root}/tmp;`).join(" ")}
      server { listen 127.0.0.1:${port}; root ${root}; } }`,
  );
  const command = [NGINX ?? "", "-e", `${root}/log`, "-c", `${root}/conf`] as const;
  t.after(await serve(command, {}, `http://127.0.0.1:${port}/1`));
  const nginx: Server = (name, init) => fetch(`http://127.0.0.1:${port}/${name}`, init);
  const session = edge.connect({ masters: master, token, http: false });
  t.after(() => session.close());
  const worker = `http://localhost:${cluster.node("worker", 1).webPort}`;
  const ours: Server[] = [
    ...[client, session].map(
      (one): Server =>
        (name, init) =>
          edge.respond(one, new Request("http://x/", init), `/same/${name}`),
    ),
    ...[master, worker].map(
      (base): Server =>
        (name, init) =>
          fetch(`${base}/edge/files/same/${name}?token=${token}`, init),
    ),
  ];
  for (const size of SIZES)
    await fc.assert(
      fc.property(requests(size), async ({ method, headers }) => {
        const expected = await outcome(nginx, `${size}`, method, headers);
        for (const server of ours)
          assert.deepEqual(await outcome(server, `${size}`, method, headers), expected);
      }),
      { seed: Number(process.env["SEED"] ?? 9110), numRuns: 50 },
    );
});

describe("the examples", { skip: missingRuntime("miniflare") }, () => {
  const start = (name: string) =>
    startWorker(mkdtempSync(join(folder, name)), `examples/${name}/worker.js`, {
      ...{ ROCKPOOL_MASTERS: master, ROCKPOOL_TOKEN: token },
      ...{ ROCKPOOL_ROOT: "/site", ROCKPOOL_ORIGINS: "https://a, https://b" },
    });

  test("the site has its pages, stored encodings, and CORS for each origin", async (t) => {
    const source = "examples/edge_site/public";
    for (const name of readdirSync(source, { recursive: true, encoding: "utf8" }))
      if (name.includes("."))
        await files.writeFile(`/site/${name}`, readFileSync(join(source, name)));
    const headers = { "content-encoding": "gzip", "cache-control": "no-cache" };
    await edge.writeFile(client, "/site/app.js", gzipSync("alert(1)"), { headers });
    const site = await start("edge_site");
    t.after(() => site.close());
    const get = (path: string, init = {}) => fetch(`http://127.0.0.1:${site.port}${path}`, init);
    for (const [path, status, name] of [
      ["/", 200, "index.html"],
      ["/docs?a=1", 200, "docs/index.html"],
      ["/missing", 404, "404.html"],
    ] as const) {
      const page = await get(path);
      const expected = readFileSync(join(source, name), "utf8");
      assert.deepEqual([page.status, await page.text()], [status, expected]);
    }
    const script = await get("/app.js");
    assert.deepEqual(
      [await script.text(), script.headers.get("cache-control")],
      ["alert(1)", "no-cache"],
    );
    for (const origin of ["https://a", "https://b", "https://c", "https://a"]) {
      const style = await get("/style.css", { headers: { origin } });
      await style.text();
      const allowed = style.headers.get("access-control-allow-origin");
      assert.equal(allowed, origin === "https://c" ? null : origin);
    }
  });

  test("hyparquet sums a column", async (t) => {
    const { bytes, priceSum } = await salesParquet();
    await files.writeFile("/site/sales.parquet", bytes);
    const query = await start("edge_parquet");
    t.after(() => query.close());
    const answer = await fetch(`http://127.0.0.1:${query.port}/sales.parquet?sum=price`);
    assert.deepEqual(await answer.json(), { rows: 100_000, sum: priceSum });
  });
});

test("hyparquet gets a file's length and footer with one request", async (t) => {
  const { parquetMetadataAsync } = await library("hyparquet");
  await files.writeFile("/footer.parquet", (await salesParquet()).bytes);
  const fresh = edge.connect({ masters: master, token, hedgeMs: 60_000 });
  t.after(() => fresh.close());
  const { mock } = t.mock.method(globalThis, "fetch");
  const file = await edge.openFile(fresh, "/footer.parquet", { tailBytes: 512 * 1024 });
  assert.equal((await parquetMetadataAsync(file)).num_rows, 100_000n);
  assert.equal(mock.callCount(), 1);
});

test("PMTiles finds a tile, and never one of another version", async () => {
  const { PMTiles } = await library("pmtiles");
  // Version 3 without compression: a header, and a root directory with the one tile 0/0/0.
  const [header, directory, tile] = [Buffer.alloc(127), Buffer.of(1, 0, 1, 4, 1), "tile"];
  header.write("PMTiles\x03");
  for (const [at, value] of [127, 5, 132, 0, 132, 0, 132, 4, 1, 1, 1].entries())
    header.writeBigUInt64LE(BigInt(value), 8 + 8 * at);
  header.set([1, 1, 1], 96);
  const archive = Buffer.concat([header, directory, Buffer.from(tile)]);
  await files.writeFile("/map.pmtiles", archive);
  const map = new PMTiles(await edge.openFile(client, "/map.pmtiles"));
  assert.equal(Buffer.from((await map.getZxy(0, 0, 0)).data).toString(), tile);
  await files.writeFile("/map.pmtiles", archive, { isOverwrite: true });
  await assert.rejects(map.getZxy(0, 0, 0), { status: "ABORTED" });
});

test("zarrita reads a sharded array by ranges, and fills what is missing", async () => {
  const zarr = await library("zarrita");
  const bytesCodec = { name: "bytes", configuration: { endian: "little" } };
  const index_codecs = [bytesCodec, { name: "crc32c" }];
  const sharding = { chunk_shape: [2], codecs: [bytesCodec], index_codecs };
  const metadata = {
    ...{ zarr_format: 3, node_type: "array", shape: [8], data_type: "uint8", fill_value: 9 },
    chunk_grid: { name: "regular", configuration: { chunk_shape: [4] } },
    chunk_key_encoding: { name: "default" },
    codecs: [{ name: "sharding_indexed", configuration: sharding }],
  };
  const index = Buffer.from(BigUint64Array.of(0n, 2n, 2n, 2n).buffer);
  const sum = Buffer.from(Uint32Array.of(crc32c(index)).buffer);
  await files.writeFile("/grid/zarr.json", JSON.stringify(metadata));
  await files.writeFile("/grid/c/0", Buffer.concat([Buffer.of(1, 2, 3, 4), index, sum]));
  const array = await zarr.open.v3(edge.zarrStore(client, "/grid"), { kind: "array" });
  assert.deepEqual([...(await zarr.get(array)).data], [1, 2, 3, 4, 9, 9, 9, 9]);
});
