/**
 * The connection of a command to the cluster: the configuration, and clients that are created on
 * demand.
 *
 * Sources of the masters' addresses, highest priority first: the authority of a path, `-D`,
 * environment and site file, the local cluster in `data/` of the current folder or the package,
 * localhost. A host or port alone counts before the local cluster only on the command line.
 * @module
 */
import { existsSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { isRockpoolError, messageOf, RockpoolError } from "../../../base/common/errors.ts";
import { visible } from "../../../base/common/visible.ts";
import { masterRpcAddresses } from "../../../base/conf/cluster.ts";
import { CommonKeys } from "../../../base/conf/common_keys.ts";
import type { Configuration } from "../../../base/conf/configuration.ts";
import { type ProcessKind, parseDefinition } from "../../../base/conf/environment.ts";
import { formatHostPort, type HostPort, type KeySpec } from "../../../base/conf/key_spec.ts";
import {
  ENV_FILE,
  type Loaded,
  loadConfiguration,
  localConfDirs,
  SITE_FILE,
} from "../../../base/conf/load.ts";
import { MasterKeys } from "../../../base/conf/master_keys.ts";
import { requireSafe } from "../../../base/conf/property_support.ts";
import { connectionSecurity, dialTls } from "../../../base/conf/security_keys.ts";
import { UserKeys } from "../../../base/conf/user_keys.ts";
import { ZooKeeperKeys } from "../../../base/conf/zookeeper_keys.ts";
import { isLoopbackAddress } from "../../../base/world/addresses.ts";
import type { JournalAdminClient } from "../../../client/admin/journal_admin.ts";
import { ownDefaults } from "../../../client/cluster_defaults.ts";
import {
  type MasterPlace,
  parseUri,
  placeText,
  resolveMasters,
} from "../../../client/connection/authority.ts";
import type { FileSystem } from "../../../client/file_system.ts";
import { openClientPlane, useDataPlane } from "../../../data_plane/current_plane.ts";
import type { Console } from "./console.ts";
import { credentialsFor, loginOf } from "./credentials.ts";
import type { SavedLogin } from "./saved_login.ts";

/** Time without a leader until a notice is printed; an election is usually faster. */
const NOTICE_AFTER_MS = 2000;
const NOTICE_EVERY_MS = 30_000;
/** Messages about an under store, or about its missing folder or disk. */
const ABOUT_STORE = /under store|is not there|\b(s3|gs|oss|cos|obs|wasb|abfs|https?|hdfs):\/\//;

/** Remedy when localhost was asked because the configuration names no masters. */
const NO_MASTERS =
  "No masters are configured here: set ALLUXIO_CONF_DIR to the conf folder of the cluster";

/** Timeout for commands that change the journal, so that a missing leader is reported soon. */
const ADMIN_TIMEOUT_MS = 10_000;

/**
 * Asks ZooKeeper for the masters, with the leader first.
 * @throws RockpoolError UNAVAILABLE
 */
export type AskZooKeeper = (
  configuration: Configuration,
  connect: string,
) => Promise<readonly HostPort[]>;

const cannotAsk: AskZooKeeper = (_, connect) =>
  Promise.reject(
    new RockpoolError("UNIMPLEMENTED", `This program cannot ask ZooKeeper (${connect})`),
  );

/** @throws RockpoolError when the masters of a site file are those of another cluster */
export type CheckMasters = (siteFile: string, masters: readonly HostPort[]) => Promise<void>;

function isDefined<T>(spec: KeySpec<T>, definitions: readonly string[]): boolean {
  const names = new Set(definitions.map((text) => parseDefinition(text, "-D")?.name));
  return [spec.key, ...spec.aliases].some((name) => names.has(name));
}

/** Whether none of the configured masters has this host and port; null stands for any. */
function isOtherMaster(
  configuration: Configuration,
  host: string | null,
  port: number | null,
): boolean {
  if (host === null && port === null) return false;
  const plain = (name: string) => (isLoopbackAddress(name) ? "localhost" : name);
  return !masterRpcAddresses(configuration).some(
    (one) => plain(one.host) === plain(host ?? one.host) && one.port === (port ?? one.port),
  );
}

/** Whether the command line gives a host or a port that none of the configured masters has. */
function namesOtherMaster({ configuration }: Loaded, definitions: readonly string[]): boolean {
  const given = <T>(spec: KeySpec<T>) =>
    isDefined(spec, definitions) ? configuration.get(spec) : null;
  return isOtherMaster(configuration, given(MasterKeys.hostname), given(MasterKeys.rpcPort));
}

/** Whether the masters are those of a list on the command line. ZooKeeper counts before a list. */
function listsMasters({ configuration }: Loaded, definitions: readonly string[]): boolean {
  const { rpcAddresses, zookeeperEnabled } = MasterKeys;
  if (configuration.get(zookeeperEnabled) || configuration.get(rpcAddresses) === null) return false;
  return isDefined(rpcAddresses, definitions);
}

export class Session {
  readonly console: Console;
  readonly #definitions: readonly string[];
  readonly #askZooKeeper: AskZooKeeper;
  readonly #checkMasters: CheckMasters;
  #mastersChecked: Promise<void> | null = null;
  readonly #clients = new Map<string, Promise<FileSystem>>();
  #loaded: Loaded | null = null;
  #admin: Promise<JournalAdminClient> | null = null;
  readonly #notices: NodeJS.Timeout[] = [];
  readonly #closed = new AbortController();
  #retryBudgetMs: number | null = null;
  #storeToldMs: number | null = null;
  #login: SavedLogin | null = null;

  /** @param definitions "key=value" definitions of the command line */
  constructor(
    console: Console,
    definitions: readonly string[],
    askZooKeeper: AskZooKeeper = cannotAsk,
    checkMasters: CheckMasters = async () => {},
  ) {
    this.console = console;
    this.#askZooKeeper = askZooKeeper;
    this.#checkMasters = checkMasters;
    this.#definitions = definitions;
  }

  get definitions(): readonly string[] {
    return this.#definitions;
  }

  loaded(): Loaded {
    if (this.#loaded !== null) return this.#loaded;
    const localDirs = localConfDirs([this.console.home, this.console.cwd]);
    const isLocal = ({ siteFile }: Loaded) => localDirs.includes(dirname(siteFile ?? ""));
    let loaded = this.loadFor("client", localDirs);
    if (isLocal(loaded) && namesOtherMaster(loaded, this.#definitions)) {
      loaded = this.loadFor("client");
      const isThird = loaded.siteFile !== null && !isLocal(loaded);
      const isListed = listsMasters(loaded, this.#definitions);
      if (isThird && !isListed && namesOtherMaster(loaded, this.#definitions))
        throw new RockpoolError(
          "INVALID_ARGUMENT",
          `-D names a master that neither the local cluster nor ${loaded.siteFile} has`,
          `Name it only with -D${MasterKeys.rpcAddresses.key}=HOST:PORT`,
        );
    }
    this.#tellWarnings(loaded, isLocal(loaded));
    this.#loaded = loaded;
    const { configuration } = loaded;
    useDataPlane(() =>
      openClientPlane(
        configuration.get(CommonKeys.rockpoolCore),
        configuration.get(CommonKeys.bufferMemory) ?? undefined,
      ),
    );
    return loaded;
  }

  /**
   * Prints warnings to standard error, so that standard output has only results. Daemons report
   * warnings about site files.
   * @param isLocal whether the site file is that of a local cluster
   */
  #tellWarnings({ configuration, confDir, siteFile }: Loaded, isLocal: boolean): void {
    const own = configuration.warnings.filter((text) => / \((-D|environment variable )/.test(text));
    const named = this.console.env["ALLUXIO_CONF_DIR"];
    if (named && resolve(named) === confDir && siteFile !== null) {
      const tell = (why: string) =>
        own.push(`${confDir} (ALLUXIO_CONF_DIR) ${why}: ${siteFile} is read`);
      const expected = [dirname(siteFile), resolve(this.console.home, "conf")];
      const isMeant = () =>
        existsSync(join(confDir, ENV_FILE)) &&
        !isOtherMaster(configuration, configuration.get(MasterKeys.hostname), null);
      if (!existsSync(confDir)) tell("does not exist");
      else if (isLocal && !expected.includes(confDir) && !isMeant()) tell(`has no ${SITE_FILE}`);
    }
    for (const text of own) this.console.err(`warning: ${text}\n`);
  }

  /** The configuration as a daemon on this host would load it. */
  loadFor(kind: ProcessKind, moreConfDirs: readonly string[] = []): Loaded {
    return loadConfiguration({
      kind,
      definitions: this.#definitions,
      variables: this.console.env,
      home: this.console.home,
      moreConfDirs,
    });
  }

  get configuration(): Configuration {
    return this.loaded().configuration;
  }

  /** The masters that `alluxio:///` refers to. */
  #place(): MasterPlace {
    const { configuration } = this;
    const connect = configuration.get(ZooKeeperKeys.address);
    if (configuration.get(MasterKeys.zookeeperEnabled) && connect !== null)
      return { kind: "zookeeper", connect };
    return {
      kind: "addresses",
      addresses: masterRpcAddresses(configuration).map(formatHostPort),
    };
  }

  async #requireOwnMasters(): Promise<void> {
    const { siteFile, configuration } = this.loaded();
    const source = configuration.source(MasterKeys.rpcAddresses.key);
    if (siteFile === null || source !== "SITE_PROPERTY") return;
    this.#mastersChecked ??= this.#checkMasters(siteFile, masterRpcAddresses(configuration));
    await this.#mastersChecked;
  }

  /**
   * RPC addresses of all masters.
   * @throws RockpoolError UNAVAILABLE when ZooKeeper is needed and does not answer
   */
  async masterAddresses(): Promise<readonly HostPort[]> {
    requireSafe(this.configuration, "client");
    await this.#requireOwnMasters();
    const place = this.#place();
    if (place.kind === "addresses") return masterRpcAddresses(this.configuration);
    return this.#askZooKeeper(this.configuration, place.connect);
  }

  /** The addresses that `alluxio:///` refers to. */
  async masters(): Promise<readonly string[]> {
    return (await this.masterAddresses()).map(formatHostPort);
  }

  /** Limits the timeout of later calls, for commands whose result is useful only at once. */
  limitTimeout(limitMs: number): void {
    const configured = this.configuration.get(UserKeys.rpcRetryMaxDuration);
    this.#retryBudgetMs = Math.min(limitMs, configured);
  }

  /** Clients that are created later log in like this, whatever the configuration says. */
  logInAs(login: SavedLogin): void {
    this.#login = login;
  }

  /** The client for a path that the user gave, and the path without scheme and authority. */
  async open(argument: string): Promise<{ readonly files: FileSystem; readonly path: string }> {
    // An empty path usually comes from an unset variable in a script, and must not mean the root.
    if (argument.trim() === "")
      throw new RockpoolError(
        "INVALID_ARGUMENT",
        "A path is empty",
        'Give an absolute path; "/" is the root',
      );
    const { scheme, authority, path } = parseUri(argument);
    if (scheme !== "" && scheme !== "alluxio" && scheme !== "alluxio-ft")
      throw new RockpoolError(
        "INVALID_ARGUMENT",
        `Path "${visible(argument)}" is not in Alluxio: its scheme is ${scheme}`,
        "Write /path or alluxio://host:port/path",
      );
    if (!path.startsWith("/"))
      throw new RockpoolError(
        "INVALID_ARGUMENT",
        `Path "${visible(argument)}" must be absolute`,
        "Begin the path with a slash",
      );
    requireSafe(this.configuration, "client");
    if (authority.kind === "none") await this.#requireOwnMasters();
    const place = resolveMasters(authority, this.#place(), (key) => {
      return this.configuration.text(key) ?? undefined;
    });
    return { files: await this.#client(place), path };
  }

  /** The client for the configured masters. */
  async files(): Promise<FileSystem> {
    return (await this.open("/")).files;
  }

  async #client(place: MasterPlace): Promise<FileSystem> {
    const key = placeText(place);
    const known = this.#clients.get(key);
    if (known !== undefined) return known;
    const { FileSystem } = await import("../../../client/file_system.ts");
    const { configuration } = this;
    const callTimeoutMs = this.#retryBudgetMs ?? configuration.get(UserKeys.rpcRetryMaxDuration);
    const client = FileSystem.connect({
      masters:
        place.kind === "addresses"
          ? place.addresses
          : () => this.#askZooKeeper(configuration, place.connect),
      ...(this.#login ?? loginOf(configuration)),
      authentication: configuration.get(CommonKeys.authenticationType),
      ...connectionSecurity(configuration),
      callTimeoutMs,
      onRetry: (error, untilMs) => this.#tellOfStore(error, untilMs),
      defaults: ownDefaults(configuration),
      clusterDefaults: configuration.get(UserKeys.clusterDefaultEnabled),
      property: (name) => configuration.text(name) ?? undefined,
    });
    this.#clients.set(key, client);
    if (place.kind === "addresses")
      this.#tellWhenNobodyLeads(await client, place.addresses, Date.now() + callTimeoutMs);
    return client;
  }

  /**
   * Notifies the user of an unreachable under store during retries. The final error contains the
   * details.
   */
  #tellOfStore(error: unknown, untilMs: number): void {
    const text = messageOf(error);
    if (!ABOUT_STORE.test(text)) return;
    const nowMs = Date.now();
    this.#storeToldMs ??= nowMs + NOTICE_AFTER_MS - NOTICE_EVERY_MS;
    if (nowMs - this.#storeToldMs < NOTICE_EVERY_MS) return;
    this.#storeToldMs = nowMs;
    const until = new Date(untilMs).toTimeString().slice(0, 8);
    this.console.err(`${visible(text)}; trying until ${until} at most — Ctrl-C to stop\n`);
  }

  /** Whether no masters are configured, so that localhost is used. */
  #isGuess(): boolean {
    const { rpcAddresses, journalAddresses, hostname } = MasterKeys;
    return [rpcAddresses, journalAddresses, hostname].every(
      (spec) => !this.configuration.isSet(spec),
    );
  }

  /** Adds to an error about masters that do not lead that none are configured. */
  explained(error: unknown): unknown {
    const isAboutLeaders = isRockpoolError(error) && error.reason === "NO_LEADER";
    if (!isAboutLeaders || !this.#isGuess()) return error;
    const { status, message } = error;
    return new RockpoolError(status, message, `${NO_MASTERS}. Or: ${error.remedy}`, {
      cause: error,
    });
  }

  /** Notifies the user when a call waits because there is no leader. */
  #tellWhenNobodyLeads(client: FileSystem, masters: readonly string[], untilMs: number): void {
    const notice = setTimeout(async () => {
      // Without an answer the leader may also be busy, so the masters are asked.
      if (client.leaderAddress() !== null) return;
      const { askMasters } = await import("./master_probe.ts");
      const seen = await askMasters(masters, dialTls(this.configuration), this.#closed.signal);
      if (this.#closed.signal.aborted || seen.some(({ leads }) => leads)) return;
      if (Date.now() >= untilMs || client.leaderAddress() !== null) return;
      const what = seen.map(({ address, text }) => `${address}: ${text}`).join("; ");
      const until = new Date(untilMs).toTimeString().slice(0, 8);
      const hint = this.#isGuess() ? `; ${NO_MASTERS}` : "";
      this.console.err(
        `No master leads (${what}${hint}); trying until ${until} — Ctrl-C to stop\n`,
      );
    }, NOTICE_AFTER_MS);
    notice.unref();
    this.#notices.push(notice);
  }

  /** The client for commands about the journal. */
  admin(): Promise<JournalAdminClient> {
    this.#admin ??= this.#openAdmin();
    return this.#admin;
  }

  async #openAdmin(): Promise<JournalAdminClient> {
    requireSafe(this.configuration, "client");
    const { JournalAdminClient } = await import("../../../client/admin/journal_admin.ts");
    const { configuration } = this;
    return new JournalAdminClient({
      masters: await this.masterAddresses(),
      auth: credentialsFor(configuration),
      retryBudgetMs: Math.min(ADMIN_TIMEOUT_MS, configuration.get(UserKeys.rpcRetryMaxDuration)),
    });
  }

  async close(): Promise<void> {
    this.#closed.abort();
    if (this.#admin !== null) (await this.#admin).close();
    for (const notice of this.#notices) clearTimeout(notice);
    for (const client of this.#clients.values()) await (await client).close();
    this.#clients.clear();
  }
}
