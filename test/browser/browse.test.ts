/**
 * Browse acts on what it shows, finds files, and explains failures.
 * @module
 */
import assert from "node:assert/strict";
import { appendFileSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, type TestContext, test } from "node:test";
import type { Browser } from "playwright-core";
import { Latch } from "../../src/base/world/waiting.ts";
import { FileSystem } from "../../src/client/file_system.ts";
import { LocalCluster } from "../process/local_cluster.ts";
import { missingBrowser, openBrowser, Tab } from "./browser.ts";

describe("Browse", { skip: missingBrowser() }, () => {
  let cluster: LocalCluster;
  let files: FileSystem;
  let browser: Browser;
  before(async () => {
    [cluster, browser] = await Promise.all([
      LocalCluster.start({ masters: 1, workers: 1 }),
      openBrowser(),
    ]);
    files = await FileSystem.connect({ masters: cluster.masters });
    store(
      "top/many",
      ...Array.from({ length: 120 }, (_, name) => `part-${1000 + name}`),
      "zNeedle",
    );
    store("top/next", "f");
  });
  after(async () => {
    await browser?.close();
    await files?.close();
    await cluster?.stop();
  });

  /** Adds empty files to the under store. */
  function store(directory: string, ...names: readonly string[]): void {
    const folder = join(cluster.dir, "underFSStorage", directory);
    mkdirSync(folder, { recursive: true });
    for (const name of names) writeFileSync(join(folder, name), "");
  }

  async function open(t: TestContext, route: string, heading = "Browse") {
    const tab = await Tab.open(browser);
    t.after(() => tab.close());
    await tab.show(`http://localhost:${cluster.node("master", 1).webPort}`, route, heading);
    return tab.page;
  }

  test("an upload goes to the folder that is shown, also while that loads", async (t) => {
    const page = await open(t, "browse?path=/top");
    await page.locator("tr", { hasText: "next/" }).getByText("not listed yet").waitFor();
    const listed = new Latch();
    await page.route(/webui_browse\?path=%2Ftop%2Fnext&/, async (route) => {
      await listed.wait();
      await route.continue();
    });
    await page.getByRole("link", { name: "next/" }).click();
    await page.getByText("Loading…").waitFor();
    const file = { name: "up", mimeType: "text/plain", buffer: Buffer.from("x") };
    await page.locator("input[type=file]").setInputFiles(file);
    await page.getByText("/top/next/up is there.").waitFor();
    listed.open();
    await page.getByRole("link", { name: "up", exact: true }).waitFor();
    assert.equal(await files.exists("/top/up"), false);
  });

  test("a folder is searched by name, and has its true count past the end", async (t) => {
    const page = await open(t, "browse?path=/top/many&offset=5000");
    await page.getByText("121 entries").waitFor();
    await page.getByRole("searchbox", { name: "Search by name" }).fill("needle");
    await page.getByRole("link", { name: "zNeedle" }).waitFor();
    await page.getByRole("textbox", { name: "Path" }).fill("part-111");
    await page.keyboard.press("Enter");
    await page.getByText("10 entries").waitFor();
  });

  test("a folder is refreshed from its store, also for a delete", async (t) => {
    store("stale/inner", "old");
    const page = await open(t, "browse?path=/stale/inner");
    await page.getByRole("link", { name: "old" }).waitFor();
    store("stale/inner", "new");
    await page.getByRole("button", { name: "Refresh from store" }).click();
    await page.getByRole("link", { name: "new" }).waitFor();
    await page.getByText("shows what its under store has").waitFor();
    await page.getByRole("link", { name: "stale", exact: true }).click();
    const [remove, dialog] = [
      page.getByRole("button", { name: "Delete inner" }),
      page.getByRole("dialog"),
    ];
    await remove.click();
    assert.equal(await page.getByText("shows what its under store has").count(), 0);
    store("stale/inner/deep", "unseen");
    await dialog.getByRole("button", { name: "Delete" }).click();
    await dialog.getByText("Nothing was deleted").waitFor();
    await dialog.getByRole("button", { name: "Refresh from store" }).click();
    await page.locator("tr", { hasText: "inner/" }).getByText("3 entries").waitFor();
    await remove.click();
    await dialog.getByRole("button", { name: "Delete" }).click();
    await page.getByText("/stale/inner is deleted.").waitFor();
  });

  test("a file's page reads it once, and cuts no character in two", async (t) => {
    await files.writeFile("/text", `${"a".repeat(5 * 1024 - 1)}€ and more`);
    const page = await open(t, "browse?path=/");
    let readCount = 0;
    page.on("request", (request) => {
      if (/webui_browse.*length=[1-9]/.test(request.url())) readCount++;
    });
    await page.getByRole("link", { name: "text", exact: true }).click();
    await page.locator(".content", { hasText: /a€$/ }).waitFor();
    for (let poll = 0; poll < 2; poll++) await page.waitForResponse(/webui_browse.*length=0/);
    assert.equal(readCount, 1);
    await page.getByRole("link", { name: "Next" }).click();
    await page.locator(".content", { hasText: /^ and more$/ }).waitFor();
  });

  test("the filter searches the whole log", async (t) => {
    const early = Array.from({ length: 10 }, (_, number) => `early Needle ${number}\n`).join("");
    const folder = (await cluster.masterCli(1, "conf", "get", "alluxio.logs.dir")).stdout.trim();
    mkdirSync(folder, { recursive: true });
    appendFileSync(join(folder, "long.log"), early + "later line\n".repeat(10_000));
    const page = await open(t, "logs?path=long.log", "Logs");
    await page.getByRole("searchbox", { name: "Filter lines" }).fill("needle");
    await page.getByText("10 lines").waitFor();
    assert.equal(await page.locator(".log").innerText(), early.trimEnd());
  });

  test("a request that fails is explained in our words", async (t) => {
    const page = await open(t, "browse?path=/top");
    await page.route(/webui_browse|refresh/, (route) => route.abort());
    await page.getByRole("alert").getByText("cannot be reached").waitFor();
    await page.getByRole("button", { name: "Refresh from store" }).click();
    await page.getByRole("alert").getByText("The change may be made all the same").waitFor();
  });

  test("a file whose only copy is on a dead worker shows its details, and the reason", async (t) => {
    await files.writeFile("/only", "x", { writeType: "MUST_CACHE" });
    cluster.kill("worker", 1, "SIGKILL");
    const page = await open(t, "browse?path=/only");
    await page.getByText("not persisted").waitFor();
    await page.getByRole("heading", { name: "Blocks (1)" }).waitFor();
    await page
      .getByRole("alert")
      .getByText(/cannot be read\. .*worker/)
      .waitFor();
  });
});
