/**
 * The settings that daemons and commands get by belonging to a local cluster.
 *
 * Pure. Security is a property of the whole cluster: it is set once, in the site file of the
 * cluster's `conf`, and every master and worker inherits it from there.
 * @module
 */
import { CommonKeys } from "./common_keys.ts";
import type { Assignment } from "./configuration.ts";
import { EdgeKeys } from "./edge_keys.ts";
import { type KeySpec, PORT } from "./key_spec.ts";
import { LdapKeys } from "./ldap_keys.ts";
import { RestKeys } from "./rest_keys.ts";
import { S3Keys } from "./s3_keys.ts";
import { SecurityKeys } from "./security_keys.ts";
import { WorkerKeys } from "./worker_keys.ts";

/** The local cluster to which a site file belongs. */
export type LocalMembership = {
  /** Absolute path of the cluster's folder. */
  readonly dir: string;
  readonly portOffset: number;
  /** True for the site file of a master or worker, false for that of the cluster's clients. */
  readonly isNode: boolean;
};

/** A local cluster listens only on this machine. */
export const LOOPBACK = "127.0.0.1";

const SECURITY_SETTINGS: ReadonlySet<string> = new Set(
  [
    CommonKeys.authenticationType,
    CommonKeys.groupMapping,
    RestKeys.restUser,
    S3Keys.s3AnonymousUser,
    WorkerKeys.dataFolderMode,
    EdgeKeys.edgeAnonymousUser,
    EdgeKeys.edgeSecretPath,
    EdgeKeys.edgeTokensPath,
    ...Object.values(LdapKeys),
    ...Object.values(SecurityKeys).filter(({ scope }) => scope !== "CLIENT"),
  ].map(({ key }) => key),
);
const SECURITY_PREFIX = /^alluxio\.(security\.authorization|master\.security\.impersonation)\./;

export function isSecuritySetting({ name }: Pick<Assignment, "name">): boolean {
  return SECURITY_SETTINGS.has(name) || SECURITY_PREFIX.test(name);
}

/** Defaults that keep the files and ports of one local cluster apart from those of others. */
export function localDefaults(
  { dir, portOffset, isNode }: LocalMembership,
  s3KeysFile: string,
): Assignment[] {
  const assign = ({ key }: KeySpec<unknown>, value: string) => ({
    name: key,
    value,
    origin: "the local cluster",
  });
  const s3 = [assign(S3Keys.s3KeysPath, s3KeysFile), assign(S3Keys.proxyBindHost, LOOPBACK)];
  if (isNode)
    return [
      ...s3,
      assign(SecurityKeys.securityDir, `${dir}/conf/security`),
      assign(SecurityKeys.localAccounts, "true"),
    ];
  const ports = [S3Keys.proxyPort, RestKeys.pythonPort]
    .map((spec) => assign(spec, String(Number(spec.defaultText) + portOffset)))
    .filter(({ value }) => PORT.parse(value) !== null);
  return [
    ...s3,
    ...ports,
    assign(EdgeKeys.edgeTokensPath, `${dir}/conf/tokens`),
    assign(SecurityKeys.securityDir, `${dir}/conf/security`),
    assign(CommonKeys.workDir, dir),
  ];
}
