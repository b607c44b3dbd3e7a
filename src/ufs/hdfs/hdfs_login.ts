/**
 * Logs in to HDFS by Kerberos, and keeps a delegation token for WebHDFS.
 *
 * Node has no GSSAPI, so `curl` proves the principal with its key from the keytab. The name node
 * answers with a token, which all later calls send as `delegation`. It is replaced before name
 * nodes give it up by default, and whenever one refuses it.
 * @module
 */
import { execFile } from "node:child_process";
import dns from "node:dns/promises";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { hostname, tmpdir } from "node:os";
import { join } from "node:path";
import { RockpoolError } from "../../base/common/errors.ts";
import { originOf } from "./hadoop_site.ts";

export type KerberosLogin = {
  /** `rockpool/host@REALM`; `_HOST` stands for the fully qualified name of this machine. */
  readonly principal: string;
  readonly keytab: string;
  /** Kerberos' configuration; null: that of the system. */
  readonly krb5Conf: string | null;
  /** The user for whom the principal acts; null: the principal itself. */
  readonly doAs: string | null;
};

/** A third of the time after which name nodes forget a token that nobody renews. */
const TOKEN_MS = 8 * 3_600_000;
const CALL_SECONDS = 20;

/** Qualifies a short name as Hadoop does, by the name of its address. It stays if there is none. */
async function qualified(host: string): Promise<string> {
  if (host.includes(".")) return host;
  try {
    const { address } = await dns.lookup(host);
    const { hostname: name } = await dns.lookupService(address, 0);
    return name.includes(".") && !name.startsWith("localhost.") ? name : host;
  } catch {
    return host; // a refused login names the principal that was tried
  }
}

/** Replaces `_HOST` in a principal. */
export async function resolvePrincipal(pattern: string, host = hostname()): Promise<string> {
  if (!pattern.includes("_HOST")) return pattern;
  return pattern.replace("_HOST", (await qualified(host)).toLowerCase());
}

export class HdfsLogin {
  readonly #login: KerberosLogin;
  readonly #caFile: string | null;
  #token: Promise<string> | null = null;
  #fetchedMs = 0;

  /** @param caFile see WebHdfsOptions */
  constructor(login: KerberosLogin, caFile: string | null = null) {
    this.#login = login;
    this.#caFile = caFile;
  }

  /**
   * @param nameNodes host:port of their HTTP servers
   * @throws RockpoolError PERMISSION_DENIED when the login fails; UNAVAILABLE when no name node
   * answers
   */
  token(nameNodes: readonly string[]): Promise<string> {
    const nowMs = performance.now();
    if (this.#token !== null && nowMs - this.#fetchedMs < TOKEN_MS) return this.#token;
    const token = this.#fetch(nameNodes);
    this.#token = token;
    this.#fetchedMs = nowMs;
    token.catch(() => this.#forget(token)); // thrown where it is awaited
    return token;
  }

  /** A name node refuses the token, for example since it was restarted or the token is too old. */
  async refused(token: string): Promise<void> {
    const kept = this.#token;
    if (kept !== null && (await kept) === token) this.#forget(kept);
  }

  #forget(token: Promise<string>): void {
    if (this.#token === token) this.#token = null;
  }

  async #fetch(nameNodes: readonly string[]): Promise<string> {
    const query = new URLSearchParams({ op: "GETDELEGATIONTOKEN" });
    if (this.#login.doAs !== null) query.set("doas", this.#login.doAs);
    const principal = await resolvePrincipal(this.#login.principal);
    let last = "";
    for (const nameNode of nameNodes) {
      const { body, log } = await this.#ask(
        `${originOf(nameNode)}/webhdfs/v1/?${query}`,
        principal,
      );
      const token = /"urlString"\s*:\s*"([^"]+)"/.exec(body)?.[1];
      if (token !== undefined) return token;
      if (/gss_\w+\(\) failed/.test(log) || /HTTP ERROR 40[13]|"SecurityException"/.test(body))
        throw this.#refusal(nameNode, principal, reasonIn(log, body));
      last = `${nameNode}: ${reasonIn(log, body)}`;
    }
    throw new RockpoolError(
      "UNAVAILABLE",
      `No name node gives ${principal} a delegation token (${last})`,
      "Check that a name node is active",
    );
  }

  /** A page of the first name node that gives it. These pages take no tokens. */
  async page(nameNodes: readonly string[], target: string): Promise<string> {
    const principal = await resolvePrincipal(this.#login.principal);
    for (const nameNode of nameNodes) {
      const { body, log } = await this.#ask(`${originOf(nameNode)}${target}`, principal);
      if (/^< HTTP\/\S+ 200/m.test(log)) return body;
    }
    return "";
  }

  #refusal(nameNode: string, principal: string, reason: string): RockpoolError {
    return new RockpoolError(
      "PERMISSION_DENIED",
      `Cannot log in to ${nameNode} as ${principal}: ${reason}`,
      `Check with \`kinit -kt ${this.#login.keytab} ${principal}\` that key and principal are right, and that the clocks agree`,
    );
  }

  #ask(url: string, principal: string): Promise<{ readonly body: string; readonly log: string }> {
    const { keytab, krb5Conf } = this.#login;
    // Kerberos reads there which of the keytab's principals is meant.
    const home = mkdtempSync(join(tmpdir(), "rockpool-kerberos-"));
    writeFileSync(join(home, ".k5identity"), `${principal}\n`);
    const env = {
      ...process.env,
      HOME: home,
      KRB5_CLIENT_KTNAME: `FILE:${keytab}`,
      KRB5CCNAME: "MEMORY:",
      ...(krb5Conf === null ? {} : { KRB5_CONFIG: krb5Conf }),
    };
    const words = ["--negotiate", "--user", ":", "--silent", "--show-error", "--verbose"];
    return new Promise((resolve, reject) => {
      const ca = this.#caFile === null ? [] : ["--cacert", this.#caFile];
      // A proxy of the environment is not for servers of this network, as for all other calls.
      const given = [...words, ...ca, "--noproxy", "*", "--max-time", String(CALL_SECONDS), url];
      execFile("curl", given, { env }, (error, body, log) => {
        rmSync(home, { recursive: true, force: true });
        if (error?.code === "ENOENT")
          reject(
            new RockpoolError(
              "FAILED_PRECONDITION",
              "The program curl, which logs in to HDFS by Kerberos, is not on this host",
              "Install it (Debian: apt-get install curl)",
            ),
          );
        else if (/option --negotiate/.test(log))
          reject(
            new RockpoolError(
              "FAILED_PRECONDITION",
              "The program curl on this host knows no Kerberos",
              "Install one whose `curl --version` lists GSS-API",
            ),
          );
        else resolve({ body, log });
      });
    });
  }
}

/** The line that tells most about a failed login. */
function reasonIn(log: string, body: string): string {
  const message = /"message"\s*:\s*"([^"]*)"/.exec(body)?.[1];
  const lines = log.split("\n");
  const failed = lines.find((line) => /gss_\w+\(\) failed|^curl: /.test(line));
  const status = lines.findLast((line) => line.startsWith("< HTTP/"));
  return (message ?? failed ?? status ?? "no answer").replace(/^[*<] /, "").trim();
}
