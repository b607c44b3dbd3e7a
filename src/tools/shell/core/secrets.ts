/**
 * Masks secrets in text that other people will read. Pure.
 *
 * It masks values whose names suggest secrets, in properties, environments, JSON, XML and command
 * lines; passwords in URIs; bearer tokens; and all known secrets anywhere in the text.
 * @module
 */
import { holdsSecret, isSecretName } from "../../../base/conf/keys.ts";

const MASK = "******";
/** Shorter secrets are not masked: they occur in every text. */
const KNOWN_CHARS_MIN = 4;

/** `name=value`, `name: value`, `"name": "value"`, `-Dname=value`. */
const PAIR = /([\w.-]+)(["']?\s*[=:]\s*["']?)([^\s"',;&<>]+)/g;
const XML =
  /(<name>\s*([^<\s]+)\s*<\/name>(?:(?!<\/?property>|<value>)[\s\S]){0,4096}<value>)([^<]*)(<\/value>)/g;

/** `"name": "a value; with anything in it"`. */
const QUOTED = /([\w.-]+)(["']?\s*[=:]\s*)(["'])(?:\\.|(?!\3)[^\\\n])*\3/g;
/**
 * A line with one property, whose value may contain spaces and quotes, and continue after a
 * backslash.
 */
const LINE = /^([ \t]*(?:export[ \t]+)?([\w.-]+)[ \t]*[=:][ \t]*)(\S(?:[^\n]*\\\r?\n)*[^\n]*)$/gm;
/**
 * In a properties file, a space may also separate name and value; in other text this is a sentence.
 */
const BLANK_LINE = /^([ \t]*((?:alluxio|aws|fs|s3a?|dfs|hadoop)\.[\w.-]+)[ \t]+)([^\s=:][^\n]*)$/gm;
/** Private keys, which may be in conf/ or in the output of daemons. */
const PRIVATE_KEY =
  /(-----BEGIN [A-Z ]*PRIVATE KEY-----)[\s\S]*?(-----END [A-Z ]*PRIVATE KEY-----|$)/g;

/** @param known secret values from the configuration */
export function maskSecrets(text: string, known: readonly string[]): string {
  let masked = text;
  // Known secrets are masked first, since the patterns below may match only a part of one.
  for (const secret of [...known].sort((a, b) => b.length - a.length))
    if (secret.length >= KNOWN_CHARS_MIN) masked = masked.replaceAll(secret, MASK);
  return maskForms(masked);
}

function maskForms(text: string): string {
  const maskLine = (whole: string, before: string, name: string) =>
    isSecretName(name) ? `${before}${MASK}` : whole;
  return text
    .replace(PRIVATE_KEY, `$1\n${MASK}\n$2`)
    .replace(QUOTED, (whole, name: string, between: string, quote: string) =>
      isSecretName(name) ? `${name}${between}${quote}${MASK}${quote}` : whole,
    )
    .replace(LINE, maskLine)
    .replace(BLANK_LINE, maskLine)
    .replace(/(--?([\w.-]+)[ \t]+)([^\s-]\S*)/g, maskLine)
    .replace(/(:\/\/[^\s/:@]*:)[^\s/@]+@/g, `$1${MASK}@`)
    .replace(/\b(bearer\s+)[\w.~+/-]+=*/gi, `$1${MASK}`)
    .replace(XML, (whole, before: string, name: string, _value: string, after: string) =>
      isSecretName(name) ? `${before}${MASK}${after}` : whole,
    )
    .replace(PAIR, (whole, name: string, between: string, value: string) => {
      if (holdsSecret(name, value)) return `${name}${between}${MASK}`;
      // The value of another name may contain a definition such as "-Da.b=c".
      return value.includes("=") ? `${name}${between}${maskForms(value)}` : whole;
    });
}

/** The values whose names suggest secrets. */
export function secretsAmong(
  values: Iterable<readonly [string, string | null | undefined]>,
): string[] {
  const found: string[] = [];
  for (const [name, value] of values)
    if (typeof value === "string" && value !== "" && holdsSecret(name, value)) found.push(value);
  return found;
}
