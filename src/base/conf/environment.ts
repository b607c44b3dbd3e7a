/**
 * Reads properties from environment variables.
 *
 * Pure. `-Dkey=value` in ALLUXIO_JAVA_OPTS, and in the options variable of one kind of process,
 * counts like an option on the command line. Some variables, such as ALLUXIO_RAM_FOLDER, have
 * special names. Any other key can be set by its name in capitals, with `_` for `.` and `-`
 * (ALLUXIO_MASTER_RPC_ADDRESSES).
 * @module
 */
import type { Assignment } from "./configuration.ts";
import { knownNames, nearestName } from "./keys.ts";

export type ProcessKind = "master" | "worker" | "proxy" | "fuse" | "client";
export type Variables = Readonly<Record<string, string | undefined>>;

const JAVA_OPTS: Readonly<Record<ProcessKind, readonly string[]>> = {
  master: ["ALLUXIO_MASTER_JAVA_OPTS", "ALLUXIO_JAVA_OPTS"],
  worker: ["ALLUXIO_WORKER_JAVA_OPTS", "ALLUXIO_JAVA_OPTS"],
  proxy: ["ALLUXIO_PROXY_JAVA_OPTS", "ALLUXIO_JAVA_OPTS"],
  fuse: ["ALLUXIO_FUSE_JAVA_OPTS", "ALLUXIO_JAVA_OPTS"],
  client: ["ALLUXIO_USER_JAVA_OPTS", "ALLUXIO_JAVA_OPTS"],
};

/** Variables whose names do not follow the general rule. */
const SPECIAL: Readonly<Record<string, string>> = {
  ALLUXIO_RAM_FOLDER: "alluxio.worker.tieredstore.level0.dirs.path",
  ALLUXIO_MASTER_ADDRESS: "alluxio.master.hostname",
  ALLUXIO_UNDERFS_ADDRESS: "alluxio.master.mount.table.root.ufs",
  ALLUXIO_WORKER_MEMORY_SIZE: "alluxio.worker.ramdisk.size",
};

/** Splits a text at blanks outside of quotes, and removes the quotes. */
export function shellWords(text: string): string[] {
  const words: string[] = [];
  const pattern = /(?:[^\s"'\\]|\\.|"(?:[^"\\]|\\.)*"|'[^']*')+/gs;
  for (const [word] of text.matchAll(pattern)) words.push(unquote(word));
  return words;
}

function unquote(word: string): string {
  return word.replace(
    /"((?:[^"\\]|\\.)*)"|'([^']*)'|\\(.)/gs,
    (_, double?: string, single?: string, escaped?: string) =>
      double?.replace(/\\(["\\$`])/g, "$1") ?? single ?? escaped ?? "",
  );
}

/** Parses "-Dkey=value" or "key=value"; null when there is no key. */
export function parseDefinition(text: string, origin: string): Assignment | null {
  const match = /^(?:-D)?([^=\s]+)=(.*)$/s.exec(text);
  return match === null ? null : { name: match[1] ?? "", value: match[2] ?? "", origin };
}

/**
 * The `-D` definitions in the JAVA_OPTS variables, weakest first. Other JVM options are ignored.
 */
export function javaOptions(variables: Variables, kind: ProcessKind): Assignment[] {
  return JAVA_OPTS[kind].toReversed().flatMap((name) =>
    shellWords(variables[name] ?? "")
      .filter((word) => word.startsWith("-D"))
      .map((word) => parseDefinition(word, `environment variable ${name}`))
      .filter((assignment) => assignment !== null),
  );
}

const MISWRITTEN = [
  [/(?<=\S)-D((?:alluxio|rockpool)\.[\w.]+)=/g, "it is part of the option before it"],
  [/^-{0,2}((?:alluxio|rockpool)\.[\w.]+)=/g, "it needs -D right before it"],
] as const;

/** Warnings about definitions in JAVA_OPTS variables that are not read as such. */
export function miswrittenOptions(variables: Variables): string[] {
  return [...new Set(Object.values(JAVA_OPTS).flat())].flatMap((name) =>
    MISWRITTEN.flatMap(([pattern, why]) =>
      shellWords(variables[name] ?? "")
        .flatMap((word) => [...word.matchAll(pattern)])
        .map(([, key]) => `${key} has no effect: ${why} in ${name}`),
    ),
  );
}

/** Kubernetes gives all pods beside the Service `rockpool-s3` a `ROCKPOOL_S3_PORT=tcp://…`. */
const isServiceLink = (variable: string, value: string) =>
  variable.endsWith("_PORT") && value.startsWith("tcp://");

/** Properties that are set by variables of their own. */
export function environmentAssignments(variables: Variables): Assignment[] {
  const found: Assignment[] = [];
  const add = (variable: string, name: string) => {
    const value = variables[variable];
    if (value !== undefined && value !== "" && !isServiceLink(variable, value))
      found.push({ name, value, origin: `environment variable ${variable}` });
  };
  for (const [variable, name] of Object.entries(SPECIAL)) add(variable, name);
  const names = knownNames().filter((name) => /^(alluxio|rockpool)\./.test(name));
  for (const name of names) add(variableOf(name), name);
  return found;
}

/** Variables that are read in other ways than as the name of a key. */
const ALSO_READ: ReadonlySet<string> = new Set([
  ...Object.values(JAVA_OPTS).flat(),
  ...Object.keys(SPECIAL),
  "ALLUXIO_SSH_OPTS",
]);

const variableOf = (name: string) => name.toUpperCase().replace(/[.-]/g, "_");

/** Warnings about ALLUXIO_ and ROCKPOOL_ variables that nothing reads. */
export function variablesWithoutEffect(names: readonly string[]): string[] {
  const known = new Set(knownNames().map(variableOf));
  return names
    .filter((name) => /^(ALLUXIO|ROCKPOOL)_/.test(name) && !known.has(name) && !ALSO_READ.has(name))
    .map((name) => {
      const nearest = nearestName(name.toLowerCase().replaceAll("_", "."));
      const advice =
        nearest === null ? "nothing here reads it" : `did you mean ${variableOf(nearest)}?`;
      return `${name} has no effect: ${advice}`;
    });
}
