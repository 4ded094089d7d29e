import type { LazySignal } from "../../../coordination/internal/lazy-signal.ts";
import {
  closeScope,
  openScope,
  runInScope,
  type Scope,
} from "../../../coordination/internal/scopes.ts";
import type { Task } from "../../../coordination/internal/task.ts";
import type { Write } from "./attempt-port.ts";
import type { Call, StepCall } from "./call.ts";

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
  /** Aborts at its timeout, and at a graceful cancellation. */
  signal?: LazySignal | undefined;
  isOver: boolean;
}

/** The steps of a run whose functions are running. Each has a scope, in which its own calls find it. */
export class WorkingSteps {
  readonly #task: Task;
  readonly #working: { readonly scope: Scope; readonly attempt: StepAttempt }[] = [];

  constructor(task: Task) {
    this.#task = task;
  }

  get count(): number {
    return this.#working.length;
  }

  async run<Context>(attempt: StepAttempt, work: (context: Context) => unknown, context: Context) {
    const scope = openScope("a step", this.#task);
    const entry = { scope, attempt };
    this.#working.push(entry);
    try {
      return await runInScope(scope, work, context);
    } finally {
      if (this.#working.at(-1) === entry) this.#working.pop();
      else this.#working.splice(this.#working.indexOf(entry), 1);
      closeScope(scope);
    }
  }

  /** Returns the innermost step that the current code runs in. */
  current(scopes?: readonly Scope[]): StepAttempt | undefined {
    if (this.#working.length === 0) return undefined;
    for (const scope of scopes ?? this.#task.enclosures()) {
      const entry = this.#working.find((one) => one.scope === scope);
      if (entry !== undefined) return entry.attempt;
    }
    return undefined;
  }

  /** Returns the attempts that are not waiting for a step inside them. */
  innermost(): StepAttempt[] {
    const all = this.#working.map(({ attempt }) => attempt);
    const outer = new Set(all.map(({ call }) => call.entry.within));
    return all.filter(({ call }) => !outer.has(call.name));
  }
}
