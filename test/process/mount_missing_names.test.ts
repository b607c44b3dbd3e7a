/**
 * Lookups of missing names in a directory that the mount has made, with negative caching.
 */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { mkdir, rename, writeFile } from "node:fs/promises";
import { before, describe, test } from "node:test";
import { useMount } from "./mounted_cluster.ts";
import { reasonNotToMount } from "./this_host.ts";

describe("missing names on a mount", { skip: reasonNotToMount() }, () => {
  const mounted = useMount();
  const { at } = mounted;

  before(async () => {
    const property = "rockpool.user.metadata.negative.cache=true";
    await mounted.cluster.cli("fsadmin", "pathConf", "add", "--property", property, "/");
    await mounted.mountAgain(0);
  });

  async function lookups(): Promise<number> {
    const { stdout } = await mounted.cluster.cli("fsadmin", "report", "metrics");
    const [, count] = /GetFileInfoOps\D+([\d,]+)/.exec(stdout) ?? [];
    return Number(count?.replaceAll(",", "") ?? assert.fail(stdout));
  }

  test("cost no call while only this mount adds files", async () => {
    const countBefore = await lookups();
    await mkdir(at("/own"));
    for (let n = 0; n < 20; n++) {
      for (let other = 0; other < 50; other++) assert.ok(!existsSync(at(`/own/${n + other}`)));
      await writeFile(at(`/own/.${n}`), "text");
      await rename(at(`/own/.${n}`), at(`/own/${n}`));
    }
    const count = (await lookups()) - countBefore;
    assert.ok(count < 100, `${count} calls for over 1,000 lookups`);
  });

  test("are found as soon as another client has made them", async () => {
    await mkdir(at("/shared"));
    assert.ok(!existsSync(at("/shared/theirs")));
    await writeFile(at("/shared/ours"), "text");
    await mounted.files.writeFile("/shared/theirs", "text");
    assert.ok(existsSync(at("/shared/theirs")));
  });
});
