/**
 * Opens small objects under directory leases, so that reading a dataset does not involve the
 * leader. The gateway opens its session when a directory first comes into heavy use.
 * @module
 */
import { hostname } from "node:os";
import { ignoring } from "../../base/common/errors.ts";
import { SMALL_FILE_BYTES } from "../../base/common/limits.ts";
import { nameOf, parentOf, parsePath } from "../../base/common/path.ts";
import type { FileSystem } from "../../client/file_system.ts";
import type { OpenedFile } from "../../client/read/opened_file.ts";
import { CurrentSession } from "../../client/session/current_session.ts";
import { DirectoryCache } from "../../client/session/directory_cache.ts";
import type { UserClients } from "../../client/user_clients.ts";

const SESSION_TIMEOUT_MS = 5000;

/** `key` is the name of the user whose client `files` is. */
type Reader = { readonly key: string; readonly files: FileSystem };

export class LeasedFiles {
  readonly #cache: DirectoryCache<Reader>;

  constructor(clients: UserClients, serviceUser: string) {
    const session = new CurrentSession(async () => {
      const { files } = await clients.hold(serviceUser); // until the gateway stops
      const label = `${hostname()}:s3`;
      const options = { label, timeoutMs: SESSION_TIMEOUT_MS, keepsBlocks: false };
      const opened = await files.sessions.open(options);
      await opened.renew().catch(ignoring()); // a new session begins with a recall of everything
      return opened;
    });
    this.#cache = new DirectoryCache({
      session: () => session.get(),
      as: ({ key }, call) => clients.use(key, call),
    });
  }

  /**
   * @param readsBytes whether that earns the prefetch of other files
   * @returns null when the masters must be asked
   */
  async open(reader: Reader, text: string, readsBytes: boolean): Promise<OpenedFile | null> {
    const path = parsePath(text);
    const [directory, name] = [parentOf(path), nameOf(path)];
    const status = (await this.#cache.find(reader, directory, name).catch(ignoring()))?.status;
    // An empty file may have grown in its store, and a large one is worth fresh block locations.
    if (status?.type !== "file" || status.lengthBytes === 0) return null;
    if (status.lengthBytes > SMALL_FILE_BYTES) return null;
    const { files } = reader;
    if (readsBytes) files.prefetch(this.#cache.noteRead(reader, directory, name));
    return files.openKnown(status);
  }
}
