/**
 * LEB128 varints, as in protobuf and src/base/common/bytes.ts.
 * @module
 */

export function varintBytes(value: u32): usize {
  return (38 - clz(value | 1)) / 7;
}

/** Returns the end of what it wrote. */
export function putVarint(start: usize, value: u64): usize {
  let at = start;
  let rest = value;
  for (; rest >= 0x80; rest >>= 7) store<u8>(at++, <u8>(rest | 0x80));
  store<u8>(at, <u8>rest);
  return at + 1;
}
