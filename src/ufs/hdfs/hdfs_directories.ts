/**
 * Makes directories in the folder of a store in HDFS, but never that folder itself.
 *
 * WebHDFS makes a directory only with all its parents, so a call by path makes a folder again that
 * others have just renamed. Name nodes also take a path that begins with the id of a directory.
 * That one follows a rename, and fails after a removal.
 * @module
 */
import { isRockpoolError } from "../../base/common/errors.ts";
import type { Confirm, UfsStatus } from "../under_file_system.ts";
import { objectOf, type WebHdfsClient } from "./webhdfs_client.ts";

const BY_ID = "/.reserved/.inodes";
/** A directory in a snapshot has the id of the live one. */
const VIEW = /\/\.(snapshot|reserved)(\/|$)/;
/** HDFS gives the parents that it makes the mode of the directory above them, and these bits. */
const OWNER_WRITES = 0o300;

type Found = UfsStatus & { readonly fileId: number };
/** @throws RockpoolError UNAVAILABLE when the path is missing with the store's folder */
type Find = (path: string) => Promise<Found | null>;

/**
 * Null when a call by id fails: gateways and routers refuse it in many ways. The same call by path
 * then tells the reason.
 */
async function nullIfRefused<T>(call: Promise<T>): Promise<T | null> {
  try {
    return await call;
  } catch (error) {
    if (!isRockpoolError(error)) throw error;
    return null;
  }
}

export class HdfsDirectories {
  readonly #client: WebHdfsClient;
  readonly #root: string;
  readonly #find: Find;
  /** The id by which the server has shown the store's folder. */
  #provenId: number | null = null;

  constructor(client: WebHdfsClient, root: string, find: Find) {
    this.#client = client;
    this.#root = root;
    this.#find = find;
  }

  /** Makes a directory with its parents. @throws as {@link Find} */
  async make(path: string, mode: number, confirm?: Confirm): Promise<void> {
    if (await this.makeById(path, mode, confirm)) return;
    await confirm?.();
    await this.#client.call("PUT", path, "MKDIRS", { permission: mode.toString(8) });
  }

  /**
   * @param mode null: as HDFS makes the parents of a file
   * @returns false when it has to be made by its path: the store's folder was never there, or the
   * server knows no ids
   */
  async makeById(path: string, mode: number | null, confirm?: Confirm): Promise<boolean> {
    if (this.#root === "/" || VIEW.test(this.#root)) return false;
    const root = await this.#find(this.#root);
    if (root === null) return false;
    if (await this.#isFoundById(root)) {
      const permission = (mode ?? (await this.#modeAbove(path)) | OWNER_WRITES).toString(8);
      const byId = `${BY_ID}/${root.fileId}${path.slice(this.#root.length)}`;
      await confirm?.();
      await nullIfRefused(this.#client.call("PUT", byId, "MKDIRS", { permission }));
    }
    return (await this.#find(path))?.isDirectory === true;
  }

  /** A router may ask another name node, where that id is of another directory. */
  async #isFoundById({ fileId, lastModifiedMs }: Found): Promise<boolean> {
    if (fileId === this.#provenId) return true;
    const asked = this.#client.call("GET", `${BY_ID}/${fileId}`, "GETFILESTATUS");
    const shown = objectOf(objectOf(await nullIfRefused(asked))["FileStatus"]);
    if (shown["fileId"] !== fileId) return false;
    const shownMs = Number(shown["modificationTime"]);
    const after = await this.#find(this.#root);
    const isSame =
      after?.fileId === fileId && lastModifiedMs <= shownMs && shownMs <= after.lastModifiedMs;
    if (isSame) this.#provenId = fileId;
    return isSame;
  }

  async #modeAbove(path: string): Promise<number> {
    for (let at = path; at.length > this.#root.length;) {
      at = at.slice(0, at.lastIndexOf("/"));
      const found = await this.#find(at);
      if (found !== null) return found.mode & 0o777;
    }
    return 0o755;
  }
}
