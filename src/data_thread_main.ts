/**
 * Entry point of the data threads (src/data_plane/data_plane.ts), with all that they do.
 * @module
 */

import { loadLibc } from "./base/world/libc.ts";
import { READ_CACHED_PAGES, READ_PAGES } from "./daemon/local_blocks.ts";
import { JOIN, PAGE_CRCS } from "./data_plane/data_plane.ts";
import { HTTP_CONNECTIONS } from "./data_plane/http_threads.ts";
import { DIALS } from "./data_plane/thread_dials.ts";
import { serveMainThread } from "./data_plane/thread_host.ts";
import { PING } from "./data_plane/thread_protocol.ts";
import { WRITE_ANSWER } from "./front_ends/fuse/kernel/device.ts";
import { DEVICE_READS } from "./front_ends/fuse/kernel/device_reads.ts";
import { HASHES } from "./front_ends/s3/checksums/thread_hashes.ts";
import { CLIENT_CONNECTION } from "./network/rpc/client_connection.ts";
import { SERVER_CONNECTIONS } from "./network/rpc/server_threads.ts";
import { BUCKET_OPERATION } from "./ufs/s3/s3_operations.ts";
import { DEFINE_ROUTE } from "./ufs/s3/s3_route.ts";
import { SHA_256 } from "./ufs/s3/upload_body.ts";
import { STORE_CONNECTION } from "./ufs/store_sockets.ts";
import { BULK_CONNECTION } from "./ufs/thread_connection.ts";

loadLibc().catch(() => null); // the main thread reports that
serveMainThread(
  [PING, PAGE_CRCS, JOIN, READ_PAGES, READ_CACHED_PAGES, WRITE_ANSWER, SHA_256, DEFINE_ROUTE],
  [
    DIALS,
    CLIENT_CONNECTION,
    SERVER_CONNECTIONS,
    HTTP_CONNECTIONS,
    STORE_CONNECTION,
    BULK_CONNECTION,
    BUCKET_OPERATION,
    DEVICE_READS,
    HASHES,
  ],
);
