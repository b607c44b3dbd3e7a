/**
 * The program that reads on each host. It answers the line "same FOLDER" with the checksum of the
 * file 0 there, and "some PATH,PATH,…" with the sum of theirs.
 * @module
 */
import { createReadStream } from "node:fs";
import { createInterface } from "node:readline";
import { crc32 } from "node:zlib";
import { FileSystem } from "../../src/client/file_system.ts";
import { S3Bucket } from "../../src/ufs/s3/s3_client.ts";
import { bucketOptions, MiB } from "../../test/services/cold_data.ts";
import { inParallel } from "../harness.ts";

const THREADS = 4;

type Open = (path: string) => Promise<AsyncIterable<Uint8Array>>;

async function openerOf(route: string, place: string): Promise<Open> {
  if (route === "mount")
    return async (path) => createReadStream(place + path, { highWaterMark: MiB });
  if (route === "library") {
    const files = await FileSystem.connect({ masters: [place] });
    return (path) => files.createReadStream(path);
  }
  const isGateway = route === "S3 API";
  const bucket = new S3Bucket({ ...bucketOptions(place), ...(isGateway && { bucket: "data" }) });
  return (path) => bucket.get(path.replace(isGateway ? "/data/" : "/", ""));
}

/** @param place a mount point, a master's address or an S3 endpoint */
export async function serveReads(route: string, place: string): Promise<void> {
  const open = await openerOf(route, place);
  for await (const line of createInterface({ input: process.stdin })) {
    const [work, target = ""] = line.split(" ");
    const paths = work === "same" ? [`${target}/0`] : target.split(",");
    let sum = 0;
    await inParallel(paths.length, THREADS, async (at) => {
      let crc = 0;
      for await (const bytes of await open(paths[at] ?? "")) crc = crc32(bytes, crc);
      sum += crc;
    });
    console.log(String(sum));
  }
}
