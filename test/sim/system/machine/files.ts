/**
 * Files are real, in a temporary folder, but each asynchronous call runs as its synchronous twin in
 * a scheduler event. Syncs do nothing: processes are killed here, while power loss is the subject
 * of the journal's simulator (../../disk.ts).
 * @module
 */
import fs from "node:fs";
import { promisify } from "node:util";
import { machine } from "./machine.ts";
import { EPOCH_MS, trueNowMs } from "./time.ts";

type Call = (...values: unknown[]) => unknown;

const BY_PATH =
  "access appendFile chmod chown copyFile link lstat mkdir readdir readFile readlink realpath rename rm rmdir stat statfs truncate unlink utimes writeFile";
const BY_DESCRIPTOR = "open close read write writev fchmod fdatasync fstat fsync ftruncate";
const EXT4 = { type: 0xef53, bsize: 4096, blocks: 2 ** 28, bfree: 2 ** 27, bavail: 2 ** 27 };

function deferred<T>(work: () => T): Promise<T> {
  const latencyMs = machine().timing.skewed(0.01, 0.5);
  return new Promise<void>((resolve) => machine().after(latencyMs, "file", resolve)).then(work);
}

type Transport = (name: string, paths: readonly string[], apply: () => unknown) => Promise<unknown>;
let remote: { readonly folder: string; readonly transport: Transport } | null = null;

/** Sends the calls by path within a folder through a transport, as to a file server. */
export function serveFolder(folder: string, transport: Transport): void {
  remote = { folder, transport };
}

function remotePaths(values: readonly unknown[]): string[] {
  return values.flatMap((value) => {
    if (remote === null || !(typeof value === "string" || Buffer.isBuffer(value))) return [];
    const path = String(value).replace(/^\/proc\/self\/fd\/\d+/, (link) => fs.readlinkSync(link));
    return path.startsWith(remote.folder) ? [path.slice(remote.folder.length)] : [];
  });
}

/** The kernel's timestamps are real. Files get virtual ones when written; others are hidden. */
function withVirtualTimes(result: unknown): unknown {
  if (!(result instanceof fs.Stats)) return result;
  const mtimeMs = result.mtimeMs > trueNowMs() + 1 ? EPOCH_MS : result.mtimeMs;
  return Object.assign(result, { mtimeMs, ctimeMs: mtimeMs });
}

const promised =
  (name: string) =>
  (...values: unknown[]) => {
    const apply = () => withVirtualTimes((Reflect.get(fs, `${name}Sync`) as Call)(...values));
    const paths = typeof values[0] === "number" ? [] : remotePaths(values);
    if (remote === null || paths.length === 0) return deferred(apply);
    const { current } = machine();
    // The descriptors of a killed process are closed, and their numbers are used again.
    return remote.transport(name, paths, () =>
      current.isAlive || !/^open|\/proc\//.test(`${name} ${values}`) ? apply() : null,
    );
  };

const withCallback =
  (name: string) =>
  (...values: unknown[]) => {
    const callback = values.pop() as Call; // as in all of node:fs
    promised(name)(...values).then((result) => callback(null, result), callback);
  };

async function open(...how: unknown[]) {
  const fd = (await promised("open")(...how)) as number;
  let closing: Promise<unknown> | undefined;
  const bound = (name: string) => promised(name).bind(null, fd);
  return {
    fd,
    read: async (...values: unknown[]) => ({ bytesRead: await bound("read")(...values) }),
    async write(...values: unknown[]) {
      const bytesWritten = await bound("write")(...values);
      fs.futimesSync(fd, 0, trueNowMs() / 1000);
      return { bytesWritten };
    },
    chmod: bound("fchmod"),
    chown: bound("fchown"),
    utimes: bound("futimes"),
    writeFile: bound("writeFile"),
    stat: bound("fstat"),
    truncate: bound("ftruncate"),
    sync: bound("fsync"),
    datasync: bound("fdatasync"),
    close() {
      closing ??= bound("close")();
      return closing;
    },
  };
}

/** Closes the descriptors of a process when it is killed. */
function trackDescriptors(): void {
  const { openSync, closeSync } = fs;
  const closers = new Map<number, () => void>();
  fs.openSync = (...how) => {
    const fd = openSync(...how);
    const { onExit } = machine().current;
    const close = () => {
      onExit.delete(close);
      closers.delete(fd);
      closeSync(fd);
    };
    onExit.add(close);
    closers.set(fd, close);
    return fd;
  };
  fs.closeSync = (fd) => (closers.get(fd) ?? closeSync)(fd);
}

/** Workers report their link's traffic, which would be that of the real host. */
function hideTraffic(): void {
  const readFileSync = fs.readFileSync as Call;
  Reflect.set(fs, "readFileSync", (...values: unknown[]) =>
    values[0] === "/proc/net/dev" ? "" : readFileSync(...values),
  );
}

export function virtualizeFiles(): void {
  hideTraffic();
  trackDescriptors();
  const fstatSync = fs.fstatSync as Call;
  Reflect.set(fs, "fstatSync", (...values: unknown[]) => withVirtualTimes(fstatSync(...values)));
  Object.assign(fs, { fsyncSync() {}, fdatasyncSync() {}, statfsSync: () => EXT4 });
  for (const name of BY_PATH.split(" ")) Reflect.set(fs.promises, name, promised(name));
  for (const name of `${BY_PATH} ${BY_DESCRIPTOR}`.split(" "))
    Reflect.set(fs, name, withCallback(name));
  for (const [name, count] of Object.entries({ read: "bytesRead", write: "bytesWritten" }))
    Reflect.get(fs, name)[promisify.custom] = async (...values: unknown[]) => ({
      [count]: await promised(name)(...values),
    });
  const opendir = (path: string, options = {}) =>
    promised("readdir")(path, { ...options, withFileTypes: true });
  Object.assign(fs.promises, { open, opendir });
}
