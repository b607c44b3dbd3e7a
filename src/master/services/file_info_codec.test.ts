import assert from "node:assert/strict";
import { test } from "node:test";
import type { BlockId, InodeId } from "../../base/common/ids.ts";
import type { Path } from "../../base/common/path.ts";
import {
  ListStatusPartialPResponse,
  ListStatusPResponse,
} from "../../network/proto/gen/file_system_master.ts";
import type { FileInfo } from "../model/api.ts";
import { encodeInfos, encodePage } from "./file_info_codec.ts";
import { fileInfoToWire } from "./wire_codec.ts";

const FILE: FileInfo = {
  ...{ id: 9n as InodeId, name: "f", path: "/d/f" as Path, ufsPath: "/ufs/d/f", mountId: 1n },
  ...{ isDirectory: false, isCompleted: true, isPinned: false, isMountPoint: false },
  ...{ lengthBytes: 5, blockSizeBytes: 64, createdMs: 1, modifiedMs: 2, accessedMs: 3 },
  ...{ owner: "o", group: "g", mode: 0o640, acl: [], defaultAcl: null, ttlMs: -1 },
  ...{ ttlAction: "FREE", persistence: "PERSISTED", replicationMin: 0, replicationMax: -1 },
  ...{ ufsFingerprint: "x", xattr: { a: Uint8Array.of(1) }, media: ["SSD"], blocks: [] },
  revision: 0,
  storedRevision: null,
  ...{ inAlluxioPercentage: 0, inMemoryPercentage: 0 },
};
const blocksAt = (workerId: bigint) => [
  {
    blockId: 7n as BlockId,
    lengthBytes: 5,
    locations: [
      {
        workerId,
        ...{ tierAlias: "MEM", mediumType: "MEM" },
        workerAddress: {
          ...{ host: "w", containerHost: "", rpcPort: 1, dataPort: 2, webPort: 3 },
          ...{ domainSocketPath: "", tiers: [] },
        },
      },
    ],
  },
];

test("encodeInfos() gives what the whole message says, whatever has changed since the last time", () => {
  const inode = { parentId: FILE.id };
  const infos = [
    { ...FILE, inode },
    { ...FILE, inode, path: "/moved/f" as Path, ufsPath: "/ufs/moved/f" },
    { ...FILE, inode, isMountPoint: true },
    { ...FILE, name: "without an inode" },
  ] as const;
  const other = {};
  const withBlocks = [1n, 2n].map((workerId, at) => ({
    ...{ ...FILE, inode: other, inAlluxioPercentage: 100 * at },
    blocks: blocksAt(workerId),
  })) as unknown as FileInfo[];
  const all = [...infos, ...withBlocks, ...infos];
  const { decode, encode } = ListStatusPResponse;
  const whole = decode(encode({ fileInfos: all.map(fileInfoToWire) }));
  assert.deepEqual(decode(encodeInfos(all)), whole);
  assert.deepEqual(decode(encodeInfos(all, 5n)), { ...whole, directoryId: 5n });
  const page = { fileInfos: all, isTruncated: true, fileCount: 12, directoryId: FILE.id };
  const { decode: decodePage } = ListStatusPartialPResponse;
  assert.deepEqual(decodePage(encodePage(page, true)), { ...page, fileInfos: whole.fileInfos });
  const [short] = decodePage(encodePage({ ...page, fileInfos: withBlocks }, false)).fileInfos;
  assert.deepEqual([short?.name, short?.fileBlockInfos], [FILE.name, []]);
});
