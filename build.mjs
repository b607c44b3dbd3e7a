/**
 * Builds everything into dist/: WASM kernels, generated protocol code, daemons and command line.
 * esbuild strips types and does not check them: `npm run check` does. `node build.mjs` builds all;
 * `node build.mjs gen` only what type checking and unit tests need; `node build.mjs package` all
 * and the types of what the package exports, `types` those alone; `node build.mjs edge` the edge
 * client's package.
 */
import { execFileSync } from "node:child_process";
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import { NOTICES_FILE, noticesOf } from "./scripts/notices.mjs";

/**
 * How our TypeScript becomes JavaScript for Node: one file, packages outside, source maps beside.
 */
export const nodeTarget = {
  bundle: true,
  sourcemap: true,
  format: "esm",
  platform: "node",
  target: "node26",
  packages: "external",
  loader: { ".wasm": "binary" },
  logLevel: "warning",
};

/** Whether `made` is younger than all that it is made from. */
function isFresh(made, sources) {
  const modifiedMs = (path) => statSync(path).mtimeMs;
  return (
    existsSync(made) &&
    [...sources, "build.mjs", "package-lock.json"].every(
      (path) => modifiedMs(path) < modifiedMs(made),
    )
  );
}

/**
 * One WASM file for each kernel. It may import its memory and nothing else, so that it runs in
 * every runtime. Its opener makes the memory: at least the pages of scratch that the kernel draws
 * in its header, at most 2 GiB.
 */
function buildKernels() {
  mkdirSync("dist/kernels", { recursive: true });
  const sources = readdirSync("asm", { recursive: true }).map((path) => `asm/${path}`);
  for (const file of readdirSync("asm").filter((name) => name.endsWith(".ts"))) {
    const outfile = `dist/kernels/${file.replace(/ts$/, "wasm")}`;
    if (isFresh(outfile, sources)) continue;
    execFileSync(process.execPath, [
      "node_modules/assemblyscript/bin/asc.js",
      `asm/${file}`,
      ...["--outFile", outfile, "-O3", "--noAssert", "--runtime", "stub", "--enable", "simd"],
      ...["--importMemory", "--initialMemory", "3", "--maximumMemory", "32768"],
      // Other threads use the memories of these kernels.
      ...(file === "journal.ts" || file === "block.ts"
        ? ["--enable", "threads", "--sharedMemory"]
        : []),
    ]);
    const imports = WebAssembly.Module.imports(new WebAssembly.Module(readFileSync(outfile)));
    const foreign = imports.filter(({ kind }) => kind !== "memory");
    if (foreign.length > 0)
      throw new Error(`asm/${file} imports ${foreign.map(({ name }) => name).join(", ")}`);
  }
}

function generateProtocol() {
  if (existsSync("scripts/generate_proto.mjs"))
    execFileSync(process.execPath, ["scripts/generate_proto.mjs"], { stdio: "inherit" });
}

/** Large, and loaded only by a process that opens such a store. */
const CLOUD_LIBRARIES = ["@azure/*", "google-auth-library"];

/** The kernels contain parts of AssemblyScript's standard library. */
function writeNotices(folder, metafiles) {
  writeFileSync(`${folder}/${NOTICES_FILE}`, noticesOf(metafiles, ["node_modules/assemblyscript"]));
}

/** Packages that are CommonJS inside ask for `require`, which a module does not have. */
const REQUIRE =
  'import { createRequire as bannerRequire } from "node:module"; const require = bannerRequire(import.meta.url);';

/**
 * Daemons, and what they start. In pieces, so that a worker does not load what only a master needs;
 * with their packages inside, since finding and reading 300 small files takes longer than all else
 * at the start. The cloud libraries stay outside, and so do lmdb and koffi, with native code.
 */
async function buildDaemons() {
  const { metafile } = await build({
    ...nodeTarget,
    packages: "bundle",
    external: ["lmdb", "koffi", ...CLOUD_LIBRARIES],
    banner: { js: REQUIRE },
    splitting: true,
    sourcesContent: false, // a process holds its maps in memory: 10 MB less
    chunkNames: "chunk-[name]-[hash]",
    entryPoints: {
      main: "src/main.ts",
      journal_thread: "src/journal_thread_main.ts",
      data_thread: "src/data_thread_main.ts",
    },
    outdir: "dist",
    metafile: true,
  });
  // What earlier builds left; last, so that a daemon that starts meanwhile finds its pieces.
  for (const name of readdirSync("dist").filter((file) => /^chunk-.*\.js(\.map)?$/.test(file)))
    if (!(`dist/${name}` in metafile.outputs)) rmSync(`dist/${name}`);
  return metafile;
}

/**
 * The command line: one file with its packages inside, as a script, because that starts fastest. It
 * must never come to contain lmdb, which loads native code. The packages for S3, HTML, YAML and tar
 * are large and seldom needed: they stay outside, and are only looked for when they are.
 */
