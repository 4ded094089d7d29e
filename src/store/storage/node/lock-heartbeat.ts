import { statfsSync, utimesSync } from "node:fs";
import { basename } from "node:path";
import type { Timer } from "../../../base/ports/clock.ts";
import { sleep } from "../../../base/timing/sleep.ts";
import { isNoSpace } from "../storage-errors.ts";
import { bestEffort } from "./at-exit.ts";
import { HOLDER_NAME, type HolderFields, type HolderRecord, readRecords } from "./holder-record.ts";
import { type LocalSystem, localSystem, platformOf } from "./local-system.ts";
import { listContenders } from "./lock-socket.ts";
import type { Machine } from "./this-machine.ts";

const beatMs = 2_000;
/**
 * A holder that cannot be reached directly is considered dead after this long without a heartbeat.
 */
export const heartbeatTimeoutMs = 3 * beatMs;
const pollMs = 250;
/** A holder writes this many heartbeats after its start, and after another contender has appeared. */
const beatsPerCall = 2;
/** How far ahead a resting holder dates its record. It beats again when half of that has passed. */
const postdatedMs = 365 * 24 * 60 * 60_000;
/** The types of ext4, XFS, Btrfs, ZFS and F2FS, which two machines cannot mount at once. */
const unsharedFileSystems = new Set([0xef53, 0x58465342, 0x9123683e, 0x2fc12fc1, 0xf2f52010]);

/** Whether no other machine can reach `path` except through a network file system. Linux only. */
export function isOnLocalDisk(path: string, system: LocalSystem): boolean {
  let isLocal = false;
  bestEffort(() => {
    const resolved = system.pinned?.resolve(path) ?? path;
    isLocal = platformOf(system).hasProc && unsharedFileSystems.has(statfsSync(resolved).type);
  });
  return isLocal;
}

export interface HeartbeatSetup extends Pick<HolderFields, "lock" | "flock" | "localDisk"> {
  readonly machine: Machine;
}

/**
 * Rewrites the lock holder's record while another process contends for the lock. That protects a volume
 * mounted on two machines, where each machine's sockets look dead to the other. It is a safeguard against
 * accidents, not a lock: a holder that is blocked for longer than the timeout looks dead.
 *
 * Otherwise the holder writes nothing, so that the disk can rest. It dates its record in the future,
 * which makes contenders of every version wait for a heartbeat (rule: one-machine).
 */
export class LockHeartbeat {
  readonly #system: LocalSystem;
  readonly #directory: string;
  readonly #path: string;
  readonly #fields: Omit<HolderFields, "beats">;
  #timer: Timer | undefined;
  #beats = 0;
  #written = "";
  #writing: Promise<void> | undefined;
  #contenders: readonly string[] = [];
  #beatsOwed = beatsPerCall;
  #isStopped = false;

