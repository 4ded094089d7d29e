import type { FileHandle } from "node:fs/promises";
import { hostname, uptime } from "node:os";
import { basename } from "node:path";
import type { Clock, Timer } from "@d-engine/core";
import { errnoOf, isNoSpace } from "../storage-errors.js";
import { type LocalSystem, localSystem } from "./local-system.js";

/** A running system: as long as it is not started again. */
export interface Machine {
  readonly id: string;
  /** For people. */
  readonly name: string;
}

export async function thisMachine({ files, clock }: LocalSystem = localSystem): Promise<Machine> {
  const name = hostname();
  try {
    const bootId = await files.readFile("/proc/sys/kernel/random/boot_id", "utf8");
    return { id: bootId.trim(), name };
  } catch (error) {
    if (errnoOf(error) === undefined) throw error;
    // To the minute, as the two clocks behind it do not agree exactly.
    const bootedMinute = Math.round((clock.wallMs() / 1_000 - uptime()) / 60);
    return { id: `${name} ${bootedMinute}`, name };
  }
}

const markName = "holder.json";
/** How often the holder of a lock shows that it lives. */
const beatMs = 2_000;
/** Without a sign of life for so long it does not. */
export const silentMs = 3 * beatMs;
const lookMs = 250;

/**
 * Guards a data directory on a volume that two machines have mounted: the sockets of the one look dead to
 * the other. The holder of the lock writes down its machine, and again every two seconds; who finds another
 * machine there waits for that. A guard against an accident, and no lock: a holder that is blocked for
 * longer is not seen, and a data directory belongs on a local disk.
 */
export class MachineMark {
  readonly #system: LocalSystem;
  readonly #path: string;
  readonly #machine: Machine;
  /** For whoever waits for the lock. */
  readonly #holder: { readonly pid: number; readonly program: string; readonly sinceMs: number };
  #timer: Timer | undefined;
  #beats = 0;
  #writing: Promise<void> | undefined;

  private constructor(path: string, machine: Machine, system: LocalSystem) {
    this.#system = system;
    this.#path = path;
    this.#machine = machine;
    const { pid, clock } = system;
    this.#holder = { pid, program: programName(), sinceMs: clock.wallMs() };
  }

  /** Shows from now on that `machine` has the lock whose files are in `directory`. */
  static async keep(
    directory: string,
    machine: Machine,
    system: LocalSystem = localSystem,
  ): Promise<MachineMark> {
    const mark = new MachineMark(markOf(directory), machine, system);
    mark.#beatAgain();
    await mark.#beat();
    return mark;
  }

  async release(): Promise<void> {
    this.#timer?.cancel();
    await this.#writing;
    await this.#system.files.rm(this.#path, { force: true });
  }

  #beatAgain(): void {
    this.#timer = this.#system.clock.setTimer(beatMs, () => {
      this.#beatAgain();
      void this.#beat();
    });
  }

  /** In one step: who is killed while he writes leaves nothing that looks like another machine. */
  async #write(text: string): Promise<void> {
    const { files } = this.#system;
    const unfinished = `${this.#path}.tmp`;
    try {
      await files.writeFile(unfinished, text);
      await files.rename(unfinished, this.#path);
    } catch (error) {
      if (!isNoSpace(error)) throw error;
      // The file that is there has its room. Left as it is, it would name a holder that is gone, or seems frozen.
      const { size } = await files.lstat(this.#path);
      await files.writeFile(this.#path, text.padEnd(size), { flag: "r+" });
    }
  }

  /** One at a time, as a disk may hang. One that takes nothing fails the log as well, and is reported there. */
  #beat(): Promise<void> {
    if (this.#writing !== undefined) return this.#writing;
    this.#beats += 1;
    const text = `${JSON.stringify({ ...this.#machine, ...this.#holder, beats: this.#beats })}\n`;
    const written = this.#write(text).catch(() => undefined);
    this.#writing = written.finally(() => {
      this.#writing = undefined;
    });
    return this.#writing;
  }
}

/**
 * The name of another machine on which a process has the lock; `undefined` when none shows a sign of life.
 * `fresh` is a file that was made just now: its time is that of the file system, which may not be ours.
 */
export async function otherMachine(
  directory: string,
  fresh: string,
  { id }: Machine,
  system: LocalSystem = localSystem,
): Promise<string | undefined> {
  const first = await look(markOf(directory), system);
  if (first === undefined || first.id === id) return undefined;
  const { mtimeMs: nowMs } = await system.files.lstat(fresh);
  return await livingHolder(directory, { nowMs, lastMs: first.changedMs }, silentMs, system);
}

/**
 * The name of the machine whose process has the lock, if it shows a sign of life before it has been silent
 * for `waitMs`. `nowMs` and `lastMs`, when somebody was last there, are times of the file system.
 */
export async function livingHolder(
  directory: string,
  { nowMs, lastMs }: { readonly nowMs: number; readonly lastMs: number },
  waitMs: number,
  system: LocalSystem = localSystem,
): Promise<string | undefined> {
  const { clock } = system;
  const path = markOf(directory);
  const first = await look(path, system);
  // Who was there last may have had a clock that was ahead; he is waited for no longer for that.
  const silentForMs = Math.max(0, nowMs - Math.max(lastMs, first?.changedMs ?? lastMs));
  const untilMs = clock.nowMs() + waitMs - silentForMs;
  while (clock.nowMs() < untilMs) {
    await pause(lookMs, clock);
    const again = await look(path, system);
    if (again === undefined && first !== undefined) return undefined;
    if (again !== undefined && again.text !== first?.text) return again.name;
  }
  return undefined;
}

/** Nothing else may keep the process from ending meanwhile. */
async function pause(delayMs: number, clock: Clock): Promise<void> {
  const process = clock.keepProcess?.();
  await new Promise<void>((resolve) => clock.setTimer(delayMs, resolve));
  process?.cancel();
}

function markOf(directory: string): string {
  return `${directory}/${markName}`;
}

/** What the holder of a lock has written down, and when it did so last; `undefined`: there is none, or it is writing just now. */
export async function markIn(
  directory: string,
  system: LocalSystem = localSystem,
): Promise<Record<string, unknown> | undefined> {
  const seen = await look(markOf(directory), system);
  if (seen === undefined) return undefined;
  try {
    return { ...(JSON.parse(seen.text) as object), changedMs: seen.changedMs };
  } catch {
    return undefined;
  }
}

/** As a person would type it, in short. */
function programName(): string {
  return [process.argv0, ...process.argv.slice(1, 2)].map((part) => basename(part)).join(" ");
}

/** Opens the file anew each time: a network file system then looks at it, and not into its cache. */
async function look(path: string, { files }: LocalSystem) {
  let file: FileHandle;
  try {
    file = await files.open(path, "r");
  } catch (error) {
    if (errnoOf(error) === "ENOENT") return undefined;
    throw error;
  }
  try {
    const { mtimeMs: changedMs } = await file.stat();
    const text = await file.readFile("utf8");
    return { changedMs, text, ...machineIn(text) };
  } finally {
    await file.close();
  }
}

/** What was cut off in the middle is of nobody that can be named. */
function machineIn(text: string): Machine {
  const nobody = { id: "", name: "another machine" };
  try {
    const { id, name } = JSON.parse(text) as Partial<Machine>;
    return typeof id === "string" && typeof name === "string" ? { id, name } : nobody;
  } catch {
    return nobody;
  }
}
