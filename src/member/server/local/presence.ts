import { closeSync, constants, openSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { filesSync } from "../../../platform/threads/files-sync.ts";
import { atExit, bestEffort } from "../../../store/storage/node/at-exit.ts";
import {
  type LocalSystem,
  localSystem,
  platformOf,
} from "../../../store/storage/node/local-system.ts";
import { removeSocketSync } from "../../../store/storage/node/lock-pointer.ts";
import { NamedSocket } from "../../../store/storage/node/named-socket.ts";
import { isDead } from "../../../store/storage/node/probe-socket.ts";
import { replaceFileSync } from "../../../store/storage/node/replace-file.ts";
import {
  drawGuestId,
  formatLeaseList,
  guestEnding,
  type ListHeader,
  leasesEnding,
  ownHeader,
} from "./lease-list.ts";

/** The lease file is compacted once it has more than this many stale lines. */
const staleLinesMax = 1_000;

/**
 * Advertises to the host process that this process is alive and which leases it holds. No matter
 * how this process dies, the kernel closes its socket, and the host then revokes those leases
 * immediately.
 */
export class Presence {
  /** The path of the socket and the lease list, without the file extension. */
  readonly #guest: string;
  readonly #system: LocalSystem;
  readonly #header: ListHeader;
  readonly #socket: NamedSocket;
  readonly #cancelExit: (() => void) | undefined;
  readonly #leases = new Set<number>();
  /** Number of lease lines in the file; `undefined` if the file is missing or may be torn. */
  #lines: number | undefined;
  #isClosed = false;
  #label: (() => string) | undefined;
  #writtenLabel: string | undefined;
  #isCandidate = false;
  #lostSettings: readonly string[] = [];

  private constructor(guest: string, system: LocalSystem, header: ListHeader, socket: NamedSocket) {
    this.#guest = guest;
    this.#system = system;
    this.#header = header;
    this.#socket = socket;
    this.#cancelExit = system.pinned && atExit(() => this.#exit());
  }

  static async show(
    lockDirectory: string,
    system: LocalSystem = localSystem,
    listens = false,
    backsUp = false,
  ): Promise<Presence> {
    const id = drawGuestId(system);
    const header = {
      ...(await ownHeader(system)),
      ...(listens && { listens }),
      ...(backsUp && { backsUp }),
    };
    const server = system.net.createServer((socket) => socket.unref().destroy());
    const socket = await NamedSocket.publish(lockDirectory, id + guestEnding, server, { system });
    return new Presence(join(lockDirectory, id), system, header, socket);
  }

  /**
   * Names this process in its lease list, even while it has no leases, and says whether it will take
   * over when the host exits. See `listSharers`.
   */
  introduce(label: () => string, isCandidate = false): void {
    const isKnown = label() === this.#writtenLabel && isCandidate === this.#isCandidate;
    [this.#label, this.#isCandidate] = [label, isCandidate];
    if (!isKnown) this.#rewrite();
  }

  /** Names the settings of this process that are not in force. @internal */
  recordLostSettings(names: readonly string[]): void {
    if (names.join() === this.#lostSettings.join()) return;
    this.#lostSettings = names;
    this.#rewrite();
  }

  /** Counts the live processes whose names sort before this process's name. */
  async rank(): Promise<number> {
    const directory = dirname(this.#guest);
    const own = basename(this.#guest) + guestEnding;
    const names = await this.#system.files.readdir(directory);
    const before = names.filter((name) => name.endsWith(guestEnding) && name < own);
    // Skip dead sockets, such as the one left by the host that just died.
    const dead = await Promise.all(
      before.map((name) => isDead(join(directory, name), this.#system)),
    );
    return dead.filter((isGone) => !isGone).length;
  }

  /** Ties a lease to this process. Synchronous, so the lease is recorded before it is used. */
  hold(lease: number): void {
    this.#leases.add(lease);
    const lines = this.#lines;
    if (lines !== undefined) this.#write(lines + 1, () => this.#append(`${lease}\n`));
    if (this.#lines === undefined) this.#rewrite();
  }

  letGo(lease: number): void {
    this.#leases.delete(lease);
    if ((this.#lines ?? 0) > this.#leases.size + staleLinesMax) this.#rewrite();
  }

  /** Restores the socket and the lease list if they were deleted or an earlier write failed. */
  async restore(): Promise<void> {
    const wasDeleted = await this.#socket.restore();
    const label = this.#label?.();
    const isStale = wasDeleted || this.#lines === undefined || label !== this.#writtenLabel;
    if (isStale && (this.#leases.size > 0 || label !== undefined)) this.#rewrite();
  }

  /** Removes the socket and the lease list. Leases that are still held expire normally. */
  async close(): Promise<void> {
    this.#isClosed = true;
    try {
      await this.#socket.removeName();
      await this.#system.files.rm(this.#guest + leasesEnding, { force: true });
    } finally {
      this.#cancelExit?.();
      await this.#socket.close();
    }
  }

  /**
   * On exit, replaces the socket, which `fs.cp` cannot copy, with a regular file through which the
   * host process still finds the leases.
   */
  #exit(): void {
    if (platformOf(this.#system).socketsAreFiles && this.#leases.size > 0) return;
    const { pinned } = this.#system;
    const socket = this.#guest + guestEnding;
    removeSocketSync(this.#resolve(socket));
    if (this.#leases.size > 0) replaceFileSync(socket, "", pinned);
    else filesSync.rm(this.#resolve(this.#guest + leasesEnding), { force: true });
  }

  #rewrite(): void {
    const label = this.#label?.();
    this.#writtenLabel = label;
    const about = label && { label, isCandidate: this.#isCandidate };
    const lost = this.#lostSettings.length > 0 && { lostSettings: this.#lostSettings };
    const text = formatLeaseList({ ...this.#header, ...about, ...lost }, this.#leases);
    this.#write(this.#leases.size, () =>
      replaceFileSync(this.#guest + leasesEnding, text, this.#system.pinned),
    );
  }

  /** Never creates the file, because a new file would lack its header. */
  #append(line: string): void {
    const path = this.#resolve(this.#guest + leasesEnding);
    const fd = platformOf(this.#system).whenFreeSync(() =>
      openSync(path, constants.O_WRONLY | constants.O_APPEND),
    );
    try {
      writeFileSync(fd, line);
    } finally {
      closeSync(fd);
    }
  }

  /** Best effort: if the write fails (full disk), a dead holder's lease expires by its TTL. */
  #write(lines: number, write: () => void): void {
    if (this.#isClosed) return;
    this.#lines = undefined;
    bestEffort(() => {
      write();
      this.#lines = lines;
    });
  }

  #resolve(path: string): string {
    return this.#system.pinned?.resolve(path) ?? path;
  }
}
