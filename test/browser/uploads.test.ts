/**
 * The failure of an upload reaches its user, wherever they have gone meanwhile.
 * @module
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { LocalCluster } from "../process/local_cluster.ts";
import { missingBrowser, openBrowser, Tab } from "./browser.ts";

test("a failed upload is shown on another page, which moves to the next leader once it is dismissed", {
  skip: missingBrowser(),
}, async (t) => {
  const cluster = await LocalCluster.start({ masters: 3, workers: 1 });
  const browser = await openBrowser();
  t.after(async () => {
    await browser.close();
    await cluster.stop();
  });
  const leader = await cluster.leader();
  const base = `http://localhost:${cluster.node("master", leader).webPort}`;
  const tab = await Tab.open(browser, { width: 390 });
  const { page } = tab;
  await tab.show(base, "browse", "Browse");
  await page.route(/\/upload\?path=%2Fb$/, async (route) => {
    await page.getByRole("link", { name: "Workers" }).click();
    await page.getByRole("heading", { level: 1, name: "Workers" }).waitFor();
    await page.getByRole("progressbar", { name: "Sending b" }).waitFor();
    cluster.kill("master", leader, "SIGKILL");
    await route.continue();
  });
  const buffer = Buffer.from("x");
  const files = ["a", "b", "c"].map((name) => ({ name, mimeType: "text/plain", buffer }));
  await page.locator("input[type=file]").setInputFiles(files);
  const failure = page.getByRole("alert").getByText("The upload of /b has failed.");
  assert.match(
    (await failure.textContent()) ?? "",
    /before it: 1 file\. Not sent after it: 1 file\./,
  );

  // Without the failure it would have moved by now.
  await page.getByText(/has not answered for ([3-9]|\d\d+)\D*s.*The leader is/).waitFor();
  assert.ok(page.url().startsWith(base));
  assert.deepEqual(await tab.cutOff(), []);
  await tab.shot("upload-failed");
  await page.getByRole("button", { name: "Dismiss" }).click();
  await page.waitForURL((url) => url.origin !== base);
});
