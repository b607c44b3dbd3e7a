/**
 * Data of released builds. Promise under test: a cluster that an older build has written opens
 * whole with this one, from its rows and from its journal alone, also while one master is down.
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
import { MINIMUM_RULES } from "../../src/master/model/rules.ts";
import { isolate } from "./isolation.ts";
import { LocalCluster } from "./local_cluster.ts";
import { listOf } from "./whole_listing.ts";

const RELEASED = "test/released";
/** Where the under stores of these clusters were. */
const PLACE = "/tmp/rel1";
/** A mount whose store was not kept with the data. */
const ELSEWHERE = /^\/m2(\/|$)/;
/** The first release with `MINIMUM_RULES`. A leader raises the level of earlier ones by itself. */
const AT_MINIMUM_LEVEL = "3efe416";
const ADDED = "/added-after-the-upgrade";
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
      // Master 3 stays down at first.
      await Promise.all([1, 2].map((number) => cluster.startProcess("master", number)));
      await Promise.all([1, 2].map((number) => cluster.startProcess("worker", number)));
      files = await FileSystem.connect({
        masters: cluster.masters,
        defaults: { syncIntervalMs: -1 },
      });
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

    async function elect(number: number): Promise<void> {
      const heir = cluster.journalAddress(number);
      if ((await cluster.leader()) !== number)
        assert.equal((await cluster.cli("journal", "quorum", "elect", "-address", heir)).exit, 0);
      await cluster.until(
        `master ${number} leads`,
        async () => (await cluster.leader()) === number,
      );
    }

    test("its namespace and files are as they were", async () => {
      await elect(1);
      assert.deepEqual(await listed(), expected);
    });

    test("a master that reads all entries again comes to the same", async () => {
      await elect(2);
      assert.deepEqual(await listed(), expected);
    });

    test("it has today's features while a master is down, which catches up later", async () => {
      const logs = [1, 2].map((number) => cluster.log("master", number)).join();
      if (build !== AT_MINIMUM_LEVEL)
        assert.ok(logs.includes(`rulesAdopted rules=${MINIMUM_RULES}`));
      await files.writeFile(ADDED, "staged", { isStaged: true, writeType: "CACHE_THROUGH" });
      const before = await listed();
      await cluster.startProcess("master", 3);
      await elect(3);
      assert.deepEqual(await listed(), before);
      assert.equal(Buffer.from(await files.readFile(ADDED)).toString(), "staged");
    });
  });
