/**
 * Data of released builds. Promise under test: a cluster that an older build has written opens
 * whole with this one, from its rows and from its journal alone.
 *
 * `test/released/BUILD/` holds the folder of a local cluster, and its namespace as that build
 * listed it, with the MD5 of each file. The journal knows its masters by their ports, and the
 * namespace its under store by a path: so the test runs with a network and a /tmp of its own.
 * @module
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { FileSystem } from "../../src/client/file_system.ts";
import { RULES } from "../../src/master/model/rules.ts";
import { isolate } from "./isolation.ts";
import { LocalCluster } from "./local_cluster.ts";
import { listOf } from "./whole_listing.ts";

const RELEASED = "test/released";
/** Where the under stores of these clusters were. */
const PLACE = "/tmp/rel1";
/** A mount whose store was not kept with the data. */
const ELSEWHERE = /^\/m2(\/|$)/;
const FEATURE_LEVELS: Readonly<Record<string, number>> = {
  "46ce0a8": 11,
  "14cedc8": 12,
  "1cb65bf": 13,
  "28799a2": 14,
  a99835b: 15,
};
const OWN_OPTIONS = process.env["NODE_OPTIONS"] ?? "";
const DAY_MS = 86_400_000;

/**
 * Sets the clock of the daemons that start from now on to the day after a listing. Its times to
 * live end after ten days.
 */
function setClocksAfter(listing: readonly string[]): void {
  const lastMs = Math.max(...listing.map((line) => Number(/\|mtime=(\d+)/.exec(line)?.[1])));
  const script = `const { now } = Date; Date.now = () => now() + ${lastMs + DAY_MS - Date.now()};`;
  process.env["NODE_OPTIONS"] =
    `${OWN_OPTIONS} --import=data:text/javascript,${encodeURIComponent(script)}`;
}

/** Clients see a symbolic link, here to a file beside it, as that file. */
function followed(line: string, _at: number, lines: readonly string[]): string {
  const [, path = "", name] = /^([^|]+).*rockpool\.link=(\w+)/.exec(line) ?? [];
  if (name === undefined) return line;
  const target = join(path, "..", name);
  return lines.find((one) => one.startsWith(`${target}|`))?.replace(target, path) ?? line;
}

for (const build of isolate() ? readdirSync(RELEASED) : [])
  describe(`a cluster of build ${build}`, () => {
    let cluster: LocalCluster;
    let files: FileSystem;
    const expected = readFileSync(join(RELEASED, build, "namespace.list"), "utf8")
      .trimEnd()
      .split("\n")
      .map((line) => line.replace(/(?:default:)?(?:user|group|other)::...(?:, )?/g, ""))
      .map((line) => line.replaceAll(", ]", "]"))
      // One listing has its digests without leading zeros.
      .map((line) => line.replace(/(?<=\|)[0-9a-f]+$/, (md5) => md5.padStart(32, "0")))
      .map(followed)
      .sort();

    before(async () => {
      mkdirSync(PLACE);
      execFileSync("tar", ["xzf", join(RELEASED, build, "data.tar.gz"), "-C", PLACE]);
      cluster = LocalCluster.at(join(PLACE, "data"));
      // This one reads its whole journal again.
      rmSync(join(PLACE, "data/master-2/metastore"), { recursive: true });
      setClocksAfter(expected);
      await cluster.startAll();
      await cluster.until(
        "the upgrade is finished",
        async () =>
          FEATURE_LEVELS[build] === RULES ||
          cluster.log("master", await cluster.leader()).includes(`rulesAdopted rules=${RULES}`),
      );
      files = await FileSystem.connect({ masters: cluster.masters });
    });
    after(async () => {
      await files?.close();
      await cluster?.stop();
      rmSync(PLACE, { recursive: true, force: true });
    });

    /**
     * The under stores are copies with other inodes and times, so their files count as changed.
     * They must not be asked, as they would be for blocks that no worker has reported yet.
     */
    async function listed(): Promise<string[]> {
      await cluster.until("the workers have reported all blocks", async () => {
        for await (const file of files.listStatus("/", { isRecursive: true })) {
          if (file.isDirectory || file.lengthBytes === 0 || ELSEWHERE.test(file.path)) continue;
          if (file.inAlluxioPercentage < 100) return false;
        }
        return true;
      });
      return listOf(files, ELSEWHERE);
    }

    test("its namespace and files are as they were", async () => {
      assert.deepEqual(await listed(), expected);
    });

    test("a master that reads all entries again comes to the same", async () => {
      const heir = cluster.journalAddress(2);
      if ((await cluster.leader()) !== 2)
        assert.equal((await cluster.cli("journal", "quorum", "elect", "-address", heir)).exit, 0);
      await cluster.until("master 2 leads", async () => (await cluster.leader()) === 2);
      assert.deepEqual(await listed(), expected);
    });
  });
