/**
 * Services for appends and patches: one for clients, one for workers.
 * @module
 */

import { RockpoolError } from "../../base/common/errors.ts";
import type { InodeId } from "../../base/common/ids.ts";
import {
  type BeginEditRequest,
  type EditRequest,
  FileEdits,
  ReplacedBlocks,
} from "../../network/proto/gen/edits.ts";
import type { CallContext, ServiceTable } from "../../network/rpc/service.ts";
import type { EditRef } from "../commands/edit.ts";
import type { EditGrant } from "../leader/edits/file_edits.ts";
import type { FileInfo } from "../model/api.ts";
import type { CommandOf } from "../model/command.ts";
import { callOf, leaderUnary, type MasterServicePorts } from "./ports.ts";
import { blockIdFromWire, blockInfoToWire, fileInfoToWire, lengthFromWire } from "./wire_codec.ts";

/** 8,900 years. */
const WAIT_MS_MAX = 2 ** 48;

function revisionFromWire(revision: number): number {
  if (revision >= 0) return revision;
  throw new RockpoolError("INVALID_ARGUMENT", `No file has the revision ${revision}`);
}

function refOf({ fileId, revision }: EditRequest): EditRef {
  return { fileId: fileId as InodeId, revision: revisionFromWire(revision) }; // unknown ids are not found
}

function beginOf(request: BeginEditRequest): CommandOf<"beginEdit"> {
  const { ifRevision, truncateBytes } = request;
  return {
    kind: "beginEdit",
    fileId: request.fileId as InodeId, // unknown ids are not found
    ifRevision: ifRevision === undefined ? null : revisionFromWire(ifRevision),
    truncateBytes: truncateBytes === undefined ? null : lengthFromWire(truncateBytes, "A file"),
    ranges: request.ranges.map(({ offsetBytes, lengthBytes }) => ({
      offsetBytes: lengthFromWire(offsetBytes, "An offset"),
      lengthBytes: lengthFromWire(lengthBytes, "A write"),
    })),
    isFromEnd: request.isFromEnd,
    lengthMinBytes: lengthFromWire(request.lengthMinBytes, "A file"),
  };
}

function commitOf(request: EditRequest): CommandOf<"commitEdit"> {
  const { persistWaitMs: waitMs = -1 } = request;
  const persistWaitMs = waitMs < 0 ? null : Math.min(waitMs, WAIT_MS_MAX);
  return { kind: "commitEdit", persistWaitMs, ...refOf(request) };
}

function grantToWire(grant: EditGrant) {
  const blocks = grant.blocks.map((block) => ({
    ...block,
    base: block.base === null ? undefined : blockInfoToWire(block.base),
  }));
  return { ...grant, blocks };
}

const answerOf = (info: FileInfo | null) =>
  info === null ? {} : { fileInfo: fileInfoToWire(info) };

export function fileEditsService(ports: MasterServicePorts): ServiceTable {
  const { methods, name } = FileEdits;
  const { edits } = ports;
  const callFor = async ({ options }: Pick<EditRequest, "options">, context: CallContext) => ({
    givenUp: context.signal,
    ...(await callOf(ports, context, options?.commonOptions)),
  });
  return {
    name,
    isAuthenticated: true,
    methods: [
      leaderUnary(ports, methods.Begin, async (request, context) =>
        grantToWire(await edits.begin(await callFor(request, context), beginOf(request))),
      ),
      leaderUnary(ports, methods.Amend, async (request, context) => {
        const command = { ...beginOf(request), kind: "amendFile" } as const;
        return grantToWire(await edits.amend(await callFor(request, context), command));
      }),
      leaderUnary(ports, methods.Renew, async (request, context) => {
        edits.renew(await callFor(request, context), refOf(request));
        return {};
      }),
      leaderUnary(ports, methods.Abort, async (request, context) => {
        await edits.abort(await callFor(request, context), refOf(request));
        return {};
      }),
      leaderUnary(ports, methods.Commit, async (request, context) => {
        const call = await callOf(ports, context, request.options?.commonOptions);
        return answerOf(await edits.commit(call, commitOf(request)));
      }),
      leaderUnary(ports, methods.Persist, async (request, context) => {
        const call = await callFor(request, context);
        return answerOf(await edits.persist(call, refOf(request).fileId, request.unlessWriteBack));
      }),
    ],
  };
}

export function replacedBlocksService(ports: MasterServicePorts): ServiceTable {
  const { methods, name } = ReplacedBlocks;
  return {
    name,
    isAuthenticated: true,
    isForMembers: true,
    methods: [
      leaderUnary(ports, methods.FindObsolete, ({ blockIds }) => ({
        blockIds: blockIds.filter((id) => ports.edits.isObsolete(blockIdFromWire(id))),
      })),
    ],
  };
}
