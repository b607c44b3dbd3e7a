/**
 * Runs the cases of appends and patches on the system simulator's machine.
 *
 *   node test/sim/edits/run.mjs [SEEDS [FIRST_SEED]]      TRACE=1 prints the daemons' logs
 */
import { spawnSync } from "node:child_process";
import { readdirSync } from "node:fs";
import { basename, resolve } from "node:path";
import { build } from "esbuild";
import { nodeTarget } from "../../../build.mjs";

const folder = resolve("test/sim/system/substitutes");
const substitutes = {
  name: "substitutes",
  setup: ({ onResolve }) =>
    onResolve({ filter: new RegExp(`/(${readdirSync(folder).join("|")})$`) }, ({ path, importer }) =>
      importer.startsWith(folder) ? undefined : { path: `${folder}/${basename(path)}` },
    ),
};
const outfile = "dist/sim/edits.mjs";
const entryPoints = ["test/sim/edits/main.ts"];
await build({ ...nodeTarget, entryPoints, outfile, plugins: [substitutes], sourcemap: false });
const words = ["--no-opt", "--no-warnings", outfile, ...process.argv.slice(2)];
process.exitCode = spawnSync(process.execPath, words, { env: process.env.TRACE ? { TRACE: "1" } : {}, stdio: "inherit" }).status ?? 1;
