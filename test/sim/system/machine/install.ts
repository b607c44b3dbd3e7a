/**
 * Importing this module virtualizes the process for good. It must come before the product's
 * modules, which may keep references to Node's functions.
 * @module
 */
import childProcess from "node:child_process";
import { syncBuiltinESMExports } from "node:module";
import { virtualizeFiles } from "./files.ts";
import { Machine } from "./machine.ts";
import { poolMemories } from "./memory.ts";
import { virtualizeSockets } from "./sockets.ts";
import { virtualizeRandomness, virtualizeTime } from "./time.ts";
import { virtualizeTls } from "./tls.ts";

new Machine(0); // for modules that read a clock while they load
virtualizeTime();
virtualizeRandomness();
virtualizeSockets();
virtualizeTls();
virtualizeFiles();
poolMemories();
// The only programs that the product runs here look up users, and find none.
Reflect.set(childProcess, "execFile", (...values: unknown[]) => {
  const callback = values.at(-1) as (error: Error) => void;
  setImmediate(callback, Object.assign(new Error("no such user"), { code: 2 }));
});
syncBuiltinESMExports();
