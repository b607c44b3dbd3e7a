/**
 * The commands of docs/guide/edge.md run as they stand, on a bucket that has objects already.
 * miniflare stands in for `wrangler dev`, and the cluster's certificate for a public one.
 * @module
 */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { get } from "node:https";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { after, before, describe, type TestContext, test } from "node:test";
import { promisify } from "node:util";
import { build } from "esbuild";
import { freePortOffset } from "../../src/tools/local/free_ports.ts";
import { isRunnable } from "../interop/java_client.ts";
import { canRunMinio, type Minio, serve, startMinio } from "../services/minio_server.ts";
import { freePorts } from "../services/ports.ts";
import { ACCESS_KEY, SECRET_KEY } from "../services/s3_servers.ts";
import { missingRuntime, startWorker } from "./runtimes.ts";

const NGINX = ["nginx", "/usr/sbin/nginx"].find((program) => isRunnable(program, "-v"));
const GUIDE = readFileSync("docs/guide/edge.md", "utf8");
const [SITE_COMMANDS = [], UPLOAD_COMMANDS = []] = (GUIDE.match(/```console.*?```/gs) ?? []).map(
  (block): string[] => block.match(/(?<=^\$ ).*/gm) ?? [],
);

/** Writes, and reads a link, through the proxy. Node trusts further CAs only from its start. */
const VISITOR = `
import { readFileSync } from "node:fs";
const [, client, masters, token] = process.argv;
const { connect, signUrl, writeFile } = await import(client);
const signed = { secret: readFileSync("edge.secret"), user: "app", ttlMs: 600000 };
const rockpool = connect({ masters, token, follow: false, budgetMs: 60000 });
await writeFile(rockpool, "/data/inbox/note", "uploaded");
rockpool.close();
console.log(await (await fetch(await signUrl(masters, "/data/inbox/note", signed))).text());
`;

test("a Worker can import the ready one from Rockpool's own package", async (t) => {
  const project = mkdtempSync(join(tmpdir(), "rockpool-edge-project-"));
  t.after(() => rmSync(project, { recursive: true }));
  for (const path of ["package.json", "workers-runtime/package.json", "workers-runtime/dist"])
    cpSync(path, join(project, "node_modules/rockpool", path), { recursive: true });
  const { outputFiles } = await build({
    ...{ bundle: true, write: false, format: "esm", platform: "browser", external: ["*.wasm"] },
    conditions: ["workerd", "worker"],
    stdin: { contents: 'export { default } from "rockpool/edge/worker";', resolveDir: project },
  });
  assert.match(outputFiles[0]?.text ?? "", /ROCKPOOL_MASTERS/);
});

