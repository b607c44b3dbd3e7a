/**
 * Asks every master whether it leads, to inform a user who waits for a leader.
 * @module
 */
import { messageOf } from "../../../base/common/errors.ts";
import { type HostPort, parseHostPort } from "../../../base/conf/key_spec.ts";
import { ServiceType, ServiceVersionClientService } from "../../../network/proto/gen/version.ts";
import { type Credentials, openChannel } from "../../../network/rpc/channel.ts";

export type MasterSeen = {
  /** "host:port". */
  readonly address: string;
  readonly leads: boolean;
  /** State of the master as text for the user. */
  readonly text: string;
};

const ASK_TIMEOUT_MS = 1000;

/**
 * Asks all masters at the same time, within about a second. Never rejects.
 * @param tls folder of the certificates; undefined: without TLS
 */
export function askMasters(
  addresses: readonly string[],
  tls: string | undefined,
  signal?: AbortSignal,
): Promise<readonly MasterSeen[]> {
  return Promise.all(addresses.map((address) => askMaster(address, tls, signal)));
}

async function askMaster(
  address: string,
  tls: string | undefined,
  signal: AbortSignal | undefined,
): Promise<MasterSeen> {
  const parsed = parseHostPort(address);
  if (parsed === null) return { address, leads: false, text: "invalid address" };
  const channel = openChannel({ ...parsed, auth: { kind: "none", tls } });
  try {
    // Standbys refuse this request.
    await channel.unary(
      ServiceVersionClientService.methods.getServiceVersion,
      { serviceType: ServiceType.META_MASTER_CLIENT_SERVICE },
      {
        deadlineMs: ASK_TIMEOUT_MS,
        isAuthenticated: false,
        ...(signal === undefined ? {} : { signal }),
      },
    );
    return { address, leads: true, text: "leads" };
  } catch (error) {
    return { address, leads: false, text: shortly(messageOf(error), address) };
  } finally {
    channel.close();
  }
}

/** Whether a master admits everybody: it is of a release without keys, or in the upgrade. */
export async function isMasterOpen(address: HostPort, auth: Credentials): Promise<boolean> {
  let isOpen = false;
  const channel = openChannel({
    ...address,
    auth,
    onLogin: (login) => {
      isOpen = login.isOpen;
    },
  });
  const limit = { deadlineMs: ASK_TIMEOUT_MS, signal: AbortSignal.timeout(2 * ASK_TIMEOUT_MS) };
  const { getServiceVersion } = ServiceVersionClientService.methods;
  await channel.unary(getServiceVersion, {}, limit).catch(() => undefined); // only its login counts
  channel.close();
  return isOpen;
}

/** Shortens a message that follows the address. */
function shortly(message: string, address: string): string {
  if (message.includes("ECONNREFUSED")) return "refuses connections";
  return message.replace(`Cannot connect to ${address}: `, "cannot be reached: ");
}
