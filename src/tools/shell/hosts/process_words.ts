/**
 * Parses the targets of `process start|stop|restart|monitor`: which daemons on which hosts. Pure.
 *
 * Alluxio's scripts have more kinds of processes. For those that do not exist here, the commands
 * print an explanation.
 * @module
 */
import { RockpoolError } from "../../../base/common/errors.ts";
import { UsageError } from "../core/arguments.ts";

/** Daemons with data of their own. */
export type StoringKind = "master" | "worker";
export type Kind = StoringKind | "proxy";

export type Target =
  /** Daemons of this host, in the order of a start. */
  | { readonly kind: "here"; readonly daemons: readonly Kind[] }
  /** Groups of hosts, in the order of a start. */
  | { readonly kind: "hosts"; readonly daemons: readonly Kind[] }
  /** A kind of process of Alluxio that Rockpool does not have. */
  | { readonly kind: "absent"; readonly why: string };

const TARGETS: Readonly<Record<string, Target>> = {
  all: { kind: "hosts", daemons: ["master", "worker"] },
  masters: { kind: "hosts", daemons: ["master"] },
  workers: { kind: "hosts", daemons: ["worker"] },
  local: { kind: "here", daemons: ["master", "worker"] },
  master: { kind: "here", daemons: ["master"] },
  worker: { kind: "here", daemons: ["worker"] },
  proxies: { kind: "hosts", daemons: ["proxy"] },
  proxy: { kind: "here", daemons: ["proxy"] },
};

const ABSENT: readonly (readonly [RegExp, string])[] = [
  [
    /^job_(master|worker)s?$/,
    "Rockpool has no job service: its masters schedule and its workers persist by themselves",
  ],
  [/^logservers?$/, "Rockpool has no log server: each daemon logs in its own alluxio.logs.dir"],
  [/^secondary_masters?$/, "Rockpool has no secondary masters: every standby makes checkpoints"],
];

export const TARGET_NAMES = "all|masters|workers|proxies|local|master|worker|proxy";
const HOW_RAM_DISKS = ["mount", "sudomount", "nomount", "umount", "sudoumount"];

/** @throws UsageError for an unknown word */
export function targetOf(word: string): Target {
  const name = word.toLowerCase().replaceAll("-", "_");
  const known = Object.hasOwn(TARGETS, name) ? TARGETS[name] : undefined;
  if (known !== undefined) return known;
  const absent = ABSENT.find(([pattern]) => pattern.test(name));
  if (absent !== undefined) return { kind: "absent", why: `There is no ${name}: ${absent[1]}` };
  throw new UsageError(
    `"${word}" is no process: name one of ${TARGET_NAMES.replaceAll("|", ", ")}`,
  );
}

/** Converts words of the 2.9 scripts that mean a start with options. */
export function startWord(word: string): {
  readonly word: string;
  readonly leavesRunning: boolean;
} {
  const again = /^restart_(workers?)$/.exec(word.toLowerCase().replaceAll("-", "_"))?.[1];
  return again === undefined
    ? { word, leavesRunning: false }
    : { word: again, leavesRunning: true };
}

/**
 * Handles the option of the 2.9 start script about RAM disks.
 * @returns a message for the user, or null
 */
export function ramDiskNotice(word: string | undefined): string | null {
  if (word === undefined) return null;
  if (!HOW_RAM_DISKS.includes(word.toLowerCase()))
    throw new UsageError(`"${word}" is neither Mount, SudoMount nor NoMount`);
  if (/^nomount$/i.test(word)) return null;
  return `${word}: no RAM disk is mounted or unmounted here; workers use the folders of alluxio.worker.tieredstore.level0.dirs.path as they are`;
}

/** @throws RockpoolError always, since a start never formats */
export function refuseFormat(): never {
  throw new RockpoolError(
    "INVALID_ARGUMENT",
    "Option -f: starting never formats",
    "Stop the cluster, run `alluxio format` (init format), then start it without -f",
  );
}
