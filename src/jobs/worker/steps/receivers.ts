import type { Task } from "../../../coordination/internal/task.ts";
import type { Call } from "./call.ts";

/** What the async stack trace of a `receive` has shown. */
interface Trace {
  /** The call's `awaits` and the run's progress when it was last traced. */
  awaits: number;
  progress: number;
  /** Whether the handler was waiting for it when it was last awaited, and whether it still is. */
  wasNeeded: boolean;
  isNeeded: boolean;
}

/** Who gets a message first. */
const rank = {
  needed: 0,
  /** A listener beside the handler, or a promise that several places await. */
  listening: 1,
  /** It has lost a race, as far as the trace shows. A promise that is raced again looks the same. */
  outrun: 2,
  lost: 3,
};

/** Chooses among the open calls of `receive`, so that one that has lost a race takes no message. */
export class Receivers {
  readonly #task: Task;
  readonly #traces = new Map<Call, Trace>();

  constructor(task: Task) {
    this.#task = task;
  }

  get size(): number {
    return this.#traces.size;
  }

  add(call: Call): void {
    this.#traces.set(call, { awaits: 0, progress: 0, wasNeeded: false, isNeeded: false });
  }

  delete(call: Call): void {
    this.#traces.delete(call);
  }

  /** Traces the calls that the handler has just awaited. Returns whether there are any. */
  traceNew(progress: number): boolean {
    let isTracing = false;
    for (const [call, trace] of this.#traces) {
      if (trace.awaits === call.awaits) continue;
      Object.assign(trace, { awaits: call.awaits, wasNeeded: false });
      this.#trace(call, trace, progress);
      isTracing = true;
    }
    return isTracing;
  }

  /** Traces a call again if the handler has moved on since. Returns whether it does. */
  retrace(call: Call, progress: number): boolean {
    const trace = this.#traces.get(call)!;
    if (!trace.isNeeded || trace.progress === progress) return false;
    this.#trace(call, trace, progress);
    return true;
  }

  /** Returns the call that should get the next message. */
  first(isEligible: (call: Call) => boolean): Call | undefined {
    return this.#best(rank.listening, isEligible);
  }

  /** Returns the call that is offered the message if the handler has nothing else to do. */
  lastResort(isEligible: (call: Call) => boolean): Call | undefined {
    return this.#best(rank.outrun, isEligible);
  }

  #best(rankMax: number, isEligible: (call: Call) => boolean): Call | undefined {
    let best: { call: Call; rank: number } | undefined;
    for (const [call, trace] of this.#traces) {
      const own = rankOf(call, trace);
      if (own > (best?.rank ?? rankMax) || !isEligible(call)) continue;
      if (own === rank.needed) return call;
      // An older call is more likely to have lost. If the handler needs several calls that were made
      // together, the last to be offered a message keeps it.
      const newer = best === undefined ? 1 : call.entry.after! - best.call.entry.after!;
      if (own !== best?.rank || newer > 0 || (newer === 0 && own === rank.outrun))
        best = { call, rank: own };
    }
    return best?.call;
  }

  #trace(call: Call, trace: Trace, progress: number): void {
    trace.progress = progress;
    call.promise.trace(() => {
      trace.isNeeded = this.#task.awaitsCaller;
      trace.wasNeeded ||= trace.isNeeded;
    });
  }
}

function rankOf({ promise, awaits }: Call, { wasNeeded, isNeeded }: Trace): number {
  if (promise.hasLost) return rank.lost;
  if (isNeeded || awaits === 0) return rank.needed;
  if (!wasNeeded) return rank.listening;
  return rank.outrun;
}
