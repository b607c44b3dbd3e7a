/**
 * Checks what users may do with the data on this worker.
 *
 * Blocks have no owners, so the leading master decides, by the permissions of the file that has the
 * block. Its consent to a read is remembered for some seconds; a refusal is not. Masters, other
 * workers and gateways are members of the cluster, and have checked their users themselves.
 *
 * A read with a valid grant needs no call. With any other grant it is like one without.
 * @module
 */

import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import { type BlockId, fileIdOfBlock, sequenceOf } from "../../base/common/ids.ts";
import { mark } from "../../base/common/marks.ts";
import type { World } from "../../base/world/ports.ts";
import type { OpenUfsBlockOptions } from "../../network/proto/gen/protocol.ts";
import {
  type CheckUserRequestInit,
  type CheckUserResponse,
  UserRights,
} from "../../network/proto/gen/rockpool_internal.ts";
import type { CallContext } from "../../network/rpc/service.ts";
import type { LeaderCalls } from "../api/worker_api.ts";
import { GrantKeys } from "../masters/grant_keys.ts";
import { LeaderAnswers } from "../masters/leader_answers.ts";

type Who = Pick<CallContext, "caller" | "isMember">;

/** One that comes from a grant tells the place of that block alone. */
type Consent = CheckUserResponse & { readonly grantedId?: BlockId };

/** All methods throw RockpoolError PERMISSION_DENIED, or the error that prevented the check. */
export interface DataAccess {
  /**
   * @param ufs where the client says that the block is; null when it must be cached
   * @returns where it is
   * @throws RockpoolError OUT_OF_RANGE when the file is gone
   */
  read(
    who: Who,
    blockId: BlockId,
    ufs: OpenUfsBlockOptions | null,
  ): Promise<OpenUfsBlockOptions | null>;
  /** @throws RockpoolError NOT_FOUND when the file is gone */
  write(who: Who, blockId: BlockId, isEdit?: true): Promise<void>;
  /** @throws RockpoolError NOT_FOUND when the file is gone */
  writeToStore(who: Who, ufsPath: string): Promise<void>;
  administer(who: Who): Promise<void>;
}

export class CheckedAccess implements DataAccess {
  readonly #calls: Pick<LeaderCalls, "unary">;
  readonly #consents: LeaderAnswers<Consent>;
  readonly #grants: GrantKeys;

  constructor(calls: Pick<LeaderCalls, "unary">, world: Pick<World, "clock" | "timers">) {
    this.#calls = calls;
    this.#consents = new LeaderAnswers(world);
    this.#grants = new GrantKeys(calls, world);
  }

  /**
   * A client that may read one file must not read another one by its path, nor fill the cache with
   * bytes of another place. So the master's place counts; it differs for an honest client, too,
   * when the file was renamed since it was opened. Likewise, only the master's version counts.
   */
  async read(
    who: Who,
    blockId: BlockId,
    given: OpenUfsBlockOptions | null,
  ): Promise<OpenUfsBlockOptions | null> {
    if (who.isMember) return given;
    // No grant covers `version`.
    const named = given?.version === undefined ? given : { ...given, version: undefined };
    if (named?.grant !== undefined && (await this.#isGranted(who, blockId, named))) return named;
    const ufs = named?.fingerprint === undefined ? named : { ...named, fingerprint: undefined };
    const file = await this.#mayRead(who, blockId, false);
    if (ufs === null || !ufs.ufsPath) return ufs;
    if ((file.grantedId ?? blockId) === blockId && isAt(ufs, placeOf(blockId, file))) return ufs;
    return { ...ufs, ...placeOf(blockId, await this.#mayRead(who, blockId, true)) };
  }

  async write(who: Who, blockId: BlockId, isEdit?: true): Promise<void> {
    await this.#ask(who, {
      fileId: fileIdOfBlock(blockId),
      isWrite: true,
      ...(isEdit && { isEdit }),
    });
  }

  async writeToStore(who: Who, ufsPath: string): Promise<void> {
    await this.#ask(who, { ufsPath, isWrite: true });
  }

  async administer(who: Who): Promise<void> {
    await this.#ask(who, {});
  }

  async #isGranted(who: Who, blockId: BlockId, named: OpenUfsBlockOptions): Promise<boolean> {
    const { grant, ufsPath = "", fingerprint = "", mountId = 0n, blockSize = 0 } = named;
    if (grant === undefined || who.caller === null || (named.offsetInFile ?? 0) !== 0) return false;
    const block = { blockId, lengthBytes: blockSize, mountId, ufsPath, fingerprint };
    const untilMs = await this.#grants.validUntilMs(who.caller, grant, block);
    if (untilMs === null) return false;
    mark("readGrant.accepted");
    // So that this reader goes on while no master answers, like one for which the leader was asked.
    this.#consents.remember(
      consentKeyOf(who, blockId),
      { ufsPath, blockBytes: blockSize, grantedId: blockId },
      untilMs,
    );
    return true;
  }

  /** @param isAsked whether to ask the master, whatever it said before */
  #mayRead(who: Who, blockId: BlockId, isAsked: boolean): Promise<Consent> {
    const fileId = fileIdOfBlock(blockId);
    const ask = () => this.#ask(who, { fileId }).catch(fileIsGone);
    return this.#consents.get(consentKeyOf(who, blockId), ask, isAsked);
  }

  async #ask(
    { caller, isMember }: Who,
    about: Omit<CheckUserRequestInit, "user">,
  ): Promise<CheckUserResponse> {
    if (isMember) return NOWHERE;
    const request = { user: caller?.user ?? "", groups: caller?.groups ?? [], ...about };
    return this.#calls.unary(UserRights.methods.Check, request);
  }
}

function consentKeyOf({ caller }: Who, blockId: BlockId): string {
  return [fileIdOfBlock(blockId), caller?.user, ...(caller?.groups ?? [])].join("\0");
}

const NOWHERE: CheckUserResponse = { ufsPath: undefined, blockBytes: undefined };

/** With this status Alluxio's clients, too, look the file up again; else they retry for minutes. */
function fileIsGone(error: unknown): never {
  if (!isRockpoolError(error, "NOT_FOUND")) throw error;
  const remedy = "Open the file again to read what is there now";
  const message = `The file was changed or removed since it was opened. ${remedy}`;
  throw new RockpoolError("OUT_OF_RANGE", message, remedy, { cause: error });
}

type Place = Pick<OpenUfsBlockOptions, "ufsPath" | "offsetInFile">;

/** Where a block is in the under store. */
function placeOf(blockId: BlockId, { ufsPath = "", blockBytes = 0 }: CheckUserResponse): Place {
  return { ufsPath, offsetInFile: sequenceOf(blockId) * blockBytes };
}

function isAt({ ufsPath, offsetInFile = 0 }: Place, place: Place): boolean {
  return ufsPath === place.ufsPath && offsetInFile === place.offsetInFile;
}
