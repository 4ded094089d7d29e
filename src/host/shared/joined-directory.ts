import { EngineError, isEngineError } from "../../base/errors.ts";
import type { Timer } from "../../base/ports/clock.ts";
import { processLabel } from "../../coordination/ownership/process-label.ts";
import type { GuestDirectory } from "../../member/server/local/guest-directory.ts";
import { Presence } from "../../member/server/local/presence.ts";
import { DIRECTORY_CHECK_MS } from "../../store/storage/node/directory-monitor.ts";
import type { ElectionDeps } from "./election-deps.ts";
import type { HostDuties } from "./successor.ts";

/**
 * A host or guest process's state in a shared directory: the directory and store that the process
 * is pinned to, and the presence record that lists its leases.
 */
export class JoinedDirectory {
  /** The absolute path, with symbolic links unresolved. */
  readonly path: string;
  readonly #deps: ElectionDeps;
  readonly #onLost: (error: EngineError) => void;
  #directory: GuestDirectory | undefined;
  #presence: Presence | undefined;
  #timer: Timer | undefined;
  #isClosed = false;

  constructor(path: string, deps: ElectionDeps, onLost: (error: EngineError) => void) {
    this.path = path;
    this.#deps = deps;
    this.#onLost = onLost;
  }

  get current(): GuestDirectory | undefined {
    return this.#directory;
  }

  /** Opens and pins the directory if it exists. Throws `DATA_DIR_LOST` if it has disappeared. */
  async find(): Promise<GuestDirectory | undefined> {
    this.#directory ??= await this.#deps.openDirectory(this.path);
    this.#directory?.assertUnchanged();
    return this.#directory;
  }

  /**
   * Like `find`, but throws if the directory is missing: the lock attempt should have created it.
   */
  async require(): Promise<GuestDirectory> {
    const directory = await this.find();
    if (directory !== undefined) return directory;
    const message = `the data directory ${this.path} was deleted during startup`;
    throw new EngineError("DATA_DIR_LOST", message);
  }

  async showPresence(
    directory: GuestDirectory,
    isCandidate: boolean,
    { listens = false, backsUp = false }: HostDuties,
  ): Promise<void> {
    this.#presence ??= await Presence.show(
      directory.lockDirectory,
      directory.system,
      listens,
      backsUp,
    );
    this.introduce(isCandidate);
  }

  /** Lets the other processes know whether they can count on this process to take over. */
  introduce(isCandidate: boolean): void {
    this.#presence?.introduce(processLabel, isCandidate);
  }

  recordLostSettings(names: readonly string[]): void {
    this.#presence?.recordLostSettings(names);
  }

  /** The number of processes that should try to take over before this one. */
  async rank(): Promise<number> {
    return (await this.#presence?.rank()) ?? 0;
  }

  /** Ties a lease to the lifetime of this process, until `lost` aborts. */
  hold(lease: number, lost: AbortSignal): void {
    const presence = this.#presence;
    if (presence === undefined || lost.aborted) return;
    presence.hold(lease);
    lost.addEventListener("abort", () => presence.letGo(lease), { once: true });
  }

  /** Remembers which store is being served, and checks every second that it still exists. */
  watchStore(directory: GuestDirectory): void {
    directory.pinStore();
    directory.assertUnchanged();
    if (this.#timer === undefined) this.#schedule();
  }

  /** Checks now whether the directory or its store is gone, and calls `onLost` if so. */
  isLost(): boolean {
    try {
      this.#directory?.assertUnchanged();
      return false;
    } catch (error) {
      // Other errors, such as running out of descriptors, do not prove a loss.
      if (!isEngineError(error, "DATA_DIR_LOST")) return false;
      this.#onLost(error);
      return true;
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#timer?.cancel();
    // If the presence record cannot be removed now, the next host removes it.
    await this.#presence?.close().catch(() => undefined);
    this.#directory?.close();
  }

  /**
   * Guest processes also check, because the host that would notify them may be frozen or absent.
   */
  #schedule(): void {
    this.#timer = this.#deps.clock.setTimer(DIRECTORY_CHECK_MS, () => {
      if (this.#isClosed || this.isLost()) return;
      this.#schedule();
      // Fails until the host restores the lock directory. Leases rely on their TTL meanwhile.
      this.#presence?.restore().catch(() => undefined);
    });
  }
}
