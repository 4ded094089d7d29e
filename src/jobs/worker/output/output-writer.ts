import { isEngineError } from "../../../base/errors.ts";
import { isFull } from "../../../client/api/retry.ts";
import { describeError } from "../../api/job-errors.ts";
import type { QueueStore } from "../../store/queue-store.ts";
import { OUTPUT_BYTES_MAX, OUTPUT_EVENT_BYTES } from "../../store/stored-output.ts";
import type { AttemptStore } from "../steps/attempt-store.ts";
import { type OutputActivity, OutputLog } from "./output-log.ts";
import { OutputTicker } from "./output-ticker.ts";

const batchMax = { chars: 65_536, sources: 16 };

interface WritingAttempt {
  readonly token: number;
  readonly steps: AttemptStore;
  warn(message: string): void;
}

interface Pending {
  readonly activity: OutputActivity;
  readonly at: number;
}

/** Stores the output of one attempt in order, with one write at a time. `Emitter` limits the backlog. */
export class OutputWriter {
  hasDropped = false;
  readonly #store: QueueStore;
  readonly #attempt: WritingAttempt;
  readonly #ticker: OutputTicker;
  #log: OutputLog | undefined;
  #pending: Pending[] = [];
  #written: Promise<void> = Promise.resolve();
  /** Whether `#written` includes a write that has yet to take the pending activities. */
  #isQueued = false;
  /** Whether the next value is the first of the attempt or of a step. */
  #isAtStart = true;
  #charsMax = batchMax.chars;
  #isStopped = false;

  constructor(store: QueueStore, attempt: WritingAttempt) {
    this.#store = store;
    this.#attempt = attempt;
    this.#ticker = OutputTicker.of(store);
  }

  add(activity: OutputActivity): void {
    if (this.#isStopped) return;
    if (activity.kind === "emitted" && activity.isInvalid) this.hasDropped = true;
    this.#pending.push({ activity, at: this.#store.now() });
    if (activity.kind === "emitted" && this.#isAtStart) {
      this.#isAtStart = false;
      this.#ticker.flushSoon(this);
    } else {
      this.#isAtStart ||= activity.kind === "started";
      this.#ticker.flushLater(this);
    }
  }

  /** Resolves once all values so far are stored or dropped, or the job is lost. Never rejects. */
  flush(): Promise<void> {
    if (this.#pending.length > 0 && !this.#isQueued) {
      this.#isQueued = true;
      this.#written = this.#written.then(() => this.#writePending());
    }
    return this.#written;
  }

  close(): Promise<void> {
    this.#isStopped = true;
    return this.flush();
  }

  async #writePending(): Promise<void> {
    const { token, steps } = this.#attempt;
    this.#isQueued = false;
    const pending = this.#pending.splice(0);
    if (pending.length === 0) return;
    try {
      this.#log ??= new OutputLog(token, await steps.loadOutput());
      for (let at = 0; at < pending.length && !this.#log.isAtLimit;)
        at = await this.#write(pending, at, false);
      if (this.#log.isAtLimit)
        this.#stop(
          `its output has reached ${OUTPUT_BYTES_MAX} bytes, so later values are dropped; emit less, or continue in a new job`,
        );
    } catch (error) {
      // The loss of the job is reported with the end of the attempt.
      const isLost = isEngineError(error, "LOCK_LOST") || isEngineError(error, "CLOSED");
      this.#stop(
        isLost ? undefined : `its output cannot be stored: ${describeError(error).message}`,
      );
    }
  }

  /** Stores one batch, and resolves to the index after it. */
  async #write(pending: readonly Pending[], from: number, isRefused: boolean): Promise<number> {
    const log = this.#log!.fork();
    let [to, chars] = [from, 0];
    for (; to < pending.length && log.changedSources < batchMax.sources; to++) {
      const { activity, at } = pending[to]!;
      const more = OUTPUT_EVENT_BYTES + (activity.kind === "emitted" ? activity.json.length : 0);
      if (to > from && chars + more > this.#charsMax) break;
      chars += more;
      log.add(activity, at, isRefused);
    }
    try {
      await this.#attempt.steps.saveOutput(log.batch(), isRefused);
      this.#log = log;
      return to;
    } catch (error) {
      // The store may be configured for smaller values.
      const isTooLarge = isEngineError(error, "INVALID_REQUEST");
      if (isTooLarge && to > from + 1) {
        this.#charsMax = chars / 2;
        return from;
      }
      if (isRefused || !(isTooLarge || isFull(error))) throw error;
      const why = isTooLarge ? "a value exceeds the store's valueBytesMax" : "the store is full";
      this.#reportDrop(`part of its output was dropped, because ${why}`);
      return await this.#write(pending, from, true);
    }
  }

  #stop(warning: string | undefined): void {
    this.#isStopped = true;
    this.#pending = [];
    if (warning !== undefined) this.#reportDrop(warning);
  }

  #reportDrop(warning: string): void {
    this.hasDropped = true;
    this.#attempt.warn(warning);
  }
}
