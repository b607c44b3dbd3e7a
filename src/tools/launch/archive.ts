/**
 * Packs a file or folder for other hosts. The archive is whole before any host unpacks it, since a
 * host may share files with this one: tar would cut them while they are read.
 * @module
 */
import { statSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { runProgram } from "./host_runner.ts";

const PACK_WITHIN_MS = 30 * 60_000;

type Packed = { readonly path: string; readonly trouble: string | null };

/** For rsync and tar, in which `*`, `?` and `[` stand for other characters. */
export const asPattern = (name: string) => name.replace(/[*?[\]\\]/g, "\\$&");

export class Archive {
  readonly isFolder: boolean;
  readonly #words: readonly string[];
  #packed: Promise<Packed> | null = null;

  /** @param own left out, as paths from that folder */
  constructor(path: string, own: readonly string[]) {
    this.isFolder = statSync(path).isDirectory();
    const left = own.map((each) => `--exclude=./${asPattern(each)}`);
    this.#words = this.isFolder
      ? ["--anchored", ...left, "-C", path, "--", "."]
      : ["-h", "-C", dirname(path), "--", basename(path)];
  }

  /** Packs it when the first host needs it. */
  packed(signal: AbortSignal): Promise<Packed> {
    this.#packed ??= this.#pack(signal);
    return this.#packed;
  }

  async #pack(signal: AbortSignal): Promise<Packed> {
    const path = join(await mkdtemp(join(tmpdir(), "rockpool-copy-")), "files.tar.gz");
    const ended = await runProgram("tar", ["-czf", path, ...this.#words], {
      timeoutMs: PACK_WITHIN_MS,
      signals: [signal],
      env: process.env,
    });
    const said = ended.stderr.trim().split("\n")[0];
    const refusal = `tar ended with exit code ${ended.exitCode} here: ${said}`;
    return { path, trouble: ended.failure ?? (ended.exitCode === 0 ? null : refusal) };
  }

  async remove(): Promise<void> {
    if (this.#packed !== null) await rm(dirname((await this.#packed).path), { recursive: true });
  }
}
