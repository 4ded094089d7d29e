import type { ModelListener } from "./model-sockets.js";

/** What a name in the model's file system stands for. */
export type Entry =
  | { readonly kind: "directory" }
  | { readonly kind: "file"; text: string; mtimeMs: number }
  | { readonly kind: "socket"; readonly mtimeMs: number; listener: ModelListener | undefined };

/** Something that a process does next: a call into the system, or the arrival of what the system tells. */
interface Step {
  readonly process: Life;
  readonly run: () => void;
}

interface Alarm extends Step {
  readonly atMs: number;
}

/** Whether a process gets its turns. */
export interface Life {
  readonly pid: number;
  state: "runs" | "frozen" | "dead";
  /** It accepts and closes new connections without seeing them, as libuv does at EMFILE. */
  readonly isOutOfDescriptors: boolean;
}

export class SystemError extends Error {
  readonly code: string;

  constructor(code: string, path: string) {
    super(`${code}: ${path}`);
    this.code = code;
  }
}

/**
 * One machine with its files, Unix sockets and time. Each call of a process into it is a step, which
 * takes effect when the schedule says so; between two steps only the code of one process runs.
 */
export class ModelMachine {
  nowMs = 0;
  readonly entries = new Map<string, Entry>([["/tmp", { kind: "directory" }]]);
  /** Directories on a file system without sockets. */
  readonly socketless = new Set<string>();
  /** On macOS, a frozen process refuses connections, as it does once its backlog is full. */
  platform: "linux" | "darwin" = "linux";
  hasKernelLock = false;
  kernelLockHolder: Life | undefined;
  readonly processes = new Map<number, Life>();
  #steps: Step[] = [];
  #alarms: Alarm[] = [];

  /** Queues a step of a process. One that is dead takes none. */
  next(process: Life, run: () => void): void {
    if (process.state !== "dead") this.#steps.push({ process, run });
  }

  /** A call into the system: takes effect in one step, with its answer. */
  call<T>(process: Life, effect: () => T): Promise<T> {
    return new Promise((resolve, reject) => {
      this.next(process, () => {
        try {
          resolve(effect());
        } catch (error) {
          reject(error);
        }
      });
    });
  }

  alarm(process: Life, delayMs: number, run: () => void): () => void {
    const alarm = { process, atMs: this.nowMs + delayMs, run };
    this.#alarms.push(alarm);
    return () => {
      this.#alarms = this.#alarms.filter((other) => other !== alarm);
    };
  }

  /**
   * Takes one of the steps that could be next; `choose` gets their number, and 0 is the one that waits
   * longest. Time passes only when there is none. False: nothing will ever happen again.
   */
  step(choose: (choices: number) => number): boolean {
    const ready = this.#steps.filter(({ process }) => process.state === "runs");
    if (ready.length === 0) return this.pass() && this.step(choose);
    const step = ready[choose(ready.length)]!;
    this.#steps.splice(this.#steps.indexOf(step), 1);
    step.run();
    return true;
  }

  /** Lets time pass until the next timer of a process that gets its turns; false when there is none. */
  pass(): boolean {
    const alarms = this.#alarms.filter(({ process }) => process.state === "runs");
    const atMs = Math.min(...alarms.map((alarm) => alarm.atMs));
    if (alarms.length === 0) return false;
    this.nowMs = Math.max(this.nowMs, atMs);
    const first = alarms.find((alarm) => alarm.atMs === atMs)!;
    this.#alarms.splice(this.#alarms.indexOf(first), 1);
    this.#steps.push(first);
    return true;
  }

  /** Takes back what a process has under way, and lets go of its sockets. */
  forget(process: Life): void {
    if (this.kernelLockHolder === process) this.kernelLockHolder = undefined;
    this.#steps = this.#steps.filter((step) => step.process !== process);
    this.#alarms = this.#alarms.filter((alarm) => alarm.process !== process);
  }
}
