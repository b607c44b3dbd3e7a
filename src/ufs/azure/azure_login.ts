/**
 * Gets access tokens for Azure Storage from @azure/identity, which is loaded on demand.
 * @module
 */
import type { TokenCredentialOptions } from "@azure/identity";
import { messageOf } from "../../base/common/errors.ts";
import { unreachable } from "../../base/common/invariant.ts";
import { type AccessToken, LOGIN_TIMEOUT_MS } from "../access_tokens.ts";
import { StoreError } from "../store_error.ts";

export type AzureIdentity =
  /** A service principal. */
  | {
      readonly kind: "client";
      readonly authorityHost: string;
      readonly tenantId: string;
      readonly clientId: string;
      readonly secret: string;
    }
  /** A pod's federated token. Missing ids come from AZURE_TENANT_ID and AZURE_CLIENT_ID. */
  | {
      readonly kind: "workload";
      readonly tenantId: string | null;
      readonly clientId: string | null;
      readonly tokenFilePath: string;
    }
  /** The machine's identity: without a client id, the system-assigned one. */
  | {
      readonly kind: "managed";
      readonly clientId: string | null;
      readonly endpoint: string | null;
    };

const RESOURCE = "https://storage.azure.com/";
/** OAuth error codes that blame the identity. The library keeps them only in its message. */
const REFUSED =
  /\b(invalid_(client|grant|request|scope|resource)|unauthorized_client|access_denied)\b/;

/** @throws StoreError, always a passing one: changes wait until the login works again */
export async function azureLogin(
  identity: AzureIdentity,
  options: TokenCredentialOptions = {},
): Promise<AccessToken> {
  try {
    if (identity.kind === "managed" && identity.endpoint !== null)
      return await tokenAt(identity.endpoint, identity.clientId);
    const credential = await credentialOf(identity, options);
    const { token, expiresOnTimestamp } = await credential.getToken(`${RESOURCE}.default`);
    return { text: token, expiresMs: expiresOnTimestamp };
  } catch (error) {
    const [line = ""] = messageOf(error).split("\n");
    const reason = identity.kind === "client" ? line.replaceAll(identity.secret, "******") : line;
    throw new StoreError(
      REFUSED.test(line) ? "PERMISSION_DENIED" : "UNAVAILABLE",
      `No token for the Azure ${identity.kind} identity: ${reason}`,
      "Check fs.azure.account.oauth2.* and the identity of this machine or pod, or set fs.azure.account.key.HOST to the account's access key",
      true,
    );
  }
}

async function credentialOf(identity: AzureIdentity, given: TokenCredentialOptions) {
  const sdk = await import("@azure/identity");
  // Discovery would ask the public cloud about an authority that the operator has configured.
  const options = { ...given, disableInstanceDiscovery: true };
  const client = identity.clientId === null ? {} : { clientId: identity.clientId };
  switch (identity.kind) {
    case "client": {
      const { tenantId, clientId, secret, authorityHost } = identity;
      return new sdk.ClientSecretCredential(tenantId, clientId, secret, {
        ...options,
        authorityHost,
      });
    }
    case "workload": {
      const { tenantId, tokenFilePath } = identity;
      const tenant = tenantId === null ? {} : { tenantId };
      return new sdk.WorkloadIdentityCredential({
        ...options,
        ...client,
        ...tenant,
        tokenFilePath,
      });
    }
    case "managed":
      return new sdk.ManagedIdentityCredential({ ...options, ...client });
    default:
      return unreachable(identity);
  }
}

/** Asks a configured MSI endpoint. The library has one for each process, from its environment. */
async function tokenAt(endpoint: string, clientId: string | null): Promise<AccessToken> {
  const url = new URL(endpoint);
  url.searchParams.set("api-version", "2018-02-01");
  url.searchParams.set("resource", RESOURCE);
  if (clientId !== null) url.searchParams.set("client_id", clientId);
  const signal = AbortSignal.timeout(LOGIN_TIMEOUT_MS);
  const response = await fetch(url, { headers: { metadata: "true" }, signal });
  const fields: Readonly<Record<string, unknown>> = Object(await response.json().catch(() => ({})));
  const { access_token: text, expires_on, expires_in, error, error_description } = fields;
  const expiresMs = Number(expires_on) * 1000 || Date.now() + Number(expires_in) * 1000;
  if (typeof text === "string" && expiresMs > 0) return { text, expiresMs };
  throw new Error([`HTTP ${response.status}`, error, error_description].filter(Boolean).join(": "));
}