async function buildCommandLine() {
  const { metafile } = await build({
    ...nodeTarget,
    packages: "bundle",
    external: ["@aws-sdk/*", "@smithy/*", "htmlparser2", "js-yaml", "tar", ...CLOUD_LIBRARIES],
    supported: { "dynamic-import": false }, // `import()` is experimental in bin/code_cache.js
    format: "cjs",
    minify: true,
    keepNames: true,
    metafile: true,
    define: { "import.meta.url": "fileUrl" },
    banner: { js: 'const fileUrl = require("node:url").pathToFileURL(__filename).href;' },
    entryPoints: ["src/cli_main.ts"],
    outfile: "dist/cli.cjs",
  });
  const native = Object.keys(metafile.inputs).find((path) => path.includes("node_modules/lmdb/"));
  if (native !== undefined) throw new Error(`The command line came to contain ${native}`);
  return metafile;
}

/** The pages in the browser: one script and one style sheet, with nothing loaded from elsewhere. */
async function buildWebUi() {
  const { version } = JSON.parse(readFileSync("package.json", "utf8"));
  const { metafile } = await build({
    metafile: true,
    bundle: true,
    minify: true,
    format: "esm",
    platform: "browser",
    target: ["chrome109", "firefox115", "safari16"],
    jsx: "automatic",
    jsxImportSource: "preact",
    define: { ROCKPOOL_VERSION: JSON.stringify(version) },
    logLevel: "warning",
    entryPoints: {
      app: "src/front_ends/web_ui/main.tsx",
      style: "src/front_ends/web_ui/style.css",
    },
    outdir: "dist/web_ui",
  });
  for (const name of ["index.html", "icon.svg"])
    copyFileSync(`src/front_ends/web_ui/${name}`, `dist/web_ui/${name}`);
  return metafile;
}

/** What programs import as "rockpool/client". */
async function buildClient() {
  const entryPoints = ["src/library.ts"];
  await build({ ...nodeTarget, entryPoints, outfile: "dist/client.js" });
}

/**
 * The edge client: a package of its own in workers-runtime/. What differs between runtimes stays in
 * files of its own, chosen by the conditions in its package.json, and the kernel beside them.
 */
export async function buildEdgeClient() {
  const folder = "workers-runtime/dist";
  rmSync(folder, { recursive: true, force: true }); // all of it goes into the package
  const common = {
    bundle: true,
    minify: true,
    keepNames: false,
    format: "esm",
    target: "es2022",
    logLevel: "warning",
    outdir: folder,
    metafile: true,
  };
  const client = await build({
    ...common,
    platform: "neutral",
    entryPoints: { index: "workers-runtime/src/index.ts", worker: "workers-runtime/src/worker.ts" },
    external: ["#wasm", "#socket", "@rockpool/edge"],
  });
  // Each a few lines; `with { type: "file" }` must stay as it is.
  const adapters = await build({
    ...common,
    platform: "neutral",
    target: "esnext",
    entryPoints: {
      ...Object.fromEntries(
        ["node", "workerd", "edge_light", "bun", "web"].map((name) => [
          `wasm-${name}`,
          `workers-runtime/src/wasm/${name}.ts`,
        ]),
      ),
      ...Object.fromEntries(
        ["node", "ample", "web"].map((name) => [
          `socket-${name}`,
          `workers-runtime/src/socket/${name}.ts`,
        ]),
      ),
    },
    external: ["*.wasm", "*.wasm?module", "node:*"],
  });
  copyFileSync("dist/kernels/edge.wasm", `${folder}/edge.wasm`);
  // In a clone, bundlers would apply the sources' `paths` here, and choose the files for browsers.
  writeFileSync(`${folder}/tsconfig.json`, "{}\n");
  writeNotices(folder, [client.metafile, adapters.metafile]);
}

/** Types of a package's exports: everyday builds do not stop at a type error. */
function buildTypes(project) {
  execFileSync("node_modules/.bin/tsc", ["-p", project], { stdio: "inherit" });
}

async function buildEdgePackage() {
  await buildEdgeClient();
  buildTypes("workers-runtime/tsconfig.package.json");
  copyFileSync("LICENSE", "workers-runtime/dist/LICENSE");
}

/** With the edge client, whose folder is emptied for it. */
async function buildPackageTypes() {
  await buildEdgePackage();
  buildTypes("tsconfig.client.json");
}

async function main(what = "all") {
  buildKernels();
  if (what === "edge") return buildEdgePackage();
  if (what === "types") return buildPackageTypes();
  generateProtocol();
  if (what === "gen") return;
  writeNotices("dist", [await buildDaemons(), await buildWebUi(), await buildCommandLine()]);
  await buildClient();
  if (what === "package") await buildPackageTypes();
  else await buildEdgeClient();
  writeFileSync("dist/built", "");
}

if (process.argv[1] === fileURLToPath(import.meta.url)) await main(process.argv[2]);
