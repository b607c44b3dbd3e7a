/**
 * The web UI deletes only what its dialog names, and only while the user wants it.
 * @module
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { FileSystem } from "../../src/client/file_system.ts";
import { LocalCluster } from "../process/local_cluster.ts";
import { missingBrowser, openBrowser, Tab } from "./browser.ts";

test("a delete leaves a file that has taken the name, and Cancel ends its request", {
  skip: missingBrowser(),
}, async (t) => {
  const cluster = await LocalCluster.start({ masters: 1, workers: 1 });
  const files = await FileSystem.connect({ masters: cluster.masters });
  const browser = await openBrowser();
  t.after(async () => {
    await browser.close();
    await files.close();
    await cluster.stop();
  });
  await files.writeFile("/f", "old");
  const tab = await Tab.open(browser);
  const { page } = tab;
  const dialog = page.getByRole("dialog");
  const press = (name: string) => dialog.getByRole("button", { name }).click();
  await tab.show(`http://localhost:${cluster.node("master", 1).webPort}`, "browse", "Browse");
  await files.writeFile("/next", "new");
  await page.getByRole("button", { name: "Delete f" }).click();
  await dialog.waitFor();
  await files.rename("/next", "/f", { isOverwrite: true });
  await press("Delete");
  await dialog.getByText("by others meanwhile").waitFor();
  assert.equal(Buffer.from(await files.readFile("/f")).toString(), "new");

  await page.route("**/remove", () => {});
  await Promise.all([page.waitForRequest("**/remove"), press("Delete")]);
  const ended = page.waitForEvent("requestfailed", (one) => one.url().endsWith("/remove"));
  await Promise.all([ended, press("Cancel")]);
  await page.getByText("It may be done all the same").waitFor();
});
