import assert from "node:assert/strict";
import { test } from "node:test";
import { build } from "esbuild";

test("a Worker that is bundled in a clone gets the kernel for workerd", async () => {
  const { metafile } = await build({
    ...{ bundle: true, write: false, metafile: true, format: "esm", platform: "browser" },
    conditions: ["workerd", "worker"],
    external: ["*.wasm"],
    entryPoints: ["workers-runtime/dist/worker.js"],
  });
  const kernels = Object.keys(metafile.inputs).filter((path) => path.includes("wasm"));
  assert.deepEqual(kernels, ["workers-runtime/dist/wasm-workerd.js"]);
});
