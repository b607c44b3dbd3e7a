/**
 * What a daemon says of its certificates: before it starts, and when they end soon.
 * @module
 */
import { RockpoolError } from "../base/common/errors.ts";
import type { Configuration } from "../base/conf/configuration.ts";
import { dialTls, SecurityKeys } from "../base/conf/security_keys.ts";
import { certificatesIn } from "../network/tls/certificates.ts";
import type { DaemonContext } from "./daemon.ts";

const DAY_MS = 24 * 3_600_000;
const LOOK_MS = DAY_MS / 4;
/** From then on each look warns. */
const WARN_DAYS = 30;

/** @throws RockpoolError UNAVAILABLE when TLS is on, and this process has no certificate */
export function requireCertificate(configuration: Configuration): void {
  const folder = dialTls(configuration);
  if (folder === undefined) return;
  const { certificate } = certificatesIn(folder).get();
  if (certificate !== null) return;
  throw new RockpoolError(
    "UNAVAILABLE",
    `${SecurityKeys.tlsEnabled.key} is true, and ${folder} lacks ca.pem, cert.pem or key.pem, or this user cannot read them`,
    "Make certificates for all hosts with: bin/alluxio security init",
  );
}

/** Days until the certificate in use ends; null when there is none. */
function daysLeft(folder: string, nowMs: number): number | null {
  try {
    const { certificate } = certificatesIn(folder).get();
    return certificate === null ? null : (Date.parse(certificate.validTo) - nowMs) / DAY_MS;
  } catch {
    return null; // the folder has no usable files
  }
}

/** Warns in time before the certificate ends, and while newer files cannot be used. */
export function watchCertificate(context: DaemonContext): void {
  const { configuration, telemetry, world } = context;
  const { logger, metrics } = telemetry;
  const folder = configuration.get(SecurityKeys.securityDir);
  const left = () => daysLeft(folder, world.clock.wallMs());
  if (left() !== null)
    metrics.serve({
      name: "Rockpool.CertificateDaysLeft",
      help: "Days until the certificate of this process ends",
      kind: "gauge",
      read: () => Math.floor(left() ?? 0),
    });
  const look = () => {
    const days = left();
    if (days !== null && days < WARN_DAYS)
      logger.log("warn", "main", "the certificate of this process ends soon", {
        days: Math.floor(days),
        folder,
        remedy: "Replace those of all hosts with: bin/alluxio security renew",
      });
    const { problem } = certificatesIn(folder);
    if (days !== null && problem !== null)
      logger.log("warn", "main", "new certificates are not used", { folder, problem });
    world.timers.after(LOOK_MS, look);
  };
  look();
}
