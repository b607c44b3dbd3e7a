/**
 * Answers to requests that may take minutes, such as copies.
 *
 * When the work is short, the answer has its status. Else it begins with 200 and spaces, as S3's
 * does, and ends with the result or with an error, for which clients look in it.
 * @module
 */
import { settlesWithin } from "../../base/world/waiting.ts";
import { type S3Reply, xmlReply } from "./call.ts";
import { s3ErrorOf } from "./errors.ts";
import { XML_HEAD, type XmlValue, xmlError, xmlRoot } from "./xml.ts";

/** Clients give up when nothing arrives for about a minute. */
const SIGN_OF_LIFE_MS = 10_000;

type Content = { readonly [name: string]: XmlValue };

async function* slowDocument(root: string, result: Promise<Content>): AsyncGenerator<string> {
  yield XML_HEAD;
  while (!(await settlesWithin(result, SIGN_OF_LIFE_MS))) yield " ";
  try {
    yield xmlRoot(root, await result);
  } catch (error) {
    const { code, message } = s3ErrorOf(error);
    yield xmlError({ Code: code, Message: message });
  }
}

/** @param root the name of the document's root element */
export async function withKeepAlive(root: string, work: () => Promise<Content>): Promise<S3Reply> {
  const result = work();
  if (await settlesWithin(result, SIGN_OF_LIFE_MS)) return xmlReply(root, await result);
  const headers = { "content-type": "application/xml" };
  return { status: 200, headers, body: slowDocument(root, result) };
}
