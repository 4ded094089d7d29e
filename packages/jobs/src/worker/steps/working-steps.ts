import { newFrame } from "@d-engine/coordination/internal";
import type { Call, StepCall } from "./call.js";

const label = "step ";
/** Shared by all runs. There are as many as one run has had steps at work at once. */
const frames: ReturnType<typeof newFrame>[] = [];

/** One call of a step's function. After a timeout, it is over although the function may still run. */
export interface StepAttempt {
  readonly call: StepCall;
  readonly number: number;
  /** The last outcome that the handler had got when it began. */
  readonly after: Call | undefined;
  isOver: boolean;
}

/** The steps of a run whose functions are running. Each has its own frame in async stack traces. */
export class WorkingSteps {
  count = 0;
  readonly #attempts: (StepAttempt | undefined)[] = [];

  async run<Context>(attempt: StepAttempt, work: (context: Context) => unknown, context: Context) {
    let at = 0;
    while (this.#attempts[at] !== undefined) at += 1;
    frames[at] ??= newFrame(label + at);
    this.#attempts[at] = attempt;
    this.count += 1;
    try {
      return await frames[at]!(work, context);
    } finally {
      this.#attempts[at] = undefined;
      this.count -= 1;
    }
  }

  attemptOf(frame: string | undefined): StepAttempt | undefined {
    return frame?.startsWith(label) ? this.#attempts[Number(frame.slice(label.length))] : undefined;
  }

  /** Returns the name of the outermost step around a frame, if the frame is that of a step. */
  stepOf(frame: string | undefined): string | undefined {
    const call = this.attemptOf(frame)?.call;
    return call && (call.entry.within ?? call.name);
  }

  /** Returns the attempts that are not waiting for a step inside them. */
  innermost(): StepAttempt[] {
    const all = this.#attempts.filter((one) => one !== undefined);
    const outer = new Set(all.map(({ call }) => call.entry.within));
    return all.filter(({ call }) => !outer.has(call.name));
  }
}
