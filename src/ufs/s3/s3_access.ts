/**
 * How the SDK reaches a bucket: connections, addressing and credentials. The user's AWS files are
 * read only when the SDK asks.
 * @module
 */
import type { S3ClientConfig } from "@aws-sdk/client-s3";
import type { DefaultProviderInit } from "@aws-sdk/credential-provider-node";
import type { CredentialProvider } from "./aws_setup.ts";
import { s3Agents } from "./s3_agents.ts";
import type { S3Options } from "./s3_types.ts";

export const SOCKETS_MAX = 64;
const SILENCE_MAX_MS = 20_000;

export const setup = () => import("./aws_setup.ts");

/** The SDK warns that its later versions need a newer Node, but its version is fixed here. */
export function hideNodeWarning(): void {
  process.env["AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED"] ??= "true";
}

function lazy<T>(make: () => Promise<T>): () => Promise<T> {
  let made: Promise<T> | null = null;
  return () => (made ??= make());
}

function userCredentials(
  init: DefaultProviderInit & Required<Pick<S3ClientConfig, "requestHandler">>,
): CredentialProvider {
  // Logins to STS and SSO need the same proxy and CAs.
  const clientConfig = { requestHandler: init.requestHandler };
  const provider = lazy(async () => (await setup()).renewingCredentials({ ...init, clientConfig }));
  return async (...given) => (await provider())(...given);
}

function signing({ credentials = null, isAnonymous = false }: S3Options): S3ClientConfig {
  if (isAnonymous)
    return {
      credentials: { accessKeyId: "", secretAccessKey: "" },
      signer: { sign: async (request) => request },
    };
  return credentials === null ? { credentialDefaultProvider: userCredentials } : { credentials };
}

export function accessConfig(options: S3Options): S3ClientConfig {
  const {
    dialect = null,
    endpoint = null,
    isPathStyle = false,
    isBucketEndpoint = false,
  } = options;
  const isPlain = endpoint?.startsWith("http:") === true;
  const connections = async () => ({
    socketTimeout: options.silenceMaxMs ?? SILENCE_MAX_MS,
    // Requests queue for connections by design, which the SDK would report on the console.
    socketAcquisitionWarningTimeout: 2 ** 30,
    ...s3Agents(options.socketsMax ?? SOCKETS_MAX, {
      proxy: options.proxy,
      extraCas: dialect === null && !isPlain ? await (await setup()).awsExtraCas() : [],
    }),
  });
  const asksForPaths = async () => (await (await setup()).awsProfile()).addressingStyle === "path";
  const usesPaths = isPathStyle || isBucketEndpoint || (dialect === null && lazy(asksForPaths));
  return {
    // The SDK takes providers for both, which the client's type leaves out.
    forcePathStyle: usesPaths as boolean,
    requestHandler: connections as NonNullable<S3ClientConfig["requestHandler"]>,
    ...signing(options),
  };
}
