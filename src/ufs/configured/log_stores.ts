/**
 * Opens the store of a shared journal: a folder that all masters mount, HDFS, or S3.
 * @module
 */

import { RockpoolError } from "../../base/common/errors.ts";
import type { Configuration } from "../../base/conf/configuration.ts";
import { JOURNAL_OPTION } from "../../base/conf/ufs_keys.ts";
import { HdfsLogStore } from "../hdfs/hdfs_log_store.ts";
import { LocalLogStore } from "../local/local_log_store.ts";
import type { LogStore } from "../log_store.ts";
import { S3LogStore } from "../s3/s3_log_store.ts";
import {
  hdfsOptionsOf,
  locate,
  s3OptionsOf,
  type UnderStoreOptions,
  underStoreOptions,
} from "./under_stores.ts";

/** Options for the journal's store, which has its own properties, like those of under stores. */
export function journalStoreOptions(configuration: Configuration): UnderStoreOptions {
  return underStoreOptions(configuration, JOURNAL_OPTION);
}

/**
 * @param uri an absolute path, file:///path, hdfs://host:port/path, s3://bucket/path
 * @throws RockpoolError INVALID_ARGUMENT for other stores, or HDFS without an address
 */
export function openLogStore(uri: string, options: UnderStoreOptions): LogStore {
  const { kind, store, path } = locate(uri);
  switch (kind) {
    case "local":
      return new LocalLogStore(path);
    case "hdfs":
      return new HdfsLogStore(path, hdfsOptionsOf(store, options));
    case "s3":
      return new S3LogStore(path, s3OptionsOf(store, options));
    default:
      throw new RockpoolError(
        "INVALID_ARGUMENT",
        `A shared journal cannot lie in ${uri}`,
        "Use a folder that all masters mount, hdfs://host:port/path or s3://bucket/path",
      );
  }
}
