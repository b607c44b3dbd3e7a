/** The layout of the mount table, in a real browser. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { LocalCluster } from "../process/local_cluster.ts";
import { missingBrowser, openBrowser, Tab } from "./browser.ts";

const skip = missingBrowser();

test("the mount table fits while the state of its store is unknown", { skip }, async (t) => {
  const cluster = await LocalCluster.start({ masters: 1, workers: 1 });
  t.after(() => cluster.stop());
  const browser = await openBrowser();
  t.after(() => browser.close());
  const tab = await Tab.open(browser);
  await tab.page.route("**/rockpool/health", () => {}); // never answered
  await tab.show(`http://localhost:${cluster.node("master", 1).webPort}`, "mounts", "Mounts");
  await tab.page.locator("td .usage").waitFor();
  await tab.page.locator("td .badge", { hasText: "unknown" }).waitFor();
  assert.deepEqual(await tab.cutOff(), []);
});
