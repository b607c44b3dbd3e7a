/**
 * `client setup` prepares an engine. `client settings` and `client relay` give fast failover to
 * programs that keep Alluxio's own jar.
 * @module
 */
import { once } from "node:events";
import { homedir } from "node:os";
import { join, resolve } from "node:path";
import { CLIENT_ADVICE } from "../../../base/conf/dynamic_keys.ts";
import { MasterKeys } from "../../../base/conf/master_keys.ts";
import { dialTls } from "../../../base/conf/security_keys.ts";
import { ZooKeeperKeys } from "../../../base/conf/zookeeper_keys.ts";
import { LeaderRelay } from "../../../network/rpc/leader_relay.ts";
import { type ParsedArguments, UsageError } from "../core/arguments.ts";
import type { Command, CommandTable } from "../core/command.ts";
import { EXIT_OK, say } from "../core/console.ts";
import type { Session } from "../core/session.ts";
import { provideJar } from "./client_jar.ts";
import {
  asJavaOption,
  asProperty,
  asXml,
  ENGINES,
  hadoopSettings,
  jvmSettings,
  type Setting,
} from "./engine_settings.ts";

const RELAY_PORT = 19997;
const PORT_FLAG = { names: ["port"], value: "port", help: `port of the relay (${RELAY_PORT})` };
/** A client's connection is closed after this long without a leader; the client then retries. */
const RELAY_RETRY = { baseMs: 20, maxMs: 200, budgetMs: 10_000 };

/** Each new connection to a silent host waits this long, partly with the lock of the pool. */
const POOL_TIMEOUTS: readonly Setting[] = [
  ["alluxio.network.connection.auth.timeout", "5s"],
  ["alluxio.network.connection.health.check.timeout", "1s"],
  ["alluxio.network.connection.shutdown.graceful.timeout", "1s"],
];

const FORMATS = new Map<string, (setting: Setting) => string>([
  ["properties", asProperty],
  ["java", asJavaOption],
  ["xml", asXml],
]);

function portOf(given: ParsedArguments): number {
  const text = given.value("port") ?? String(RELAY_PORT);
  if (/^\d{1,5}$/.test(text) && Number(text) <= 65_535) return Number(text);
  throw new UsageError(`--port ${text} is no number from 0 to 65535`);
}

async function mastersOf(session: Session, given: ParsedArguments): Promise<readonly Setting[]> {
  const { configuration } = session;
  const { rpcAddresses, zookeeperEnabled } = MasterKeys;
  if (given.has("relay") || given.has("port"))
    return [
      [rpcAddresses.key, `localhost:${portOf(given)}`],
      [zookeeperEnabled.key, "false"],
    ];
  if (!configuration.get(zookeeperEnabled))
    return [[rpcAddresses.key, (await session.masters()).join(",")]];
  const { address, electionPath, leaderPath } = ZooKeeperKeys;
  return [zookeeperEnabled, address, electionPath, leaderPath].map(({ key }) => [
    key,
    configuration.text(key) ?? "",
  ]);
}

const settings: Command = {
  usage: "[--relay] [--port <port>] [--format properties|java|xml]",
  summary: "Prints the settings with which Alluxio's Java client leaves a silent host soon.",
  flags: [
    { names: ["relay"], help: "for a host on which `client relay` runs" },
    PORT_FLAG,
    { names: ["format"], value: "format", help: "properties (default), java or xml" },
  ],
  argumentsMin: 0,
  argumentsMax: 0,
  manual: {
    examples: [
      ["client settings", "prints lines for the client's alluxio-site.properties"],
      ["client settings --relay --format java", "prints options for a JVM beside a relay"],
    ],
    seeAlso: ["client relay"],
  },
  async run(session, given) {
    const name = given.value("format") ?? "properties";
    const format = FORMATS.get(name);
    if (format === undefined)
      throw new UsageError(`--format ${name} is none of ${[...FORMATS.keys()].join(", ")}`);
    for (const setting of [
      ...(await mastersOf(session, given)),
      ...CLIENT_ADVICE,
      ...POOL_TIMEOUTS,
    ])
      await say(session.console, format(setting));
    return EXIT_OK;
  },
};

const relay: Command = {
  usage: "[--port <port>]",
  summary: "Relays a port of this host to the leading master, until Ctrl-C.",
  flags: [PORT_FLAG],
  argumentsMin: 0,
  argumentsMax: 0,
  manual: {
    examples: [["client relay", `serves localhost:${RELAY_PORT} for Java clients on this host`]],
    seeAlso: ["client settings"],
  },
  async run(session, given) {
    const { console, configuration } = session;
    const wantedPort = portOf(given);
    const addresses = await session.masterAddresses();
    if (addresses.some(({ host, port }) => host === "localhost" && port === wantedPort))
      throw new UsageError(
        `localhost:${wantedPort} is configured as a master: give the relay the masters' own addresses, or another --port`,
      );
    const running = new LeaderRelay(
      {
        addresses,
        inquire: () => session.masterAddresses(),
        auth: { kind: "none", tls: dialTls(configuration) },
        retry: RELAY_RETRY,
      },
      (event) => {
        const text = event.kind === "leader" ? `${event.address} leads` : event.reason;
        console.err(`${new Date().toISOString()} ${text}\n`);
      },
    );
    try {
      const port = await running.listen(wantedPort);
      await say(console, `Relaying localhost:${port} to the leading master`);
      if (!console.signal.aborted) await once(console.signal, "abort");
    } finally {
      running.close();
    }
    return EXIT_OK;
  },
};

/** @param project the package's `hadoop/` folder */
export const setupCommand = (project: string): Command => ({
  usage: "[--dir <folder> | --jar <path>] spark|hadoop|java",
  summary: "Builds the jar for an engine, and prints all its settings for this cluster.",
  flags: [
    { names: ["dir"], value: "folder", help: "where the jar is kept (~/.rockpool/client)" },
    { names: ["jar"], value: "path", help: "build nothing: the engine's hosts have the jar there" },
  ],
  argumentsMin: 1,
  argumentsMax: 1,
  makesFiles: true,
  manual: {
    examples: [
      ["client setup spark", "prints lines for spark-defaults.conf"],
      ["client setup --dir /opt/rockpool hadoop", "keeps the jar in that folder"],
    ],
    seeAlso: ["client settings"],
  },
  async run(session, given) {
    const { console, configuration } = session;
    const [engine = ""] = given.positional;
    const render = ENGINES.get(engine);
    if (render === undefined)
      throw new UsageError(`${engine} is none of ${[...ENGINES.keys()].join(", ")}`);
    if (given.has("dir") && given.has("jar")) throw new UsageError("Give --dir or --jar, not both");
    const mounts = await (await session.files()).getMountTable({
      hasSpace: false,
      signal: console.signal,
    });
    const folder = resolve(console.cwd, given.value("dir") ?? join(homedir(), ".rockpool/client"));
    // Never this host's own folder, whose key would let jobs act as anybody.
    const login = dialTls(configuration) === undefined ? null : join(folder, "login");
    if (login !== null)
      console.err(
        `Every host of the engine needs ca.pem in ${login}. With a login for jobs: rockpool login USER --export ${login}\n`,
      );
    const lines = render({
      jar: given.value("jar") ?? (await provideJar(project, folder, console)),
      jvm: [...(await mastersOf(session, given)), ...jvmSettings(configuration, login)],
      hadoop: hadoopSettings(await session.masters(), mounts),
    });
    await say(console, lines.join("\n"));
    return EXIT_OK;
  },
});

export const COMMANDS: CommandTable = { settings, relay };
