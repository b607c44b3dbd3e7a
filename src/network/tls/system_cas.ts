/**
 * The CAs that this machine trusts. By itself Node trusts only those that it was built with, and so
 * refuses a company's servers that curl accepts.
 * @module
 */
import { existsSync, readFileSync } from "node:fs";
import { rootCertificates } from "node:tls";

const BUNDLES = [
  "/etc/ssl/certs/ca-certificates.crt", // Debian, Ubuntu, Alpine
  "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", // Red Hat, Amazon Linux
  "/etc/ssl/ca-bundle.pem", // SUSE
  "/etc/ssl/cert.pem", // macOS, BSD
];

const exists = (path: string | undefined): path is string => path !== undefined && existsSync(path);

/** Texts in PEM: Node's own CAs, and the bundle that curl uses. */
export function systemCas(): string[] {
  const { CURL_CA_BUNDLE, SSL_CERT_FILE, NODE_EXTRA_CA_CERTS } = process.env;
  const bundle = [CURL_CA_BUNDLE, SSL_CERT_FILE, ...BUNDLES].find(exists);
  const files = [bundle, NODE_EXTRA_CA_CERTS].filter(exists);
  return [...rootCertificates, ...files.map((path) => readFileSync(path, "utf8"))];
}
