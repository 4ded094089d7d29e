import { newFrame } from "@d-engine/coordination/internal";
import type { Call } from "./call.js";

const label = "step ";
/** Shared by all runs. There are as many as one run has had steps at work at once. */
const frames: ReturnType<typeof newFrame>[] = [];

/** The steps of a run whose functions are running. Each has its own frame in async stack traces. */
export class WorkingSteps {
  count = 0;
  readonly #calls: (Call | undefined)[] = [];

  async run<Context>(call: Call, work: (context: Context) => unknown, context: Context) {
    let at = 0;
    while (this.#calls[at] !== undefined) at += 1;
    frames[at] ??= newFrame(label + at);
    this.#calls[at] = call;
    this.count += 1;
    try {
      return await frames[at]!(work, context);
    } finally {
      this.#calls[at] = undefined;
      this.count -= 1;
    }
  }

  /** Returns the name of the outermost step around a frame, if the frame is that of a step. */
  stepOf(frame: string | undefined): string | undefined {
    const call = frame?.startsWith(label)
      ? this.#calls[Number(frame.slice(label.length))]
      : undefined;
    return call && (call.entry.within ?? call.name);
  }
}
