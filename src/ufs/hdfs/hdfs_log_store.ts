/**
 * Keeps a log's objects in a folder of HDFS, through WebHDFS.
 *
 * An object is written as `.rockpool.tmp.<random>`. Once the name node confirms its length, it is
 * renamed in a way that cannot replace a file: of two renames to one name, only one succeeds. When
 * the answer of a rename is lost, the file's id in HDFS tells whether it was done. Temporary files
 * of a killed writer stay hidden, and never become objects, since nobody renames them.
 *
 * HDFS answers when all data nodes of the file have its bytes in memory. With
 * `dfs.datanode.synconclose` they are also on disk then.
 * @module
 */

import { randomBytes } from "node:crypto";
import { createReadStream } from "node:fs";
import { stat } from "node:fs/promises";
import { pipeline } from "node:stream/promises";
import { isRockpoolError, messageOf, RockpoolError } from "../../base/common/errors.ts";
import { orNull } from "../../base/common/or_null.ts";
import { retry } from "../../base/world/waiting.ts";
import { pauseAfter, storeRetries } from "../attempts.ts";
import { requireLogName } from "../log_name.ts";
import type { LogStore } from "../log_store.ts";
import { probeFolder, probeLogStore } from "../log_store_probe.ts";
import { copyToFile, SequentialReader } from "../sequential_reader.ts";
import { TEMPORARY_PREFIX } from "../under_file_system.ts";
import { pageAfter } from "./hdfs_pages.ts";
import {
  answerTo,
  objectOf,
  openHdfsStream,
  parsed,
  textOf,
  UnknownOutcome,
  WebHdfsClient,
  type WebHdfsOptions,
} from "./webhdfs_client.ts";

const ATTEMPTS_MAX = 4;
const PAUSE_MIN_MS = 30;
const UNREACHED = "It is tried again; check that a name node is active, and the data nodes";

type Made = "created" | "exists";
type Found = { readonly fileId: number; readonly lengthBytes: number };
/**
 * Content of an object: `bytes`, or the file at `localPath` when `bytes` is null. May be read again
 * for another attempt.
 */
type Content = {
  readonly lengthBytes: number;
  readonly bytes: Uint8Array | null;
  readonly localPath: string;
};

export class HdfsLogStore implements LogStore {
  readonly uri: string;
  readonly #client: WebHdfsClient;
  readonly #root: string;
  readonly #folders = new Set<string>();

  /** @param folder absolute path within HDFS; made with the first object */
  constructor(folder: string, options: WebHdfsOptions) {
    this.#client = new WebHdfsClient(options);
    this.#root = folder.replace(/\/+$/, "");
    this.uri = `${options.uri}${this.#root}`;
  }

