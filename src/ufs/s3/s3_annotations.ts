/**
 * The annotations of Amazon's objects. `CopyObject` takes them along, and a multipart copy does
 * not.
 * @module
 */
import type { Loaded } from "./s3_loading.ts";

type ObjectName = { readonly Bucket: string; readonly Key: string };

export async function listAnnotations(
  { sdk, client }: Loaded,
  object: ObjectName,
): Promise<string[]> {
  const names: string[] = [];
  let ContinuationToken: string | undefined;
  do {
    const command = new sdk.ListObjectAnnotationsCommand({ ...object, ContinuationToken });
    const { Annotations = [], NextContinuationToken } = await client.send(command);
    names.push(...Annotations.flatMap(({ AnnotationName }) => AnnotationName ?? []));
    ContinuationToken = NextContinuationToken;
  } while (ContinuationToken);
  return names;
}

/** An annotation has at most 1 MiB. @param to with the ETag of the copy, if that is known */
export async function copyAnnotation(
  { sdk, client }: Loaded,
  AnnotationName: string,
  from: ObjectName,
  to: ObjectName & { readonly ObjectIfMatch: string | undefined },
): Promise<void> {
  const found = await client.send(new sdk.GetObjectAnnotationCommand({ ...from, AnnotationName }));
  const AnnotationPayload = (await found.AnnotationPayload?.transformToByteArray()) ?? "";
  await client.send(
    new sdk.PutObjectAnnotationCommand({ ...to, AnnotationName, AnnotationPayload }),
  );
}