describe("the guide", { skip: missingRuntime("miniflare") || !canRunMinio() }, () => {
  const home = mkdtempSync(join(tmpdir(), "rockpool-edge-guide-"));
  const security = join(home, "data/conf/security");
  let minio: Minio;
  let offset: number;

  const put = (name: string, Body: string) =>
    minio.client.putObject({ Bucket: "bucket", Key: `data/site/${name}`, Body });

  async function shell(script: string, ...words: string[]): Promise<string> {
    const env = {
      ...{ PATH: process.env["PATH"], HOME: home, ALLUXIO_HOME: home },
      ...{ AWS_ENDPOINT_URL: minio.endpoint, AWS_EC2_METADATA_DISABLED: "true" },
      ...{ AWS_ACCESS_KEY_ID: ACCESS_KEY, AWS_SECRET_ACCESS_KEY: SECRET_KEY },
      ...{ AWS_REGION: "us-east-1", NODE_EXTRA_CA_CERTS: process.env["NODE_EXTRA_CA_CERTS"] },
    };
    const run = promisify(execFile)("bash", ["-ec", script, "-", ...words], { cwd: home, env });
    return (await run).stdout.trim();
  }

  before(async () => {
    [minio, offset] = await Promise.all([startMinio("bucket"), freePortOffset(3, 1)]);
    await put("old.html", "old");
    cpSync("examples/edge_site/public", join(home, "examples/edge_site/public"), {
      recursive: true,
    });
    mkdirSync(join(home, "bin"));
    const shape = `--port-offset ${offset} --workers 1`;
    writeFileSync(
      join(home, "bin/rockpool"),
      `#!/bin/bash\n[ -e data ] || set -- "$@" ${shape}\nexec ${resolve("bin/rockpool")} "$@"\n`,
      { mode: 0o755 },
    );
    assert.match(SITE_COMMANDS.at(-1) ?? "", /npx wrangler dev$/);
    const withoutNpm = "npm() { :; }; npx() { printenv NODE_EXTRA_CA_CERTS; }";
    const said = await shell([withoutNpm, ...SITE_COMMANDS].join("\n"));
    process.env["NODE_EXTRA_CA_CERTS"] = said.split("\n").at(-1);
  });
  after(async () => {
    await shell("bin/rockpool local stop");
    await minio.stop();
    rmSync(home, { recursive: true, force: true });
  });

  /** Runs the example with its own variables. @returns fetches a page */
  async function site(t: TestContext, more = {}) {
    const settings = readFileSync("examples/edge_site/wrangler.jsonc", "utf8");
    const { vars } = JSON.parse(settings.replace("19999", `${19_999 + offset}`));
    const secret = readFileSync(join(home, "examples/edge_site/.dev.vars"), "utf8");
    const variables = { ...vars, ...Object.fromEntries([secret.trim().split("=")]), ...more };
    const folder = mkdtempSync(join(home, "worker-"));
    const worker = await startWorker(folder, "examples/edge_site/worker.js", variables);
    t.after(() => worker.close());
    return async (path: string) => (await fetch(`http://127.0.0.1:${worker.port}${path}`)).text();
  }

  test("the site has the example's pages and the bucket's, also after a restart", async (t) => {
    const page = await site(t);
    assert.equal(await page("/"), readFileSync("examples/edge_site/public/index.html", "utf8"));
    assert.equal(await page("/old.html"), "old");
    await shell("bin/rockpool local stop; bin/rockpool local start");
    await put("new.html", "new");
    assert.equal(await page("/new.html"), "new");
  });

  /** Runs the example of a proxy. @returns its URL */
  async function proxy(t: TestContext): Promise<string> {
    const [port, ready] = await freePorts(2);
    const example = readFileSync("examples/edge_proxy/nginx.conf", "utf8")
      .replace(/(?<=localhost:)\d+/g, (given) => `${Number(given) + offset}`)
      .replace("listen 443", `listen 127.0.0.1:${port}`)
      .replace(/\/etc\S+fullchain/, `${security}/cert`)
      .replace(/\/etc\S+privkey/, `${security}/key`)
      .replace("/etc/rockpool", security);
    const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
    writeFileSync(
      join(home, "nginx.conf"),
      `daemon off; master_process off; pid ${home}/nginx.pid; events {}
      http { access_log off; ${temporary.map((name) => `${name}_temp_path ${home}/tmp;`).join(" ")}
        server { listen 127.0.0.1:${ready}; return 204; }\n${example} }`,
    );
    const command = [NGINX ?? "", "-e", `${home}/nginx.log`, "-c", `${home}/nginx.conf`] as const;
    t.after(await serve(command, {}, `http://127.0.0.1:${ready}/`));
    return `https://localhost:${port}`;
  }

  const skip = !NGINX && "needs nginx";
  test("the proxy passes reads, uploads and links, and nothing else", { skip }, async (t) => {
    const url = await proxy(t);
    await shell("bin/rockpool local stop master 1");
    const page = await site(t, { ROCKPOOL_MASTERS: url, ROCKPOOL_FOLLOW: "false" });
    assert.equal(await page("/old.html"), "old");
    const token = (await shell(UPLOAD_COMMANDS.join("\n"))).split("\n").at(-1) ?? "";
    const visit = [VISITOR, resolve("workers-runtime/dist/index.js"), url, token];
    assert.equal(await shell('node --input-type=module -e "$@"', ...visit), "uploaded");
    const ca = readFileSync(join(security, "ca.pem"));
    for (const path of ["/", "/healthz", "/metrics/json/../../edge", "/edge/../healthz"]) {
      const status = await new Promise((done, fail) => {
        get(url, { path, ca }, (answer) => done(answer.resume().statusCode)).on("error", fail);
      });
      assert.equal(status, 404, path);
    }
  });
});
