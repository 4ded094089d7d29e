import { basename } from "node:path";
import { sleep, type Timer } from "@d-engine/core";
import { isNoSpace } from "../storage-errors.js";
import { HOLDER_NAME, type HolderFields, type HolderRecord, readRecords } from "./holder-record.js";
import { type LocalSystem, localSystem } from "./local-system.js";
import type { Machine } from "./this-machine.js";

const beatMs = 2_000;
/**
 * A holder that cannot be reached directly is considered dead after this long without a heartbeat.
 */
export const heartbeatTimeoutMs = 3 * beatMs;
const pollMs = 250;

export interface HeartbeatSetup extends Pick<HolderFields, "lock" | "flock"> {
  readonly machine: Machine;
}

/**
 * Rewrites the lock holder's record every two seconds. This lets guest processes detect a suspended
 * host, and protects a volume mounted on two machines, where each machine's sockets look dead to
 * the other. It is a safeguard against accidents, not a lock: a holder that is blocked for longer
 * than the timeout looks dead.
 */
export class LockHeartbeat {
  readonly #system: LocalSystem;
  readonly #path: string;
  readonly #fields: Omit<HolderFields, "beats">;
  #timer: Timer | undefined;
  #beats = 0;
  #written = "";
  #writing: Promise<void> | undefined;

  private constructor(path: string, { machine, ...setup }: HeartbeatSetup, system: LocalSystem) {
    this.#system = system;
    this.#path = path;
    this.#fields = {
      id: machine.legacyId ?? machine.id,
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
    const heartbeat = new LockHeartbeat(`${lockDirectory}/${HOLDER_NAME}`, setup, system);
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
    this.#timer?.cancel();
    await this.#writing;
    await this.#system.files.rm(this.#path, { force: true });
  }

  #schedule(): void {
    this.#timer = this.#system.clock.setTimer(beatMs, () => {
      this.#schedule();
      void this.beat();
    });
  }

  /**
   * A torn record would look like it came from another machine, so the file is replaced atomically
   * unless only the digits of `beats` change. Overwriting those leaves the page in the cache,
   * whereas each replacement writes at least 4 KiB to the disk, 177 MB a day.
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
