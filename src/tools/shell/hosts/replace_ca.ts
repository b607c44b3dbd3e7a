/**
 * `security ca`: replaces the CA of a running cluster in three steps. Each can be repeated.
 * @module
 */
import { RockpoolError } from "../../../base/common/errors.ts";
import { SecurityKeys } from "../../../base/conf/security_keys.ts";
import { sleep } from "../../../base/world/waiting.ts";
import type { HostEntry } from "../../launch/hosts_file.ts";
import { UsageError } from "../core/arguments.ts";
import type { Command } from "../core/command.ts";
import { EXIT_FAILED, EXIT_OK, say } from "../core/console.ts";
import type { Session } from "../core/session.ts";
import {
  type Authority,
  dropOldCa,
  nextCa,
  openAuthority,
  trustNextCa,
  useNextCa,
} from "./certificate_authority.ts";
import {
  equip,
  isSigned,
  isTrusted,
  type Order,
  onAllHosts,
  orderFor,
  send,
} from "./host_certificates.ts";

const DAYS = 365;
/** Processes look for new files once a second, when they connect. */
const LOOK_MS = 1500;

type Step = {
  readonly session: Session;
  readonly folder: string;
  readonly authority: Authority;
  readonly orderWith: (authority: Authority) => Promise<Order>;
};

/** @throws RockpoolError FAILED_PRECONDITION, after the hosts for which it does not hold */
async function requireOnAllHosts(
  session: Session,
  holds: (entry: HostEntry) => Promise<boolean>,
  texts: { readonly yes: string; readonly no: string; readonly remedy: string },
): Promise<void> {
  const isReady = await onAllHosts(session, async (entry) => {
    if (await holds(entry)) return texts.yes;
    throw new Error(texts.no);
  });
  if (!isReady) throw new RockpoolError("FAILED_PRECONDITION", "Nothing was changed", texts.remedy);
  await sleep(LOOK_MS);
}

async function addNew({ session, folder, authority, orderWith }: Step): Promise<number> {
  const order = await orderWith(await trustNextCa(folder, authority));
  const bring = async (entry: HostEntry) => {
    await send(order, entry, null);
    return "trusts the new CA besides the old one";
  };
  if (!(await onAllHosts(session, bring))) return EXIT_FAILED;
  const path = `${folder}/ca.pem`;
  await say(session.console, `Copy ${path} to all clients. Then run: bin/rockpool security ca use`);
  return EXIT_OK;
}

async function useNew({ session, folder, authority, orderWith }: Step): Promise<number> {
  const next = nextCa(folder, authority);
  if (next !== null) {
    const order = await orderWith(authority);
    await requireOnAllHosts(session, (entry) => isTrusted(order, entry, next.cert), {
      yes: "trusts the new CA",
      no: "it does not trust the new CA yet",
      remedy: "Run first: bin/rockpool security ca new",
    });
  }
  const order = await orderWith(next === null ? authority : useNextCa(folder, authority, next));
  if (!(await onAllHosts(session, (entry) => equip(order, entry, DAYS)))) return EXIT_FAILED;
  await say(
    session.console,
    "All hosts have certificates of the newest CA. Then run: bin/rockpool security ca drop",
  );
  return EXIT_OK;
}

async function dropOld({ session, folder, authority, orderWith }: Step): Promise<number> {
  const remedy = "Run first: bin/rockpool security ca use";
  if (nextCa(folder, authority) !== null)
    throw new RockpoolError("FAILED_PRECONDITION", "The new CA is not in use yet", remedy);
  const before = await orderWith(authority);
  await requireOnAllHosts(session, (entry) => isSigned(before, entry), {
    yes: "has a certificate of the newest CA",
    no: "its certificate is of another CA",
    remedy,
  });
  const order = await orderWith(dropOldCa(folder, authority));
  const bring = async (entry: HostEntry) => {
    await send(order, entry, null);
    return "trusts the newest CA only";
  };
  return (await onAllHosts(session, bring)) ? EXIT_OK : EXIT_FAILED;
}

const STEPS = new Map([
  ["new", addNew],
  ["use", useNew],
  ["drop", dropOld],
]);

/** @param mainScript dist/main.js of the installation */
export function caCommand(mainScript: string): Command {
  return {
    usage: "new|use|drop",
    summary: "Replaces the CA of a running cluster, in three steps.",
    flags: [],
    manual: {
      description: [
        "`new` makes a CA, which all hosts then trust besides the old one. Copy ca.pem to all clients after it. `use` gives all hosts certificates of the new CA. With `drop`, hosts no longer trust the old one.",
        "Nothing is restarted. A step that was interrupted, or did not reach all hosts, can be repeated. A step is refused while a host lacks the one before.",
      ],
      examples: [
        ["security ca new", "begins: all hosts trust a new CA, too"],
        ["security ca use", "replaces the certificates"],
        ["security ca drop", "ends: the old CA is worth nothing any more"],
      ],
      seeAlso: ["security renew", "security show"],
    },
    argumentsMin: 1,
    argumentsMax: 1,
    async run(session, given) {
      const step = STEPS.get(given.positional[0] ?? "");
      if (step === undefined) throw new UsageError("Say one of: new, use, drop");
      const folder = session.configuration.get(SecurityKeys.securityDir);
      const authority = await openAuthority(folder, false);
      const orderWith = (one: Authority) => orderFor(session, mainScript, one);
      return step({ session, folder, authority, orderWith });
    },
  };
}
