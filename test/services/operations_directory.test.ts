/**
 * The suite of operations.ts, with ZooKeeper and a journal in a directory.
 * @module
 */
import { startDirectory } from "./journal_servers.ts";
import { operations } from "./operations.ts";

operations({
  name: "with ZooKeeper and a journal in a directory",
  missing: null,
  startStore: startDirectory,
});
