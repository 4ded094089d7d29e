import type { ModelListener } from "./model-sockets.js";

/** An entry in the model's file system. */
export type Entry =
  | { readonly kind: "directory" }
  | { readonly kind: "file"; text: string; mtimeMs: number }
  | { readonly kind: "socket"; readonly mtimeMs: number; listener: ModelListener | undefined };

/** A process's next action: a system call or the delivery of a system event. */
interface Step {
  readonly process: ProcessState;
  readonly run: () => void;
}

interface Alarm extends Step {
  readonly atMs: number;
}

/** The scheduling state of a process. */
export interface ProcessState {
  readonly pid: number;
  state: "runs" | "frozen" | "dead";
  /** If true, the process silently drops new connections, as libuv does on EMFILE. */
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
 * A model of one machine's files, Unix sockets and clock. Each system call is a step that takes
 * effect when it is scheduled. Only one process runs between two steps.
 */
export class ModelMachine {
  nowMs = 0;
  readonly entries = new Map<string, Entry>([["/tmp", { kind: "directory" }]]);
  /** Directories whose file system does not support sockets. */
  readonly socketless = new Set<string>();
  /** On macOS, a frozen process refuses connections, as it does once its backlog is full. */
  platform: "linux" | "darwin" = "linux";
  hasKernelLock = false;
  kernelLockHolder: ProcessState | undefined;
  readonly processes = new Map<number, ProcessState>();
  #steps: Step[] = [];
  #alarms: Alarm[] = [];

  /** Queues a step for a process, unless it is dead. */
  next(process: ProcessState, run: () => void): void {
    if (process.state !== "dead") this.#steps.push({ process, run });
  }

  /** Models a system call, which takes effect and returns in one step. */
  call<T>(process: ProcessState, effect: () => T): Promise<T> {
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

  alarm(process: ProcessState, delayMs: number, run: () => void): () => void {
    const alarm = { process, atMs: this.nowMs + delayMs, run };
    this.#alarms.push(alarm);
    return () => {
      this.#alarms = this.#alarms.filter((other) => other !== alarm);
    };
  }

  /**
   * Runs one ready step. `choose` picks its index, where 0 is the oldest. Time advances only if no
   * step is ready. Returns false if nothing can ever run again.
   */
  step(choose: (choices: number) => number): boolean {
    const ready = this.#steps.filter(({ process }) => process.state === "runs");
    if (ready.length === 0) return this.pass() && this.step(choose);
    const step = ready[choose(ready.length)]!;
    this.#steps.splice(this.#steps.indexOf(step), 1);
    step.run();
    return true;
  }

  /** Advances time to the next timer of a running process. Returns false if there is none. */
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

  /** Drops a process's pending steps and timers and releases its kernel lock. */
  forget(process: ProcessState): void {
    if (this.kernelLockHolder === process) this.kernelLockHolder = undefined;
    this.#steps = this.#steps.filter((step) => step.process !== process);
    this.#alarms = this.#alarms.filter((alarm) => alarm.process !== process);
  }
}
