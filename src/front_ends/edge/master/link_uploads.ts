/**
 * Refuses an upload in the format in which stores keep symbolic links. It would become a link when
 * it is next loaded, and other clients would follow it.
 * @module
 */
import { RockpoolError } from "../../../base/common/errors.ts";
import { decodeLinkFile, LINK_FILE_BYTES } from "../../../master/model/posix/link_file.ts";
import type { EdgeBody } from "../ports.ts";

export function withoutLinkFile(path: string, body: EdgeBody): EdgeBody {
  async function* chunks() {
    const start = new Uint8Array(LINK_FILE_BYTES);
    let lengthBytes = 0;
    for await (const bytes of body.chunks) {
      if (lengthBytes + bytes.length <= LINK_FILE_BYTES) start.set(bytes, lengthBytes);
      lengthBytes += bytes.length;
      yield bytes;
    }
    if (lengthBytes === LINK_FILE_BYTES && decodeLinkFile(start) !== null)
      throw new RockpoolError(
        "PERMISSION_DENIED",
        `${path} has the format of a stored symbolic link, which this token may not make`,
        "Use a token without a folder or file",
      );
  }
  return { chunks: chunks() };
}
