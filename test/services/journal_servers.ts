/**
 * Real stores for a shared journal: a directory, S3 and HDFS.
 * @module
 */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { CutLine } from "./cut_line.ts";
import { HdfsServers } from "./hdfs_servers.ts";
import { ACCESS_KEY, S3Server, SECRET_KEY } from "./s3_servers.ts";

/** A way to the journal for one master alone. */
export type Route = {
  readonly definitions: readonly string[];
  readonly cut: () => void;
  readonly mend: () => void;
};

export type JournalStore = {
  readonly uri: string;
  readonly definitions: readonly string[];
  /** Takes it away for a moment. */
  readonly outage: () => Promise<void>;
  readonly route: Route;
  readonly stop: () => Promise<void>;
};

function routeBy(lines: readonly CutLine[], definitions: readonly string[]): Route {
  return {
    definitions,
    cut() {
      for (const line of lines) line.cut();
    },
    mend() {
      for (const line of lines) line.mend();
    },
  };
}

/** Its route is a symbolic link, which stands for a mount. */
export async function startDirectory(): Promise<Omit<JournalStore, "outage">> {
  const folder = mkdtempSync(join(tmpdir(), "shared-journal-"));
  const [uri, link] = [join(folder, "journal"), join(folder, "link")];
  mkdirSync(uri);
  symlinkSync(uri, link);
  return {
    uri,
    definitions: [],
    route: {
      definitions: [`alluxio.master.journal.folder=${link}`],
      cut: () => rmSync(link),
      mend: () => symlinkSync(uri, link),
    },
    stop: async () => rmSync(folder, { recursive: true }),
  };
}

export async function startS3(): Promise<JournalStore> {
  const server = await S3Server.start("journals");
  const line = await CutLine.start(server.port);
  return {
    uri: "s3://journals/one",
    definitions: [
      `alluxio.underfs.s3.endpoint=${server.endpoint}`,
      "alluxio.underfs.s3.disable.dns.buckets=true",
      `alluxio.master.journal.ufs.option.s3a.accessKeyId=${ACCESS_KEY}`,
      `alluxio.master.journal.ufs.option.s3a.secretKey=${SECRET_KEY}`,
    ],
    outage: async () => {
      server.signal("SIGKILL");
      await server.restart();
    },
    route: routeBy([line], [`alluxio.underfs.s3.endpoint=${line.endpoint}`]),
    async stop() {
      line.stop();
      await server.stop();
    },
  };
}

export async function startHdfs(): Promise<JournalStore> {
  const servers = await HdfsServers.start(2);
  let site = readFileSync(servers.siteFile, "utf8");
  const lines: CutLine[] = [];
  for (const [, address = "", port] of site.matchAll(
    /namenode\.http-address[^<]*<\/name>\s*<value>([^<:]+:(\d+))/g,
  )) {
    const line = await CutLine.start(Number(port));
    lines.push(line);
    site = site.replace(address, line.address);
  }
  const routedSite = `${servers.siteFile}.routed`;
  writeFileSync(routedSite, site);
  return {
    uri: `${servers.uri}/journals/one`,
    definitions: [
      `alluxio.underfs.hdfs.configuration=${servers.siteFile}`,
      "rockpool.underfs.hdfs.user=root",
    ],
    outage: async () => servers.failOver("nn1", "nn2"),
    route: routeBy(lines, [`alluxio.underfs.hdfs.configuration=${routedSite}`]),
    async stop() {
      for (const line of lines) line.stop();
      await servers.stop();
    },
  };
}
