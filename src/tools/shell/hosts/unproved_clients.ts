/**
 * Names the hosts whose clients a cluster will refuse once it has a key.
 * @module
 */
import { ignoring } from "../../../base/common/errors.ts";
import { MasterKeys } from "../../../base/conf/master_keys.ts";
import { areLoginsRequired, SecurityKeys } from "../../../base/conf/security_keys.ts";
import { addressesOf, inNetworks, isLoopbackAddress } from "../../../base/world/addresses.ts";
import { peersOfPort } from "../../../base/world/peer_account.ts";
import { hostRunnerOf, listedHosts } from "../core/cluster_hosts.ts";
import { credentialsFor } from "../core/credentials.ts";
import { isMasterOpen } from "../core/master_probe.ts";
import type { Session } from "../core/session.ts";

async function isClusterOpen(session: Session): Promise<boolean> {
  const auth = credentialsFor(session.configuration);
  // ZooKeeper knows no master before the first start.
  const addresses = await session.masterAddresses().catch(ignoring());
  return (await Promise.all((addresses ?? []).map((one) => isMasterOpen(one, auth)))).includes(
    true,
  );
}

/** The addresses that are connected to the master of this host. */
export function clientsHere(session: Session): Promise<readonly string[]> {
  return peersOfPort(session.loadFor("master").configuration.get(MasterKeys.rpcPort));
}

/** @returns lines for the operator; none unless the cluster runs, and is still open */
export async function unprovedClientLines(
  session: Session,
  mainScript: string,
): Promise<readonly string[]> {
  if (areLoginsRequired(session.configuration) || !(await isClusterOpen(session))) return [];
  const runner = hostRunnerOf(session, mainScript);
  const words = ["security", "show", "--clients", ...session.definitions.map((one) => `-D${one}`)];
  const results = await Promise.all(
    listedHosts(session, ["master"]).map((entry) => runner.run(entry, words)),
  );
  const connected = results.flatMap(
    ({ exitCode, stdout }) => (exitCode === 0 && stdout.match(/\S+/g)) || [],
  );
  const own = (await Promise.all(listedHosts(session).map(({ host }) => addressesOf(host)))).flat();
  const { trustedHosts } = SecurityKeys;
  const listed = session.loadFor("master").configuration.get(trustedHosts);
  const isTrusted = inNetworks(listed);
  const others = [...new Set(connected)]
    .filter(
      (address) => !own.includes(address) && !isLoopbackAddress(address) && !isTrusted(address),
    )
    .sort();
  return [
    "Once all masters and workers have restarted, clients need the cluster key, a token or a trusted host.",
    ...(others.length === 0
      ? ["Only the cluster's own hosts, and trusted ones, are connected now."]
      : [
          `Clients without a token will be refused from: ${others.join(", ")}`,
          `To believe all accounts there, set this on all hosts first: ${trustedHosts.key}=${[...listed, ...others].join(",")}`,
        ]),
    "On the cluster's own hosts, restart mounts and proxies before the workers. There, too, other accounts need tokens, and Alluxio's client a trusted host.",
  ];
}
