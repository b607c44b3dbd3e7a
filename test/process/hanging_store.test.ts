/**
 * A mounted folder hangs, as one on NFS does whose server is gone. Files of other stores are
 * written, persisted and read all the same.
 * @module
 */
import assert from "node:assert/strict";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { FileSystem } from "../../src/client/file_system.ts";
import { hang } from "./hanging_folder.ts";
import { LocalCluster } from "./local_cluster.ts";
import { reasonNotToMount } from "./this_host.ts";

/** More than each process has threads for files. */
const CALLS = 80;

describe("a store that hangs", { skip: reasonNotToMount() }, () => {
  let cluster: LocalCluster;
  let files: FileSystem;
  let release = async () => {};
  const hanging: Promise<unknown>[] = [];
  const each = (work: (number: number) => Promise<unknown>) => {
    for (let number = 0; number < CALLS; number++) hanging.push(work(number).catch(() => {}));
  };

  before(async () => {
    cluster = await LocalCluster.start({ masters: 1, workers: 1 });
    files = await FileSystem.connect({ masters: cluster.masters });
    for (const name of ["dead", "well"]) {
      const folder = join(cluster.dir, name);
      mkdirSync(folder);
      for (let number = 0; number < CALLS; number++)
        writeFileSync(join(folder, `file${number}`), `${name} ${number}`);
      await files.mount(`/${name}`, folder);
      for await (const _ of files.listStatus(`/${name}`));
    }
    await files.readFile("/dead/file0");
    await files.readFile("/well/file0");
    release = await hang(join(cluster.dir, "dead"));
  });
  after(async () => {
    await release();
    await Promise.all(hanging);
    await files?.close();
    await cluster?.stop();
  });

  async function othersWork(name: string): Promise<void> {
    await files.createDirectory(`/well/${name}`);
    await files.writeFile(`/well/${name}/through`, Buffer.from(name), {
      writeType: "CACHE_THROUGH",
    });
    await files.writeFile(`/well/${name}/async`, Buffer.from(name), { writeType: "ASYNC_THROUGH" });
    await cluster.until("it is persisted", () =>
      existsSync(join(cluster.dir, "well", name, "async")),
    );
    assert.equal(Buffer.from(await files.readFile("/well/file0")).toString(), "well 0");
    assert.equal(Buffer.from(await files.readFile("/dead/file0")).toString(), "dead 0");
    assert.equal(Buffer.from(await files.readFile("/well/file9")).toString(), "well 9");
  }

  test("while masters look into it", async () => {
    each((number) => files.getStatus(`/dead/none${number}`, { syncIntervalMs: 0 }));
    await othersWork("looks");
  });

  test("while masters change it", async () => {
    each((number) => files.createDirectory(`/dead/new${number}`));
    await othersWork("changes");
  });

  test("while workers read and write it", async () => {
    each((number) => files.readFile(`/dead/file${number + 1}`));
    each((number) =>
      files.writeFile(`/dead/new${number}`, Buffer.from("x"), { writeType: "ASYNC_THROUGH" }),
    );
    each((number) => files.load(`/dead/file${number + 1}`));
    await othersWork("blocks");
    assert.equal(await files.load("/well/file10"), "loaded");
  });
});
