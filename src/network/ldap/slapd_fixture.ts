/** A server of OpenLDAP (Debian's package slapd) with some users and groups, for tests. */
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";

const PROGRAMS = "/usr/sbin";
const SCHEMA = "/etc/ldap/schema";
export const BASE = "dc=example,dc=com";
export const PEOPLE = `ou=people,${BASE}`;
export const GROUPS = `ou=groups,${BASE}`;
export const READER = { dn: `cn=reader,${BASE}`, password: "may look for users" };

/** Why tests with this server are skipped; false when it is there, or ROCKPOOL_REQUIRE_LDAP=1. */
export const whyNoSlapd =
  existsSync(join(PROGRAMS, "slapd")) || process.env["ROCKPOOL_REQUIRE_LDAP"] === "1"
    ? false
    : "the program slapd is missing: apt-get install slapd";

const entry = (dn: string, ...lines: readonly string[]) => [`dn: ${dn}`, ...lines, ""].join("\n");

/** @param password empty: the entry has none */
function person(name: string, password: string, parent = PEOPLE): string {
  return entry(
    `uid=${name},${parent}`,
    ...["objectClass: inetOrgPerson", "objectClass: posixAccount", `uid: ${name}`],
    ...[`cn: ${name}`, `sn: ${name}`, "uidNumber: 1", "gidNumber: 100", "homeDirectory: /"],
    ...(password === "" ? [] : [`userPassword: ${password}`]),
  );
}

const SYNTAX = "SYNTAX 1.3.6.1.4.1.1466.115.121.1";
/** The part of Active Directory's schema that decides about groups. */
const WINDOWS_SCHEMA = [
  `attributetype ( 1.2.840.113556.1.4.146 NAME 'objectSid' EQUALITY octetStringMatch ${SYNTAX}.40 )`,
  `attributetype ( 1.2.840.113556.1.4.98 NAME 'primaryGroupID' ${SYNTAX}.27 )`,
  `attributetype ( 1.2.840.113556.1.4.750 NAME 'groupType' ${SYNTAX}.27 )`,
  "objectclass ( 1.2.840.113556.1.5.8 NAME 'group' MUST ( cn $ objectSid $ groupType ) MAY member )",
  "objectclass ( 1.2.840.113556.1.5.9 NAME 'user' MUST ( uid $ objectSid $ primaryGroupID ) )",
];
const [SECURITY, MAILING_LIST] = [-2_147_483_646, 2];
const WENDY = `uid=wendy,${PEOPLE}`;

function sidLine(rid: number): string {
  const sid = Buffer.from("010500000000000515000000a1b2c3d4e5f60718293a4bff00000000", "hex");
  sid.writeUInt32LE(rid, sid.length - 4);
  return `objectSid:: ${sid.toString("base64")}`;
}

const groupDn = (name: string) => `cn=${name},${GROUPS}`;
const windowsGroup = (name: string, rid: number, type: number, ...members: readonly string[]) =>
  entry(
    groupDn(name),
    "objectClass: group",
    `cn: ${name}`,
    sidLine(rid),
    `groupType: ${type}`,
    ...members.map((dn) => `member: ${dn}`),
  );

const ENTRIES = [
  entry(BASE, "objectClass: domain", "dc: example"),
  entry(PEOPLE, "objectClass: organizationalUnit", "ou: people"),
  entry(`ou=guests,${PEOPLE}`, "objectClass: organizationalUnit", "ou: guests"),
  entry(GROUPS, "objectClass: organizationalUnit", "ou: groups"),
  entry(
    READER.dn,
    ...["objectClass: organizationalRole", "objectClass: simpleSecurityObject"],
    ...["cn: reader", `userPassword: ${READER.password}`],
  ),
  person("ann", "ann's password"),
  person("bob", "bob's password"),
  person("carol", "carol's password"),
  person("nopassword", ""),
  person("twice", "first"),
  person("twice", "second", `ou=guests,${PEOPLE}`),
  entry(`cn=users,${GROUPS}`, "objectClass: posixGroup", "cn: users", "gidNumber: 100"),
  entry(
    `cn=data,${GROUPS}`,
    ...["objectClass: groupOfNames", "cn: data", `member: uid=ann,${PEOPLE}`],
  ),
  entry(
    `cn=admins,${GROUPS}`,
    ...["objectClass: posixGroup", "cn: admins", "gidNumber: 7", "memberUid: ann"],
  ),
  entry(
    `cn=supergroup,${GROUPS}`,
    ...["objectClass: posixGroup", "cn: supergroup", "gidNumber: 8", "memberUid: carol"],
  ),
  entry(WENDY, "objectClass: user", "uid: wendy", sidLine(1100), "primaryGroupID: 513"),
  windowsGroup("Domain Users", 513, SECURITY),
  windowsGroup("All", 1200, SECURITY, groupDn("Domain Users")),
  windowsGroup("Team", 1201, SECURITY, WENDY, groupDn("Division")),
  windowsGroup("Unit", 1202, SECURITY, groupDn("Team")),
  windowsGroup("Division", 1203, SECURITY, groupDn("Unit")),
  windowsGroup("News", 1204, MAILING_LIST, groupDn("Team")),
  windowsGroup("Editors", 1205, SECURITY, groupDn("News")),
].join("\n");

