/**
 * StoredHeaders: the headers and tags that a file has in its bucket.
 * @module
 */
import { BoundedMap } from "../../base/common/bounded_map.ts";
import { ignoring, RockpoolError } from "../../base/common/errors.ts";
import {
  NO_HEADERS,
  type ObjectHeaders,
  TAG_COUNT,
  TAGGING,
  withoutHeaders,
} from "../../base/common/object_headers.ts";
import type { World } from "../../base/world/ports.ts";
import { orTimeout } from "../../base/world/waiting.ts";
import {
  type GetHeadersRequest,
  StoredHeaders,
} from "../../network/proto/gen/rockpool_internal.ts";
import { type CallContext, type ServiceTable, unary } from "../../network/rpc/service.ts";
import type { DataAccess } from "./data_access.ts";
import { requiredBlockId } from "./local_block.ts";
import type { Mounts } from "./mounts.ts";
import type { StoreFiles } from "./store_files.ts";

/** Reads of cached bytes wait so long for a store, and then leave it alone for a while. */
const WAIT_MS = 3000;
const PAUSE_MS = 10_000;
const MOUNTS_MAX = 1024;

type Deps = Pick<World, "clock" | "timers"> & {
  readonly access: DataAccess;
  readonly mounts: Mounts;
  readonly storeFiles: Pick<StoreFiles, "placeOf">;
};

const hasAllTags = (known: ObjectHeaders) => known.has(TAGGING) || !Number(known.get(TAG_COUNT));

export function storedHeadersTable({
  access,
  mounts,
  storeFiles,
  clock,
  timers,
}: Deps): ServiceTable {
  const failedMs = new BoundedMap<bigint | undefined, number>(MOUNTS_MAX);

  const locate = async (
    { blockId, file }: Pick<GetHeadersRequest, "blockId" | "file">,
    context: CallContext,
    intent: "read" | "write",
  ) => {
    const id = requiredBlockId(blockId);
    const readable = await access.read(context, id, file?.ufs ?? null);
    if (file === undefined)
      throw new RockpoolError("INVALID_ARGUMENT", "The request names no file");
    // A consent to read may predate a rename, after which another object can have that path.
    const place = intent === "write" ? await storeFiles.placeOf(id) : readable;
    const { ufs, path } = await mounts.locate(place?.mountId, place?.ufsPath, intent);
    const store = ufs.capabilities.headers;
    if (store === undefined) throw new RockpoolError("UNIMPLEMENTED", `${path} has no headers`);
    return { store, version: { path, fingerprint: file.fingerprint, modifiedMs: file.modifiedMs } };
  };

  /** @returns null while the store does not answer */
  const briefly = async (mountId: bigint | undefined, fetch: () => Promise<ObjectHeaders>) => {
    if (clock.monotonicMs() < (failedMs.get(mountId) ?? -Infinity) + PAUSE_MS) return null;
    const headers = await orTimeout(fetch().catch(ignoring("UNAVAILABLE")), WAIT_MS, { timers });
    if (headers === null) failedMs.set(mountId, clock.monotonicMs());
    return headers;
  };

  const get = unary(StoredHeaders.methods.GetHeaders, async (request, context) => {
    const { store, version } = await locate(request, context, "read");
    const [known, mountId] = [store.known(version), request.file?.ufs.mountId];
    if (request.isExact) {
      const fetch = () => store.fetch(version, true);
      const isKnown = known !== undefined && hasAllTags(known);
      if (!isKnown && request.isOptional !== true) return { headers: await fetch() };
      return { headers: (await briefly(mountId, fetch)) ?? (isKnown ? known : NO_HEADERS) };
    }
    const headers = known ?? (await briefly(mountId, () => store.fetch(version, false)));
    if (headers !== null) return { headers: withoutHeaders(headers, (name) => name === TAGGING) };
    throw new RockpoolError("UNAVAILABLE", `The store of ${version.path} does not answer`);
  });

  const set = unary(StoredHeaders.methods.SetTags, async (request, context) => {
    await access.write(context, requiredBlockId(request.blockId), true);
    const { store, version } = await locate(request, context, "write");
    await store.setTags(version, request.tags);
    return {};
  });

  return { name: StoredHeaders.name, isAuthenticated: true, methods: [get, set] };
}
