/**
 * The bytes of this process's standard input.
 * @module
 */
import { createReadStream, fstatSync, lstatSync, type Stats, statSync, writeSync } from "node:fs";
import type { Readable } from "node:stream";
import { RockpoolError } from "../../../base/common/errors.ts";
import { isFile } from "./file_output.ts";

function isNullDevice(status: Stats): boolean {
  const nullDevice = statSync("/dev/null", { throwIfNoEntry: false });
  return status.isCharacterDevice() && status.rdev === nullDevice?.rdev;
}

/**
 * Node opens /dev/null for reading and writing in the place of a closed standard descriptor. A
 * shell's `</dev/null` opens it for reading only.
 */
function wasClosed(descriptor: number): boolean {
  if (!isNullDevice(fstatSync(descriptor))) return false;
  try {
    writeSync(descriptor, "\n");
    return true;
  } catch {
    return false; // it is not open for writing
  }
}

function closed(): RockpoolError {
  return new RockpoolError(
    "INVALID_ARGUMENT",
    "Standard input is closed",
    "Give the command a pipe or a file; </dev/null gives it no bytes",
  );
}

/** @throws RockpoolError INVALID_ARGUMENT for a link that may lead to a closed standard input */
export function refuseLinkToClosed(path: string): void {
  const target = statSync(path, { throwIfNoEntry: false });
  if (target === undefined || !isNullDevice(target)) return;
  if (lstatSync(path).isSymbolicLink() && wasClosed(0)) throw closed();
}

/** @throws RockpoolError INVALID_ARGUMENT when the process was started without it */
export function standardInput(): Readable {
  const { stdin } = process;
  if (stdin.isTTY === true || !isFile(stdin.fd)) return stdin;
  if (wasClosed(stdin.fd)) throw closed();
  return createReadStream("", { fd: stdin.fd, autoClose: false });
}
