/**
 * The user's AWS set-up, where the SDK reads less of it than the AWS CLI does. Loaded on demand,
 * like the SDK.
 * @module
 */
import { statSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { homedir } from "node:os";
import { createSecureContext, rootCertificates, type SecureContext } from "node:tls";
import { type DefaultProviderInit, defaultProvider } from "@aws-sdk/credential-provider-node";
import { getProfileName, parseKnownFiles } from "@smithy/core/config";

type Chain = ReturnType<typeof defaultProvider>;
export type CredentialProvider = (...given: Parameters<Chain>) => ReturnType<Chain>;

const CHECK_FILES_MS = 1000;
const GIVES_CREDENTIALS = /^(aws_access_key_id|role_arn|credential_process|sso_|login_session)/;

const variable = (name: string) => process.env[name] || undefined;
const expanded = (path: string) => path.replace(/^~(?=\/)/, homedir());

/** The selected profile, with the variables that override it. */
export async function awsProfile() {
  const sections = await parseKnownFiles({ ignoreCache: true });
  const own = sections[getProfileName({})] ?? {};
  const ofService = sections[`services.${own["services"]}`]?.["s3.endpoint_url"];
  return {
    endpoint: ofService ?? own["endpoint_url"] ?? null,
    addressingStyle: own["s3.addressing_style"] ?? "auto",
    caBundle: variable("AWS_CA_BUNDLE") ?? own["ca_bundle"] ?? null,
    hasCredentials: Object.keys(own).some((name) => GIVES_CREDENTIALS.test(name)),
  };
}

/**
 * The bundle's CAs and those that Node trusts anyway; undefined without a bundle. A file that
 * cannot be read adds none, which shows as an untrusted certificate where it matters.
 */
export async function awsTrust(): Promise<SecureContext | undefined> {
  const { caBundle } = await awsProfile();
  const extra = variable("NODE_EXTRA_CA_CERTS");
  if (caBundle === null || caBundle === extra) return undefined;
  const read = (file = "") => readFile(expanded(file), "utf8").catch(() => "");
  const own = await Promise.all([read(caBundle), read(extra)]);
  return createSecureContext({ ca: [...rootCertificates, ...own] });
}

function versionOf(file: string): string {
  try {
    const { ino, size, mtimeMs } = statSync(expanded(file));
    return `${ino} ${size} ${mtimeMs}`;
  } catch {
    return ""; // the SDK, too, takes a file that it cannot read for an empty one
  }
}

function versionOfFiles(): string {
  const credentials = variable("AWS_SHARED_CREDENTIALS_FILE") ?? "~/.aws/credentials";
  return [credentials, variable("AWS_CONFIG_FILE") ?? "~/.aws/config"].map(versionOf).join();
}

async function newChain(init: DefaultProviderInit): Promise<CredentialProvider> {
  // With a profile the SDK skips the variables, even if the profile has only a region.
  const usesVariables =
    variable("AWS_ACCESS_KEY_ID") !== undefined && !(await awsProfile()).hasCredentials;
  return defaultProvider({ ...init, ignoreCache: true, ...(usesVariables && { profile: "" }) });
}

/** The SDK's chain of credentials, which starts over when the user's AWS files have changed. */
export function renewingCredentials(init: DefaultProviderInit): CredentialProvider {
  let version = versionOfFiles();
  let checkedMs = performance.now();
  let chain = newChain(init);
  return async (...given) => {
    if (performance.now() - checkedMs >= CHECK_FILES_MS) {
      const before = version;
      version = versionOfFiles();
      checkedMs = performance.now();
      if (version !== before) chain = newChain(init);
    }
    return (await chain)(...given);
  };
}
