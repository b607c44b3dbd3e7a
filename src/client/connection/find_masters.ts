/**
 * Finds a client's masters: turns the `masters` option of `connect()` into addresses, or into a
 * function that asks for them.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import type { MasterInquiry } from "../../network/rpc/master_channel.ts";
import {
  configuredMasters,
  type PropertyReader,
  parseAuthority,
  parseUri,
  resolveMasters,
} from "./authority.ts";

/** See ConnectOptions.masters. */
type Asked = {
  readonly masters: string | readonly string[] | MasterInquiry;
  readonly property?: PropertyReader;
};

/** Creates a function that asks ZooKeeper at "host1:2181,host2:2181" for the masters. */
export type ZooKeeperAsker = (connect: string, property: PropertyReader) => MasterInquiry;

/** The addresses or the inquiry for the connection to the masters. */
export function mastersOf(options: Asked, askZooKeeper: ZooKeeperAsker | null) {
  const { masters, property = () => undefined } = options;
  if (typeof masters === "function") return { addresses: [], inquire: masters };
  const text = typeof masters === "string" ? masters : masters.join(",");
  const authority = text.includes("://") ? parseUri(text).authority : parseAuthority(text);
  const place = resolveMasters(authority, configuredMasters(property), property);
  if (place.kind === "addresses") return { addresses: place.addresses };
  if (askZooKeeper !== null)
    return { addresses: [], inquire: askZooKeeper(place.connect, property) };
  throw new RockpoolError(
    "INVALID_ARGUMENT",
    `This program does not ask ZooKeeper (${place.connect}) where the masters are`,
    "Name them: host1:19998,host2:19998",
  );
}
