/**
 * Libraries that users combine with the edge client. They are installed once from npm.
 * @module
 */
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { cachedFolder } from "../tool_cache.ts";

const VERSIONS = {
  aws4fetch: "1.0.20",
  hyparquet: "1.35.6",
  "hyparquet-writer": "0.17.0",
  pmtiles: "4.5.0",
  zarrita: "0.7.8",
};

/** @returns the folder that has their `node_modules` */
export function librariesFolder(): string {
  return cachedFolder(`edge/libraries-${Object.values(VERSIONS).join("-")}`, (partial) => {
    const manifest = { private: true, dependencies: VERSIONS };
    writeFileSync(join(partial, "package.json"), JSON.stringify(manifest));
    writeFileSync(join(partial, "load.mjs"), "export const load = (name) => import(name);");
    const words = ["install", "--no-audit", "--no-fund", "--ignore-scripts", "--loglevel=error"];
    execFileSync("npm", words, { cwd: partial, stdio: ["ignore", "ignore", "inherit"] });
  });
}

/** The module is untyped. */
export async function library(name: keyof typeof VERSIONS) {
  return (await import(pathToFileURL(join(librariesFolder(), "load.mjs")).href)).load(name);
}

/** 100,000 rows in four groups, with `id`, `price` and twelve other columns. */
export async function salesParquet(): Promise<{ bytes: Uint8Array; priceSum: number }> {
  const { parquetWriteBuffer } = await library("hyparquet-writer");
  const id = Int32Array.from({ length: 100_000 }, (_, at) => at);
  const price = id.map((at) => (at * 7919) % 997);
  const others = Array.from({ length: 12 }, (_, column) => ({
    name: `c${column}`,
    data: Float64Array.from(id, (at) => Math.sin(at + column)),
  }));
  const columnData = [{ name: "id", data: id }, { name: "price", data: price }, ...others];
  const bytes = new Uint8Array(parquetWriteBuffer({ columnData, rowGroupSize: 25_000 }));
  return { bytes, priceSum: price.reduce((sum, one) => sum + one, 0) };
}
