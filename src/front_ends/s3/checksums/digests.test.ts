import assert from "node:assert/strict";
import { test } from "node:test";
import { ALGORITHMS, type ChecksumAlgorithm, compositeChecksum, multipartEtag } from "./digests.ts";

const sumOf = (algorithm: ChecksumAlgorithm, ...pieces: readonly string[]) => {
  const digest = ALGORITHMS[algorithm].open();
  for (const piece of pieces) digest.update(Buffer.from(piece));
  return digest.digest().toString("hex");
};

/** The check values of the algorithms' specifications. */
const CHECKS: readonly (readonly [ChecksumAlgorithm, string])[] = [
  ["CRC32", "cbf43926"],
  ["CRC32C", "e3069283"],
  ["CRC64NVME", "ae8b14860a799888"],
  ["SHA1", "f7c3bc1d808e04732adf679965ccc34ca7ae3441"],
  ["MD5", "25f9e794323b453885f5181f1b624d0b"],
];

test("every checksum has its check value, in one piece and in several", () => {
  for (const [algorithm, wanted] of CHECKS) {
    assert.equal(sumOf(algorithm, "123456789"), wanted, algorithm);
    assert.equal(sumOf(algorithm, "1", "", "2345678", "9"), wanted, algorithm);
  }
});

/** Bit by bit, as the specification has it. */
function slowCrc64(text: string): string {
  const ones = 0xffff_ffff_ffff_ffffn;
  let value = ones;
  for (const byte of Buffer.from(text)) {
    value ^= BigInt(byte);
    for (let bit = 0; bit < 8; bit++)
      value = (value >> 1n) ^ (value & 1n ? 0x9a6c9329ac4bc9b5n : 0n);
  }
  return (value ^ ones).toString(16).padStart(16, "0");
}

test("CRC64NVME of long input is right, also in pieces", () => {
  const text = Array.from({ length: 12_000 }, (_, at) => `${at * at}`).join("");
  const wanted = slowCrc64(text);
  for (const cut of [0, 1, 7, 8, 15, 800, 6143, 6144, 6151, 65_536])
    assert.equal(sumOf("CRC64NVME", text.slice(0, cut), text.slice(cut)), wanted);
});

/**
 * Of the first bytes of 0, 1, 2, …, 250, 0, 1, …, made with the Go packages github.com/zeebo/xxh3
 * and github.com/cespare/xxhash.
 */
const XX: readonly (readonly [length: number, xxh64: string, xxh3: string, xxh128: string])[] = [
  [0, "ef46db3751d8e999", "2d06800538d394c2", "99aa06d3014798d86001c324468d497f"],
  [1, "e934a84adb052768", "c44bdff4074eecdb", "a6cd5e9392000f6ac44bdff4074eecdb"],
  [3, "e5c7bb4533bc65dd", "5f4299fc161c9cbb", "e3b55f57945a17cf5f4299fc161c9cbb"],
  [4, "ffced8604453cc1e", "60dab036a58211f2", "eb70bf5fc779e9e6a6111d53e80a3db5"],
  [8, "884a173614b81b8d", "3a1c2d7c85af88f8", "e1e4432a62217fe4cfd50c61c8bb98c1"],
  [9, "67d85784a7c78c5b", "e9612598145bb9dc", "16c769d83e4aebce907931979dca3746"],
  [16, "44b6ef2fb84169f7", "8355e3a6f61770db", "72950631827607e2842812cc870dcae2"],
  [17, "5603e60c527599b6", "9ef341a99de37328", "685bc458b37d057fc06e233df7729217"],
  [31, "c346d2b59b4d8ee1", "4f36db8e4df378fd", "4ed3946d393b687bb54de3993874ed20"],
  [32, "cbf59c5116ff32b4", "3523581fe96e4c05", "25e7c9b3424ceed2457d9566b6fcd697"],
  [33, "0c535d1acafb8ead", "e68c56ba88991e58", "02175c3aabb00637e08d84951339de86"],
  [64, "f7c67301db6713f0", "6187eb9089b0ed55", "9c6e140a465545e590c1971ddb04ce74"],
  [65, "c31eb63b2ae4465b", "6928c76ce90422d0", "ebedf05eeadc28f11aee64a1615de88f"],
  [96, "450baa11f6739216", "278a3e12ea046dfb", "c57556e9ccb97efa6e53ab55b4f5558b"],
  [97, "c93ec3db0dd47e34", "e7220282dc4e14f4", "9b09227e063da5a25b3284a61f91e97d"],
  [128, "7a7fe14647b9ab92", "85c6174c7ff4c46b", "14792fc3af88dc6c05321a0b64d67b41"],
  [129, "0ba25dfd6e891fcf", "ec7642b431ba3e5a", "dd5e74ac6b45f54ebc30b63382b09a3b"],
  [160, "9ba821897a2bb299", "5bea9075ec9401b8", "4e95c1cd6dc7bb85c67fcd13c31b09f4"],
  [240, "012947f0da6a27b1", "375a384d957fe865", "65b5be86da5540e7c92b68e16f83bbb6"],
  [241, "8d643f23bf2808e1", "02e8cd95421c6d02", "1da1cb61bcb8a2a102e8cd95421c6d02"],
  [1023, "d66738f081c25cf4", "d3d91d80ac495685", "4325711b0ed4d742d3d91d80ac495685"],
  [1024, "138e26c65048ce29", "e5d78bafa45b2aa5", "d0ac1f7b93bf57b9e5d78bafa45b2aa5"],
  [1025, "cfd73aedd2d6a39d", "e95c42288f28186e", "2882ebca04ec915ce95c42288f28186e"],
  [1088, "fa3e9309ff1f4ac3", "1a848d807034c403", "295519bc52981c5c1a848d807034c403"],
  [2048, "a69e05a7eff57800", "25339063db861586", "a5141efedfefc1af25339063db861586"],
  [2049, "27858160679416ba", "6c9600c0e506e2ae", "39a54bc93f74921b6c9600c0e506e2ae"],
  [70000, "fcb0c39fbcc2aaf3", "c30ebc4be7b94cbb", "b9ee647138722296c30ebc4be7b94cbb"],
];

test("XXH64, XXH3 and XXH128 have their values for each way of short and long input", () => {
  for (const [length, ...wanted] of XX) {
    const bytes = Buffer.from(Array.from({ length }, (_, at) => at % 251));
    for (const cut of [length, 1, 1024, 1500]) {
      const found = (["XXHASH64", "XXHASH3", "XXHASH128"] as const).map((algorithm) => {
        const digest = ALGORITHMS[algorithm].open();
        for (let at = 0; at < length; at += cut) digest.update(bytes.subarray(at, at + cut));
        return digest.digest().toString("hex");
      });
      assert.deepEqual(found, wanted, `${length} bytes, ${cut} at a time`);
    }
  }
});

test("checksums and ETags of uploads in parts are made of those of the parts", () => {
  const parts = ["5d41402abc4b2a76b9719d911017c592", "7d793037a0760186574b0282f2f435e7"];
  const joined = Buffer.from(parts.join(""), "hex");
  const md5 = ALGORITHMS.MD5.open();
  md5.update(joined);
  assert.equal(multipartEtag(parts), `${md5.digest().toString("hex")}-2`);
  const inBase64 = parts.map((part) => Buffer.from(part, "hex").toString("base64"));
  const composite = compositeChecksum("MD5", inBase64);
  assert.equal(composite.type, "COMPOSITE");
  assert.match(composite.value, /==-2$/);
});
