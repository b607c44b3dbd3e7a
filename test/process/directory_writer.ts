/**
 * A client that continuously creates directories. It gives the most precise measure of the time
 * without service.
 * @module
 */

import { messageOf } from "../../src/base/common/errors.ts";
import { FileSystem } from "../../src/client/file_system.ts";
import { type Acknowledged, longestGapMs } from "./gaps.ts";
import type { LocalCluster } from "./local_cluster.ts";

export class DirectoryWriter {
  readonly acknowledged: Acknowledged[] = [];
  readonly failures: string[] = [];
  readonly #fileSystem: FileSystem;
  readonly #directory: string;
  readonly #done: Promise<void>;
  #isStopped = false;

  private constructor(fileSystem: FileSystem, directory: string) {
    this.#fileSystem = fileSystem;
    this.#directory = directory;
    this.#done = this.#run();
  }

  static async start(cluster: LocalCluster, directory: string): Promise<DirectoryWriter> {
    const fileSystem = await FileSystem.connect({ masters: cluster.masters });
    await fileSystem.createDirectory(directory, { isRecursive: true });
    const writer = new DirectoryWriter(fileSystem, directory);
    await cluster.until("the first directory is made", () => writer.acknowledged.length > 0);
    return writer;
  }

  async #run(): Promise<void> {
    for (let i = 0; !this.#isStopped; i++) {
      const name = `d${i}`;
      const startMs = Date.now();
      try {
        await this.#fileSystem.createDirectory(`${this.#directory}/${name}`);
        this.acknowledged.push({ name, startMs, endMs: Date.now() });
      } catch (error) {
        this.failures.push(`${name}: ${messageOf(error)}`);
      }
    }
  }

  /**
   * The longest time between two acknowledgements, from the begin of `act` until some more arrived
   * after it.
   */
  async gapDuring(cluster: LocalCluster, act: () => Promise<void>): Promise<number> {
    const fromMs = Date.now();
    await act();
    const count = this.acknowledged.length + 20;
    await cluster.until("the writer goes on", () => this.acknowledged.length >= count);
    return longestGapMs(this.acknowledged, fromMs);
  }

  /**
   * Names of acknowledged directories that do not exist.
   * @param by the writer whose client looks; it must know the current masters
   */
  async missing(by: DirectoryWriter = this): Promise<readonly string[]> {
    const names = this.acknowledged.map(({ name }) => name);
    const found = new Set<string>();
    for await (const { name } of by.#fileSystem.listStatus(this.#directory)) found.add(name);
    return names.filter((name) => !found.has(name));
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#done;
  }

  async close(): Promise<void> {
    await this.stop();
    await this.#fileSystem.close();
  }
}
