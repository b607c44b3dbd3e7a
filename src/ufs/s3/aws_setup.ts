/**
 * The user's AWS set-up, where the SDK reads less of it than the AWS CLI does. Loaded on demand,
 * like the SDK.
 * @module
 */
import { statSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { homedir } from "node:os";
import { type DefaultProviderInit, defaultProvider } from "@aws-sdk/credential-provider-node";
import { externalDataInterceptor, parseKnownFiles } from "@smithy/core/config";
import { forSdk, hasProfile, sdkProfileName } from "./aws_files.ts";

type Chain = ReturnType<typeof defaultProvider>;
export type CredentialProvider = (...given: Parameters<Chain>) => ReturnType<Chain>;

const CHECK_FILES_MS = 1000;
const GIVES_CREDENTIALS = /^(aws_access_key_id|role_arn|credential_process|sso_|login_session)/i;

const variable = (name: string) => process.env[name] || undefined;
const expanded = (path: string) => path.replace(/^~(?=\/)/, homedir());
const read = (file = "") => readFile(expanded(file), "utf8").catch(() => "");
const configPath = () => expanded(variable("AWS_CONFIG_FILE") ?? "~/.aws/config");
const credentialsPath = () =>
  expanded(variable("AWS_SHARED_CREDENTIALS_FILE") ?? "~/.aws/credentials");

/** Gives the SDK the current files, rewritten. @returns the name of the selected profile */
async function loadFiles(): Promise<string> {
  const [config, credentials] = await Promise.all([read(configPath()), read(credentialsPath())]);
  const named = variable("AWS_PROFILE");
  const wanted = variable("AWS_DEFAULT_PROFILE") ?? "default";
  const exists =
    hasProfile(config, "config", wanted) || hasProfile(credentials, "credentials", wanted);
  const byDefault = named === undefined && exists ? wanted : "default";
  const { interceptFile } = externalDataInterceptor;
  interceptFile(configPath(), forSdk(config, "config", byDefault));
  interceptFile(credentialsPath(), forSdk(credentials, "credentials", byDefault));
  return named ?? byDefault;
}

/**
 * The AWS CLI always prefers keys in variables. Deployments rely on the SDK's order instead, so it
 * holds for each AWS_PROFILE with which the SDK can sign by itself.
 */
function overridesVariables(keys: readonly string[]): boolean {
  const name = variable("AWS_PROFILE");
  if (name === undefined || name !== sdkProfileName(name)) return false;
  if (keys.includes("role_arn") && keys.includes("mfa_serial")) return false;
  const giving = keys.filter((key) => GIVES_CREDENTIALS.test(key));
  return giving.length > 0 && giving.every((key) => key === key.toLowerCase());
}

/** The selected profile, with the variables that override it. */
export async function awsProfile() {
  const name = await loadFiles();
  const sdkName = sdkProfileName(variable("AWS_PROFILE") ?? "default");
  const sections = await parseKnownFiles({ ignoreCache: true });
  const own = sections[sdkName] ?? {};
  const ofService = sections[`services.${own["services"]}`]?.["s3.endpoint_url"];
  const hasVariables = variable("AWS_ACCESS_KEY_ID") !== undefined;
  const isPreferred = overridesVariables(Object.keys(own));
  return {
    name,
    sdkName,
    region: variable("AWS_REGION") ?? variable("AWS_DEFAULT_REGION") ?? own["region"] ?? null,
    endpoint: ofService ?? own["endpoint_url"] ?? null,
    addressingStyle: own["s3.addressing_style"] ?? "auto",
    caBundle: variable("AWS_CA_BUNDLE") ?? own["ca_bundle"] ?? null,
    /** Whether keys in environment variables sign the requests. */
    variables: !hasVariables ? "unset" : isPreferred ? "ignored" : "used",
  } as const;
}

/** The endpoint of a profile that the SDK does not find by the name in AWS_PROFILE; else null. */
export async function overlookedEndpoint(): Promise<string | null> {
  const { sdkName, endpoint } = await awsProfile();
  if (sdkName === (variable("AWS_PROFILE") ?? "default")) return null;
  return variable("AWS_ENDPOINT_URL_S3") ?? variable("AWS_ENDPOINT_URL") ?? endpoint;
}

/**
 * The bundle's CAs, with those of NODE_EXTRA_CA_CERTS; none without a bundle. A file that
 * cannot be read adds none, which shows as an untrusted certificate where it matters.
 */
export async function awsExtraCas(): Promise<string[]> {
  const { caBundle } = await awsProfile();
  const extra = variable("NODE_EXTRA_CA_CERTS");
  if (caBundle === null || caBundle === extra) return [];
  return Promise.all([read(caBundle), read(extra)]);
}

function versionOf(file: string): string {
  try {
    const { ino, size, mtimeMs } = statSync(file);
    return `${ino} ${size} ${mtimeMs}`;
  } catch {
    return ""; // the SDK, too, takes a file that it cannot read for an empty one
  }
}

function versionOfFiles(): string {
  return [credentialsPath(), configPath()].map(versionOf).join();
}

async function newChain(init: DefaultProviderInit): Promise<CredentialProvider> {
  // With a profile the SDK skips the variables, even if the profile has only a region.
  const { variables, sdkName } = await awsProfile();
  const profile = variables === "used" ? "" : sdkName;
  return defaultProvider({ ...init, ignoreCache: true, profile });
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
