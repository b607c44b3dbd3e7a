/**
 * Requests whose clients have gone while the proxy reached no master.
 * @module
 */
import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { after, before, test } from "node:test";
import { FileSystem } from "../../src/client/file_system.ts";
import { PathsApi } from "../../src/front_ends/rest/paths_api.ts";
import { OpenStreams } from "../../src/front_ends/rest/streams.ts";
import { Objects } from "../../src/front_ends/s3/objects.ts";
import type { WebRequest } from "../../src/front_ends/web/server.ts";
import { stallingProxy } from "../fakes/stalling_proxy.ts";
import { LocalCluster } from "./local_cluster.ts";

let cluster: LocalCluster;
let line: Awaited<ReturnType<typeof stallingProxy>>;
let files: FileSystem;
let api: PathsApi;
const streams = new OpenStreams(Date.now, { uint32: () => 0 });
const PATH = "/b/late";

before(async () => {
  cluster = await LocalCluster.start({ masters: 1, workers: 1 });
  line = await stallingProxy(Number(cluster.masters[0]?.split(":")[1]));
  files = await FileSystem.connect({ masters: [`127.0.0.1:${line.port}`] });
  api = new PathsApi(async () => files, streams);
});
after(async () => {
  await streams.closeAll();
  await files.close();
  line.close();
  await cluster.stop();
});

function post(path: string, signal: AbortSignal, text = "") {
  const body = Readable.from([Buffer.from(text)]);
  const query = new URLSearchParams({ dst: "/b/moved" });
  const url = { path: `/api/v1/${path}`, query, search: `?${query}` };
  return api.handle({ method: "POST", ...url, body, signal } as WebRequest);
}

/** Breaks the line at the first call for the file, and gives the request up before its repeat. */
async function assertDropped(change: (signal: AbortSignal) => Promise<unknown>): Promise<void> {
  const aborter = new AbortController();
  const held = line.hold(false).then(() => aborter.abort());
  await Promise.allSettled([change(aborter.signal), held]);
  assert.equal(Buffer.from(await files.readFile(PATH)).toString(), "kept");
}

const write = () => files.writeFile(PATH, "kept", { isOverwrite: true });

for (const action of ["delete", "rename"])
  test(`a ${action} by REST ends with its connection`, async () => {
    await write();
    await assertDropped((signal) => post(`paths/${PATH}/${action}`, signal));
  });

for (const writeType of ["CACHE_THROUGH", "THROUGH"])
  test(`an overwrite by REST ends with the connection of its close (${writeType})`, async () => {
    await write();
    const { signal: never } = new AbortController();
    const options = JSON.stringify({ overwrite: true, writeType });
    const id = (await post(`paths/${PATH}/create-file`, never, options))?.body;
    await post(`streams/${id}/write`, never, "stale");
    await assertDropped((signal) => post(`streams/${id}/close`, signal));
  });

test("a removal by S3 ends with its connection", async () => {
  await write();
  const options = { user: cluster.user, overridesLocks: false, nowMs: Date.now };
  await assertDropped((signal) =>
    new Objects(files, { ...options, signal }).remove("b", "late", () => {}),
  );
});
