import {
  closeScope,
  openScope,
  runInScope,
  type Scope,
  type Task,
} from "@d-engine/coordination/internal";
import type { Write } from "./attempt-port.js";
import type { Call, StepCall } from "./call.js";

/** One call of a step's function. After a timeout, it is over although the function may still run. */
export interface StepAttempt {
  readonly call: StepCall;
  readonly number: number;
  /** The last outcome that the handler had got when it began. */
  readonly after: Call | undefined;
  /** The functions that it has given to `job.onComplete`. */
  writes?: Write[];
  /** The number that its last finished call with each name had. See `CallNames`. */
  uses?: Map<string, number>;
  isOver: boolean;
}

/** The steps of a run whose functions are running. Each has a scope, in which its own calls find it. */
export class WorkingSteps {
  readonly #task: Task;
  readonly #attempts = new Map<Scope, StepAttempt>();

  constructor(task: Task) {
    this.#task = task;
  }

  get count(): number {
    return this.#attempts.size;
  }

  async run<Context>(attempt: StepAttempt, work: (context: Context) => unknown, context: Context) {
    const scope = openScope("a step", this.#task);
    this.#attempts.set(scope, attempt);
    try {
      return await runInScope(scope, work, context);
    } finally {
      this.#attempts.delete(scope);
      closeScope(scope);
    }
  }

  /** Returns the innermost step that the current code runs in. */
  current(scopes?: readonly Scope[]): StepAttempt | undefined {
    if (this.#attempts.size === 0) return undefined;
    const scope = (scopes ?? this.#task.enclosures()).find((one) => this.#attempts.has(one));
    return scope && this.#attempts.get(scope);
  }

  /** Returns the attempts that are not waiting for a step inside them. */
  innermost(): StepAttempt[] {
    const all = [...this.#attempts.values()];
    const outer = new Set(all.map(({ call }) => call.entry.within));
    return all.filter(({ call }) => !outer.has(call.name));
  }
}
