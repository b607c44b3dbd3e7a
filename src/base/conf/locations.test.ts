import assert from "node:assert/strict";
import { test } from "node:test";
import { createConfiguration } from "./configuration.ts";

const withSetting = (name: string, value: string) =>
  createConfiguration([
    { source: "SITE_PROPERTY", assignments: [{ name, value, origin: "site:1" }] },
  ]);

test("paths that only a shell would expand are refused", () => {
  for (const name of [
    "alluxio.master.journal.folder",
    "alluxio.master.metastore.dir",
    "alluxio.work.dir",
    "alluxio.worker.tieredstore.level0.dirs.path",
  ]) {
    for (const value of ["~/data", "$HOME/data"])
      assert.throws(() => withSetting(name, value), /site:1.*not expanded/);
    assert.equal(withSetting(name, "./~/data").text(name), "./~/data");
    assert.equal(withSetting(name, `\${alluxio.home}/data`).text(name), "/opt/alluxio/data");
  }
});
