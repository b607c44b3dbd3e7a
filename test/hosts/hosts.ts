/**
 * Real hosts for tests: network namespaces, joined by a bridge. Each has its own host name, sshd
 * with its own key, and its own disk under a common path.
 *
 *     ROOT/installation         the host's own installation (a bind mount in its mount namespace)
 *     ROOT/hosts/NAME/          its content: bin, conf, dist, data; the host's ssh files are beside it
 *     ROOT/ufs                  the under store, shared by all hosts like a mounted file system
 *
 * Names contain the id of the test process, so that parallel runs do not conflict. The leftovers of
 * a killed run are removed by the next one. Only processes inside these namespaces are ended.
 * @module
 */
import { spawn, spawnSync } from "node:child_process";
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { DETACH_COPIED_MOUNTS } from "../process/this_host.ts";

const ID = `rp${process.pid.toString(36)}`;
const NAMESPACES = "/etc/netns";
const CONDITION_TIMEOUT_MS = 60_000;
const NEEDED = ["/usr/sbin/sshd", "ip", "ssh", "ssh-keygen", "nsenter", "unshare"];

export type HostResult = {
  readonly exit: number;
  readonly stdout: string;
  readonly stderr: string;
};

type Host = {
  readonly name: string;
  readonly namespace: string;
  readonly address: string;
  /** The host's own folder, which appears as ROOT/installation on the host. */
  readonly installation: string;
  readonly folder: string;
};

function tool(program: string, ...words: readonly string[]): string {
  const { status, stdout, stderr, error } = spawnSync(program, words, { encoding: "utf8" });
  if (error !== undefined || status !== 0)
    throw new Error(`${program} ${words.join(" ")}: ${error?.message ?? stderr}`);
  return stdout;
}

/** Runs a command that may fail, because its subject may be gone. */
function tried(program: string, ...words: readonly string[]): string {
  return spawnSync(program, words, { encoding: "utf8" }).stdout ?? "";
}

/** Why hosts are impossible on this machine; null when they are possible. */
function obstacle(): string | null {
  if (process.getuid?.() !== 0) return "it takes root to make network namespaces";
  for (const program of NEEDED) {
    const isThere = spawnSync("sh", ["-c", `command -v ${program}`]).status === 0;
    if (!isThere) return `there is no ${program} here`;
  }
  const probe = `${ID}-probe`;
  const made = spawnSync("ip", ["netns", "add", probe], { encoding: "utf8" });
  if (made.status !== 0) return `no network namespace can be made: ${made.stderr.trim()}`;
  tried("ip", "netns", "del", probe);
  const bridge = spawnSync("ip", ["link", "add", ID, "type", "bridge"], { encoding: "utf8" });
  if (bridge.status !== 0) return `no bridge can be made: ${bridge.stderr.trim()}`;
  tried("ip", "link", "del", ID);
  return null;
}

/**
 * The `skip` value for a suite: false, or the reason.
 * @throws Error when there is a reason and ROCKPOOL_REQUIRE_HOSTS=1
 */
export function skipReason(): string | false {
  const why = obstacle();
  if (why === null) return false;
  if (process.env["ROCKPOOL_REQUIRE_HOSTS"] === "1")
    throw new Error(`ROCKPOOL_REQUIRE_HOSTS=1, and there are no hosts: ${why}`);
  console.log(`SKIPPED, nothing of the cluster launch is tested: ${why}`);
  return why;
}

/** Ends all processes in a namespace, and removes it. */
function removeNamespace(namespace: string): void {
  for (const pid of tried("ip", "netns", "pids", namespace).split("\n"))
    if (/^\d+$/.test(pid)) spawnSync("kill", ["-9", pid]);
  tried("ip", "netns", "del", namespace);
  rmSync(join(NAMESPACES, namespace), { recursive: true, force: true });
}

/** Removes the leftovers of runs whose process is gone. */
function removeLeftovers(): void {
  for (const line of tried("ip", "netns", "list").split("\n")) {
    const match = /^(rp([0-9a-z]+)-\S+)/.exec(line);
    const pid = Number.parseInt(match?.[2] ?? "", 36);
    if (match?.[1] === undefined || existsSync(`/proc/${pid}`)) continue;
    removeNamespace(match[1]);
    tried("ip", "link", "del", `rp${match[2]}`);
  }
  for (const name of readdirSync(tmpdir())) {
    const pid = Number.parseInt(/^rockpool-hosts-rp([0-9a-z]+)-/.exec(name)?.[1] ?? "", 36);
    if (Number.isInteger(pid) && !existsSync(`/proc/${pid}`))
      rmSync(join(tmpdir(), name), { recursive: true, force: true });
  }
}

export class Hosts {
  readonly root: string;
  /** The same path on every host, with each host's own content. */
  readonly installation: string;
  readonly ufs: string;
  readonly #hosts = new Map<string, Host>();
  readonly #subnet: string;
  readonly #cleanUp = () => this.stop();

