/**
 * Lists of IP addresses and networks as values of properties. Pure.
 * @module
 */
import { LIST, type ValueType } from "./key_spec.ts";

function isNetwork(text: string): boolean {
  const [, address = "", bits = 0] = /^([\da-f.:]+)(?:\/(\d{1,3}))?$/i.exec(text) ?? [];
  if (address.includes(":")) return URL.canParse(`http://[${address}]`) && Number(bits) <= 128;
  const isWhole = /^\d+(\.\d+){3}$/.test(address);
  return isWhole && URL.parse(`http://${address}`)?.host === address && Number(bits) <= 32;
}

/** Host names are refused: whoever controls their resolution would choose who is trusted. */
export const NETWORKS: ValueType<readonly string[]> = {
  name: "LIST",
  expected: "IP addresses or networks such as 10.0.0.0/24, separated by commas",
  parse(text) {
    const parts = LIST.parse(text) ?? [];
    return parts.every(isNetwork) ? parts : null;
  },
};
