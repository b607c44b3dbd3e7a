/**
 * Rewrites the text of the user's AWS files so that the SDK finds in it what the AWS CLI does. The
 * SDK knows no upper-case keys, no blanks in profile names, and no AWS_DEFAULT_PROFILE.
 * @module
 */

const SECTION = {
  config: /^[ \t]*\[(?:profile[ \t]+["']?([^\]\n]+?)["']?|default)\]/gm,
  credentials: /^[ \t]*\[([^\]\n]+)\]/gm,
};
const SOURCE_PROFILE = /^([ \t]*source_profile[ \t]*=[ \t]*)(.+?)(?=[ \t]+[#;]|[ \t]*$)/gm;
const UPPER_CASE_KEY = /^([ \t]*\w*[A-Z]\w*)([ \t]*=.*)$/gm;

export type AwsFile = keyof typeof SECTION;

export const sdkProfileName = (name: string) => name.replaceAll(" ", "%20");

export function hasProfile(text: string, file: AwsFile, name: string): boolean {
  return [...text.matchAll(SECTION[file])].some(([, found]) => found === name);
}

/**
 * An upper-case key stays, and is repeated in lower case.
 * @param defaultProfile swaps names with "default"
 */
export function forSdk(text: string, file: AwsFile, defaultProfile: string): string {
  const renamed = (name: string) =>
    name === defaultProfile
      ? "default"
      : sdkProfileName(name === "default" ? defaultProfile : name);
  const header = (name: string) => (file === "config" ? `[profile ${name}]` : `[${name}]`);
  return text
    .replace(UPPER_CASE_KEY, (line, key: string, rest) => `${line}\n${key.toLowerCase()}${rest}`)
    .replace(SECTION[file], (line, name = "default") =>
      renamed(name) === name ? line : header(renamed(name)),
    )
    .replace(SOURCE_PROFILE, (_, key, name) => key + renamed(name));
}
