/**
 * The suite of operations.ts, with ZooKeeper and a journal on S3.
 * @module
 */
import { startS3 } from "./journal_servers.ts";
import { operations } from "./operations.ts";
import { S3Server } from "./s3_servers.ts";

operations({
  name: "with ZooKeeper and a journal on S3",
  missing: S3Server.missing(),
  startStore: startS3,
});
