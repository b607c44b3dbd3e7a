/**
 * Properties of ZooKeeper: its address, the masters' paths in it, and time-outs.
 * `alluxio.zookeeper.enabled` is among the masters' properties.
 * @module
 */
import { integer, keySpec, POSITIVE_DURATION, unsetKeySpec, type ValueType } from "./key_spec.ts";

const SERVER = String.raw`(\[[0-9a-f:.%]+\]|[^\s:,;/@[\]]+)(:\d{1,5})?`;
const CONNECT = new RegExp(`^${SERVER}(\\s*[,;]\\s*${SERVER})*(/\\S+)?$`, "i");

/** The servers, optionally followed by a node below which all paths begin. */
const CONNECT_STRING: ValueType<string> = {
  name: "STRING",
  expected: "addresses separated by commas, such as zk1:2181,zk2:2181,zk3:2181",
  parse: (text) => (CONNECT.test(text.trim()) ? text.trim() : null),
};

const NODE_PATH: ValueType<string> = {
  name: "STRING",
  expected: "the path of a ZooKeeper node, such as /alluxio/leader",
  parse: (text) => {
    const path = text.replace(/\/+$/, "");
    return /^(\/[^/\s]+)+$/.test(path) && !/\/\.{1,2}(\/|$)/.test(path) ? path : null;
  },
};

export const ZooKeeperKeys = {
  address: unsetKeySpec("alluxio.zookeeper.address", CONNECT_STRING, {
    scope: "ALL",
    doc: "Where ZooKeeper is: host:port, several with commas",
  }),
  electionPath: keySpec("alluxio.zookeeper.election.path", NODE_PATH, "/alluxio/election", {
    scope: "ALL",
    doc: "The znode below which masters register for the election",
  }),
  leaderPath: keySpec("alluxio.zookeeper.leader.path", NODE_PATH, "/alluxio/leader", {
    scope: "ALL",
    doc: "The znode below which the leader publishes its address",
  }),
  sessionTimeout: keySpec("alluxio.zookeeper.session.timeout", POSITIVE_DURATION, "60s", {
    scope: "MASTER",
    doc: "Another leader is elected after this long without contact; ZooKeeper's servers limit the value",
  }),
  connectionTimeout: keySpec("alluxio.zookeeper.connection.timeout", POSITIVE_DURATION, "15s", {
    scope: "ALL",
    doc: "How long a start, or a search for the masters, waits for an answer of ZooKeeper",
  }),
  inquiryRetry: keySpec(
    "alluxio.zookeeper.leader.inquiry.retry",
    integer({ min: 1, max: 1_000_000 }),
    "10",
    {
      scope: "ALL",
      doc: "Attempts, a second apart, to find a master in ZooKeeper",
    },
  ),
} as const;
