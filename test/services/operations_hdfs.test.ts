/**
 * The suite of operations.ts, with ZooKeeper and a journal on HDFS.
 * @module
 */
import { HdfsServers } from "./hdfs_servers.ts";
import { startHdfs } from "./journal_servers.ts";
import { operations } from "./operations.ts";

operations({
  name: "with ZooKeeper and a journal on HDFS",
  missing: HdfsServers.missing(),
  startStore: startHdfs,
});
