/**
 * The table of what each kind of object store can do. Pure.
 * @module
 */

/**
 * - "create": a PUT that must replace nothing.
 * - "completion": the same for a multipart upload, and one that must replace a given version.
 * - "version": PUTs, copies and deletes of a given version, and copies that must replace nothing.
 */
export type ConditionKind = "create" | "completion" | "version";
/** Unless a condition is "enforced", a check precedes the change. A "refused" one is not sent. */
export type Support = "enforced" | "unreliable" | "refused";

export type BucketTraits = {
  /** Those that are left out are probed (s3_conditions.ts). */
  readonly conditions: Readonly<Partial<Record<ConditionKind, Support>>>;
  /** False: an upload in parts needs a temporary name, and a conditional copy from there. */
  readonly completesInPlace: boolean;
  /** False: a bulk delete has no place for ETags, so versions are deleted one by one. */
  readonly deletesVersionsInBulk: boolean;
  /** The size of all parts but the last, where they must be equal; null: parts grow. */
  readonly equalPartBytes: number | null;
  readonly hasTags: boolean;
  readonly hasAnnotations: boolean;
  /** Objects may have KMS keys of their own, which only a HEAD tells. */
  readonly hasKms: boolean;
  /** It would decompress an object with a `Content-Encoding`, which could then not be read. */
  readonly unpacks: boolean;
};

const S3: BucketTraits = {
  conditions: {},
  completesInPlace: true,
  deletesVersionsInBulk: true,
  equalPartBytes: null,
  hasTags: true,
  hasAnnotations: true,
  hasKms: true,
  unpacks: false,
};
const COMPATIBLE: BucketTraits = { ...S3, hasAnnotations: false, hasKms: false };
const CREATE_ONLY: BucketTraits = {
  ...COMPATIBLE,
  conditions: { version: "unreliable", completion: "unreliable" },
};

export const TRAITS = {
  s3: S3,
  b2: {
    ...COMPATIBLE,
    conditions: { create: "refused", completion: "refused", version: "refused" },
  },
  r2: { ...COMPATIBLE, equalPartBytes: 64 * 1024 * 1024, hasTags: false, unpacks: true },
  // A condition names a generation, which only a HEAD tells.
  gs: { ...CREATE_ONLY, completesInPlace: false, deletesVersionsInBulk: false, hasTags: false },
  // Uncommitted blocks belong to all writers of a name, and only a HEAD shows a lease.
  azure: { ...CREATE_ONLY, completesInPlace: false },
  oss: CREATE_ONLY,
  cos: CREATE_ONLY,
  obs: CREATE_ONLY,
} as const satisfies Record<string, BucketTraits>;

export function traitsOf(scheme: keyof typeof TRAITS, endpoint: string): BucketTraits {
  const host = URL.canParse(endpoint) ? new URL(endpoint).hostname : "";
  if (host.endsWith(".backblazeb2.com")) return TRAITS.b2;
  if (scheme === "s3" && host === "storage.googleapis.com")
    return { ...COMPATIBLE, hasTags: false, unpacks: true };
  return host.endsWith(".r2.cloudflarestorage.com") ? TRAITS.r2 : TRAITS[scheme];
}
