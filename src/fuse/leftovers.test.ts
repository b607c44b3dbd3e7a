import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { finishFile } from "./leftovers.ts";
import { mountFake } from "./mount_fixture.ts";
import { finishOthers, UnfinishedFiles } from "./unfinished.ts";

test("a file that a killed mount had set aside returns to its directory, which has moved", async () => {
  const { cluster, clients } = await mountFake();
  const ids = await clients.use("root", async (files) => {
    await files.createDirectory("/d");
    await files.writeFile("/.hidden", "old");
    const [file, directory] = [await files.getStatus("/.hidden"), await files.getStatus("/d")];
    await files.rename("/d", "/e");
    await files.createDirectory("/d");
    return { id: file.id, directoryId: directory.id };
  });
  await finishFile(clients, "root", { ...ids, user: "root", hidden: ".hidden", back: "/d/x" });
  assert.deepEqual([...cluster.files.keys()].sort(), ["/", "/d", "/e", "/e/x"]);
});

test("a file whose name has a half-written one is not removed early, and returns after it", async () => {
  const { cluster, clients } = await mountFake();
  const [half, old] = await clients.use("root", async (files) => {
    await files.writeFile("/.hidden", "old");
    const out = await files.createFile("/x");
    out.on("error", () => undefined);
    return [out.status, await files.getStatus("/.hidden")];
  });
  const setAside = { id: old.id, user: "root", hidden: ".hidden", back: "/x" };
  await finishFile(clients, "root", setAside, { onlyPutsBack: true });
  await assert.rejects(finishFile(clients, "root", setAside), /kept as the old version of \/x/);
  await finishFile(clients, "root", { id: half.id, user: "root", hidden: null, back: null });
  await finishFile(clients, "root", setAside);
  assert.deepEqual([...cluster.files.keys()], ["/", "/x"]);
  assert.equal(cluster.files.get("/x")?.lengthBytes, 3);
});

test("set-aside files return when another killed mount has half written their names", async (t) => {
  const { cluster, clients } = await mountFake();
  const folder = mkdtempSync(join(tmpdir(), "rockpool-leftovers-"));
  t.after(() => rmSync(folder, { recursive: true }));
  // Each mount is in the way of the other, so their order does not matter.
  const a = await UnfinishedFiles.open(folder, "c");
  const b = await UnfinishedFiles.open(folder, "c");
  for (const [name, setsAside, writes] of [
    ["x", a, b],
    ["y", b, a],
  ] as const)
    await clients.use("root", async (files) => {
      await files.writeFile(`/.${name}`, "old");
      const { id } = await files.getStatus(`/.${name}`);
      setsAside.begin({ id, user: "root", hidden: `.${name}`, back: `/${name}` });
      const out = await files.createFile(`/${name}`);
      out.on("error", () => undefined);
      writes.begin({ id: out.status.id, user: "root", hidden: null, back: null });
    });
  for (const notes of [a, b]) notes.close();
  await finishOthers(
    folder,
    "c",
    (file) => finishFile(clients, "root", file),
    (file) => finishFile(clients, "root", file, { onlyPutsBack: true }),
  );
  assert.deepEqual([...cluster.files.keys()].sort(), ["/", "/x", "/y"]);
});
