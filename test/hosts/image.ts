/**
 * The steps of a Dockerfile, run without Docker: each stage has a folder as its root, which sees
 * this machine's programs below /usr, and nothing else of it.
 * @module
 */
import { execFileSync, spawnSync } from "node:child_process";
import { chmodSync, cpSync, mkdirSync, readdirSync, readFileSync, symlinkSync } from "node:fs";
import { homedir } from "node:os";
import { join, resolve } from "node:path";
import { DETACH_COPIED_MOUNTS } from "../process/this_host.ts";

type Stage = {
  readonly root: string;
  readonly env: Record<string, string>;
  folder: string;
  user: string;
  entrypoint: readonly string[];
};

const TIMEOUT_MS = 900_000;

/** Instructions with their arguments; continued lines are joined. */
function parse(text: string): readonly (readonly [string, string])[] {
  return text
    .replace(/^#.*\n/gm, "")
    .replace(/\\\n\s*/g, "")
    .split("\n")
    .filter((line) => line.trim() !== "")
    .map((line) => {
      const [, instruction = "", rest = ""] = /^([A-Z]+)\s+(.*)$/.exec(line) ?? [];
      return [instruction, rest] as const;
    });
}

function emptyRoot(root: string): void {
  for (const name of ["dev", "proc", "root", "tmp", "usr", "var/tmp", "srv", "opt", "run"])
    mkdirSync(join(root, name), { recursive: true });
  for (const name of ["tmp", "var/tmp"]) chmodSync(join(root, name), 0o1777);
  for (const name of ["bin", "sbin", "lib", "lib64"]) symlinkSync(`usr/${name}`, join(root, name));
  cpSync("/etc", join(root, "etc"), { recursive: true, verbatimSymlinks: true });
  // Where packages come from is set in the home folder.
  cpSync(join(homedir(), ".npmrc"), join(root, "root/.npmrc"), { force: true });
}

/** The stages share this machine's /usr, so packages are not installed, but must be there. */
function requirePackages(command: string): void {
  const words = /apt-get install ([^&]+)/.exec(command)?.[1]?.trim().split(/\s+/) ?? [];
  execFileSync("dpkg-query", ["--status", ...words.filter((word) => !word.startsWith("-"))]);
}

export class Image {
  readonly #folder: string;
  readonly #context: string;
  readonly #stages = new Map<string, Stage>();
  #last: Stage | null = null;

  /**
   * @param folder an empty folder for the roots
   * @param context the folder that is copied from
   */
  constructor(folder: string, context: string) {
    this.#folder = folder;
    this.#context = resolve(context);
  }

  /** @throws Error with the output of the first step that fails */
  build(dockerfile: string): void {
    const ignored = readFileSync(`${dockerfile}.dockerignore`, "utf8")
      .split("\n")
      .filter((line) => line !== "" && !line.startsWith("#"));
    for (const [instruction, rest] of parse(readFileSync(dockerfile, "utf8")))
      this.#step(instruction, rest, ignored);
  }

  #step(instruction: string, rest: string, ignored: readonly string[]): void {
    if (instruction === "ARG") return;
    if (instruction === "FROM") {
      const name = / AS (\w+)$/.exec(rest)?.[1] ?? "last";
      const root = join(this.#folder, name);
      emptyRoot(root);
      const env = { PATH: "/usr/local/bin:/usr/bin:/bin:/usr/sbin:/sbin", HOME: "/root" };
      this.#last = { root, env, folder: "/", user: "root", entrypoint: [] };
      this.#stages.set(name, this.#last);
      return;
    }
    const stage = this.#last;
    if (stage === null) throw new Error(`${instruction} before FROM`);
    switch (instruction) {
      case "WORKDIR":
        stage.folder = rest;
        mkdirSync(join(stage.root, rest), { recursive: true });
        break;
      case "COPY":
        this.#copy(stage, rest.split(/\s+/), ignored);
        break;
      case "RUN":
        if (rest.startsWith("apt-get ")) requirePackages(rest);
        else this.#require(stage, rest);
        break;
      case "ENV":
        for (const [, name = "", value = ""] of rest.matchAll(/(\w+)=(\S+)/g))
          stage.env[name] = value.replace(/\$(\w+)/g, (_, used: string) => stage.env[used] ?? "");
        break;
      case "USER":
        stage.user = rest;
        break;
      case "ENTRYPOINT":
        stage.entrypoint = JSON.parse(rest) as string[];
        break;
      case "VOLUME":
      case "EXPOSE":
      case "CMD":
        break;
      default:
        throw new Error(`This test does not know the instruction ${instruction}`);
    }
  }

  #copy(stage: Stage, words: readonly string[], ignored: readonly string[]): void {
    const from = /^--from=(.+)$/.exec(words[0] ?? "")?.[1];
    const [source = "", target = ""] = words.slice(from === undefined ? 0 : 1);
    const to = resolve(stage.folder, target);
    if (from === undefined) {
      const isTaken = (path: string) => {
        const [top = ""] = path.slice(this.#context.length + 1).split("/");
        return !ignored.includes(top) && !top.endsWith(".tgz");
      };
      cpSync(join(this.#context, source), join(stage.root, to), {
        recursive: true,
        filter: isTaken,
      });
      return;
    }
    // A pattern for files in one folder.
    const folder = join(this.#stages.get(from)?.root ?? "", source, "..");
    const [before = "", after = ""] = source.slice(source.lastIndexOf("/") + 1).split("*");
    for (const name of readdirSync(folder))
      if (name.startsWith(before) && name.endsWith(after))
        cpSync(join(folder, name), join(stage.root, to, name));
  }

  #require(stage: Stage, command: string): void {
    const { status, output } = this.#run(stage, command);
    if (status !== 0) throw new Error(`${command}\nexit code ${status}\n${output}`);
  }

  /**
   * Runs a shell command in the built image, in a network of its own, as its user. `$ENTRYPOINT` is
   * the image's entry point. All processes end with the command.
   */
  run(command: string, env: Readonly<Record<string, string>>): { status: number; output: string } {
    const stage = this.#last;
    if (stage === null) throw new Error("Nothing was built");
    const ENTRYPOINT = stage.entrypoint.join(" ");
    return this.#run({ ...stage, env: { ...stage.env, ...env, ENTRYPOINT } }, command, ["--net"]);
  }

  #run(stage: Stage, command: string, more: readonly string[] = []) {
    const { root, env, folder, user } = stage;
    const cache = join(homedir(), ".npm");
    const script = [
      "set -e",
      DETACH_COPIED_MOUNTS,
      more.includes("--net") ? "ip link set lo up" : "",
      'mount --rbind /usr "$ROOT/usr"',
      'mount --rbind /dev "$ROOT/dev"',
      'mount -t proc proc "$ROOT/proc"',
      `mkdir -p "$ROOT/root/.npm" ${cache} && mount --bind ${cache} "$ROOT/root/.npm"`,
      'exec chroot --userspec="$AS" "$ROOT" sh -c \'cd "$FOLDER" && eval "$COMMAND"\'',
    ].join("\n");
    const kept = Object.entries(process.env).filter(([name]) => /CERT|CA_|SSL/.test(name));
    const { status, stdout, stderr } = spawnSync(
      "unshare",
      ["--mount", "--pid", "--fork", "--kill-child", ...more, "sh", "-c", script],
      {
        encoding: "utf8",
        timeout: TIMEOUT_MS,
        env: {
          ...Object.fromEntries(kept),
          ...env,
          ROOT: root,
          FOLDER: folder,
          COMMAND: command,
          AS: user === "root" ? "0:0" : this.#idsOf(stage),
        },
      },
    );
    return { status: status ?? 1, output: `${stdout}${stderr}` };
  }

  /** User and group in numbers: chroot looks names up outside of the root. */
  #idsOf({ root, user }: Stage): string {
    const users = readFileSync(join(root, "etc/passwd"), "utf8").split("\n");
    const [, , id, group] = users.find((line) => line.startsWith(`${user}:`))?.split(":") ?? [];
    if (id === undefined) throw new Error(`There is no user ${user} in the image`);
    return `${id}:${group}`;
  }
}
