import type { JobOptions } from "d-engine/jobs";
import { Prng } from "../../../../harness/index.ts";
import { logUniformInteger, times } from "../draws.ts";

/** Planned jobs go to `main`, and those with a `dedupe` key to `sync`. `batch` runs in batches. */
export const QUEUES = ["main", "side", "batch", "sync"] as const;
export type QueueName = (typeof QUEUES)[number];

/** No round lasts this long, so only a repair ends such a delay. */
export const DAY_MS = 86_400_000;

export interface ChildrenOperation {
  readonly kind: "children";
  readonly queue: QueueName;
  readonly count: number;
  /** Decides the children's scripts. */
  readonly seed: number;
  /** How many more generations may follow. */
  readonly depth: number;
  /**
   * `endless` and `abandoned` children never end by themselves. The parent waits for the former
   * until it is canceled, and continues without the latter.
   */
  readonly mode: "one" | "all" | "settled" | "endless" | "abandoned";
}

export type Operation = { readonly name: string } & (
  | {
      readonly kind: "step";
      readonly durationMs: number;
      readonly bytes: number;
      readonly writes: boolean;
      readonly throwsOnce: boolean;
    }
  | { readonly kind: "sleep"; readonly forMs: number }
  | { readonly kind: "wait"; readonly timeoutMs: number | undefined }
  /** A race of a signal with a sleep, or without `sleepMs` with another signal. */
  | { readonly kind: "race"; readonly sleepMs: number | undefined }
  | { readonly kind: "retryLater"; readonly delayMs: number; readonly pauseQueue: boolean }
  | ChildrenOperation
);

/** The data of a job, which says all that its handler does. */
export interface Script {
  /** Unique. */
  readonly name: string;
  readonly parentId?: string;
  readonly dedupe?: string;
  /** The operations of a stage run side by side. */
  readonly stages: readonly (readonly Operation[])[];
  /** Whether each run takes the stages in another order, as after a deploy. */
  readonly reorders: boolean;
  /** Until the round's repair, this many attempts end in `failure`, after `failsAfter` stages. */
  readonly failures: number;
  /** `crash` ends an isolated handler's thread or process. `cue` waits for its worker to be killed. */
  readonly failure: "throw" | "permanent" | "timeout" | "crash" | "cue";
  readonly failsAfter: number;
  readonly attempts: number;
  readonly timeoutMs?: number;
  readonly backoffMs: number;
  readonly computesBackoff: boolean;
  readonly writes: boolean;
  readonly reportsProgress: boolean;
}

/** A job that does nothing, and that no number of kills can fail. */
export const PLAIN: Omit<Script, "name"> = {
  stages: [],
  reorders: false,
  failures: 0,
  failure: "throw",
  failsAfter: 0,
  attempts: 1_000,
  backoffMs: 0,
  computesBackoff: false,
  writes: false,
  reportsProgress: false,
};

export function resultOf(name: string): string {
  return `result of ${name}`;
}

export function childName(parentId: string, step: string, index: number): string {
  return `${parentId}/${step}/${index}`;
}

/** Returns the names of the signals that an operation waits for. */
export function signalsOf(operation: Operation): string[] {
  const { name, kind } = operation;
  if (kind === "race" && operation.sleepMs === undefined) return [name, `${name}-rival`];
  return kind === "wait" || kind === "race" ? [name] : [];
}

export function optionsOf({ attempts, timeoutMs, backoffMs, computesBackoff }: Script): JobOptions {
  // If the worker's `backoff` were ignored, the job would not end.
  const backoff = { fixedMs: computesBackoff ? DAY_MS : backoffMs };
  return { attempts, backoff, ...(timeoutMs !== undefined && { timeoutMs }) };
}

