import { basename, join } from "node:path";
import { isEngineError } from "../../../base/errors.ts";
import type { Timer } from "../../../base/ports/clock.ts";
import type { Logger } from "../../../base/ports/logger.ts";
import {
  type LocalSystem,
  localSystem,
  processExists,
} from "../../../store/storage/node/local-system.ts";
import { probeSocket } from "../../../store/storage/node/probe-socket.ts";
import {
  guestEnding,
  type LeaseList,
  type ListHeader,
  leasesEnding,
  ownHeader,
  readLeaseList,
} from "./lease-list.ts";
import { renewalPath } from "./standby/renewal-file.ts";

export interface DeadGuestsSetup {
  readonly lockDirectory: string;
  /** Revokes a lease. Rejects with `LEASE_NOT_FOUND` if the lease has already ended. */
  readonly revoke: (lease: number) => Promise<unknown>;
  /** Whether this is a single-node cluster, where a copied directory cannot affect the original. */
  readonly isAlone?: () => boolean;
  readonly logger: Logger;
  readonly system?: LocalSystem;
}

const retryMs = 1_000;
/**
 * Delays between follow-up checks. A dying guest process drops its connection to the host process
 * before its own socket stops accepting connections, and its pid exists until its parent reaps it.
 */
const recheckDelaysMs = [10, 50, 250, 1_000, 5_000];

/**
 * Revokes the leases of dead guest processes (those that use the data directory through another
 * process), so that their locks and leader roles are released immediately. Runs in the host
 * process, which holds the directory lock. Unless a guest is provably dead, its leases are left to
 * expire.
 */
export class DeadGuests {
  readonly #setup: DeadGuestsSetup;
  readonly #system: LocalSystem;
  /** Guests whose socket has accepted a connection. Dropped when the socket file is gone. */
  readonly #seenAlive = new Set<string>();
  #own: ListHeader | undefined;
  #checking: Promise<void> | undefined;
  #timer: Timer | undefined;
  #rechecks = 0;
  #isWanted = false;
  #isClosed = false;

  constructor(setup: DeadGuestsSetup) {
    this.#setup = setup;
    this.#system = setup.system ?? localSystem;
  }

  /** Checks all guest processes now, and a few more times within the next few seconds. */
  look(): void {
    this.#rechecks = 0;
    this.#start();
  }

  /** Stops checking. The next host process takes over any remaining guest processes. */
  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  #start(): void {
    this.#isWanted = true;
    this.#checking ??= this.#run().finally(() => {
      this.#checking = undefined;
    });
  }

  async #run(): Promise<void> {
    while (this.#isWanted && !this.#isClosed) {
      this.#isWanted = false;
      try {
        await this.#checkAll();
        const delayMs = this.#isWanted ? undefined : recheckDelaysMs[this.#rechecks++];
        if (delayMs !== undefined) this.#startAfter(delayMs);
      } catch (error) {
        if (this.#isClosed) return;
        this.#setup.logger.warn("cannot release the locks of dead processes yet; retrying", {
          error,
        });
        this.#startAfter(retryMs);
      }
    }
  }

  #startAfter(delayMs: number): void {
    this.#timer?.cancel();
    if (!this.#isClosed) this.#timer = this.#system.clock.setTimer(delayMs, () => this.#start());
  }

  async #checkAll(): Promise<void> {
    const { lockDirectory } = this.#setup;
    this.#own ??= await ownHeader(this.#system);
    const own = this.#own;
    const names = await this.#system.files.readdir(lockDirectory);
    for (const name of this.#seenAlive) if (!names.includes(name)) this.#seenAlive.delete(name);
    for (const name of names) {
      if (!name.endsWith(guestEnding)) continue;
      const guest = join(lockDirectory, name.slice(0, -guestEnding.length));
      const state = await probeSocket(guest + guestEnding, this.#system);
      if (state === "alive") this.#seenAlive.add(name);
      if (state === "alive" || state === "unknown") continue;
      const list = await readLeaseList(guest + leasesEnding, this.#system);
      const isDead = state === "dead" || (await this.#hasExited(guest, list, own));
      if (isDead === false) continue;
      // In a copied directory, every socket looks dead, though the socket's owner may still be
      // using the original directory.
      const isOurs = list.origin === own.origin || this.#seenAlive.has(name);
      if (isDead && (isOurs || this.#setup.isAlone?.())) await this.#revoke(list.leases);
      for (const lease of list.leases) {
        const renewals = renewalPath(lockDirectory, lease);
        if (isDead && names.includes(basename(renewals)))
          await this.#system.files.rm(renewals, { force: true });
      }
      await this.#system.files.rm(guest + leasesEnding, { force: true });
      await this.#system.files.rm(guest + guestEnding, { force: true });
    }
  }

  /** Checks the pid after an inconclusive socket probe. Returns `undefined` if still unsure. */
  async #hasExited(guest: string, list: LeaseList, own: ListHeader): Promise<boolean | undefined> {
    if (list.pid === undefined) return undefined;
    if (list.pidNamespace === own.pidNamespace) return !processExists(list.pid, this.#system);
    // A pid from another container is meaningless here, but only an exiting process replaces its
    // socket with an empty file.
    const left = await this.#system.files.lstat(guest + guestEnding);
    return left.isFile() && left.size === 0 ? true : undefined;
  }

  async #revoke(leases: ReadonlySet<number>): Promise<void> {
    const { revoke, logger } = this.#setup;
    for (const lease of leases) {
      await revoke(lease).catch((error: unknown) => {
        if (!isEngineError(error, "LEASE_NOT_FOUND")) throw error;
      });
    }
    if (leases.size > 0) logger.info(`revoked ${leases.size} leases of a process that exited`);
  }
}
