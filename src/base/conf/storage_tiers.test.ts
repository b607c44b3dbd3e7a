import assert from "node:assert/strict";
import { test } from "node:test";
import { createConfiguration } from "./configuration.ts";
import { storageTiers } from "./storage_tiers.ts";

/** Tiers from the lines of a site file, whose names leave out "alluxio.worker.". */
function tiersOf(lines: Readonly<Record<string, string>>) {
  const assignments = Object.entries(lines).map(([name, value]) => ({
    name: `alluxio.worker.${name}`,
    value,
    origin: "site",
  }));
  return storageTiers(createConfiguration([{ source: "SITE_PROPERTY", assignments }]));
}

test("storageTiers() gives one tier by default, as large as the RAM disk", () => {
  const watermarks = { high: 0.95, low: 0.7 };
  const directory = { path: "/mnt/ramdisk", quotaBytes: 1024 ** 3, mediumType: "MEM" };
  assert.deepEqual(tiersOf({}), [{ alias: "MEM", directories: [directory], watermarks }]);
  const [tier] = tiersOf({ "ramdisk.size": "2GB" });
  assert.equal(tier?.directories[0]?.quotaBytes, 2 * 1024 ** 3);
});

const TWO = {
  "tieredstore.levels": "2",
  "tieredstore.level0.dirs.quota": "16GB",
  "tieredstore.level1.alias": "SSD",
  "tieredstore.level1.dirs.path": "/mnt/ssd1, /mnt/ssd2",
  "tieredstore.level1.dirs.quota": "100GB,50GB",
};

test("storageTiers() reads several tiers, with quota and medium of each directory", () => {
  const [, ssd] = tiersOf({ ...TWO, "tieredstore.level1.watermark.high.ratio": "0.8" });
  assert.deepEqual(ssd, {
    alias: "SSD",
    directories: [
      { path: "/mnt/ssd1", quotaBytes: 100 * 1024 ** 3, mediumType: "SSD" },
      { path: "/mnt/ssd2", quotaBytes: 50 * 1024 ** 3, mediumType: "SSD" },
    ],
    watermarks: { high: 0.8, low: 0.7 },
  });
  const [, mixed] = tiersOf({ ...TWO, "tieredstore.level1.dirs.mediumtype": "SSD,HDD" });
  assert.deepEqual(
    mixed?.directories.map(({ mediumType }) => mediumType),
    ["SSD", "HDD"],
  );
});

const FAULTS: readonly (readonly [Readonly<Record<string, string>>, RegExp])[] = [
  [{ "tieredstore.levels": "3" }, /level2\.alias is not set, although .*levels=3/],
  [{ "tieredstore.level1.dirs.quota": "1GB,2GB,3GB" }, /has 2 directories and .*quota 3 values/],
  [{ "tieredstore.level1.alias": "MEM" }, /Two tiers are called MEM/],
  [{ "tieredstore.level1.dirs.path": "/a,/mnt/ramdisk/" }, /\/mnt\/ramdisk is named twice/],
  [{ "tieredstore.level1.dirs.path": "," }, /level1\.dirs\.path names no directory/],
  [
    {
      "tieredstore.level0.watermark.low.ratio": "0.9",
      "tieredstore.level0.watermark.high.ratio": "0.8",
    },
    /low\.ratio=0\.9 is above .*high/,
  ],
];

for (const [lines, message] of FAULTS)
  test(`storageTiers() refuses ${JSON.stringify(lines)}, and says what to set`, () => {
    assert.throws(() => tiersOf({ ...TWO, ...lines }), { status: "INVALID_ARGUMENT", message });
  });
