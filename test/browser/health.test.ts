/**
 * The overview never says that there is no problem while there is one.
 * @module
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { FileSystem } from "../../src/client/file_system.ts";
import { LocalCluster } from "../process/local_cluster.ts";
import { missingBrowser, openBrowser, Tab } from "./browser.ts";

test("the overview names a cache-only file, a silent worker and a lost quorum", {
  skip: missingBrowser(),
}, async (t) => {
  const cluster = await LocalCluster.start({ masters: 3, workers: 1 });
  const files = await FileSystem.connect({ masters: cluster.masters });
  const browser = await openBrowser();
  t.after(async () => {
    await browser.close();
    await files.close();
    await cluster.stop();
  });
  const tab = await Tab.open(browser);
  const { page } = tab;
  const leader = await cluster.leader();
  const web = `http://localhost:${cluster.node("master", leader).webPort}`;
  const allIsWell = page.getByText("No problems found");
  const row = async (text: RegExp) => {
    const found = page.locator(".notice").filter({ hasText: text });
    await found.waitFor();
    assert.equal(await allIsWell.count(), 0);
    return found;
  };
  await tab.show(web, "overview", "Overview");
  await allIsWell.waitFor();

  await files.writeFile("/scratch/only", "x", { writeType: "MUST_CACHE" });
  const cacheOnly = await row(/1 file is only in the cache.*rockpool fs persist/);
  assert.doesNotMatch(await page.locator("main").innerText(), /scratch/);
  await cacheOnly.getByRole("link", { name: "Show the files" }).click();
  await page.locator('.notice a[href$="path=%2Fscratch%2Fonly"]').waitFor();

  await tab.show(web, "overview", "Overview");
  cluster.kill("worker", 1, "SIGKILL");
  await row(/Silent workers.*localhost:\d+.*rockpool process start workers/);

  const standbys = [1, 2, 3].filter((number) => number !== leader);
  for (const number of standbys) cluster.kill("master", number, "SIGKILL");
  const text = await (await row(/The quorum is lost.*rockpool process start masters/)).innerText();
  for (const number of standbys)
    assert.ok(text.includes(`:${cluster.node("master", number).rpcPort}`), text);
});
