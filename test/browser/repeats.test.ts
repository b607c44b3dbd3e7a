/**
 * Chromium sends a request again, unasked, when a reused connection breaks before the answer. One
 * click must still change the files once.
 * @module
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { test } from "node:test";
import { FileSystem } from "../../src/client/file_system.ts";
import { LocalCluster } from "../process/local_cluster.ts";
import { missingBrowser, openBrowser, Tab } from "./browser.ts";

test("a delete or rename whose answer is lost leaves the file that others wrote since", {
  skip: missingBrowser(),
}, async (t) => {
  const cluster = await LocalCluster.start({ masters: 1, workers: 1 });
  const files = await FileSystem.connect({ masters: cluster.masters });
  const browser = await openBrowser();
  /** Runs in place of the next answer to a POST; the connection is cut afterwards. */
  let meanwhile: (() => Promise<unknown>) | null = null;
  const proxy = createServer((near) => {
    const far = connect(cluster.node("master", 1).webPort, "localhost");
    let instead: typeof meanwhile = null;
    const cut = () => {
      near.destroy();
      far.destroy();
    };
    for (const socket of [near, far]) socket.on("error", cut).on("close", cut);
    near.on("data", (bytes) => {
      if (bytes.toString().startsWith("POST ")) [instead, meanwhile] = [meanwhile, null];
      far.write(bytes);
    });
    far.on("data", (bytes) => {
      if (instead === null) return void near.write(bytes);
      far.pause();
      void instead().finally(cut);
    });
  }).listen(0, "127.0.0.1");
  t.after(async () => {
    await browser.close();
    proxy.close();
    await files.close();
    await cluster.stop();
  });
  await once(proxy, "listening");
  const { port } = proxy.address() as AddressInfo; // it listens on TCP
  await files.writeFile("/f", Buffer.from("old"));

  for (const action of ["Delete", "Rename"]) {
    const tab = await Tab.open(browser);
    const { page } = tab;
    await tab.show(`http://127.0.0.1:${port}`, "browse", "Browse");
    meanwhile = async () => {
      if (action === "Rename") await files.delete("/g");
      await files.writeFile("/f", Buffer.from(`after ${action}`));
    };
    await page.getByRole("button", { name: `${action} f` }).click();
    if (action === "Rename") await page.getByLabel("New path").fill("/g");
    await page.getByRole("dialog").getByRole("button", { name: action }).click();
    await page
      .getByRole("alert")
      .or(page.getByText(/is deleted|was renamed/))
      .waitFor();
    assert.equal(Buffer.from(await files.readFile("/f")).toString(), `after ${action}`);
    await tab.close();
  }
});
