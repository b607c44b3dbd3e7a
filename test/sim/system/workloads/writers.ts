/**
 * Programs that open a file, and close it or give it up later.
 * @module
 */
import { constants } from "node:fs";
import type { FileSystem } from "../../../../src/client/file_system.ts";
import { type Operation, typed } from "../contract/history.ts";
import { FileOutStream, type Ports } from "../front_ends/java.ts";
import type { Kernel } from "../front_ends/kernel.ts";

const { O_CREAT, O_EXCL, O_TRUNC, O_WRONLY } = constants;

export type Write = Operation<"write">;
export type Stream = { close(tail: Buffer): Promise<unknown>; abort(): Promise<unknown> };
/** Opens a file, and writes the first bytes. */
export type Program = (write: Write, head: Buffer) => Promise<Stream>;

export const clientProgram =
  (files: FileSystem): Program =>
  async ({ path, mode, writeType }, head) => {
    const options = {
      ...typed(writeType),
      isOverwrite: mode !== "create",
      isStaged: mode === "staged",
    };
    const out = await files.createFile(path, options);
    const closed = new Promise((resolve) => out.on("error", () => {}).once("close", resolve));
    const abort = () => Promise.all([out.destroy(), closed]);
    out.write(head);
    return {
      abort,
      close(tail) {
        out.write(tail);
        return out.publish().finally(abort);
      },
    };
  };

export const javaProgram =
  (ports: Ports, worker: ConstructorParameters<typeof FileOutStream>[1]): Program =>
  async (write, head) => {
    const out = new FileOutStream(ports, worker, write);
    const abort = async () => out.cancel();
    await out.create();
    await out.write(head);
    return {
      abort,
      close: (tail) =>
        out
          .write(tail)
          .then(() => out.close())
          .finally(abort),
    };
  };

/** The write type is the mount's. A program cannot give a file up, but only close it. */
export const mountProgram =
  (kernel: Kernel): Program =>
  async ({ path, mode }, head) => {
    const file = await kernel.open(
      path,
      O_WRONLY | O_CREAT | (mode === "create" ? O_EXCL : O_TRUNC),
    );
    await kernel.write(file, head, 0);
    const abort = () => kernel.close(file);
    return { abort, close: (tail) => kernel.write(file, tail, head.length).finally(abort) };
  };
