import assert from "node:assert/strict";
import { test } from "node:test";
import { clusterOf } from "./fake_masters.ts";
import { type RespondOptions, respond } from "./response.ts";

type Stored = Readonly<Record<string, string>> | null;

async function sent(name: string, stored: Stored, options: RespondOptions = {}) {
  const path = `/${name}`;
  const masters = clusterOf({ [path]: Buffer.from("<script></script>") });
  masters.files.headers.set(path, stored);
  const client = masters.client();
  const response = await respond(client, new Request("http://x/"), path, options);
  await response.text();
  client.close();
  return Object.fromEntries(response.headers);
}

const policyOf = async (name: string, type: string, options?: RespondOptions) =>
  (await sent(name, { "content-type": type }, options))["content-security-policy"];

test("a stored type that runs script is sandboxed if the extension says otherwise", async () => {
  for (const name of ["a.png", "a.BMP", "a.3gp", "a.txt", "a.html.pdf", "a.docx", "a.tar.gz"])
    for (const type of [
      ...["text/html", "TEXT/HTML; charset=utf-8", "image/png, text/html", "image/svg+xml"],
      ...["application/xhtml+xml", "text/xml", "text/xsl", "multipart/x-mixed-replace; boundary=a"],
    ])
      assert.equal(await policyOf(name, type), "sandbox", `${name} as ${type}`);
});

test("pages, other content, and the caller's own types are not sandboxed", async () => {
  for (const name of ["about", "release-1.2", "a.html", "a.HTM", "index.php"])
    assert.equal(await policyOf(name, "text/html; charset=utf-8"), undefined, name);
  assert.equal(await policyOf("a.svg", "image/svg+xml"), undefined);
  assert.equal(await policyOf("a.xhtml", "application/xhtml+xml"), undefined);
  assert.equal(await policyOf("a.png", "image/webp"), undefined);
  assert.equal(await policyOf("a.png", "text/html", { contentType: "text/html" }), undefined);
});

test("a page whose name has a dot, but no extension of other content, is not sandboxed", async () => {
  for (const name of ["v1.2.x", "john.doe", "2.0-beta", "index.html.en", "page.html.gz"])
    assert.equal(await policyOf(name, "text/html"), undefined, name);
});

test("an unusual suffix does not make a page", async () => {
  for (const name of ["a.png ", "a.png.", "a.png~", "a.jpg:large", "a.png_1", "a.пнг"])
    for (const type of ["text/html", "multipart/x-mixed-replace; boundary=a"])
      assert.equal(await policyOf(name, type), "sandbox", `"${name}" as ${type}`);
});

test("the caller's own policy is sent beside the sandbox, and alone for a page", async () => {
  const headers = { "Content-Security-Policy": "default-src 'self'" };
  assert.equal(await policyOf("a.png", "text/html", { headers }), "default-src 'self', sandbox");
  assert.equal(await policyOf("a.html", "text/html", { headers }), "default-src 'self'");
});

test("an attachment stays one, whatever its name's letters", async () => {
  const dispositionOf = async (value: string) =>
    (await sent("a.html", { "content-disposition": value }))["content-disposition"];
  const plain = 'attachment; filename="a b.html"';
  assert.equal(await dispositionOf(plain), plain);
  assert.equal(
    await dispositionOf('attachment; filename="ё 報.html"'),
    `attachment; filename="%D1%91 %E5%A0%B1.html"; filename*=UTF-8''%D1%91%20%E5%A0%B1.html`,
  );
  for (const name of ["😀", "\ud800", "a\r\nb: c"])
    assert.match(`${await dispositionOf(`attachment; filename=${name}`)}`, /^attachment; [ -~]+$/);
});

test("a page is sandboxed while the store does not tell whether it is an attachment", async () => {
  assert.equal((await sent("a.html", null))["content-security-policy"], "sandbox");
  assert.equal((await sent("a.js", null))["content-security-policy"], undefined);
});

test("without stored headers, types go by extension, and a silent store changes nothing", async () => {
  const options = { storedHeaders: false, cacheControl: "max-age=5" };
  for (const stored of [{ "content-type": "text/html", "content-language": "de" }, null]) {
    const headers = await sent("a.png", stored, options);
    assert.deepEqual(
      Object.entries(headers).filter(([name]) => /^(content-[^l]|content-lang|cache)/.test(name)),
      [
        ["cache-control", "max-age=5"],
        ["content-type", "image/png"],
      ],
    );
  }
});
