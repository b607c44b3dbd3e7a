/**
 * Sends a file to a data node of HDFS while it is written.
 * @module
 */
import type { ClientRequest } from "node:http";
import { backoffMs } from "../../base/common/backoff.ts";
import { messageOf, RockpoolError } from "../../base/common/errors.ts";
import { sleep } from "../../base/world/waiting.ts";
import type { UfsStatus, UfsWriter } from "../under_file_system.ts";
import { answerTo, parsed, textOf, type WebHdfsClient } from "./webhdfs_client.ts";

type Unfinished = {
  readonly client: WebHdfsClient;
  readonly body: ClientRequest;
  readonly path: string;
  readonly isMade: () => Promise<boolean>;
  readonly finish: (lengthBytes: number) => Promise<UfsStatus>;
  readonly discard: () => Promise<void>;
};

type Answer = { readonly status: number; readonly value: unknown };

async function wholeAnswerTo(body: ClientRequest): Promise<Answer> {
  const response = await answerTo(body);
  return { status: response.statusCode ?? 0, value: parsed(await textOf(response)) };
}

export class HdfsWriter implements UfsWriter {
  readonly #file: Unfinished;
  /** Read once: a second reader of the response would not get the reason of a refusal. */
  readonly #answer: Promise<Answer>;
  #refusal: Promise<never> | null = null;
  #refusedWith: { readonly error: unknown } | null = null;
  /** Ends the running write with an error. */
  #giveUp: (error: unknown) => void = () => {};
  #lengthBytes = 0;
  #isOpen = true;

  constructor(file: Unfinished) {
    this.#file = file;
    this.#answer = wholeAnswerTo(file.body);
    this.#answer.catch(() => {}); // thrown by the next write or commit
  }

  /**
   * Resolves when the temporary file exists, so that it can be deleted later. The data node's "100
   * Continue" does not prove that: the data node has not asked the name node yet, which may refuse.
   */
  async opened(): Promise<void> {
    this.#file.body.flushHeaders();
    let isOver = false;
    const made = async () => {
      for (let polls = 1; !isOver && !(await this.#file.isMade()); polls++)
        await sleep(backoffMs(polls, { minMs: 2, maxMs: 200 }));
    };
    try {
      await this.#told(Promise.race([made(), this.#refused()]));
    } catch (error) {
      this.#file.body.destroy();
      throw error;
    } finally {
      isOver = true;
    }
    this.#wait(false);
  }

  /**
   * Sets the connection's timeout only while the data node has to do something: a pause of the
   * writer must not count as silence of the data node.
   */
  #wait(isTheirTurn: boolean): void {
    const { body, client } = this.#file;
    body.setTimeout(isTheirTurn ? client.silenceMaxMs : 0);
  }

  /** Rejects when the data node refuses the file: only then does it answer before the end. */
  #refused(): Promise<never> {
    if (this.#refusal === null) {
      this.#refusal = this.#readRefusal();
      this.#refusal.catch((error: unknown) => {
        this.#refusedWith = { error };
        this.#giveUp(error);
      });
    }
    return this.#refusal;
  }

  async #readRefusal(): Promise<never> {
    const { client, path } = this.#file;
    const { status, value } = await this.#answer;
    throw client.errorOf(`write ${path}`, status, value);
  }

  async #told<T>(work: Promise<T>): Promise<T> {
    try {
      return await work;
    } catch (error) {
      if (error instanceof RockpoolError) throw error;
      const { client, path } = this.#file;
      throw new RockpoolError(
        "UNAVAILABLE",
        `Cannot write ${path} in ${client.uri}: ${messageOf(error)}`,
        "It is tried again; check the data nodes",
      );
    }
  }

  async write(bytes: Uint8Array): Promise<void> {
    if (bytes.length === 0) return;
    this.#wait(true);
    // No race with the refusal: a promise that does not settle would keep memory for every write.
    const sent = new Promise<void>((resolve, reject) => {
      this.#giveUp = reject;
      if (this.#refusedWith !== null) reject(this.#refusedWith.error);
      else this.#file.body.write(bytes, (error) => (error ? reject(error) : resolve()));
    });
    await this.#told(sent);
    this.#wait(false);
    this.#lengthBytes += bytes.length;
  }

  async commit(): Promise<UfsStatus> {
    this.#isOpen = false;
    try {
      this.#wait(true);
      this.#file.body.end();
      const { status, value } = await this.#told(this.#answer);
      if (status !== 201)
        throw this.#file.client.errorOf(`write ${this.#file.path}`, status, value);
      return await this.#file.finish(this.#lengthBytes);
    } catch (error) {
      await this.#file.discard().catch(() => {}); // the first error is the one to report
      throw error;
    }
  }

  async abort(): Promise<void> {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    this.#file.body.destroy();
    await this.#file.discard();
  }
}
