/**
 * Alluxio's REST API, served by the process `proxy`: the calls and answers of Alluxio's own proxy.
 * @module
 */
import assert from "node:assert/strict";
import { appendFile, mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { HIDDEN } from "../../src/front_ends/s3/names.ts";
import { LocalCluster } from "./local_cluster.ts";
import { S3Proxy } from "./s3_proxy.ts";

describe("the REST API", () => {
  let cluster: LocalCluster;
  let proxy: S3Proxy;
  before(async () => {
    cluster = await LocalCluster.start({ masters: 1, workers: 1 });
    const ports = ["rockpool.python.port=0", "rockpool.python.range.port=0"];
    proxy = await S3Proxy.start(cluster, `rockpool.rest.user=${cluster.user}`, ...ports);
  });
  after(async () => {
    await proxy?.stop();
    await cluster?.stop();
  });

  async function ask(path: string, init: RequestInit = {}) {
    const response = await fetch(`${proxy.endpoint}/api/v1/${path}`, { method: "POST", ...init });
    return { status: response.status, text: await response.text() };
  }
  async function post(path: string, options: object | string = {}): Promise<string> {
    const body = typeof options === "string" ? options : JSON.stringify(options);
    const { status, text } = await ask(path, { body });
    assert.equal(status, 200, `${path}: ${text}`);
    return text;
  }
  function askAsPython(path: string, method = "GET"): Promise<Response> {
    const url = new URL(`/v1/${path}`, proxy.endpoint);
    url.port = /pythonPort=(\d+)/.exec(proxy.log)?.[1] ?? assert.fail(proxy.log);
    return fetch(url, { method });
  }
  const statusOf = async (path: string) => JSON.parse(await post(`paths/${path}/get-status`));

  test("a file is not renamed to another name than was sent", async () => {
    await post(`streams/${await post("paths//latin/create-file")}/close`);
    assert.equal((await ask("paths//latin/rename?dst=/caf%E9")).status, 400);
    await post("paths//latin/delete");
  });

  test("a file is written in pieces, looked at, read, renamed and deleted", async () => {
    await post("paths//d/create-directory");
    const mode = { ownerBits: "READ_WRITE", groupBits: "READ", otherBits: "NONE" };
    const out = await post("paths//d/f%20%C3%BC/create-file", { mode, writeType: "MUST_CACHE" });
    assert.equal(await post(`streams/${out}/write`, "hello "), "6");
    assert.equal(await post(`streams/${out}/write`, "world"), "5");
    assert.equal((await statusOf("/d/f%20%C3%BC")).completed, false);
    await post(`streams/${out}/close`);
    const status = await statusOf("/d/f%20%C3%BC");
    assert.deepEqual(
      [status.name, status.length, status.completed, status.mode, status.persistenceState],
      ["f ü", 11, true, 0o640, "NOT_PERSISTED"],
    );
    assert.equal(status.fileInfo.fileBlockInfos[0].blockInfo.length, 11);
    const reader = await post("paths//d/f%20%C3%BC/open-file");
    assert.equal(await post(`streams/${reader}/read`, ""), "hello world");
    assert.equal(await post(`streams/${reader}/read`, ""), "");
    await post(`streams/${reader}/close`);
    await post("paths//d/f%20%C3%BC/rename?dst=/d/g");
    const download = await ask("paths//d/g/download-file", { method: "GET" });
    assert.equal(download.text, "hello world");
    await post("paths//d/g/set-attribute", { pinned: true, commonOptions: { ttl: 3_600_000 } });
    const [listed] = JSON.parse(await post("paths//d/list-status"));
    assert.deepEqual([listed.path, listed.pinned, listed.ttl], ["/d/g", true, 3_600_000]);
    await post("paths//d/delete", { recursive: true });
    assert.equal(await post("paths//d/exists"), "false");
  });

  test("a file that is overwritten stays until its stream is closed", async () => {
    for (const writeType of ["MUST_CACHE", "CACHE_THROUGH", "THROUGH"]) {
      const path = `paths//${writeType}`;
      for (const [text, before] of [
        ["old", null],
        ["newer", "old"],
      ] as const) {
        const out = await post(`${path}/create-file`, { writeType, overwrite: true });
        await post(`streams/${out}/write`, text);
        if (before !== null)
          assert.equal((await ask(`${path}/download-file`, { method: "GET" })).text, before);
        await post(`streams/${out}/close`);
      }
      assert.equal((await ask(`${path}/download-file`, { method: "GET" })).text, "newer");
    }
  });

  test("answers with files tell their length, by which clients of HTTP/1.0 notice a cut", async () => {
    for (const text of ["", "some"]) {
      const path = `paths//length${text.length}`;
      const out = await post(`${path}/create-file`);
      await post(`streams/${out}/write`, text);
      await post(`streams/${out}/close`);
      const read = `streams/${await post(`${path}/open-file`)}/read`;
      for (const [url, method] of [
        [`${path}/download-file`, "GET"],
        [read, "POST"],
      ] as const) {
        const response = await fetch(`${proxy.endpoint}/api/v1/${url}`, { method });
        assert.equal(response.headers.get("content-length"), `${text.length}`);
        assert.equal(await response.text(), text);
      }
    }
  });

  test("what cannot be done is named as Alluxio names it", async () => {
    const missing = await ask("paths//nope/get-status");
    assert.equal(missing.status, 500);
    assert.equal(JSON.parse(missing.text).statusCode, "NOT_FOUND");
    const unknown = await ask("paths//nope/delete", { body: '{"recursiv": true}' });
    assert.equal(unknown.status, 400);
    assert.match(JSON.parse(unknown.text).message, /"recursiv" is no option here \(Use recursive,/);
    assert.match((await ask("streams/77/close")).text, /stream does not exist/);
    assert.equal((await ask("paths//x/exists", { method: "GET" })).status, 405);
  });

  test("a flag of the Python API that is neither true nor false removes nothing", async () => {
    const out = await post("paths//flagged/create-file", { writeType: "THROUGH" });
    await post(`streams/${out}/close`);
    const removal = "rm/0?ufsFullPath=/flagged&remove_alluxio_only=1";
    assert.equal((await askAsPython(removal, "POST")).status, 400);
    assert.equal(await post("paths//flagged/exists"), "true");
  });

  test("the Python API sends files in chunks, by which urllib3 1.x notices a cut", async () => {
    const out = await post("paths//chunked/create-file");
    await post(`streams/${out}/write`, "some");
    await post(`streams/${out}/close`);
    const response = await askAsPython("chunk/0?ufsFullPath=/chunked");
    assert.equal(response.headers.get("transfer-encoding"), "chunked");
    assert.equal(await response.text(), "some");
  });

  test("the Python API calls no file empty that is being written, or has grown in its store", async () => {
    const out = await post("paths//grown/create-file", { writeType: "THROUGH" });
    assert.equal((await askAsPython("info?path=/grown")).status, 500);
    await post(`streams/${out}/close`);
    await appendFile((await statusOf("/grown")).ufsPath, "more");
    const [info] = JSON.parse(await (await askAsPython("info?path=/grown")).text());
    assert.equal(info.mLength, 4);
  });

  test("the Python API neither lists nor copies unfinished uploads", async () => {
    await post("paths//uploads/create-directory");
    for (const name of ["f", `${HIDDEN}left`])
      await post(`streams/${await post(`paths//uploads/${name}/create-file`)}/close`);
    const listed = JSON.parse(await (await askAsPython("files?path=/uploads")).text());
    assert.deepEqual([listed.length, listed[0].mName], [1, "f"]);
    const copy = "copy/0?srcPath=/uploads&dstPath=/copied&recursive=True";
    assert.equal((await askAsPython(copy, "POST")).status, 200);
    assert.equal(JSON.parse(await post("paths//copied/list-status")).length, 1);
  });

  test("a location in one store never names a file of another one", async () => {
    const [first, second] = [join(cluster.dir, "first"), join(cluster.dir, "second")];
    for (const folder of [first, second]) {
      await mkdir(folder);
      await writeFile(join(folder, "f"), folder);
    }
    const read = (folder: string) => askAsPython(`chunk/0?ufsFullPath=file://${folder}/f`);
    assert.equal((await cluster.cli("fs", "mount", "/mounted", first)).exit, 0);
    assert.equal(await (await read(first)).text(), first);
    assert.equal((await cluster.cli("fs", "mount", "--remount", "/mounted", second)).exit, 0);
    assert.equal((await read(first)).status, 404);
    assert.equal(await (await read(second)).text(), second);
    const hidden = join((await statusOf("/")).ufsPath, "mounted");
    assert.equal((await read(hidden)).status, 404);
    assert.equal((await cluster.cli("fs", "mount", "/mounted/inner", first)).exit, 0);
    assert.equal((await read(join(second, "inner"))).status, 404);
  });

  test("web pages of other sites are refused", async () => {
    const headers = { origin: "http://example.com" };
    assert.equal((await ask("paths//x/create-directory", { headers })).status, 403);
    assert.equal(await post("paths//x/exists"), "false");
  });

  test("a proxy that is stopped leaves no half-written file", async () => {
    await post("paths//stopped/create-directory");
    await post(`streams/${await post("paths//stopped/new/create-file")}/write`, "half");
    await proxy.stop();
    const { exit, stdout } = await cluster.cli("fs", "ls", "/stopped");
    assert.deepEqual([exit, stdout], [0, ""]);
  });
});
