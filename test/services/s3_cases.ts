/**
 * Which cases of versitygw's own test suite are for a cache, and which of them Rockpool does not
 * pass, by reason.
 * @module
 */

/** The actions after which cases are named. */
export const ACTIONS: readonly string[] = [
  ...["AbortMultipartUpload", "Authentication", "CompleteMultipartUpload", "CopyObject"],
  ...["CreateBucket", "CreateMultipartUpload", "DeleteBucket", "DeleteBucketTagging"],
  ...["DeleteObject", "DeleteObjects", "DeleteObjectTagging", "GetBucketLocation"],
  ...["GetBucketTagging", "GetObject", "GetObjectAttributes", "GetObjectTagging", "HeadBucket"],
  ...["HeadObject", "ListBuckets", "ListMultipartUploads", "ListObjects", "ListObjectsV2"],
  ...["ListParts", "PresignedAuth", "PutBucketTagging", "PutObject", "PutObjectTagging"],
  ...["SignedStreamingPayload", "SignedStreamingPayloadTrailer"],
  ...["UnsignedStreamingPayloadTrailer", "UploadPart", "UploadPartCopy"],
];

/** Cases that are not passed, by reason. */
export const NOT_PASSED: Readonly<Record<string, readonly string[]>> = {
  "permissions are those of files: no policies, ACLs, or AWS's user management": [
    ...["CreateBucket_non_default_acl", "CreateBucket_private_canned_acl"],
    ...["DeleteObjects_iam_all_access_denied", "DeleteObjects_iam_all_locked"],
    ...["DeleteObjects_iam_mixed_denials_and_success", "GetBucketLocation_no_access"],
    ...["GetObject_overrides_fail_public", "HeadObject_overrides_fail_public"],
    "ListBuckets_as_user",
  ],
  "the case wants versitygw's own ETags": [
    ...["CompleteMultipartUpload_data_integrity_etag", "PutObject_data_integrity_etag"],
    ...["PutObject_dir_object_data_integrity_etag", "UploadPart_data_integrity_etag"],
    "UploadPartCopy_data_integrity_etag",
  ],
  "the case wants 304 where Amazon documents 412": [
    ...["CopyObject_conditional_reads", "UploadPartCopy_conditional_reads"],
  ],
  "the case wants another message, where ours names what is wrong": [
    ...["CompleteMultipartUpload_mpu_object_size", "ListParts_invalid_part_number_marker"],
    "PutObject_invalid_object_names",
  ],
  "the case wants no Prefix, where Amazon sends an empty one": [
    "ListObjects_list_all_objs",
    "ListObjectsV2_list_all_objs",
  ],
  "signatures of version 2 are accepted": ["PresignedAuth_sigv2_not_supported"],
  "keys are paths, without empty names": ["PutObject_with_slashes"],
};
