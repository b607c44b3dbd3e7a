import assert from "node:assert/strict";
import { test } from "node:test";
import { finishFile } from "./leftovers.ts";
import { mountFake } from "./mount_fixture.ts";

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
  await finishFile(clients, "root", { id: half.id, user: "root", hidden: null, back: null });
  await finishFile(clients, "root", setAside);
  assert.deepEqual([...cluster.files.keys()], ["/", "/x"]);
  assert.equal(cluster.files.get("/x")?.lengthBytes, 3);
});