/** Returns the same children in every run of their parent. */
export function childrenOf(parentId: string, operation: Operation & ChildrenOperation) {
  const { count, depth, mode, queue } = operation;
  const random = new Prng(operation.seed);
  const writer = new ScriptWriter(random);
  const group = count <= 10 && random.chance(0.3) ? `${parentId}/${operation.name}` : undefined;
  const busyShare = Math.min(1, 4 / count);
  return times(count, (index) => {
    const name = childName(parentId, operation.name, index);
    const isBusy = random.chance(busyShare);
    let script: Script = { ...PLAIN, name };
    if (mode === "endless" || mode === "abandoned")
      script = writer.endless(name, isBusy ? depth : 0);
    else if (isBusy)
      script = writer.script(name, queue === "batch" ? [] : writer.childStages(depth));
    return { data: { ...script, parentId }, ...optionsOf(script), ...(group && { group }) };
  });
}

/** Draws scripts and their parts. */
export class ScriptWriter {
  readonly #random: Prng;
  #serial = 0;

  constructor(random: Prng) {
    this.#random = random;
  }

  script(name: string, stages: Script["stages"], shape?: Partial<Script>): Script {
    const random = this.#random;
    const attempts = random.between(1, 5);
    return {
      name,
      stages,
      reorders: random.chance(0.3),
      failures: random.pick([0, 0, 0, 1, 2, attempts]),
      failure: random.weighted({ throw: 8, permanent: 1, crash: 1 }),
      failsAfter: random.between(0, stages.length),
      attempts,
      backoffMs: this.size(0, 400),
      computesBackoff: random.chance(0.4),
      writes: random.chance(0.5),
      reportsProgress: random.chance(0.3),
      ...shape,
    };
  }

  /** Returns a job that waits forever, for a signal or for children like itself. */
  endless(name: string, depth: number): Script {
    const wait = depth > 0 ? this.children(2, depth - 1, "endless") : this.wait(undefined);
    return { ...PLAIN, name, stages: [[wait]] };
  }

  /** No signal is sent to a child, so its waits time out. */
  childStages(depth: number): Operation[][] {
    const random = this.#random;
    const draws = [
      () => this.step(),
      () => this.step(),
      () => this.sleep(),
      () => this.wait(this.size(0, 300)),
      () => (depth > 0 ? this.children(this.size(1, 3), depth - 1) : this.step()),
    ];
    return times(random.between(0, 2), () => [random.pick(draws)()]);
  }

  step(durationMs = this.size(0, 200)): Operation {
    const random = this.#random;
    const bytes = this.size(0, random.chance(0.1) ? 20_000 : 400);
    const [writes, throwsOnce] = [random.chance(0.5), random.chance(0.1)];
    return { kind: "step", name: this.#name(), durationMs, bytes, writes, throwsOnce };
  }

  sleep(forMs = this.size(0, 1_000)): Operation {
    return { kind: "sleep", name: this.#name(), forMs };
  }

  wait(timeoutMs: number | undefined): Operation {
    return { kind: "wait", name: this.#name(), timeoutMs };
  }

  race(): Operation {
    const sleepMs = this.#random.chance(0.5) ? this.size(20, 500) : undefined;
    return { kind: "race", name: this.#name(), sleepMs };
  }

  retryLater(pauseQueue: boolean): Operation {
    return { kind: "retryLater", name: this.#name(), delayMs: this.size(50, 400), pauseQueue };
  }

  children(count: number, depth: number, given?: ChildrenOperation["mode"]): Operation {
    const random = this.#random;
    const mode = given ?? random.pick([count === 1 ? "one" : "all", "settled"] as const);
    // Jobs in a batch cannot wait.
    const mustWait = mode === "endless" || mode === "abandoned";
    const queue = random.weighted({ main: 1, side: 2, batch: mustWait ? 0 : 1 });
    const seed = random.uint32();
    return { kind: "children", name: this.#name(), queue, count, seed, depth, mode };
  }

  size(min: number, max: number): number {
    return logUniformInteger(this.#random, min, max);
  }

  #name(): string {
    return `s${++this.#serial}`;
  }
}
