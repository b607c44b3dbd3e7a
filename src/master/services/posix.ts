/**
 * Service for links, special files and POSIX attributes.
 * @module
 */
import { parsePath } from "../../base/common/path.ts";
import type { PosixAttributes } from "../../base/common/posix.ts";
import { WritePType } from "../../network/proto/gen/file_system_master.ts";
import { type MakeNodeRequest, type NewTime, Posix } from "../../network/proto/gen/posix.ts";
import type { ServiceTable } from "../../network/rpc/service.ts";
import { typeFromWire } from "../../network/rpc/wire_posix.ts";
import { invalid } from "../commands/context.ts";
import type { Call, FileInfo } from "../model/api.ts";
import type { Special } from "../model/posix/codecs.ts";
import { isThrough, ttlOf } from "./file_system.ts";
import { callOf, leaderChange, type MasterServicePorts } from "./ports.ts";
import { accountFromWire, fileInfoToWire, instantFromWire, timesFromWire } from "./wire_codec.ts";

const MODE_BITS = 0o7777;

export function posixService(ports: MasterServicePorts): ServiceTable {
  const { methods, name } = Posix;
  const answer = (info: FileInfo) => ({ fileInfo: fileInfoToWire(info) });
  return {
    name,
    isAuthenticated: true,
    methods: [
      leaderChange(ports, methods.Link, async ({ path, dstPath, options, writeType }, context) => {
        const call = await callOf(ports, context, options?.commonOptions);
        const [from, to] = [parsePath(path), parsePath(dstPath)];
        return answer(await ports.posix.link(call, from, to, isThrough(writeType)));
      }),
      leaderChange(ports, methods.MakeNode, async (request, context) => {
        const call = await callOf(ports, context, request.options?.commonOptions);
        return answer(await makeNode(ports, call, request));
      }),
      leaderChange(ports, methods.SetAttributes, async (request, context) => {
        const call = await callOf(ports, context, request.options?.commonOptions);
        const attributes = {
          mode: request.mode === undefined ? undefined : request.mode & MODE_BITS,
          owner: accountFromWire(request.owner),
          group: accountFromWire(request.group),
          atime: timeOf(request.atime),
          mtime: timeOf(request.mtime),
          madeMs: timesFromWire(request.madeMs),
        };
        return answer(await ports.posix.setAttributes(call, parsePath(request.path), attributes));
      }),
    ],
  };
}

function makeNode({ posix }: MasterServicePorts, call: Call, request: MakeNodeRequest) {
  const { writeType } = request;
  const path = parsePath(request.path);
  const common = { mode: request.mode & MODE_BITS, ...ttlOf(request.options?.commonOptions) };
  const kind = typeFromWire(request.type);
  if (kind === "file") throw invalid(`${path} is to be a regular file`, "Use createFile");
  if (kind === "directory")
    return posix.makeDirectory(call, path, {
      isRecursive: false,
      allowExists: false,
      isPersisted: isThrough(writeType),
      xattr: {},
      ...common,
    });
  return posix.makeSpecial(call, path, {
    special: specialOf(kind, request),
    persists: writeType !== WritePType.MUST_CACHE,
    isThrough: isThrough(writeType),
    ...common,
  });
}

function specialOf(kind: Special["kind"], { linkTarget, device = 0 }: MakeNodeRequest): Special {
  if (kind === "symlink") return { kind, target: linkTarget ?? new Uint8Array(0) };
  if (kind === "fifo" || kind === "socket") return { kind };
  if (device >>> 0 === device) return { kind, device };
  throw invalid(`Bad device number ${device}`, "Give an unsigned number of 32 bits");
}

function timeOf(time: NewTime | undefined): PosixAttributes["mtime"] {
  if (time?.instant === undefined) return time && "now";
  return instantFromWire(time.instant);
}
