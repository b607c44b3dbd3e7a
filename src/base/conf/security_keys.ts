/**
 * Properties of encrypted connections.
 *
 * Pure.
 * @module
 */

import { CommonKeys } from "./common_keys.ts";
import { BOOLEAN, type KeyReader, keySpec, LOCATION, STRING, unsetKeySpec } from "./key_spec.ts";

export const SecurityKeys = {
  tlsEnabled: keySpec("alluxio.network.tls.enabled", BOOLEAN, "false", {
    scope: "ALL",
    doc: "Connect over TLS; daemons serve nobody without it. It needs certificates: see rockpool.security.dir",
  }),
  securityDir: keySpec("rockpool.security.dir", LOCATION, `\${alluxio.conf.dir}/security`, {
    scope: "ALL",
    doc: "The folder of ca.pem, cert.pem and key.pem, which `rockpool security init` makes; clients need ca.pem only; read again when they change",
  }),
  plainAccepted: keySpec("rockpool.security.plain.accepted", BOOLEAN, "false", {
    scope: "SERVER",
    doc: "With alluxio.network.tls.enabled=true: serve connections without TLS, too, while a running cluster changes over",
  }),
  loginToken: unsetKeySpec("rockpool.security.token", STRING, {
    scope: "CLIENT",
    doc: "The token by which a client proves its user, where alluxio.security.authentication.type is CUSTOM; default: that of `rockpool login`",
  }),
  workerPermissions: unsetKeySpec("rockpool.worker.permission.check.enabled", BOOLEAN, {
    scope: "SERVER",
    doc: "Workers let users read and write only the blocks of files for which they have permission; on by default where alluxio.security.authentication.type is CUSTOM",
  }),
  webLoginEnabled: keySpec(
    "rockpool.web.login.enabled",
    BOOLEAN,
    `\${alluxio.network.tls.enabled}`,
    {
      scope: "SERVER",
      doc: "Ask for a token on the web ports; on the machine itself only where alluxio.security.authentication.type is CUSTOM; health, leader and metrics need none",
    },
  ),
} as const;

/** Whether users must prove their names. Accounts of a daemon's own host are then no exception. */
export function areLoginsRequired(configuration: KeyReader): boolean {
  return configuration.get(CommonKeys.authenticationType) === "CUSTOM";
}

export function doWorkersCheckUsers(configuration: KeyReader): boolean {
  return configuration.get(SecurityKeys.workerPermissions) ?? areLoginsRequired(configuration);
}

/** Folder of the certificates for outgoing connections; undefined: they are not encrypted. */
export function dialTls(configuration: KeyReader): string | undefined {
  const isOn = configuration.get(SecurityKeys.tlsEnabled);
  return isOn ? configuration.get(SecurityKeys.securityDir) : undefined;
}

/** How commands get into web ports. */
export function webAccess(configuration: KeyReader) {
  const token = configuration.get(SecurityKeys.loginToken) ?? undefined;
  return { tls: dialTls(configuration), token };
}

/** How the ports of a daemon take connections. Where there are certificates, all take TLS. */
export function serverTls(configuration: KeyReader) {
  const isOn = configuration.get(SecurityKeys.tlsEnabled);
  return {
    folder: configuration.get(SecurityKeys.securityDir),
    isPlainServed: !isOn || configuration.get(SecurityKeys.plainAccepted),
  };
}