  private constructor() {
    this.root = mkdtempSync(join(tmpdir(), `rockpool-hosts-${ID}-`));
    this.installation = join(this.root, "installation");
    this.ufs = join(this.root, "ufs");
    for (const folder of [this.installation, this.ufs]) mkdirSync(folder);
    // An address range reserved for network tests. The process id separates parallel runs.
    this.#subnet = `198.${18 + (process.pid & 1)}.${(process.pid >> 1) & 255}`;
  }

  /** Creates hosts with these names. sshd runs on them, but Rockpool is not installed. */
  static async start(names: readonly string[]): Promise<Hosts> {
    removeLeftovers();
    const hosts = new Hosts();
    process.once("exit", hosts.#cleanUp);
    for (const signal of ["SIGINT", "SIGTERM"] as const)
      process.once(signal, () => process.exit(1));
    try {
      hosts.#makeKeys();
      tool("ip", "link", "add", ID, "type", "bridge");
      tool("ip", "addr", "add", `${hosts.#subnet}.254/24`, "dev", ID);
      tool("ip", "link", "set", ID, "up");
      for (const [at, name] of names.entries()) hosts.#make(name, at + 1, names);
      for (const name of names) hosts.startSshd(name);
      for (const name of names)
        await hosts.until(`sshd of ${name} answers`, () => hosts.#answers(name));
      return hosts;
    } catch (error) {
      hosts.stop();
      throw error;
    }
  }

  #makeKeys(): void {
    tool("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", join(this.root, "user_key"));
  }

  #host(name: string): Host {
    const host = this.#hosts.get(name);
    if (host === undefined) throw new Error(`There is no host ${name}`);
    return host;
  }