  private constructor(
    directory: string,
    { machine, ...setup }: HeartbeatSetup,
    system: LocalSystem,
  ) {
    this.#system = system;
    this.#directory = directory;
    this.#path = `${directory}/${HOLDER_NAME}`;
    this.#fields = {
      name: machine.name,
      pid: system.pid,
      program: programName(),
      sinceMs: system.clock.wallMs(),
      machine: machine.id,
      directory: system.pinned?.id,
      readsRenewalFiles: true,
      ...setup,
    };
  }

  /** Resolves when the first heartbeat has been written. */
  static async start(
    lockDirectory: string,
    setup: HeartbeatSetup,
    system: LocalSystem = localSystem,
  ): Promise<LockHeartbeat> {
    const heartbeat = new LockHeartbeat(lockDirectory, setup, system);
    heartbeat.#schedule();
    await heartbeat.beat();
    return heartbeat;
  }

  /**
   * Writes a heartbeat. Only one write runs at a time, in case the disk hangs. Errors are ignored,
   * because the log reports a failing disk.
   */
  beat(): Promise<void> {
    if (this.#writing !== undefined) return this.#writing;
    this.#beats += 1;
    const text = `${JSON.stringify({ ...this.#fields, beats: this.#beats })}\n`;
    const written = this.#write(text).catch(() => undefined);
    this.#writing = written.finally(() => {
      this.#writing = undefined;
    });
    return this.#writing;
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#timer?.cancel();
    await this.#writing;
    await this.#system.files.rm(this.#path, { force: true });
  }

  #schedule(): void {
    this.#timer = this.#system.clock.setTimer(beatMs, () => {
      this.#schedule();
      void this.#beatIfNeeded();
    });
  }

  async #beatIfNeeded(): Promise<void> {
    const { clock, files, pinned } = this.#system;
    // If either call fails, a heartbeat is the safe choice.
    const names = await listContenders(this.#directory, this.#system).catch(() => undefined);
    const stats = await files.lstat(this.#path).catch(() => undefined);
    const isNew = (name: string) => name !== this.#fields.lock && !this.#contenders.includes(name);
    if (names?.some(isNew) !== false) this.#beatsOwed = beatsPerCall;
    this.#contenders = names ?? [];
    const isPostdated = (stats?.mtimeMs ?? 0) > clock.wallMs() + postdatedMs / 2;
    if (this.#isStopped || (this.#beatsOwed === 0 && isPostdated)) return;
    this.#beatsOwed = Math.max(0, this.#beatsOwed - 1);
    await this.beat();
    if (this.#isStopped || this.#beatsOwed > 0) return;
    const seconds = (clock.wallMs() + postdatedMs) / 1_000;
    // If the file system refuses or ignores the date, the heartbeats continue.
    bestEffort(() => utimesSync(pinned?.resolve(this.#path) ?? this.#path, seconds, seconds));
  }

  /**
   * A torn record would look like it came from another machine, so the file is replaced atomically
   * unless only the digits of `beats` change. Overwriting those leaves the page in the cache,
   * whereas each replacement writes at least 4 KiB to the disk.
   */
  async #write(text: string): Promise<void> {
    const { files } = this.#system;
    const previous = this.#written;
    this.#written = text;
    if (previous.length === text.length && (await this.#holdsOnly(previous))) {
      return files.writeFile(this.#path, text, { flag: "r+" });
    }
    const unfinished = `${this.#path}.tmp`;
    try {
      await files.writeFile(unfinished, text);
      await files.rename(unfinished, this.#path);
    } catch (error) {
      if (!isNoSpace(error)) throw error;
      // Overwrite the old record in place, or it would still name a holder that is dead or looks
      // frozen.
      const { size } = await files.lstat(this.#path);
      await files.writeFile(this.#path, text.padEnd(size), { flag: "r+" });
    }
  }

  /** Whether the file holds `text` and has no hard link, through which a copy would look alive. */
  async #holdsOnly(text: string): Promise<boolean> {
    const { files } = this.#system;
    const found = Promise.all([files.lstat(this.#path), files.readFile(this.#path, "utf8")]);
    // A record that is missing or unreadable gets replaced.
    return await found.then(
      ([{ nlink }, stored]) => nlink === 1 && stored === text,
      () => false,
    );
  }
}

/**
 * Waits for a heartbeat until the holder has been silent for `timeoutMs`. Returns the name of the
 * holder's machine, or `undefined` if no heartbeat came. `lastMs` is the time of the last sign of
 * life other than a heartbeat. Both `lastMs` and `nowMs` are file system times, which may differ
 * from our clock.
 */
export async function awaitHeartbeat(
  lockDirectory: string,
  { nowMs, lastMs }: { readonly nowMs: number; readonly lastMs: number },
  timeoutMs: number,
  system: LocalSystem = localSystem,
): Promise<string | undefined> {
  const { clock } = system;
  const before = await readRecords(lockDirectory, system);
  const isNew = ({ text }: HolderRecord): boolean => before.every((seen) => seen.text !== text);
  // A timestamp from a holder whose clock was ahead must not prolong the wait.
  const silentMs = Math.max(0, nowMs - Math.max(lastMs, ...before.map((seen) => seen.changedMs)));
  const deadlineMs = clock.nowMs() + timeoutMs - silentMs;
  while (clock.nowMs() < deadlineMs) {
    await sleep(system.clock, pollMs);
    const records = await readRecords(lockDirectory, system);
    if (records.length < before.length) return undefined;
    const beat = records.find(isNew);
    if (beat !== undefined) return beat.name ?? "another machine";
  }
  return undefined;
}

/** Returns a short form of the command line, such as `node app.mjs`. */
function programName(): string {
  return [process.argv0, ...process.argv.slice(1, 2)].map((part) => basename(part)).join(" ");
}
