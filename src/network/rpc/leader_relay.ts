/**
 * A TCP relay to the leading master, for clients that are slow to notice a silent host.
 *
 * Alluxio's Java client pings every ten seconds at best, but retries at once when its connection
 * closes. The relay runs on the client's host, and closes its connections to a master as soon as
 * another one leads. It does not look at the bytes, so logins and TLS stay end to end.
 * @module
 */

import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { isRockpoolError, messageOf, RockpoolError } from "../../base/common/errors.ts";
import { parseHostPort } from "../../base/conf/key_spec.ts";
import { isLoopbackHost } from "../../base/world/addresses.ts";
import { isOwnerUid, peerUid } from "../../base/world/peer_account.ts";
import { sleepUnlessAborted } from "../../base/world/waiting.ts";
import { remoteOf } from "../h2/socket.ts";
import { ServiceType, ServiceVersionClientService } from "../proto/gen/version.ts";
import { dial } from "../tls/dial.ts";
import { MasterChannel, type MasterChannelOptions } from "./master_channel.ts";

/** Shorter than an election, so that a question is overdue by the time there is a new leader. */
const ASK_EVERY_MS = 250;

export type RelayEvent =
  | { readonly kind: "leader"; readonly address: string }
  | { readonly kind: "noLeader"; readonly reason: string };

/** A master on this host takes the relay's account for the caller's, so it must be the same. */
async function mayRelay(client: Socket, masterHost: string): Promise<boolean> {
  if (!(await isLoopbackHost(masterHost))) return true;
  return isOwnerUid(await peerUid(remoteOf(client)));
}

export class LeaderRelay {
  readonly #masters: MasterChannel;
  readonly #onEvent: (event: RelayEvent) => void;
  readonly #server = createServer({ noDelay: true }, (client) => void this.#serve(client));
  /** The clients whose bytes go to `#leader`. */
  readonly #clients = new Set<Socket>();
  readonly #closed = new AbortController();
  #leader: string | null = null;

  constructor(masters: MasterChannelOptions, onEvent: (event: RelayEvent) => void) {
    this.#masters = new MasterChannel(masters);
    this.#onEvent = onEvent;
  }

  /** Listens on the loopback address. @returns the port, which the system chooses for 0 */
  async listen(port: number): Promise<number> {
    await once(this.#server.listen(port, "127.0.0.1"), "listening").catch((cause: unknown) => {
      const message = `The relay cannot listen on port ${port}: ${messageOf(cause)}`;
      throw new RockpoolError("UNAVAILABLE", message, "Choose another one with --port", { cause });
    });
    void this.#watch();
    return (this.#server.address() as AddressInfo).port; // a TCP server has one
  }

  close(): void {
    this.#closed.abort();
    this.#server.close();
    this.#masters.close();
    this.#dropClients();
  }

  async #watch(): Promise<void> {
    const { signal } = this.#closed;
    while (!signal.aborted) {
      if (this.#clients.size > 0) await this.#findLeader();
      await sleepUnlessAborted(ASK_EVERY_MS, signal);
    }
  }

  /** Makes a call that only a leader answers. @returns false when none did in time */
  async #findLeader(): Promise<boolean> {
    try {
      await this.#masters.unary(
        ServiceVersionClientService.methods.getServiceVersion,
        { serviceType: ServiceType.META_MASTER_CLIENT_SERVICE },
        { isAuthenticated: false },
      );
    } catch (error) {
      if (!isRockpoolError(error)) throw error;
      if (!this.#closed.signal.aborted) this.#onEvent({ kind: "noLeader", reason: error.message });
      return false;
    }
    const address = this.#masters.leaderAddress();
    if (address !== null && address !== this.#leader) {
      this.#leader = address;
      this.#dropClients();
      this.#onEvent({ kind: "leader", address });
    }
    return true;
  }

  #dropClients(): void {
    for (const client of this.#clients) client.destroy();
  }

  /** A new client waits here during an election, which spares it its own backoff. */
  async #serve(client: Socket): Promise<void> {
    client.on("error", () => undefined); // "close" follows
    const leader = (await this.#findLeader()) ? parseHostPort(this.#leader ?? "") : null;
    const isAllowed = leader !== null && (await mayRelay(client, leader.host));
    if (!isAllowed || client.destroyed || this.#closed.signal.aborted) {
      client.destroy();
      return;
    }
    const master = dial({ ...leader, noDelay: true }, undefined);
    this.#clients.add(client);
    master.on("error", () => client.destroy());
    client.on("close", () => {
      this.#clients.delete(client);
      master.destroy();
    });
    client.pipe(master).pipe(client);
  }
}
