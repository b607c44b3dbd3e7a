/**
 * Readers and writers of large files on a mount and through the gateway. Every byte is compared.
 * @module
 */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { createReadStream, readFileSync } from "node:fs";
import { open, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { Readable } from "node:stream";
import { GetObjectCommand, PutObjectCommand, type S3Client } from "@aws-sdk/client-s3";

const MiB = 1024 * 1024;
/** Longer than a block, so that readers open the next one ahead. */
const CONTENT = randomBytes(100 * MiB);
const WRITTEN = CONTENT.subarray(0, 20 * MiB);

/** The same directory on a mount, and as a bucket of a gateway. */
export type Ways = { readonly folder: string; readonly s3: S3Client; readonly Bucket: string };

async function compare(pieces: AsyncIterable<Uint8Array>, start: number, lengthBytes: number) {
  let at = start;
  for await (const piece of pieces) {
    assert.ok(CONTENT.subarray(at, at + piece.length).equals(piece), `at ${at}`);
    at += piece.length;
    if (at >= start + lengthBytes) return; // abandons the rest
  }
  assert.fail(`the file ends at ${at}`);
}

/** A transfer begins at `start`, and a writer replaces the file `name`. */
const TRANSFERS: readonly ((ways: Ways, start: number, name: string) => Promise<unknown>)[] = [
  async ({ folder }, start) => {
    const file = await open(join(folder, "large"));
    await compare(createReadStream("", { fd: file, start, highWaterMark: MiB }), start, 50 * MiB);
  },
  async ({ s3, Bucket }, start) => {
    const range = new GetObjectCommand({ Bucket, Key: "large", Range: `bytes=${start}-` });
    await compare((await s3.send(range)).Body as Readable, start, 50 * MiB);
  },
  ({ folder }, _, name) => writeFile(join(folder, name), WRITTEN),
  ({ s3, Bucket }, _, Key) => s3.send(new PutObjectCommand({ Bucket, Key, Body: WRITTEN })),
];

export async function prepareLoad({ folder }: Ways): Promise<void> {
  await writeFile(join(folder, "large"), CONTENT);
}

/** Runs so many transfers at a time, each kind in turn, while `goesOn` holds for the next round. */
export async function runLoad(ways: Ways, count: number, goesOn: (round: number) => boolean) {
  const run = async (_: unknown, client: number) => {
    for (let round = 0; goesOn(round); round++) {
      const start = ((7 * client + 13 * round) % 50) * MiB;
      await TRANSFERS[(client + round) % TRANSFERS.length]?.(ways, start, `written-${client}`);
    }
  };
  await Promise.all(Array.from({ length: count }, run));
}

/** @param field VmRSS for now, VmHWM for the peak */
export function residentMib(pid: number, field: "VmRSS" | "VmHWM"): number {
  const status = readFileSync(`/proc/${pid}/status`, "utf8");
  return Math.round(Number(new RegExp(`^${field}:\\s+(\\d+)`, "m").exec(status)?.[1]) / 1024);
}
