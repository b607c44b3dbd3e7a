/**
 * External changes show through event notifications alone: the sync interval is off. The webhook is
 * called by MinIO, and the queue is filled by moto's S3.
 * @module
 */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import type { S3 } from "@aws-sdk/client-s3";
import { ignoring } from "../../src/base/common/errors.ts";
import { FileSystem } from "../../src/client/file_system.ts";
import { AS_KNOWN } from "../../src/client/options.ts";
import { cached, canRun, install } from "../engines/engine.ts";
import { LocalCluster } from "../process/local_cluster.ts";
import { canRunMinio, mountOptionsFor, s3At, serve, startMinio } from "./minio_server.ts";
import { freePorts } from "./ports.ts";
import { ACCESS_KEY, SECRET_KEY } from "./s3_servers.ts";

const MOTO = "5.2.7";
const TOKEN = "the-token-that-only-the-store-knows";
const isReady = canRunMinio() && canRun("SQS", { python3: "--version", pip3: "--version" });

function startMoto(port: number) {
  const packages = [`moto[s3,sqs]==${MOTO}`, "flask", "flask-cors"];
  const PYTHONPATH = cached(`moto==${MOTO}`, (partial) =>
    install("python3", [
      "-m",
      "pip",
      "install",
      "-q",
      "--no-compile",
      "--target",
      partial,
      ...packages,
    ]),
  );
  return serve(
    ["python3", "-m", "moto.server", "-H", "127.0.0.1", "-p", `${port}`],
    { PYTHONPATH },
    `http://127.0.0.1:${port}/`,
  );
}

