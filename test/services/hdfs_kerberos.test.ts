/**
 * HDFS that takes nobody without a login by Kerberos: a real one, with a real Kerberos server.
 * @module
 */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { after, before, describe, test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { createConfiguration } from "../../src/base/conf/configuration.ts";
import { UnderStores } from "../../src/ufs/configured/under_stores.ts";
import type { UnderFileSystem } from "../../src/ufs/under_file_system.ts";
import { HdfsServers } from "./hdfs_servers.ts";
import { KerberosServer } from "./kerberos_server.ts";

const why = HdfsServers.missing() ?? KerberosServer.missing();
if (why !== null && process.env["ROCKPOOL_REQUIRE_JAVA"] === "1")
  throw new Error(`These tests need a JDK, Maven, and curl with GSS-API: ${why}`);

describe("HDFS with Kerberos", { skip: why === null ? false : `NOT RUN: ${why}` }, () => {
  let kdc: KerberosServer;
  let hdfs: HdfsServers;

  before(async () => {
    kdc = await KerberosServer.start();
    hdfs = await HdfsServers.start(2, 1, kdc);
  });
  after(async () => {
    await hdfs?.stop();
    await kdc?.stop();
  });

  /** A store as a master with these properties opens it. */
  function storeAt(
    folder: string,
    properties: Readonly<Record<string, string>>,
    uri = hdfs.uri,
  ): UnderFileSystem {
    const assignments = Object.entries({
      "alluxio.underfs.hdfs.configuration": hdfs.siteFile,
      "alluxio.hadoop.security.krb5.conf": kdc.krb5Conf,
      "rockpool.underfs.hdfs.ca.path": kdc.caFile,
      ...properties,
    }).map(([name, value]) => ({ name, value, origin: "test" }));
    const configuration = createConfiguration([{ source: "SITE_PROPERTY", assignments }]);
    return UnderStores.of(configuration).at(`${uri}${folder}`);
  }

  const login = () => ({
    "alluxio.master.principal": "rockpool/localhost@EXAMPLE.COM",
    "alluxio.master.keytab.file": kdc.keytab,
  });

  test("files are written, listed, moved, read and removed", async () => {
    const ufs = storeAt("/", login());
    const bytes = randomBytes(200_000);
    const writer = await ufs.create("/a/file", { owner: "", group: "", mode: 0o644 });
    await writer.write(bytes);
    await writer.commit();
    await ufs.rename("/a/file", "/b/moved");
    assert.deepEqual(
      (await ufs.list("/b"))?.map(({ name }) => name),
      ["moved"],
    );
    const reader = await ufs.open("/b/moved");
    const read = Buffer.alloc(bytes.length);
    await reader.read(read, 0);
    await reader.close();
    assert.ok(read.equals(bytes));
    assert.ok(((await ufs.space())?.capacityBytes ?? 0) > 0);
    assert.equal(await ufs.remove("/b/moved", false), true);
  });

  test("a token that has ended is replaced", async () => {
    const ufs = storeAt("/", login());
    assert.equal(await ufs.status("/none"), null);
    const url = `https://${hdfs.httpAddresses[0]}/webhdfs/v1/?op=GETDELEGATIONTOKEN`;
    const token = /"urlString":"([^"]+)"/.exec(kdc.get(url))?.[1];
    const asked = url.replace("GETDELEGATIONTOKEN", `GETFILESTATUS&delegation=${token}`);
    while (!kdc.get(asked).includes("InvalidToken")) await delay(100); // younger than the store's
    assert.equal(await ufs.status("/none"), null);
  });

  test("an observer, which does not know new tokens, is passed over by changes and reads", async () => {
    hdfs.makeInto("nn2", "Observer");
    const observerFirst = `swebhdfs://${[...hdfs.httpAddresses].reverse().join(",")}`;
    await storeAt("/", login(), observerFirst).setMode("/", 0o751);
    assert.equal((await storeAt("/", login(), observerFirst).status("/"))?.mode, 0o751);
  });

  test("without a login, or with a wrong one, the error says what to do", async () => {
    await assert.rejects(storeAt("/", {}).status("/"), {
      status: "PERMISSION_DENIED",
      remedy: /alluxio\.master\.principal and alluxio\.master\.keytab\.file/,
    });
    const other = { ...login(), "alluxio.master.principal": "nobody@EXAMPLE.COM" };
    await assert.rejects(storeAt("/", other).status("/"), {
      status: "PERMISSION_DENIED",
      message: /Cannot log in to https:\/\/localhost:\d+ as nobody@EXAMPLE\.COM/,
      remedy: /kinit -kt/,
    });
  });
});
