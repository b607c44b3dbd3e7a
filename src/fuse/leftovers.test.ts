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