describe("event notifications", { skip: !isReady }, () => {
  const folder = mkdtempSync(join(tmpdir(), "events-"));
  let stopMoto: () => Promise<void>;
  let moto: string;
  let QueueUrl: string;
  let cluster: LocalCluster;
  let files: FileSystem;

  async function sqs(action: string, input: object) {
    const headers = {
      "content-type": "application/x-amz-json-1.0",
      "x-amz-target": `AmazonSQS.${action}`,
      authorization:
        "AWS4-HMAC-SHA256 Credential=key/20260101/us-east-1/sqs/aws4_request, Signature=0",
    };
    const answer = await fetch(moto, { method: "POST", headers, body: JSON.stringify(input) });
    return JSON.parse(await answer.text());
  }

  async function whenConsumed() {
    const AttributeNames = ["ApproximateNumberOfMessages", "ApproximateNumberOfMessagesNotVisible"];
    await cluster.until("the queue is empty", async () => {
      const { Attributes } = await sqs("GetQueueAttributes", { QueueUrl, AttributeNames });
      return AttributeNames.every((name) => Number(Attributes[name]) === 0);
    });
  }

  async function listing(path: string): Promise<string> {
    const names: string[] = [];
    for await (const one of files.listStatus(path, { isRecursive: true }))
      names.push(one.isDirectory ? `${one.name}/` : `${one.name}:${one.lengthBytes}`);
    return names.sort().join();
  }

  async function shows(path: string, wanted: string) {
    await cluster
      .until(`${path} has ${wanted}`, async () => (await listing(path)) === wanted)
      .catch(async () => assert.equal(await listing(path), wanted));
  }

  async function followChanges(s3: S3, endpoint: string, Bucket: string, QueueArn: string) {
    const path = `/${Bucket}`;
    await s3.putObject({ Bucket, Key: "data/kept", Body: "old" });
    const { exit, stderr } = await cluster.cli(
      "fs",
      "mount",
      ...mountOptionsFor(endpoint),
      path,
      `s3://${Bucket}/data`,
    );
    assert.equal(exit, 0, stderr);
    await shows(path, "kept:3");
    await s3.putObject({ Bucket, Key: "data/unannounced", Body: "-" });
    await s3.putBucketNotificationConfiguration({
      Bucket,
      NotificationConfiguration: {
        QueueConfigurations: [{ QueueArn, Events: ["s3:ObjectCreated:*", "s3:ObjectRemoved:*"] }],
      },
    });
    await s3.putObject({ Bucket, Key: "data/kept", Body: "newer" });
    await s3.putObject({ Bucket, Key: "data/day=1/a b+ü", Body: "x" });
    await shows(path, "a b+ü:1,day=1/,kept:5");
    await s3.deleteObject({ Bucket, Key: "data/day=1/a b+ü" });
    await shows(path, "kept:5");
  }

  before(async () => {
    const [port = 0] = await freePorts(1);
    stopMoto = await startMoto(port);
    moto = `http://127.0.0.1:${port}`;
    ({ QueueUrl } = await sqs("CreateQueue", {
      QueueName: "events",
      Attributes: { VisibilityTimeout: "2" },
    }));
    writeFileSync(join(folder, "token"), `\ufeff${TOKEN}\r\n`);
    const definitions = [
      `rockpool.master.store.events.token.path=${folder}/token`,
      `rockpool.master.store.events.sqs.urls=${QueueUrl}`,
      "alluxio.user.file.metadata.sync.interval=-1", // so that only events show changes
      "alluxio.underfs.s3.region=us-east-1",
      `s3a.accessKeyId=${ACCESS_KEY}`,
      `s3a.secretKey=${SECRET_KEY}`,
    ];
    cluster = await LocalCluster.start({ masters: 3, workers: 1, definitions });
    files = await FileSystem.connect({ masters: cluster.masters });
  });

  after(async () => {
    await files?.close();
    await cluster?.stop();
    await stopMoto?.();
    rmSync(folder, { recursive: true });
  });

  test("a standby takes MinIO's webhook, and an untrue event changes nothing", async (t) => {
    const { webPort } = cluster.node("master", ((await cluster.leader()) % 3) + 1);
    const url = `http://127.0.0.1:${webPort}/api/v1/rockpool/store_events`;
    const minio = await startMinio("hooked", {
      MINIO_NOTIFY_WEBHOOK_ENABLE_ROCKPOOL: "on",
      MINIO_NOTIFY_WEBHOOK_ENDPOINT_ROCKPOOL: url,
      MINIO_NOTIFY_WEBHOOK_AUTH_TOKEN_ROCKPOOL: TOKEN,
    });
    t.after(() => minio.stop());
    await followChanges(minio.client, minio.endpoint, "hooked", "arn:minio:sqs::ROCKPOOL:webhook");

    const post = async (token: string, body: string) =>
      (await fetch(url, { method: "POST", headers: { authorization: `Bearer ${token}` }, body }))
        .status;
    const s3 = { bucket: { name: "hooked" }, object: { key: "data/kept" } };
    const removal = JSON.stringify({ Records: [{ eventName: "ObjectRemoved:Delete", s3 }] });
    const { id } = await files.getStatus("/hooked/kept");
    assert.equal(await post("another", removal), 401);
    assert.equal(await post(TOKEN, "{"), 400);
    assert.equal(await post(TOKEN, removal), 200);
    assert.equal((await files.getStatus("/hooked/kept")).id, id);
  });

  test("each leader consumes the queue, and counts the master that it has lost", async (t) => {
    const s3 = s3At(moto);
    t.after(() => s3.destroy());
    await s3.createBucket({ Bucket: "queued" });
    await sqs("SendMessage", { QueueUrl, MessageBody: "no event" });
    await followChanges(s3, moto, "queued", "arn:aws:sqs:us-east-1:123456789012:events");
    await s3.putObject({ Bucket: "queued", Key: "data/unread/a", Body: "x" });
    const isKnown = (path: string) =>
      files.getStatus(`/queued/${path}`, AS_KNOWN).catch(ignoring("NOT_FOUND")).then(Boolean);
    await cluster.until("the directory shows", () => isKnown("unread/a"));
    await s3.putObject({ Bucket: "queued", Key: "data/unread/b", Body: "x" });
    await whenConsumed();
    assert.equal(await isKnown("unread/b"), false, "nobody has listed its directory");
    for (const name of "ab") {
      await s3.deleteObject({ Bucket: "queued", Key: `data/unread/${name}` });
      await whenConsumed();
    }
    assert.equal(await isKnown("unread"), false);
    cluster.kill("master", await cluster.leader(), "SIGKILL");
    await s3.putObject({ Bucket: "queued", Key: "data/later", Body: "x" });
    await shows("/queued", "kept:5,later:1");
    await whenConsumed();
    const metrics = `http://127.0.0.1:${cluster.node("master", await cluster.leader()).webPort}/metrics/prometheus/`;
    await cluster.until("a master is lost", async () =>
      /^Rockpool_LostMasters 1$/m.test(await (await fetch(metrics)).text()),
    );
  });
});
