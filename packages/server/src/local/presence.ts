import { closeSync, constants, openSync, rmSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { isDead, type LocalSystem, localSystem, NamedSocket } from "@d-engine/storage";
import { atExit, bestEffort, removeSocketSync, replaceFileSync } from "@d-engine/storage/internal";
import {
  formatLeaseList,
  guestEnding,
  type ListHeader,
  leasesEnding,
  ownHeader,
} from "./lease-list.js";

/** Ended leases stay in the file until it has this many lines more than it needs. */
const linesToSpare = 1_000;

/**
 * Shows the host that this process is alive, and which leases end with it. The kernel closes the socket
 * however the process dies, and the host then revokes those leases at once.
 */
export class Presence {
  /** The path of the socket and the list, without their endings. */
  readonly #guest: string;
  readonly #system: LocalSystem;
  readonly #header: ListHeader;
  readonly #socket: NamedSocket;
  readonly #cancelExit: (() => void) | undefined;
  readonly #leases = new Set<number>();
  /** Lines of leases in the file; `undefined` if it is missing, or may end in a torn line. */
  #lines: number | undefined;
  #isClosed = false;

  private constructor(guest: string, system: LocalSystem, header: ListHeader, socket: NamedSocket) {
    this.#guest = guest;
    this.#system = system;
    this.#header = header;
    this.#socket = socket;
    this.#cancelExit = system.pinned && atExit(() => this.#exit());
  }

  static async show(lockDirectory: string, system: LocalSystem = localSystem): Promise<Presence> {
    // The letter tells the host that this is not a process of version 0.2.0.
    const id = `g${system.drawName()}`;
    const header = await ownHeader(system);
    const server = system.net.createServer((socket) => socket.unref().destroy());
    const socket = await NamedSocket.publish(lockDirectory, id + guestEnding, server, { system });
    return new Presence(join(lockDirectory, id), system, header, socket);
  }

  /** The number of live processes whose names come before this one's. */
  async rank(): Promise<number> {
    const directory = dirname(this.#guest);
    const own = basename(this.#guest) + guestEnding;
    const names = await this.#system.files.readdir(directory);
    const before = names.filter((name) => name.endsWith(guestEnding) && name < own);
    // The socket of the host that has just died is still there.
    const dead = await Promise.all(
      before.map((name) => isDead(join(directory, name), this.#system)),
    );
    return dead.filter((isGone) => !isGone).length;
  }

  /** Makes the lease end with this process. Synchronous, so that it is listed before anything relies on it. */
  hold(lease: number): void {
    this.#leases.add(lease);
    const lines = this.#lines;
    if (lines !== undefined) this.#write(lines + 1, () => this.#append(`${lease}\n`));
    if (this.#lines === undefined) this.#rewrite();
  }

  letGo(lease: number): void {
    this.#leases.delete(lease);
    if ((this.#lines ?? 0) > this.#leases.size + linesToSpare) this.#rewrite();
  }

  /** Restores the socket and the list if they were deleted, or could not be written before. */
  async restore(): Promise<void> {
    const wasDeleted = await this.#socket.restore();
    if (this.#leases.size > 0 && (wasDeleted || this.#lines === undefined)) this.#rewrite();
  }

  /** Leases that are still held expire by themselves. */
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

  /** `fs.cp` refuses to copy sockets. A plain file in its place still lets the host find the leases. */
  #exit(): void {
    const { pinned } = this.#system;
    const socket = this.#guest + guestEnding;
    removeSocketSync(this.#resolve(socket));
    if (this.#leases.size > 0) replaceFileSync(socket, "", pinned);
    else rmSync(this.#resolve(this.#guest + leasesEnding), { force: true });
  }

  #rewrite(): void {
    const text = formatLeaseList(this.#header, this.#leases);
    this.#write(this.#leases.size, () =>
      replaceFileSync(this.#guest + leasesEnding, text, this.#system.pinned),
    );
  }

  /** Does not create the file, which would lack its header. */
  #append(line: string): void {
    const path = this.#resolve(this.#guest + leasesEnding);
    const fd = openSync(path, constants.O_WRONLY | constants.O_APPEND);
    try {
      writeFileSync(fd, line);
    } finally {
      closeSync(fd);
    }
  }

  /** A lease that cannot be listed, on a full disk for example, expires by itself when its holder dies. */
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