  #make(name: string, number: number, names: readonly string[]): void {
    const namespace = `${ID}-${name}`;
    const folder = join(this.root, "hosts", name);
    const installation = join(folder, "installation");
    const host = { name, namespace, address: this.addressOf(number), installation, folder };
    this.#hosts.set(name, host);
    mkdirSync(installation, { recursive: true });
    this.#writeFiles(host, names);
    tool("ip", "netns", "add", namespace);
    const [outer, inner] = [`${ID}v${number}`, "eth0"];
    tool("ip", "link", "add", outer, "type", "veth", "peer", "name", inner, "netns", namespace);
    tool("ip", "link", "set", outer, "master", ID, "up");
    const within = (...words: readonly string[]) => tool("ip", "-n", namespace, ...words);
    within("addr", "add", `${host.address}/24`, "dev", inner);
    within("link", "set", "lo", "up");
    within("link", "set", inner, "up");
  }

  addressOf(number: number): string {
    return `${this.#subnet}.${number}`;
  }

  /**
   * Writes the configuration and keys of sshd and of the client, and the namespace's /etc/hosts.
   */
  #writeFiles({ folder, namespace }: Host, names: readonly string[]): void {
    const write = (path: string, lines: readonly string[]) =>
      writeFileSync(path, `${lines.join("\n")}\n`, { mode: 0o600 });
    tool("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", join(folder, "host_key"));
    cpSync(join(this.root, "user_key.pub"), join(folder, "authorized_keys"));
    write(join(folder, "sshd_config"), [
      "Port 22",
      `HostKey ${folder}/host_key`,
      `AuthorizedKeysFile ${folder}/authorized_keys`,
      `PidFile ${folder}/sshd.pid`,
      "PermitRootLogin prohibit-password",
      "PasswordAuthentication no",
      "KbdInteractiveAuthentication no",
      "UsePAM no",
      "StrictModes no",
      "MaxStartups 100",
    ]);
    mkdirSync(join(NAMESPACES, namespace), { recursive: true });
    writeFileSync(
      join(NAMESPACES, namespace, "hosts"),
      ["127.0.0.1 localhost", ...names.map((name, at) => `${this.addressOf(at + 1)} ${name}`)]
        .join("\n")
        .concat("\n"),
    );
  }

  /**
   * Writes the host's ssh configuration: its key, and the host keys that it knows. @param known
   * hosts whose keys it knows
   */
  writeClientConfig(name: string, known: readonly string[]): void {
    const { folder } = this.#host(name);
    writeFileSync(
      join(folder, "ssh_config"),
      [
        `IdentityFile ${this.root}/user_key`,
        "IdentitiesOnly yes",
        `UserKnownHostsFile ${folder}/known_hosts`,
        "GlobalKnownHostsFile /dev/null",
        "StrictHostKeyChecking yes",
        "",
      ].join("\n"),
    );
    const lines = known.flatMap((other) => {
      const key = join(this.root, "hosts", other, "host_key.pub");
      return existsSync(key) ? [`${other} ${readFileSync(key, "utf8").trim()}`] : [];
    });
    writeFileSync(join(folder, "known_hosts"), `${lines.join("\n")}\n`);
  }

  /** Starts sshd in its own mount and UTS namespaces, which all its children inherit. */
  startSshd(name: string): void {
    const { folder, namespace, installation } = this.#host(name);
    mkdirSync("/run/sshd", { recursive: true, mode: 0o755 });
    const script = [
      DETACH_COPIED_MOUNTS,
      `mount --bind ${installation} ${this.installation}`,
      `hostname ${name}`,
      `exec /usr/sbin/sshd -D -E ${folder}/sshd.log -f ${folder}/sshd_config`,
    ].join(" && ");
    spawn("ip", ["netns", "exec", namespace, "unshare", "--uts", "sh", "-c", script], {
      stdio: "ignore",
      detached: true,
    }).unref();
  }

  #sshdPid(name: string): number {
    const path = join(this.#host(name).folder, "sshd.pid");
    const pid = existsSync(path) ? Number(readFileSync(path, "utf8")) : Number.NaN;
    if (!Number.isInteger(pid)) throw new Error(`sshd of ${name} does not run`);
    return pid;
  }

  /** From now on every host knows the keys of all others. */
  introduce(): void {
    for (const name of this.names) this.writeClientConfig(name, this.names);
  }

  async #answers(name: string): Promise<boolean> {
    if (!existsSync(join(this.#host(name).folder, "sshd.pid"))) return false;
    this.introduce();
    const words = ["-F", join(this.#host(name).folder, "ssh_config"), "-o", "BatchMode=yes"];
    return (await this.run(name, ["ssh", ...words, name, "true"])).exit === 0;
  }

  get names(): readonly string[] {
    return [...this.#hosts.keys()];
  }

  /** Arguments that run a command on a host, as for a logged-in user. */
  #at(name: string): readonly string[] {
    return ["-t", String(this.#sshdPid(name)), "-n", "-m", "-u", "--"];
  }

  /** Runs a program on a host and waits for its end. */
  run(
    name: string,
    words: readonly string[],
    options: { readonly input?: string; readonly env?: Readonly<Record<string, string>> } = {},
  ): Promise<HostResult> {
    const kept = Object.entries(process.env).filter(([key]) => !key.startsWith("ALLUXIO_"));
    const { folder } = this.#host(name);
    const env = {
      ...Object.fromEntries(kept),
      ALLUXIO_SSH_OPTS: `-F ${folder}/ssh_config`,
      ...options.env,
    };
    return new Promise((done, fail) => {
      const child = spawn("nsenter", [...this.#at(name), ...words], {
        env,
        cwd: "/",
        stdio: ["pipe", "pipe", "pipe"],
      });
      let [stdout, stderr] = ["", ""];
      child.stdout.on("data", (chunk: Buffer) => {
        stdout += chunk.toString("utf8");
      });
      child.stderr.on("data", (chunk: Buffer) => {
        stderr += chunk.toString("utf8");
      });
      child.once("error", fail);
      child.once("close", (exit) => done({ exit: exit ?? -1, stdout, stderr }));
      child.stdin.on("error", () => {}); // it may end without reading
      child.stdin.end(options.input ?? "");
    });
  }

  /** Runs the host's own bin/alluxio there. */
  alluxio(name: string, ...words: readonly string[]): Promise<HostResult> {
    return this.run(name, [process.execPath, join(this.installation, "bin/alluxio"), ...words]);
  }

  /** Path on this machine of a file in a host's installation. */
  path(name: string, ...parts: readonly string[]): string {
    return join(this.#host(name).installation, ...parts);
  }

  /** Installs the program on a host, as from the unpacked archive. */
  install(name: string): void {
    const into = this.path(name);
    for (const folder of ["bin", "conf"])
      cpSync(resolve(folder), join(into, folder), { recursive: true });
    cpSync(resolve("package.json"), join(into, "package.json"));
    mkdirSync(join(into, "dist"), { recursive: true });
    for (const file of readdirSync("dist"))
      if (/\.(js|cjs)$/.test(file)) cpSync(resolve("dist", file), join(into, "dist", file));
    for (const folder of ["kernels", "web_ui"])
      if (existsSync(join("dist", folder)))
        cpSync(resolve("dist", folder), join(into, "dist", folder), { recursive: true });
    symlinkSync(resolve("node_modules"), join(into, "node_modules"));
  }

  /** Disconnects a host from the network. Its processes continue to run. */
  unplug(name: string): void {
    tool("ip", "-n", this.#host(name).namespace, "link", "set", "eth0", "down");
  }

  plug(name: string): void {
    tool("ip", "-n", this.#host(name).namespace, "link", "set", "eth0", "up");
  }

  async until(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
    const deadlineMs = performance.now() + CONDITION_TIMEOUT_MS;
    while (!(await holds())) {
      if (performance.now() > deadlineMs) throw new Error(`In vain: ${what}`);
      await delay(50);
    }
  }

  /** Ends all processes on the hosts, and removes the hosts. */
  stop(): void {
    process.off("exit", this.#cleanUp);
    for (const { namespace } of this.#hosts.values()) removeNamespace(namespace);
    tried("ip", "link", "del", ID);
    rmSync(this.root, { recursive: true, force: true });
  }
}