async function freePort(): Promise<number> {
  const server = createServer();
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const address = server.address();
  await new Promise((resolve) => server.close(resolve));
  return typeof address === "object" && address !== null ? address.port : 0;
}

function isOpen(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ port, host: "127.0.0.1" });
    socket.once("connect", () => resolve(true));
    socket.once("error", () => resolve(false));
    socket.once("connect", () => socket.destroy());
  });
}

export class Slapd {
  readonly #folder: string;
  readonly #ports: readonly [number, number];
  #process: ChildProcess | null = null;

  private constructor(folder: string, ports: readonly [number, number]) {
    this.#folder = folder;
    this.#ports = ports;
  }

  /** @param certificates folder with ca.pem, cert.pem and key.pem for localhost */
  static async start(certificates: string): Promise<Slapd> {
    const folder = mkdtempSync(join(tmpdir(), "rockpool-slapd-"));
    mkdirSync(join(folder, "data"));
    const schemas = ["core", "cosine", "nis", "inetorgperson"];
    const lines = [
      ...schemas.map((name) => `include ${SCHEMA}/${name}.schema`),
      ...WINDOWS_SCHEMA,
      ...["modulepath /usr/lib/ldap", "moduleload back_mdb"],
      `TLSCACertificateFile ${certificates}/ca.pem`,
      `TLSCertificateFile ${certificates}/cert.pem`,
      `TLSCertificateKeyFile ${certificates}/key.pem`,
      "security simple_bind=128", // no password without TLS
      ...["database mdb", `suffix "${BASE}"`, `directory ${folder}/data`],
      "access to attrs=userPassword by anonymous auth",
      `access to * by dn.exact="${READER.dn}" read by anonymous auth`,
    ];
    writeFileSync(join(folder, "slapd.conf"), `${lines.join("\n")}\n`);
    writeFileSync(join(folder, "entries"), ENTRIES);
    const words = ["-f", join(folder, "slapd.conf"), "-l", join(folder, "entries")];
    execFileSync(join(PROGRAMS, "slapadd"), words, { stdio: ["ignore", "ignore", "inherit"] });
    const slapd = new Slapd(folder, [await freePort(), await freePort()]);
    await slapd.run();
    return slapd;
  }

  get startTlsUrl(): string {
    return `ldap://localhost:${this.#ports[0]}`;
  }

  get tlsUrl(): string {
    return `ldaps://localhost:${this.#ports[1]}`;
  }

  /** Starts the server, also after `stop`. */
  async run(): Promise<void> {
    const [plain, secure] = this.#ports;
    const urls = `ldap://127.0.0.1:${plain} ldaps://127.0.0.1:${secure}`;
    const words = ["-d", "0", "-f", join(this.#folder, "slapd.conf"), "-h", urls];
    const child = spawn(join(PROGRAMS, "slapd"), words, { stdio: ["ignore", "ignore", "inherit"] });
    this.#process = child;
    while (!(await isOpen(secure))) {
      if (child.exitCode !== null) throw new Error(`slapd ended with ${child.exitCode}`);
      await pause(20);
    }
  }

  async stop(): Promise<void> {
    const child = this.#process;
    this.#process = null;
    if (child === null || child.exitCode !== null) return;
    const ended = new Promise((resolve) => child.once("exit", resolve));
    child.kill();
    await ended;
  }

  async remove(): Promise<void> {
    await this.stop();
    rmSync(this.#folder, { recursive: true });
  }
}
