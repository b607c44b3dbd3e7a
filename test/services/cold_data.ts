/**
 * Uncached data in a real S3 server, and programs that read it: for the test and the bench of cold
 * reads.
 * @module
 */

import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { linkSync, mkdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { createInterface } from "node:readline";
import { crc32 } from "node:zlib";
import { S3Bucket } from "../../src/ufs/s3/s3_client.ts";
import { JAVA_17 } from "../jdk.ts";
import { ACCESS_KEY, type S3Server, SECRET_KEY } from "./s3_servers.ts";

export const BUCKET = "cold";
export const MiB = 1024 * 1024;
const FOOTER_BYTES = 64 * 1024;

export type Workload = {
  /** A command of the readers, and its count. */
  readonly work: string;
  readonly count: number;
  /** The answer of a reader that got the right bytes. */
  readonly expected: number;
  /** Distinct bytes that are read. */
  readonly bytes: number;
  /** Makes a copy under a path that no cache has seen. */
  fresh(): string;
};

export function bucketOptions(endpoint: string) {
  const credentials = { accessKeyId: ACCESS_KEY, secretAccessKey: SECRET_KEY };
  return { bucket: BUCKET, endpoint, region: "us-east-1", isPathStyle: true, credentials };
}

export class ColdData {
  readonly #folder: string;
  readonly #bucket: S3Bucket;
  #nextName = 0;

  constructor(server: S3Server) {
    this.#folder = server.folder(BUCKET);
    this.#bucket = new S3Bucket(bucketOptions(server.endpoint));
  }

  /** Uploads bytes once. Copies are hard links in the server's folder, which keep the etag. */
  async copies(content: Buffer, count: number, nameOf: (n: number) => string = String) {
    const original = `originals/${this.#nextName++}`;
    await this.#bucket.put(original, content);
    return () => {
      const path = `/data/${this.#nextName++}`;
      for (let number = 0; number < count; number++) {
        const file = join(this.#folder, path, nameOf(number));
        mkdirSync(dirname(file), { recursive: true });
        linkSync(join(this.#folder, original), file);
      }
      return path;
    };
  }

  async oneFile(bytes: number): Promise<(readerCount: number) => Workload> {
    const content = randomBytes(bytes);
    const [fresh, crc] = [await this.copies(content, 1), crc32(content)];
    return (count) => ({ work: "same", count, expected: count * crc, bytes, fresh });
  }

  async smallFiles(count: number, nameOf?: (n: number) => string): Promise<Workload> {
    const content = randomBytes(100 * 1024);
    const fresh = await this.copies(content, count, nameOf);
    return {
      work: "each",
      count,
      expected: count * crc32(content),
      bytes: count * content.length,
      fresh,
    };
  }

  /** The footer and one MiB of each of 24 files of 128 MiB. */
  async footers(): Promise<Workload> {
    const [count, content] = [24, randomBytes(128 * MiB)];
    const third = Math.floor(content.length / 3);
    const read = Buffer.concat([
      content.subarray(-FOOTER_BYTES),
      content.subarray(third, third + MiB),
    ]);
    const fresh = await this.copies(content, count);
    return {
      work: "footers",
      count,
      expected: count * crc32(read),
      bytes: count * read.length,
      fresh,
    };
  }

  /** 3,000 files in 300 folders. */
  async tree(): Promise<Workload> {
    const fresh = await this.copies(Buffer.from("x"), 3000, (n) => `${n % 300}/${n}`);
    return { work: "list", count: 3000, expected: 3000, bytes: 0, fresh };
  }
}

/** Properties, of Rockpool and Alluxio alike, that make the bucket the root. */
export function bucketSettings(endpoint: string): Record<string, string> {
  return {
    "alluxio.master.mount.table.root.ufs": `s3://${BUCKET}/`,
    "alluxio.underfs.s3.endpoint": endpoint,
    "alluxio.underfs.s3.endpoint.region": "us-east-1",
    "alluxio.underfs.s3.disable.dns.buckets": "true",
    "alluxio.underfs.s3.inherit.acl": "false",
    "s3a.accessKeyId": ACCESS_KEY,
    "s3a.secretKey": SECRET_KEY,
  };
}

/** A program that answers each line "WORK PATH COUNT" with a number. */
export class Reader {
  readonly #child: ChildProcess;
  readonly #lines: AsyncIterator<string>;

  constructor(command: string, args: readonly string[]) {
    const env = { ...process.env, AWS_EC2_METADATA_DISABLED: "true" };
    const child = spawn(command, args, { env, stdio: ["pipe", "pipe", "inherit"] });
    this.#child = child;
    this.#lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  }

  /** Alluxio's unmodified client, without short circuit. */
  static java(classpath: string, masters: string, prefix: readonly string[] = []): Reader {
    const [command = "", ...words] = [...prefix, JAVA_17];
    return new Reader(command, [
      ...words,
      `-Dalluxio.master.rpc.addresses=${masters}`,
      "-Dalluxio.user.short.circuit.enabled=false",
      "--add-opens=java.base/java.nio=ALL-UNNAMED",
      "-Xmx1g",
      "-cp",
      classpath,
      "test/interop/java/ColdReads.java",
    ]);
  }

  async run({ work, count, expected }: Workload, path: string): Promise<void> {
    this.#child.stdin?.write(`${work} ${path} ${count}\n`);
    assert.equal((await this.#lines.next()).value, String(expected), `${work} ${path}`);
  }

  stop(): void {
    this.#child.kill("SIGKILL");
  }
}
