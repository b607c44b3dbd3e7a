/** Tests with a fake router, which answers as that of Hadoop 3.3.6 does. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { serve } from "./hdfs_fixture.ts";
import { HdfsLogStore } from "./hdfs_log_store.ts";
import { HdfsUnderFileSystem } from "./hdfs_ufs.ts";
import type { WebHdfsOptions } from "./webhdfs_client.ts";

/** Gives the body of an answer: text as it is, anything else as JSON. */
type Answers = Readonly<Record<string, (path: string) => unknown>>;

async function startRouter(answers: Answers): Promise<WebHdfsOptions> {
  const router = await serve(({ url = "" }, response) => {
    const { pathname, searchParams } = new URL(url, "http://router");
    const op = searchParams.get("op") ?? "";
    const answer = answers[op]?.(pathname.replace("/webhdfs/v1", ""));
    const message = `op=${op} is not supported`;
    const body = answer ?? {
      RemoteException: { exception: "UnsupportedOperationException", message },
    };
    response.writeHead(answer === undefined ? 400 : 200);
    response.end(typeof body === "string" ? body : JSON.stringify(body));
  });
  return { nameNodes: [router], user: "u", uri: "hdfs://router" };
}

async function routerWith(answers: Answers): Promise<HdfsUnderFileSystem> {
  return new HdfsUnderFileSystem("/", await startRouter(answers));
}

function directory(childrenNum: number, names: readonly string[]): Answers {
  const FileStatus = names.map((pathSuffix) => ({ pathSuffix, type: "FILE" }));
  return {
    GETFILESTATUS: () => ({ FileStatus: { type: "DIRECTORY", childrenNum } }),
    LISTSTATUS: () => ({ FileStatuses: { FileStatus } }),
  };
}

test("a directory is listed without pages, and each name once", async () => {
  const ufs = await routerWith(directory(2, ["mounted", "a", "mounted", "z"]));
  for (const time of ["first", "second"])
    assert.deepEqual(
      (await ufs.list("/d"))?.map(({ name }) => name).sort(),
      ["a", "mounted", "z"],
      time,
    );
});

test("a listing that lacks entries fails", async () => {
  const names = Array.from({ length: 1100 }, (_, at) => `f${at}`);
  assert.equal((await (await routerWith(directory(1100, names))).list("/d"))?.length, 1100);
  const ufs = await routerWith(directory(1300, names));
  await assert.rejects(ufs.list("/d"), { status: "FAILED_PRECONDITION", message: /1100 of 1300/ });
});

test("a listing that breaks off is not taken for an empty one", async () => {
  for (const op of ["LISTSTATUS", "LISTSTATUS_BATCH"]) {
    const ufs = await routerWith({
      ...directory(1, []),
      [op]: () => '{"FileStatuses":{"FileStatus":[',
    });
    await assert.rejects(ufs.list("/d"), { status: "UNAVAILABLE" }, op);
  }
});

test("a proxy's page is not taken for the end of a journal", async () => {
  const options = await startRouter({ LISTSTATUS_BATCH: () => "<html>Please log in</html>" });
  await assert.rejects(new HdfsLogStore("/j", options).list("log"), { status: "UNAVAILABLE" });
});

test("a rename fails when the file to replace stays in another name space", async () => {
  // Each name space counts its own ids.
  for (const newId of [1, 2]) {
    const ufs = await routerWith({
      GETFILESTATUS: (path) => ({
        FileStatus: path === "/old" ? { fileId: 1, length: 3 } : { fileId: newId, length: 5 },
      }),
      RENAME: () => "",
    });
    await assert.rejects(ufs.rename("/new", "/old", { replaces: true }), /is still the old file/);
  }
});

test("a rename that was done does not fail with the look after it", async () => {
  let isDone = false;
  const ufs = await routerWith({
    GETFILESTATUS: (path) => (isDone ? undefined : { FileStatus: { fileId: path.length } }),
    RENAME: () => {
      isDone = true;
      return "";
    },
  });
  await ufs.rename("/newer", "/old", { replaces: true });
  assert.equal(isDone, true);
});
