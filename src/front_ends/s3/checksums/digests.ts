/**
 * The checksums of S3, and the digests that are computed of a body while it passes.
 * @module
 */
import { createHash } from "node:crypto";
import { crc32 } from "node:zlib";
import { dataPlane } from "../../../data_plane/current_plane.ts";
import { S3Error } from "../errors.ts";
import { type HashName, isHashName } from "./body_hashes.ts";
import { Crc64 } from "./crc64.ts";
import { XxHash } from "./xxhash.ts";

export type Digest = {
  update(bytes: Uint8Array): void;
  /** Ends the digest. */
  digest(): Buffer;
};

/** FULL_OBJECT: of all bytes. COMPOSITE: of the checksums of the parts. */
export type ChecksumType = "FULL_OBJECT" | "COMPOSITE";

type Algorithm = {
  readonly lengthBytes: number;
  /** What an upload in parts may ask for; the first one is the default. */
  readonly types: readonly ChecksumType[];
  readonly open: () => Digest;
};

/** A checksum of 32 bits from a function that continues it. */
function crc(next: (bytes: Uint8Array, before: number) => number): () => Digest {
  return () => {
    let value = 0;
    return {
      update: (bytes) => {
        value = next(bytes, value);
      },
      digest: () => {
        const bytes = Buffer.alloc(4);
        bytes.writeUInt32BE(value >>> 0);
        return bytes;
      },
    };
  };
}

const crc32c = (bytes: Uint8Array, before: number) => dataPlane().kernel.crc32c(bytes, before);

const BOTH = ["COMPOSITE", "FULL_OBJECT"] as const;

export const ALGORITHMS = {
  CRC32: { lengthBytes: 4, types: BOTH, open: crc(crc32) },
  CRC32C: { lengthBytes: 4, types: BOTH, open: crc(crc32c) },
  CRC64NVME: { lengthBytes: 8, types: ["FULL_OBJECT"], open: () => new Crc64() },
  SHA1: { lengthBytes: 20, types: ["COMPOSITE"], open: () => createHash("sha1") },
  SHA256: { lengthBytes: 32, types: ["COMPOSITE"], open: () => createHash("sha256") },
  SHA512: { lengthBytes: 64, types: ["COMPOSITE"], open: () => createHash("sha512") },
  MD5: { lengthBytes: 16, types: ["COMPOSITE"], open: () => createHash("md5") },
  XXHASH64: { lengthBytes: 8, types: ["COMPOSITE"], open: () => new XxHash("XXH64") },
  XXHASH3: { lengthBytes: 8, types: ["COMPOSITE"], open: () => new XxHash("XXH3") },
  XXHASH128: { lengthBytes: 16, types: ["COMPOSITE"], open: () => new XxHash("XXH128") },
} as const satisfies Readonly<Record<string, Algorithm>>;

export type ChecksumAlgorithm = keyof typeof ALGORITHMS;

/** The name of an algorithm that is a hash in Node; null: it is none. */
export function hashNameOf(algorithm: ChecksumAlgorithm): HashName | null {
  const name = algorithm.toLowerCase();
  return isHashName(name) ? name : null;
}

/** S3 computes this one when a client asks for none. */
export const DEFAULT_ALGORITHM = "CRC64NVME" satisfies ChecksumAlgorithm;

export type Checksum = {
  readonly algorithm: ChecksumAlgorithm;
  /** Base64; of a composite one, followed by "-" and the number of parts. */
  readonly value: string;
  readonly type: ChecksumType;
};

export const checksumHeader = (algorithm: ChecksumAlgorithm) =>
  `x-amz-checksum-${algorithm.toLowerCase()}`;

/** Null: there is no such algorithm. */
export function algorithmOf(name: string): ChecksumAlgorithm | null {
  const upper = name.toUpperCase();
  return Object.hasOwn(ALGORITHMS, upper) ? (upper as ChecksumAlgorithm) : null;
}

export function isChecksumValue(algorithm: ChecksumAlgorithm, value: string): boolean {
  const bytes = Buffer.from(value, "base64");
  return bytes.length === ALGORITHMS[algorithm].lengthBytes && bytes.toString("base64") === value;
}

export function wrongChecksum(algorithm: ChecksumAlgorithm): S3Error {
  return new S3Error(
    "BadDigest",
    `The ${algorithm} you specified did not match the calculated checksum.`,
  );
}

/** The composite checksum of parts. */
export function compositeChecksum(
  algorithm: ChecksumAlgorithm,
  parts: readonly string[],
): Checksum {
  const digest: Digest = ALGORITHMS[algorithm].open();
  for (const part of parts) digest.update(Buffer.from(part, "base64"));
  const value = `${digest.digest().toString("base64")}-${parts.length}`;
  return { algorithm, value, type: "COMPOSITE" };
}

/** The ETag of an object that was uploaded in parts. @param etags MD5s in hexadecimal digits */
export function multipartEtag(etags: readonly string[]): string {
  const hash = createHash("md5");
  for (const etag of etags) hash.update(Buffer.from(etag, "hex"));
  return `${hash.digest("hex")}-${etags.length}`;
}
