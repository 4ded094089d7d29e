import { basename } from "node:path";
import type { Timer } from "@d-engine/core";
import { isNoSpace } from "../storage-errors.js";
import { HOLDER_NAME, type HolderFields, type HolderRecord, readRecords } from "./holder-record.js";
import { type LocalSystem, localSystem, sleep } from "./local-system.js";
import type { Machine } from "./this-machine.js";

const beatMs = 2_000;
/** A holder that cannot be asked directly counts as gone after this long without a heartbeat. */
export const heartbeatTimeoutMs = 3 * beatMs;
const pollMs = 250;

export interface HeartbeatSetup extends Pick<HolderFields, "lock" | "flock"> {
  readonly machine: Machine;
}

/**
 * Rewrites the holder's record every two seconds. This shows guests that their host is stopped, and guards
 * a volume that two machines have mounted, where each one's sockets look dead to the other. It guards
 * against an accident and is not a lock: a holder that is blocked for longer goes unnoticed.
 */
export class LockHeartbeat {
  readonly #system: LocalSystem;
  readonly #path: string;
  readonly #fields: Omit<HolderFields, "beats">;
  #timer: Timer | undefined;
  #beats = 0;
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

  /** One write at a time, as a disk may hang. A disk that fails also fails the log, which reports it. */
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

  /** Atomic, because a torn record would look like one of another machine. */
  async #write(text: string): Promise<void> {
    const { files } = this.#system;
    const unfinished = `${this.#path}.tmp`;
    try {
      await files.writeFile(unfinished, text);
      await files.rename(unfinished, this.#path);
    } catch (error) {
      if (!isNoSpace(error)) throw error;
      // Reuse the space of the old record, which would otherwise name a holder that is gone or seems frozen.
      const { size } = await files.lstat(this.#path);
      await files.writeFile(this.#path, text.padEnd(size), { flag: "r+" });
    }
  }
}

/**
 * Waits for a heartbeat until the holder has been silent for `timeoutMs`. Returns the name of its machine,
 * or `undefined` if none came. `nowMs` and `lastMs`, the last other sign of life, are times of the file
 * system, whose clock may not be ours.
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
  // A holder whose clock was ahead does not prolong the wait.
  const silentMs = Math.max(0, nowMs - Math.max(lastMs, ...before.map((seen) => seen.changedMs)));
  const deadlineMs = clock.nowMs() + timeoutMs - silentMs;
  while (clock.nowMs() < deadlineMs) {
    await sleep(pollMs, system);
    const records = await readRecords(lockDirectory, system);
    if (records.length < before.length) return undefined;
    const beat = records.find(isNew);
    if (beat !== undefined) return beat.name ?? "another machine";
  }
  return undefined;
}

/** The command line in short, such as `node app.mjs`. */
function programName(): string {
  return [process.argv0, ...process.argv.slice(1, 2)].map((part) => basename(part)).join(" ");
}
