/**
 * Our .proto files against the descriptors inside Alluxio's own jar: names, numbers, labels, types,
 * enum values, methods and their streams.
 * @module
 */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { before, describe, test } from "node:test";
import protobuf from "protobufjs";
import { JAVA_17 } from "../jdk.ts";
import { javaToolchain } from "./java_client.ts";

const java = javaToolchain();
if (java.kind === "missing") {
  const line = `PROTOCOL NOT COMPARED WITH ALLUXIO'S: ${java.why}`;
  console.error(`\n${"!".repeat(line.length)}\n${line}\n${"!".repeat(line.length)}\n`);
  if (process.env["ROCKPOOL_REQUIRE_JAVA"] === "1") throw new Error(line);
}

const FILES = [
  "acl",
  "alluxio_journal",
  "alluxio_metastore",
  "block_master",
  "block_worker",
  "common",
  "file_system_master",
  "fscommon",
  "journal_file",
  "journal_master",
  "meta_master",
  "metric_master",
  "protocol",
  "sasl_server",
  "status",
  "version",
];

function loadOurs(): protobuf.Root {
  const root = new protobuf.Root();
  root.resolvePath = (_origin, target) => `src/network/proto/${target.replace(/^.*\//, "")}`;
  root.loadSync(
    FILES.map((name) => `${name}.proto`),
    { keepCase: true },
  );
  root.resolveAll();
  return root;
}

const nameOf = (item: protobuf.ReflectionObject) => item.fullName.slice(1);

function typeOf(field: protobuf.Field): string {
  const value = field.resolvedType === null ? field.type : nameOf(field.resolvedType);
  return field instanceof protobuf.MapField ? `map<${field.keyType},${value}>` : value;
}

function linesOf(item: protobuf.ReflectionObject): string[] {
  if (nameOf(item) === "rockpool") return [];
  if (item instanceof protobuf.Enum)
    return Object.entries(item.values).map(
      ([name, number]) => `enum ${nameOf(item)} ${name} = ${number}`,
    );
  if (item instanceof protobuf.Type)
    return [
      `message ${nameOf(item)}`,
      ...item.fieldsArray.map((field) => {
        const label =
          field.repeated || field.map ? "repeated" : field.required ? "required" : "optional";
        return `field ${nameOf(item)} ${field.id} ${field.name} ${label} ${typeOf(field)} ${field.partOf?.name ?? "-"}`;
      }),
      ...item.nestedArray.flatMap(linesOf),
    ];
  if (item instanceof protobuf.Service)
    return item.methodsArray.map((method) => {
      const stream = (isStream: boolean | undefined) => (isStream === true ? "stream " : "");
      const request = method.resolvedRequestType;
      const response = method.resolvedResponseType;
      assert.ok(request !== null && response !== null);
      return (
        `method /${nameOf(item)}/${method.name} ` +
        `${stream(method.requestStream)}${nameOf(request)} ${stream(method.responseStream)}${nameOf(response)}`
      );
    });
  return item instanceof protobuf.Namespace ? item.nestedArray.flatMap(linesOf) : [];
}

/** The message, enum or service that a line belongs to. */
function ownerOf(line: string): string {
  const [, subject = ""] = line.split(" ");
  return subject.startsWith("/") ? (subject.split("/")[1] ?? "") : subject;
}

/**
 * Additional fields between Rockpool's own programs, and the message of one. Alluxio's skip unknown
 * fields.
 */
