/**
 * Direct access to the under store, by the paths of the namespace.
 * @module
 */
import { decodeLinkFile } from "../../../../src/master/model/posix/link_file.ts";
import { type Content, contentOf, symlinkTo } from "../contract/content.ts";
import type { History, Stored } from "../contract/history.ts";

export interface Store extends Pick<History, "isConditional" | "renamesByCopy"> {
  contents(paths?: string[]): Stored;
  /** Where equal contents can have different ETags, it tells them apart. */
  etagOf?(path: string): string | undefined;
  /** Its hidden files and open multipart uploads. */
  leftovers(): string[];
  /** ABSENT deletes the file. */
  set(path: string, content: Content): void;
}

export const isHidden = (path: string) => path.includes(".rockpool.tmp.");

export function storedContentOf(bytes: Uint8Array): Content {
  const target = decodeLinkFile(bytes);
  return target === null ? contentOf(bytes) : symlinkTo(Buffer.from(target).toString());
}
