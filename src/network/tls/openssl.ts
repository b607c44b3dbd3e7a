/**
 * Makes keys and certificates with the program `openssl`, since Node cannot sign certificates.
 * @module
 */
import { execFile } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { isIP } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { RockpoolError } from "../../base/common/errors.ts";

/** A certificate and its key, as PEM. */
export type KeyPair = { readonly cert: string; readonly key: string };

function openssl(...words: readonly string[]): Promise<void> {
  return new Promise((resolve, reject) => {
    execFile("openssl", words, (error, _, stderr) => {
      if (error === null) resolve();
      else if (error.code === "ENOENT")
        reject(
          new RockpoolError(
            "FAILED_PRECONDITION",
            "The program openssl is not on this host",
            "Install it (Debian: apt-get install openssl), or run the command on another host",
          ),
        );
      else
        reject(
          new RockpoolError(
            "INTERNAL",
            `openssl ${words[0]} failed: ${stderr.trim().split("\n").at(-1)}`,
            "Check that it is version 1.1.1 or newer: openssl version",
          ),
        );
    });
  });
}

/** Runs `work` with a folder that nobody else can read, and removes it. */
async function withFolder<T>(work: (file: (name: string) => string) => Promise<T>): Promise<T> {
  const folder = mkdtempSync(join(tmpdir(), "rockpool-certificates-"));
  try {
    return await work((name) => join(folder, name));
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

const NEW_KEY = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes"];

/** Values in the configuration file of openssl: no line ends, and none of its own signs. */
const plain = (text: string) => text.replace(/[^A-Za-z0-9 ._:-]/g, "_").slice(0, 60);

function configuration(name: string, extensions: readonly string[]): string {
  return [
    "[req]",
    "distinguished_name = subject",
    "prompt = no",
    "[subject]",
    `CN = ${plain(name)}`,
    "[extensions]",
    ...extensions,
    "",
  ].join("\n");
}

/** Makes a CA, which signs itself. */
export function makeCa(name: string, days: number): Promise<KeyPair> {
  return withFolder(async (file) => {
    const extensions = [
      "basicConstraints = critical, CA:TRUE, pathlen:0",
      "keyUsage = critical, keyCertSign, cRLSign",
      "subjectKeyIdentifier = hash",
    ];
    writeFileSync(file("conf"), configuration(name, extensions));
    await openssl(
      ...["req", "-x509", "-config", file("conf"), "-extensions", "extensions", ...NEW_KEY],
      ...["-sha256", "-days", String(days), "-keyout", file("key"), "-out", file("cert")],
    );
    return { cert: readFileSync(file("cert"), "utf8"), key: readFileSync(file("key"), "utf8") };
  });
}

/**
 * Makes a certificate for servers and clients.
 * @param names host names and addresses of the host; the first one is the subject
 */
export function makeCertificate(
  ca: KeyPair,
  names: readonly string[],
  days: number,
): Promise<KeyPair> {
  return withFolder(async (file) => {
    const alternatives = names.map((name) => `${isIP(name) === 0 ? "DNS" : "IP"}:${plain(name)}`);
    const extensions = [
      "basicConstraints = critical, CA:FALSE",
      "keyUsage = critical, digitalSignature",
      "extendedKeyUsage = serverAuth, clientAuth",
      "subjectKeyIdentifier = hash",
      "authorityKeyIdentifier = keyid",
      `subjectAltName = ${alternatives.join(", ")}`,
    ];
    writeFileSync(file("conf"), configuration(names[0] ?? "", extensions));
    writeFileSync(file("ca"), ca.cert);
    writeFileSync(file("ca-key"), ca.key, { mode: 0o600 });
    const conf = ["-config", file("conf")];
    await openssl("req", "-new", ...conf, ...NEW_KEY, "-keyout", file("key"), "-out", file("csr"));
    await openssl(
      ...["x509", "-req", "-sha256", "-in", file("csr"), "-out", file("cert")],
      ...["-CA", file("ca"), "-CAkey", file("ca-key"), "-CAcreateserial"],
      ...["-days", String(days), "-extfile", file("conf"), "-extensions", "extensions"],
    );
    return { cert: readFileSync(file("cert"), "utf8"), key: readFileSync(file("key"), "utf8") };
  });
}
