/**
 * Reads and checks the request that ends an upload in parts.
 * @module
 */

import type { XmlElement } from "../../base/world/xml.ts";
import { checksumClaim } from "./body.ts";
import {
  ALGORITHMS,
  algorithmOf,
  type ChecksumAlgorithm,
  type ChecksumType,
  checksumHeader,
  isChecksumValue,
} from "./checksums/digests.ts";
import { writeCondition } from "./conditions.ts";
import { invalidArgument, S3Error } from "./errors.ts";
import type { S3Request } from "./request.ts";
import type { Completion, Part, Upload, UploadChecksum } from "./uploads.ts";
import { childrenOf, parseXmlAs, textOf } from "./xml.ts";

type Headers = S3Request["headers"];

const invalidHeader = (name: string) =>
  new S3Error("InvalidRequest", `Value for ${name} header is invalid.`);

function typeOf(headers: Headers): ChecksumType | null {
  const text = headers.get("x-amz-checksum-type")?.toUpperCase() ?? "";
  if (text === "") return null;
  if (text === "COMPOSITE" || text === "FULL_OBJECT") return text;
  throw invalidHeader("x-amz-checksum-type");
}

/** The checksum that a new upload will have; null when the client asks for none. */
export function uploadChecksum(headers: Headers): UploadChecksum | null {
  const type = typeOf(headers);
  const name = headers.get("x-amz-checksum-algorithm") ?? "";
  if (name === "") {
    if (type === null) return null;
    throw new S3Error(
      "InvalidRequest",
      "The x-amz-checksum-type header can only be used with the x-amz-checksum-algorithm header.",
    );
  }
  const algorithm = requiredAlgorithm(name);
  const types: readonly ChecksumType[] = ALGORITHMS[algorithm].types;
  const [usual = "FULL_OBJECT"] = types;
  if (type !== null && !types.includes(type))
    throw new S3Error(
      "InvalidRequest",
      `The ${type} checksum type cannot be used with the ${algorithm.toLowerCase()} checksum algorithm.`,
    );
  return { algorithm, type: type ?? usual };
}

/** @throws S3Error InvalidRequest for an unknown algorithm */
export function requiredAlgorithm(name: string): ChecksumAlgorithm {
  const algorithm = algorithmOf(name);
  if (algorithm !== null) return algorithm;
  const known = Object.keys(ALGORITHMS).sort().join(", ");
  throw new S3Error(
    "InvalidRequest",
    `Checksum algorithm provided is unsupported. Please try again with any of the valid types: [${known}]`,
  );
}

/** A part with the checksums that the client has listed for it. */
type ListedPart = {
  readonly number: number;
  readonly etag: string;
  readonly checksums: readonly (readonly [algorithm: ChecksumAlgorithm, value: string])[];
};

function partOf(element: XmlElement): ListedPart {
  const [numberText, etag] = [textOf(element, "PartNumber"), textOf(element, "ETag")];
  if (numberText === null || etag === null || !/^-?\d{1,9}$/.test(numberText))
    throw new S3Error("MalformedXML");
  const number = Number(numberText);
  if (number < 1) throw invalidArgument("PartNumber", numberText, "PartNumber must be >= 1");
  const checksums = element.children.flatMap(({ name, text }) => {
    const algorithm = algorithmOf(/Checksum(\w+)$/.exec(name)?.[1] ?? "");
    return algorithm === null ? [] : [[algorithm, text] as const];
  });
  const [first] = checksums;
  if (checksums.length > 1 || (first !== undefined && !isChecksumValue(...first)))
    throw invalidArgument(
      "Checksum",
      checksums.length > 1
        ? checksums.map((pair) => `${pair.join(":")};`).join("")
        : (first?.[1] ?? ""),
      "Invalid Base64 or multiple checksums present in request",
    );
  return { number, etag, checksums };
}

/** Compares the checksums of a part. @throws S3Error */
function checkPart(upload: Upload, wanted: ListedPart, part: Part): void {
  const stored = part.object.attributes.checksum;
  const [given] = wanted.checksums;
  const { checksum } = upload;
  if (given === undefined) {
    if (checksum?.type !== "COMPOSITE") return;
    throw new S3Error(
      "InvalidRequest",
      `The upload was created using a ${checksum.algorithm.toLowerCase()} checksum. The complete request must include the checksum for each part. It was missing for part ${wanted.number} in the request.`,
    );
  }
  const [algorithm, value] = given;
  if (stored !== null && algorithm !== stored.algorithm) {
    if (checksum === null) return;
    throw new S3Error(
      "BadDigest",
      `The ${algorithm.toLowerCase()} you specified for part ${wanted.number} did not match what we received.`,
    );
  }
  if (stored !== null && value !== stored.value)
    throw new S3Error("InvalidPart", null, {
      UploadId: upload.id,
      PartNumber: wanted.number,
      ETag: wanted.etag,
    });
}

/** The checksum that the whole object must have; null when the client does not say. */
function wantedChecksum(headers: Headers, upload: Upload): string | null {
  const { checksum } = upload;
  // A composite checksum ends with the number of parts, which the common check does not know.
  const plain = new Map(
    [...headers].map(([name, value]) => [
      name,
      /^x-amz-checksum-/.test(name) ? value.replace(/-\d+$/, "") : value,
    ]),
  );
  const claim = checksumClaim(plain);
  const type = typeOf(headers);
  if (checksum !== null && type !== null && type !== checksum.type)
    throw new S3Error(
      "InvalidRequest",
      `The upload was created using the ${checksum.type} checksum mode. The complete request must use the same checksum mode.`,
    );
  if (claim === null || claim.algorithm !== checksum?.algorithm) return null;
  return headers.get(checksumHeader(claim.algorithm)) ?? null;
}

function objectSize(headers: Headers): number | null {
  const text = headers.get("x-amz-mp-object-size");
  if (text === undefined) return null;
  if (!/^-?\d{1,15}$/.test(text))
    throw new S3Error(
      "InvalidRequest",
      `Value for x-amz-mp-object-size header is invalid: '${text}'`,
    );
  if (Number(text) >= 0) return Number(text);
  throw new S3Error(
    "InvalidRequest",
    `Value for x-amz-mp-object-size header is less than zero: '${text}'`,
  );
}

/** Reads the request. @throws S3Error */
export function parseCompletion(
  headers: Headers,
  document: string,
  upload: Upload,
  signal: AbortSignal,
): Completion {
  const listed = childrenOf(parseXmlAs("CompleteMultipartUpload", document), "Part").map(partOf);
  if (listed.length === 0) throw new S3Error("MalformedXML");
  if (listed.some(({ number }, at) => at > 0 && number <= (listed[at - 1]?.number ?? 0)))
    throw new S3Error("InvalidPartOrder", null, { UploadId: upload.id });
  return {
    parts: listed,
    condition: writeCondition(headers),
    wantedChecksum: wantedChecksum(headers, upload),
    wantedLengthBytes: objectSize(headers),
    check: (_, parts) => {
      for (const [at, part] of parts.entries()) {
        const wanted = listed[at];
        if (wanted !== undefined) checkPart(upload, wanted, part);
      }
    },
    signal,
  };
}
