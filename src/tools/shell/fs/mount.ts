/**
 * `fs` commands about under stores in the namespace: mount, unmount, updateMount.
 * @module
 */
import { readFile } from "node:fs/promises";
import { posix, resolve } from "node:path";
import { buffer } from "node:stream/consumers";
import { decodeText } from "../../../base/common/decode_text.ts";
import { messageOf, RockpoolError } from "../../../base/common/errors.ts";
import { quote } from "../../../base/common/quote.ts";
import { formatSize } from "../../../base/common/units.ts";
import { visible } from "../../../base/common/visible.ts";
import { parseProperties } from "../../../base/conf/properties_file.ts";
import type { MountOptions, MountPoint } from "../../../client/file_status.ts";
import { type FlagSpec, type ParsedArguments, UsageError } from "../core/arguments.ts";
import type { Command, CommandTable } from "../core/command.ts";
import { type Console, EXIT_OK, sayNames } from "../core/console.ts";
import { FORMAT, print } from "../core/output.ts";
import type { Session } from "../core/session.ts";

/** The lines that `fs mount` without arguments and `report ufs` print. */
export function mountLines(mounts: readonly MountPoint[]): string[] {
  const width = (text: (mount: MountPoint) => string) =>
    Math.max(...mounts.map((mount) => text(mount).length));
  const uriWidth = width(({ ufsUri }) => ufsUri);
  const pathWidth = width(({ path }) => path);
  return mounts.map((mount) => {
    const { ufsUri, path } = mount;
    return `${ufsUri.padEnd(uriWidth)}  on  ${path.padEnd(pathWidth)}  (${describe(mount)})`;
  });
}

function describe(mount: MountPoint): string {
  const known = mount.ufsCapacityBytes >= 0;
  const percent = Math.floor((mount.ufsUsedBytes * 100) / Math.max(1, mount.ufsCapacityBytes));
  const used = mount.ufsUsedBytes < 0 ? "-1" : `${formatSize(mount.ufsUsedBytes)}`;
  return [
    mount.ufsType,
    `capacity=${known ? formatSize(mount.ufsCapacityBytes) : "-1B"}`,
    `used=${used}${known && mount.ufsUsedBytes >= 0 ? `(${percent}%)` : "B"}`,
    mount.isReadOnly ? "read-only" : "not read-only",
    mount.isShared ? "shared" : "not shared",
    `properties={${[...mount.properties].map(([key, value]) => `${key}=${value}`).join(", ")}}`,
  ].join(", ");
}

/** The same information as JSON. */
export function mountJson(mount: MountPoint) {
  const { mountId, properties, ...facts } = mount;
  return { ...facts, mountId: String(mountId), properties: Object.fromEntries(properties) };
}

const OPTION_FLAGS: readonly FlagSpec[] = [
  { names: ["readonly"], help: "refuse to write below the mount point" },
  { names: ["shared"], help: "all users get the permissions of the owner" },
  {
    names: ["option"],
    value: "key=value",
    help: "a property of the store, such as s3a.secretKey; as often as needed",
  },
  {
    names: ["option-file"],
    value: "file",
    help: "a properties file with such options, whose secrets no process list shows; - for standard input",
  },
];

/** The options of a file; `--option` has precedence over it. */
async function fileOptions(console: Console, name: string): Promise<readonly [string, string][]> {
  let bytes: Uint8Array;
  try {
    bytes =
      name === "-" && console.input !== undefined
        ? await buffer(console.input())
        : await readFile(resolve(console.cwd, name));
  } catch (error) {
    const reason = messageOf(error);
    throw new RockpoolError("NOT_FOUND", `Cannot read the options in ${visible(name)}: ${reason}`);
  }
  const { properties } = parseProperties(decodeText(bytes), name);
  return properties.map(({ key, value }) => [key, value]);
}

async function optionsOf({ console }: Session, given: ParsedArguments): Promise<MountOptions> {
  const file = given.value("option-file");
  const properties = given.values("option").map((text): [string, string] => {
    const at = text.indexOf("=");
    if (at > 0) return [text.slice(0, at), text.slice(at + 1)];
    // The text is not shown, since it may contain a secret, and errors are often copied.
    throw new UsageError(
      'Failed to parse an option, expecting argument in the format of "key=val"',
    );
  });
  return {
    isReadOnly: given.has("readonly"),
    isShared: given.has("shared"),
    properties: new Map([
      ...(file === undefined ? [] : await fileOptions(console, file)),
      ...properties,
    ]),
  };
}

const mount: Command = {
  usage: "[--readonly] [--shared] [--remount] [--option <key=val>] <alluxioPath> <ufsURI>",
  summary: "Mounts a UFS path onto an Alluxio path; without arguments, lists what is mounted.",
  flags: [
    ...OPTION_FLAGS,
    { names: ["remount"], help: "take the place of what is mounted there, in one step" },
    FORMAT,
  ],
  argumentsMin: 0,
  argumentsMax: 2,
  async run(session, given) {
    const [argument, ufsUri] = given.positional;
    const { signal } = session.console;
    if (argument === undefined) {
      const mounts = await (await session.files()).getMountTable({ signal });
      await print(
        session,
        given,
        () => mountLines(mounts),
        () => mounts.map(mountJson),
      );
      return EXIT_OK;
    }
    if (ufsUri === undefined) throw new UsageError("Command mount takes 0 or 2 arguments, not 1");
    const { files, path } = await session.open(argument);
    const isRemount = given.has("remount");
    await files.mount(path, ufsUri, { ...(await optionsOf(session, given)), isRemount, signal });
    await sayNames(session.console, `Mounted ${ufsUri} at ${path}`);
    return EXIT_OK;
  },
};

const unmount: Command = {
  usage: "[-U] <alluxioPath>",
  summary: "Unmounts an Alluxio path; the under store stays as it is.",
  flags: [{ names: ["U"], help: "discard metadata that only the masters have" }],
  argumentsMin: 1,
  argumentsMax: 1,
  async run(session, given) {
    const { files, path } = await session.open(given.positional[0] ?? "");
    await files.unmount(path, { isUnchecked: given.has("U"), signal: session.console.signal });
    await sayNames(session.console, `Unmounted ${path}`);
    return EXIT_OK;
  },
};

/** Sharing sets the mode of an entry when it is loaded; users may have changed that mode since. */
function sharingWarning(path: string, isShared: boolean): string {
  const [state, mode] = isShared ? ["shared", "o+rwx"] : ["no longer shared", "o-rwx"];
  return `warning: ${visible(path)} is ${state} for entries that are loaded from now on. The mount point and loaded entries keep their modes: unmount and mount it again, or run fs chmod -R ${mode} ${visible(quote(path))}, which also changes a store that has modes\n`;
}

const updateMount: Command = {
  usage: "[--readonly] [--shared] [--option <key=val>] <alluxioPath>",
  summary: "Updates options for a mount point while keeping the Alluxio metadata under the path.",
  flags: OPTION_FLAGS,
  argumentsMin: 1,
  argumentsMax: 1,
  async run(session, given) {
    const { files, path } = await session.open(given.positional[0] ?? "");
    const { signal } = session.console;
    const before = (await files.getMountTable({ signal })).find(
      (one) => one.path === posix.resolve(path),
    );
    await files.updateMount(path, { ...(await optionsOf(session, given)), signal });
    await sayNames(session.console, `Updated mount point options at ${path}`);
    if (before !== undefined && before.isShared !== given.has("shared"))
      session.console.err(sharingWarning(path, given.has("shared")));
    return EXIT_OK;
  },
};

export const COMMANDS: CommandTable = { mount, unmount, updateMount };
