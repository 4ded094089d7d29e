import { existsSync } from "node:fs";
import { dirname } from "node:path";
import type { KernelLock } from "../../../platform/platform.ts";
import { filesSync } from "../../../platform/threads/files-sync.ts";
import type { DirectoryLock } from "../file-system.ts";
import { HOLDER_NAME } from "./holder-record.ts";
import type { LocalSystem } from "./local-system.ts";
import type { LockHeartbeat } from "./lock-heartbeat.ts";
import { askOwner } from "./lock-inquiry.ts";
import { removeSocketSync, socketBehind } from "./lock-pointer.ts";
import { type LockSocket, listContenders } from "./lock-socket.ts";

/** The socket in the lock directory on which the lock holder serves guest processes. */
export const HOST_SOCKET_NAME = "node";

interface HeldLockParts {
  readonly directory: string;
  readonly id: string;
  readonly system: LocalSystem;
  readonly socket: LockSocket;
  readonly heartbeat: LockHeartbeat;
  readonly kernelLock: KernelLock;
}

/** A directory lock that this process holds. */
export class HeldLock implements DirectoryLock {
  readonly #parts: HeldLockParts;
  /**
   * Whether the socket was missing and we have yet to confirm that no other process took the lock.
   */
  #isInDoubt = false;
  #released: Promise<void> | undefined;

  constructor(parts: HeldLockParts) {
    this.#parts = parts;
  }

  /** The name of the lock socket. */
  get id(): string {
    return this.#parts.id;
  }

  /**
   * Restores the lock's files if they were deleted. While they are missing, a process that cannot
   * see the kernel lock can take the directory; `takenBy` is then that process's pid.
   */
  async restore(): Promise<"intact" | "restored" | { readonly takenBy: number | undefined }> {
    const { directory, id, system, socket, heartbeat } = this.#parts;
    if (await socket.restore()) this.#isInDoubt = true;
    if (!this.#isInDoubt) return "intact";
    for (const name of await listContenders(directory, system)) {
      if (name === id) continue;
      const path = await socketBehind(`${directory}/${name}`, system);
      const status = await askOwner(path, { awaitsDecision: true, evicts: false }, system);
      if (status.kind === "alive" && status.saidHeld) return { takenBy: status.pid };
    }
    this.#isInDoubt = false;
    if (this.#released === undefined) await heartbeat.beat();
    return "restored";
  }

  /** Tells the guest processes that are waiting for this holder to stop instead of taking over. */
  announceLoss(message: string, kind: "lost" | "damaged" = "lost"): void {
    this.#parts.socket.announceLoss(message, kind);
  }

  release(): Promise<void> {
    const { heartbeat, socket, kernelLock } = this.#parts;
    this.#released ??= heartbeat
      .stop()
      .finally(() => socket.close())
      .finally(kernelLock.release);
    return this.#released;
  }
}

/**
 * Removes an exiting holder's sockets, because `fs.cp` refuses to copy sockets. If its lock socket
 * is already gone, the files belong to another holder and are left alone.
 */
export function removeHolderSync(lockSocket: string): void {
  if (!existsSync(lockSocket)) return;
  const directory = dirname(lockSocket);
  removeSocketSync(`${directory}/${HOST_SOCKET_NAME}`);
  filesSync.rm(`${directory}/${HOLDER_NAME}`, { force: true });
  removeSocketSync(lockSocket);
}