  #path(name: string): string {
    requireLogName(name);
    return `${this.#root}/${name}`;
  }

  create(name: string, bytes: Uint8Array): Promise<Made> {
    return this.#create(this.#path(name), { lengthBytes: bytes.length, bytes, localPath: "" });
  }

  async createFromFile(name: string, localPath: string): Promise<Made> {
    const { size } = await stat(localPath);
    return this.#create(this.#path(name), { lengthBytes: size, bytes: null, localPath });
  }

  async #create(path: string, content: Content): Promise<Made> {
    const folder = path.slice(0, path.lastIndexOf("/"));
    await this.#makeFolder(folder);
    // After any other error than UnknownRename, no object was made: it may be tried again.
    const retryIf = (error: unknown) =>
      isRockpoolError(error, "UNAVAILABLE") && !(error instanceof UnknownRename);
    return retry({ ...storeRetries(ATTEMPTS_MAX, PAUSE_MIN_MS), retryIf }, async () => {
      const temporary = `${folder}/${TEMPORARY_PREFIX}${randomBytes(8).toString("hex")}`;
      try {
        const written = await this.#write(temporary, content);
        return await this.#publish(written, temporary, path);
      } catch (error) {
        await this.#discard(temporary);
        throw error;
      }
    });
  }

  async #makeFolder(folder: string): Promise<void> {
    if (this.#folders.has(folder)) return;
    await this.#client.call("PUT", folder, "MKDIRS", { permission: "700" });
    this.#folders.add(folder);
  }

  async #write(temporary: string, { lengthBytes, bytes, localPath }: Content): Promise<Found> {
    const parameters = { overwrite: false, createparent: true, permission: "600" };
    const location = await this.#client.location("PUT", temporary, "CREATE", parameters);
    const headers = {
      "content-type": "application/octet-stream",
      "content-length": String(lengthBytes),
    };
    const asked = this.#client.toDataNode(location, "PUT", headers);
    const answer = answerTo(asked);
    answer.catch(() => {}); // awaited below
    try {
      if (bytes !== null) asked.end(bytes);
      else await pipeline(createReadStream(localPath), asked);
      const response = await answer;
      const text = await textOf(response);
      if (response.statusCode !== 201)
        throw this.#client.errorOf(`write ${temporary}`, response.statusCode ?? 0, parsed(text));
    } catch (error) {
      asked.destroy();
      throw this.#broken("write", temporary, error);
    }
    const written = await this.#find(temporary);
    if (written?.lengthBytes === lengthBytes) return written;
    const why = `it has ${written?.lengthBytes ?? 0} of ${lengthBytes} bytes`;
    throw this.#broken("write", temporary, new Error(why));
  }

  #broken(verb: "read" | "write", path: string, error: unknown): RockpoolError {
    if (error instanceof RockpoolError) return error;
    const message = `Cannot ${verb} ${path} in ${this.#client.uri}: ${messageOf(error)}`;
    return new RockpoolError("UNAVAILABLE", message, UNREACHED);
  }

  /** Renames a temporary file to its final name, unless another file has that name. */
  async #publish({ fileId }: Found, temporary: string, path: string): Promise<Made> {
    for (let attempt = 1; ; attempt++) {
      let failure: RockpoolError | null = null;
      try {
        const answer = await this.#client.call("PUT", temporary, "RENAME", { destination: path });
        if (objectOf(answer)["boolean"] === true) return "created";
      } catch (error) {
        if (!isRockpoolError(error)) throw error;
        failure = error;
      }
      const there = await this.#look(path, failure);
      if (there?.fileId === fileId) return "created";
      if (there !== null) {
        await this.#discard(temporary);
        return "exists";
      }
      const isDone = failure !== null && !isRockpoolError(failure, "UNAVAILABLE");
      if (isDone && attempt === 1) throw failure;
      if (attempt >= ATTEMPTS_MAX) throw unknownRename(this.#client.uri, path, failure);
      await pauseAfter(attempt, PAUSE_MIN_MS);
    }
  }

  /** @throws UnknownRename when HDFS does not answer */
  async #look(path: string, failure: RockpoolError | null): Promise<Found | null> {
    try {
      return await this.#find(path);
    } catch (error) {
      if (isRockpoolError(error)) throw unknownRename(this.#client.uri, path, failure ?? error);
      throw error;
    }
  }

  async #find(path: string): Promise<Found | null> {
    const answer = await orNull(this.#client.call("GET", path, "GETFILESTATUS"));
    if (answer === null) return null;
    const { fileId, length } = objectOf(objectOf(answer)["FileStatus"]);
    return { fileId: Number(fileId), lengthBytes: Number(length ?? 0) };
  }

  /** Deletes a temporary file. If that fails, the file stays hidden, and only takes room. */
  async #discard(temporary: string): Promise<void> {
    await this.#client.call("DELETE", temporary, "DELETE", { recursive: false }).catch(() => {});
  }

  async read(name: string): Promise<Uint8Array | null> {
    const path = this.#path(name);
    const found = await this.#find(path);
    if (found === null) return null;
    const reader = this.#reader(path, found.lengthBytes);
    try {
      const into = Buffer.allocUnsafe(found.lengthBytes);
      await reader.read(into, 0);
      return into;
    } catch (error) {
      if (isRockpoolError(error, "NOT_FOUND")) return null; // it was removed meanwhile
      throw error;
    } finally {
      await reader.close();
    }
  }

  #reader(path: string, lengthBytes: number): SequentialReader {
    return new SequentialReader({
      lengthBytes,
      fingerprint: "", // files of a log are never overwritten
      open: (first, end) => openHdfsStream(this.#client, path, { first, end }),
      errorOf: (error) => this.#broken("read", path, error),
    });
  }

  async readToFile(name: string, localPath: string): Promise<boolean> {
    const path = this.#path(name);
    const found = await this.#find(path);
    if (found === null) return false;
    await copyToFile(this.#reader(path, found.lengthBytes), found.lengthBytes, localPath);
    return true;
  }

  async list(folder: string, after = ""): Promise<readonly string[]> {
    const path = this.#path(folder);
    const names: string[] = [];
    for (let startAfter = after; ;) {
      const page = await orNull(pageAfter(this.#client, path, startAfter));
      if (page === null) break;
      for (const [name, status] of page.statuses) {
        startAfter = name;
        const isFile = objectOf(status)["type"] === "FILE";
        if (isFile && name > after && !name.startsWith(TEMPORARY_PREFIX)) names.push(name);
      }
      if (page.isLast) break;
    }
    return names.sort();
  }

  async remove(name: string): Promise<void> {
    const path = this.#path(name);
    const remove = () => this.#client.call("DELETE", path, "DELETE", { recursive: false });
    await remove().catch((error: unknown) => {
      if (!(error instanceof UnknownOutcome)) throw error;
      return remove(); // removing it twice does no harm
    });
  }

  async probe(): Promise<void> {
    const folder = probeFolder();
    try {
      await probeLogStore(this, folder);
    } finally {
      await this.#discard(`${this.#root}/${folder}`);
      this.#folders.delete(`${this.#root}/${folder}`);
    }
  }
}

/** The answer to a rename was lost, so it is not known whether the object was made. */
class UnknownRename extends RockpoolError {}

function unknownRename(uri: string, path: string, failure: RockpoolError | null): UnknownRename {
  const why = failure === null ? "" : `: ${failure.message}`;
  const message = `Cannot tell whether ${path} was made in ${uri}${why}`;
  return new UnknownRename("UNAVAILABLE", message, UNREACHED);
}
