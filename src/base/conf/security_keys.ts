/**
 * Properties of access and of encrypted connections.
 *
 * Pure.
 * @module
 */

import { CommonKeys } from "./common_keys.ts";
import { BOOLEAN, type KeyReader, keySpec, LOCATION, STRING, unsetKeySpec } from "./key_spec.ts";
import { NETWORKS } from "./networks.ts";

export const SecurityKeys = {
  tlsEnabled: keySpec("alluxio.network.tls.enabled", BOOLEAN, "false", {
    scope: "ALL",
    doc: "Connect over TLS; daemons serve nobody without it. It needs certificates: see rockpool.security.dir",
  }),
  securityDir: keySpec("rockpool.security.dir", LOCATION, `\${alluxio.conf.dir}/security`, {
    scope: "ALL",
    doc: "The folder of the cluster key, secrets.key, and for TLS of ca.pem, cert.pem and key.pem; read again when they change",
  }),
  plainAccepted: keySpec("rockpool.security.plain.accepted", BOOLEAN, "false", {
    scope: "SERVER",
    doc: "With alluxio.network.tls.enabled=true: serve connections without TLS, too, while a running cluster changes over",
  }),
  loginToken: unsetKeySpec("rockpool.security.token", STRING, {
    scope: "CLIENT",
    doc: "The token by which a client proves its user; default: that of `rockpool login`",
  }),
  trustedHosts: keySpec("rockpool.security.trusted.hosts", NETWORKS, "", {
    scope: "SERVER",
    doc: "Addresses and networks, such as 10.0.0.0/24, whose accounts may act under any name without a proof, as Alluxio's client needs; no effect where alluxio.security.authentication.type is CUSTOM",
  }),
  localAccounts: keySpec("rockpool.security.local.accounts.enabled", BOOLEAN, "false", {
    scope: "SERVER",
    doc: "A connection over the loopback proves the account that owns it; true in a local cluster. Unsafe where a proxy or sidecar forwards connections",
  }),
} as const;

/** Whether only keys, tokens and passwords count: no network is trusted, and no account. */
export function areLoginsRequired(configuration: KeyReader): boolean {
  return configuration.get(CommonKeys.authenticationType) === "CUSTOM";
}

export function areAccountsProved(configuration: KeyReader): boolean {
  return configuration.get(SecurityKeys.localAccounts) && !areLoginsRequired(configuration);
}

/** Folder of the certificates for outgoing connections; undefined: they are not encrypted. */
export function dialTls(configuration: KeyReader): string | undefined {
  const isOn = configuration.get(SecurityKeys.tlsEnabled);
  return isOn ? configuration.get(SecurityKeys.securityDir) : undefined;
}

/** How the ports of a daemon take connections. Where there are certificates, all take TLS. */
export function serverTls(configuration: KeyReader) {
  const isOn = configuration.get(SecurityKeys.tlsEnabled);
  return {
    folder: configuration.get(SecurityKeys.securityDir),
    isPlainServed: !isOn || configuration.get(SecurityKeys.plainAccepted),
  };
}

/** The same for the ports that get secrets from members, who encrypt those with the cluster key. */
export function memberTls(configuration: KeyReader) {
  return { ...serverTls(configuration), takesKey: true };
}

/** Where a client finds its certificates and the cluster key. */
export function connectionSecurity(configuration: KeyReader) {
  return { tls: dialTls(configuration), securityDir: configuration.get(SecurityKeys.securityDir) };
}

export function arePermissionsChecked(configuration: KeyReader): boolean {
  const hasUsers = configuration.get(CommonKeys.authenticationType) !== "NOSASL";
  return hasUsers && configuration.get(CommonKeys.permissionEnabled);
}
