/**
 * Opens containers of Azure Blob Storage, with the properties of Hadoop and Alluxio.
 * @module
 */

import { userInfo } from "node:os";
import { ObjectStoreKeys as Keys } from "../../base/conf/object_store_keys.ts";
import { UfsKeys } from "../../base/conf/ufs_keys.ts";
import { AzureBucket } from "../azure/azure_bucket.ts";
import type { AzureCredentials } from "../azure/azure_client.ts";
import type { AzureIdentity } from "../azure/azure_login.ts";
import { S3UnderFileSystem } from "../s3/s3_ufs.ts";
import type { UploadBudget } from "../s3/upload_budget.ts";
import { StoreError } from "../store_error.ts";
import type { UnderFileSystem } from "../under_file_system.ts";
import type { Settings } from "./object_stores.ts";

type Parts = {
  readonly get: Settings;
  /** Reads properties whose names have the host in them. */
  readonly textOf: (name: string) => string | null;
  readonly owner?: string | undefined;
  readonly uploads?: UploadBudget | undefined;
  readonly onRequest?: (() => void) | undefined;
};

/**
 * @param store wasb://container@account.blob.core.windows.net, or abfs://…dfs.core.windows.net
 * @throws StoreError INVALID_ARGUMENT for incomplete credentials, which another master may have
 */
export function openAzure(
  store: string,
  path: string,
  { get, textOf, uploads, onRequest, owner = userInfo().username }: Parts,
): UnderFileSystem {
  const [, scheme = "", container = "", host = ""] =
    /^(wasb|abfs)s?:\/\/([^@]+)@(.+)$/i.exec(store) ?? [];
  const [account = ""] = host.split(/[.:]/);
  const type = scheme.toLowerCase();
  // Both services have the same blobs, and this one has all calls but the rename.
  const blobHost = host.replace(".dfs.", ".blob.");
  const endpoint = (get(Keys.azureEndpoint) ?? `https://${blobHost}`).replace(/\/+$/, "");
  const dfsEndpoint =
    get(Keys.azureDfsEndpoint)?.replace(/\/+$/, "") ?? endpoint.replace(".blob.", ".dfs.");
  const credentials =
    sharedSecret(container, [host, blobHost], textOf) ?? azureIdentity(type, get, process.env);
  if (credentials === null)
    throw misconfigured(
      `There are no credentials for the Azure account ${host}`,
      `Set fs.azure.account.key.${host} to its access key, or fs.azure.sas.${container}.${host} to a shared access signature; for a managed identity use abfs://`,
    );
  if (credentials.kind !== "key" && credentials.kind !== "sas")
    for (const url of [endpoint, dfsEndpoint]) requireConfidential(url);
  const bucket = new AzureBucket({
    uri: store,
    container,
    account,
    endpoint,
    dfsEndpoint,
    credentials,
    onRequest,
  });
  return new S3UnderFileSystem(
    path,
    { bucket: container, owner, uploads, probesConditions: get(UfsKeys.probesConditions) },
    { type, bucket },
  );
}

const misconfigured = (message: string, remedy: string) =>
  new StoreError("INVALID_ARGUMENT", message, remedy, true);

/** A bearer token is valid for every account of its identity. */
function requireConfidential(endpoint: string): void {
  if (/^(https:|http:\/\/(localhost|127\.0\.0\.1|\[::1\])(:\d+)?(\/|$))/i.test(endpoint)) return;
  throw misconfigured(
    `Azure tokens are not sent to ${endpoint} without TLS`,
    "Use an https:// endpoint",
  );
}

function sharedSecret(
  container: string,
  hosts: readonly string[],
  textOf: Parts["textOf"],
): AzureCredentials | null {
  for (const host of hosts) {
    const key = textOf(`fs.azure.account.key.${host}`);
    if (key !== null) return { kind: "key", key };
    const token = textOf(`fs.azure.sas.${container}.${host}`);
    if (token !== null) return { kind: "sas", token: token.replace(/^\?/, "") };
  }
  return null;
}

/** Properties override the variables of an AKS pod. abfs defaults to the managed identity. */
export function azureIdentity(
  type: string,
  get: Settings,
  variables: NodeJS.ProcessEnv,
): AzureIdentity | null {
  if ((get(Keys.azureClientSecret) ?? get(Keys.azureClientEndpoint)) !== null)
    return servicePrincipal(get);
  const clientId = get(Keys.azureClientId);
  const tenantId = get(Keys.azureMsiTenant);
  const endpoint = get(Keys.azureMsiEndpoint);
  if (endpoint !== null && !(/^https?:/i.test(endpoint) && URL.canParse(endpoint)))
    throw misconfigured(`${Keys.azureMsiEndpoint.key} is not a URL`, "Correct it, or leave it out");
  const tokenFilePath = variables["AZURE_FEDERATED_TOKEN_FILE"];
  if (endpoint === null && tokenFilePath)
    return { kind: "workload", clientId, tenantId, tokenFilePath };
  const isManaged = type === "abfs" || (endpoint ?? tenantId ?? clientId) !== null;
  return isManaged ? { kind: "managed", clientId, endpoint } : null;
}

function servicePrincipal(get: Settings): AzureIdentity {
  const clientId = get(Keys.azureClientId);
  const secret = get(Keys.azureClientSecret);
  const [, authorityHost, tenantId] =
    /^(https:\/\/.+)\/([^/]+)\/oauth2\/(?:v2\.0\/)?token\/?$/i.exec(
      get(Keys.azureClientEndpoint) ?? "",
    ) ?? [];
  if (clientId && secret && authorityHost && tenantId)
    return { kind: "client", authorityHost, tenantId, clientId, secret };
  throw misconfigured(
    "The OAuth client credentials for Azure are incomplete",
    `Set ${Keys.azureClientId.key}, ${Keys.azureClientSecret.key}, and ${Keys.azureClientEndpoint.key} in the form https://login.microsoftonline.com/TENANT/oauth2/token`,
  );
}