const OUR_FIELDS: ReadonlySet<string> = new Set([
  "field alluxio.grpc.block.BlockHeartbeatPOptions 1000 isDecommissioned optional bool -",
  "field alluxio.grpc.block.BlockHeartbeatPOptions 1011 usage repeated rockpool.usage.FileUsage -",
  "field alluxio.grpc.block.RegisterWorkerPOptions 1000 isDecommissioned optional bool -",
  "field alluxio.grpc.block.RegisterWorkerPOptions 1001 placementId optional int64 -",
  "field alluxio.grpc.block.RegisterWorkerPOptions 1002 isRelay optional bool -",
  "field alluxio.grpc.block.WorkerInfo 1000 placementId optional int64 -",
  "field alluxio.grpc.block.WorkerInfo 1001 ejection optional string -",
  "field alluxio.grpc.block.GetWorkerInfoListPOptions 1000 includesEjected optional bool -",
  "field alluxio.grpc.block.BlockHeartbeatPOptions 1010 condition optional rockpool.health.WorkerCondition -",
  "field alluxio.grpc.meta.MasterInfo 1000 rockpoolVersion optional string -",
  "field alluxio.grpc.meta.BackupPOptions 1000 isForAlluxio optional bool -",
  "field alluxio.grpc.file.FileSystemMasterCommonPOptions 1000 writtenFileId optional int64 -",
  "field alluxio.grpc.file.FileSystemMasterCommonPOptions 1002 ageMs optional int64 -",
  "field alluxio.grpc.file.FileSystemMasterCommonPOptions 1001 seen optional alluxio.grpc.file.SeenPath -",
  "message alluxio.grpc.file.SeenPath",
  "field alluxio.grpc.file.SeenPath 1 path optional string -",
  "field alluxio.grpc.file.SeenPath 2 fileId optional int64 -",
  "field alluxio.grpc.file.SeenPath 3 xattr repeated map<string,bytes> -",
  "field alluxio.grpc.file.GetPinnedFileIdsPResponse 1000 unpersisted_count optional int32 -",
  "field alluxio.grpc.file.GetPinnedFileIdsPResponse 1001 has_shares optional bool -",
  "field alluxio.grpc.file.GetPinnedFileIdsPResponse 1002 trees repeated alluxio.grpc.file.StoreTree -",
  "message alluxio.grpc.file.StoreTree",
  "field alluxio.grpc.file.StoreTree 1 directory_id required int64 -",
  "field alluxio.grpc.file.StoreTree 2 store required string -",
  "field alluxio.grpc.file.StoreTree 3 path required string -",
  "field alluxio.grpc.block.CommitBlockPOptions 1000 is_with_file optional bool -",
  "field alluxio.grpc.file.CompleteFilePOptions 1000 last_block_id optional int64 -",
  "field alluxio.grpc.file.CompleteFilePOptions 1001 last_block_length optional int64 -",
  "field alluxio.grpc.file.CompleteFilePOptions 1002 new_path optional string -",
  "field alluxio.grpc.file.CompleteFilePOptions 1003 is_overwrite optional bool -",
  "field alluxio.grpc.file.CompleteFilePOptions 1004 last_block_worker_id optional int64 -",
  "field alluxio.grpc.file.CompleteFilePOptions 1005 written_length optional int64 -",
  "field alluxio.grpc.block.Chunk 1000 page_crcs optional bytes -",
  "field alluxio.grpc.block.OpenLocalBlockResponse 1000 is_in_memory optional bool -",
  "field alluxio.grpc.block.OpenLocalBlockRequest 1000 length optional int64 -",
  "field alluxio.grpc.block.OpenLocalBlockRequest 1001 is_optional optional bool -",
  "field alluxio.grpc.block.WriteResponse 1000 last_block_worker_id optional int64 -",
  "field alluxio.grpc.block.WriteRequestCommand 1000 names_worker optional bool -",
  "field alluxio.grpc.file.CreateFilePResponse 1022 is_path_free optional bool -",
  "field alluxio.grpc.file.CreateFilePResponse 1023 stores_blocks optional bool -",
  "field alluxio.grpc.file.GetStatusPOptions 1000 awaits_persist optional bool -",
  "field alluxio.grpc.file.GetStatusPOptions 1001 unless_write_back optional bool -",
  "field alluxio.grpc.file.GetStatusPOptions 1002 is_overwrite optional bool -",
  "field alluxio.grpc.file.ListStatusPOptions 1000 without_blocks optional bool -",
  "field alluxio.grpc.file.ListStatusPOptions 1001 is_strict optional bool -",
  "field alluxio.grpc.file.ListStatusPOptions 1002 is_prefix optional bool -",
  "field alluxio.grpc.file.ListStatusPResponse 1000 directory_id optional int64 -",
  "field alluxio.grpc.file.ListStatusPartialPResponse 1000 directory_id optional int64 -",
  "field alluxio.grpc.file.CreateFilePOptions 1020 keeps_old optional bool -",
  "field alluxio.grpc.file.CreateFilePOptions 1021 is_staged optional bool -",
  "field alluxio.grpc.file.CreateFilePOptions 1022 is_rewrite optional bool -",
  "field alluxio.grpc.file.CreateFilePOptions 1023 is_replayable optional bool -",
  "field alluxio.grpc.file.CreateFilePOptions 1024 sends_only_blocks optional bool -",
  "field alluxio.grpc.file.DeletePOptions 1020 staging_path optional string -",
  "field alluxio.grpc.file.DeletePOptions 1021 receipt optional string -",
  "field alluxio.grpc.file.CreateFilePResponse 1020 is_named optional bool -",
  "field alluxio.grpc.file.CreateFilePResponse 1021 is_lazy optional bool -",
  "field alluxio.grpc.file.CompleteFilePOptions 1020 seen repeated alluxio.grpc.file.SeenPath -",
  "field alluxio.grpc.file.CompleteFilePOptions 1021 xattr repeated map<string,bytes> -",
  "field alluxio.grpc.file.CompleteFilePOptions 1022 mode optional int32 -",
  "field alluxio.grpc.file.CompleteFilePOptions 1023 ttl optional int64 -",
  "field alluxio.grpc.file.CompleteFilePOptions 1024 returns_status optional bool -",
  "field alluxio.grpc.file.CompleteFilePOptions 1025 attributes optional rockpool.posix.NewAttributes -",
  "field alluxio.grpc.file.CompleteFilePOptions 1026 revision optional int32 -",
  "field alluxio.grpc.file.CompleteFilePOptions 1027 is_through optional bool -",
  "field alluxio.grpc.file.CompleteFilePOptions 1028 may_resend optional bool -",
  "field alluxio.grpc.file.CompleteFilePResponse 1020 file_info optional alluxio.grpc.file.FileInfo -",
  "field alluxio.grpc.file.CreateFilePOptions 1000 takes_block optional bool -",
  "field alluxio.grpc.file.CreateFilePResponse 1000 block_id optional int64 -",
  "field alluxio.grpc.file.CreateFilePResponse 1001 quota_left_bytes optional int64 -",
  "field alluxio.grpc.file.FileSystemMasterCommonPOptions 1030 guard optional alluxio.grpc.file.Guard -",
  "field alluxio.grpc.file.FileSystemMasterCommonPOptions 1031 waits_for_store optional bool -",
  "field alluxio.grpc.file.FileSystemMasterCommonPOptions 1032 is_write_back optional bool -",
  "message alluxio.grpc.file.Guard",
  "field alluxio.grpc.file.Guard 1 session_id optional int64 -",
  "field alluxio.grpc.file.Guard 2 nodes repeated alluxio.grpc.file.NodeAtPath -",
  "field alluxio.grpc.file.Guard 3 announcement optional alluxio.grpc.file.Announcement -",
  "message alluxio.grpc.file.Announcement",
  "field alluxio.grpc.file.Announcement 1 session_id required int64 -",
  "field alluxio.grpc.file.Announcement 2 path required string -",
  "field alluxio.grpc.file.Announcement 3 stamp required int64 -",
  "message alluxio.grpc.file.NodeAtPath",
  "field alluxio.grpc.file.NodeAtPath 1 path required string -",
  "field alluxio.grpc.file.NodeAtPath 2 node_id required int64 -",
  "field alluxio.grpc.file.GetStatusPOptions 1030 watch optional alluxio.grpc.file.Watch -",
  "message alluxio.grpc.file.Watch",
  "field alluxio.grpc.file.Watch 1 session_id required int64 -",
  "field alluxio.grpc.file.Watch 2 duration_ms required int64 -",
  "field alluxio.grpc.file.FileInfo 1030 node_id optional int64 -",
  "field alluxio.grpc.file.FileInfo 1031 is_external optional bool -",
  "field alluxio.grpc.file.FileInfo 1040 revision optional int32 -",
  "field alluxio.grpc.file.FileInfo 1041 stored_revision optional int32 -",
  "field alluxio.grpc.file.GetFileInfoPOptions 1040 block_id optional int64 -",
  "field alluxio.grpc.file.GetFileInfoPResponse 1040 edited_block optional rockpool.edits.EditedBlock -",
  "field alluxio.grpc.file.GetFileInfoPOptions 1000 is_compared optional bool -",
  "field alluxio.grpc.file.UfsInfo 1000 disk optional string -",
  "field alluxio.grpc.PMode 1050 special_bits optional int32 -",
  "field alluxio.grpc.file.FileInfo 1050 posix optional rockpool.posix.PosixFacts -",
  "field alluxio.grpc.file.RenamePOptions 1050 replaces_empty_directory optional bool -",
  "field alluxio.grpc.sasl.SaslMessage 1050 groups optional string -",
  "field alluxio.grpc.sasl.SaslMessage 1051 instanceId optional string -",
  "field alluxio.grpc.sasl.SaslMessage 1052 version optional string -",
  "field alluxio.grpc.sasl.SaslMessage 1053 scram optional string -",
  "field alluxio.grpc.sasl.SaslMessage 1054 isUpgrading optional bool -",
  "field alluxio.grpc.file.MountPointInfo 1000 ufs_free_bytes optional int64 -",
  "field alluxio.grpc.sasl.SaslMessage 1000 formerClientId optional string -",
  "field alluxio.grpc.file.UnmountPOptions 1000 unchecked optional bool -",
  "field alluxio.grpc.block.WriteResponse 1001 encryption optional string -",
  "field alluxio.grpc.block.WriteResponse 1002 is_encryption_passed_on optional bool -",
  "field alluxio.proto.dataserver.CreateUfsFileOptions 1001 encryption optional alluxio.proto.dataserver.ServerEncryption -",
  "message alluxio.proto.dataserver.ServerEncryption",
  "field alluxio.proto.dataserver.ServerEncryption 1 algorithm required string -",
  "field alluxio.proto.dataserver.ServerEncryption 2 key_id optional string -",
  "field alluxio.proto.dataserver.ServerEncryption 3 context optional string -",
  "field alluxio.proto.dataserver.ServerEncryption 4 uses_bucket_key optional bool -",
  "field alluxio.grpc.block.GetBlockInfoPResponse 1000 is_restarting optional bool -",
  "field alluxio.proto.dataserver.OpenUfsBlockOptions 1000 fingerprint optional string -",
  "field alluxio.proto.dataserver.OpenUfsBlockOptions 1001 grant optional bytes -",
  "field alluxio.proto.dataserver.OpenUfsBlockOptions 1002 version optional alluxio.proto.dataserver.StoredVersion -",
  "message alluxio.proto.dataserver.StoredVersion",
  "field alluxio.proto.dataserver.StoredVersion 1 fingerprint required string -",
  "field alluxio.proto.dataserver.StoredVersion 2 length_bytes required int64 -",
  "field alluxio.proto.dataserver.StoredVersion 3 block_bytes required int64 -",
]);

describe("our .proto files", { skip: java.kind === "missing" }, () => {
  let theirs: string[] = [];
  let ours: string[] = [];

  before(() => {
    assert.ok(java.kind === "ready");
    const program = "test/interop/java/Descriptors.java";
    const output = execFileSync(JAVA_17, ["-cp", java.classpath, program], {
      encoding: "utf8",
      maxBuffer: 1e8,
    });
    theirs = output.trim().split("\n");
    ours = loadOurs().nestedArray.flatMap(linesOf);
  });

  test("declare what Alluxio's jar declares, field by field and method by method", () => {
    const declared = new Set(ours.map(ownerOf));
    const expected = theirs.filter((line) => declared.has(ownerOf(line)));
    assert.ok(expected.length > 900, `the jar named ${expected.length} of our things`);
    const shared = ours.filter((line) => !OUR_FIELDS.has(line));
    assert.equal(ours.length - shared.length, OUR_FIELDS.size, "fields of our own, as listed");
    assert.deepEqual(shared.sort(), expected.sort());
  });
});
