import assert from "node:assert/strict";
import { Writable } from "node:stream";
import { test } from "node:test";
import type { FileOutStream } from "../../client/write/file_out_stream.ts";
import { RockpoolError } from "../../common/errors.ts";
import { statusOf } from "../../edge/edge_fixture.ts";
import { createFile, persistsOnRename, type ReplacingPorts, replaceFile } from "./edge_upload.ts";

const BODY = {
  lengthBytes: 1,
  get chunks() {
    return (async function* () {
      yield Buffer.from("x");
    })();
  },
};

/** Complete files in memory; `completing` runs when the last byte of an upload was written. */
function memory(completing: () => void = () => {}, moved = (path: string) => path) {
  const files = new Set<string>(["/d/f"]);
  const client = {
    async createFile(path: string) {
      const out = new Writable({
        write: (_chunk, _encoding, done) => done(),
        final(done) {
          completing();
          setImmediate(() => {
            files.add(moved(path));
            done();
          });
        },
        // Like the client's stream: one that is being completed waits for the outcome.
        destroy: (error, done) => setImmediate(() => setImmediate(() => done(error))),
      });
      return Object.assign(out, { status: { path: moved(path) } }) as FileOutStream; // enough of it
    },
    async delete(path: string) {
      files.delete(path);
    },
  };
  const ports: ReplacingPorts = {
    client,
    rename: async (uploaded) => void files.delete(uploaded),
    isThere: (path) => files.has(path),
    async status(path) {
      if (!files.has(path)) throw new RockpoolError("NOT_FOUND", `${path} does not exist`, "");
      return statusOf(path, 1);
    },
  };
  return { files, ports };
}

test("an upload whose connection breaks while it is completed does not stay", async () => {
  const aborter = new AbortController();
  const { files, ports } = memory(() => aborter.abort());
  await assert.rejects(replaceFile("/d/f", BODY, aborter.signal, ports), { name: "AbortError" });
  assert.deepEqual([...files], ["/d/f"]);
});

test("an upload whose directory is renamed does not stay there", async () => {
  const { files, ports } = memory(undefined, (path) => path.replace("/d/", "/e/"));
  const rename = async (path: string) => void (await ports.status(path));
  const replaced = replaceFile("/d/f", BODY, new AbortController().signal, { ...ports, rename });
  await assert.rejects(replaced, { status: "NOT_FOUND" });
  assert.deepEqual([...files], ["/d/f"]);
});

test("an upload that is not renamed does not stay, whether that failed or was done before", async () => {
  const { signal } = new AbortController();
  const { files, ports } = memory();
  const lost = new RockpoolError("UNAVAILABLE", "This master leads no more", "");
  const failing = { ...ports, rename: () => Promise.reject(lost) };
  await assert.rejects(replaceFile("/d/f", BODY, signal, failing), lost);
  assert.deepEqual([...files], ["/d/f"]);
  const repeated = { ...ports, rename: async () => {} };
  assert.equal((await replaceFile("/d/f", BODY, signal, repeated)).path, "/d/f");
  assert.deepEqual([...files], ["/d/f"]);
  files.clear();
  const { path, name } = await replaceFile("/d/f", BODY, signal, repeated);
  assert.deepEqual({ path, name }, { path: "/d/f", name: "f" });
  assert.equal(files.size, 0);
});

for (const change of ["removed", "replaced"])
  test(`a write answers with its own file when others have ${change} it`, async () => {
    const { signal } = new AbortController();
    const { ports } = memory();
    const overtaken: ReplacingPorts = {
      ...ports,
      client: {
        ...ports.client,
        createFile: async (path) =>
          Object.assign(await ports.client.createFile(path), {
            status: { id: 77n, modifiedMs: 1 },
            lengthBytes: 1,
          }),
      },
      async status(path) {
        if (change === "removed") throw new RockpoolError("NOT_FOUND", `${path} does not exist`);
        return statusOf(path, 5);
      },
    };
    for (const write of [replaceFile, createFile]) {
      const { id, path, name, lengthBytes, isCompleted } = await write(
        "/d/f",
        BODY,
        signal,
        overtaken,
      );
      assert.deepEqual([id, path, name, lengthBytes, isCompleted], ["77", "/d/f", "f", 1, true]);
    }
  });

test("persistsOnRename() is what clients are told, for the path or for the cluster", () => {
  const name = "alluxio.user.file.persist.on.rename";
  const configuration = {
    clusterDefaults: () => new Map([[name, "true"]]),
    pathDefaults: () => new Map([["/cache", [{ name, value: "false" }]]]),
  };
  assert.equal(persistsOnRename(configuration, "/f"), true);
  assert.equal(persistsOnRename(configuration, "/cache/f"), false);
  assert.equal(
    persistsOnRename({ ...configuration, clusterDefaults: () => new Map() }, "/f"),
    false,
  );
});
