import { describeError } from "../../api/job-errors.ts";
import { OUTPUT_BYTES_MAX, OUTPUT_EVENT_BYTES } from "../../store/stored-output.ts";
import { outputValues } from "../output/output-values.ts";
import type { AttemptPort, Emission } from "./attempt-port.ts";
import type { Call } from "./call.ts";
import type { HandlerRun } from "./handler-run.ts";
import type { StepAttempt } from "./working-steps.ts";

type Origin = StepAttempt | "handler" | "unknown";
type Content = Pick<Emission, "json" | "isInvalid">;

/** Finds out which code has emitted a value, in one call of a handler. `OutputLog` decides what to store. */
export class Emitter {
  readonly #port: AttemptPort;
  /** The call whose outcome preceded the last value outside of steps, and the number of values since. */
  #after: Call | undefined;
  #count = 0;
  #isSettled = true;
  #chars = 0;
  #hasWarned = false;

  constructor(port: AttemptPort) {
    this.#port = port;
  }

  /** Never throws, because it often runs in an event listener. `run` is unset before the handler's first call. */
  emit(value: unknown, run: HandlerRun | undefined, known?: StepAttempt): void {
    // The worker would drop the value, so a thread or process need not send it.
    if (this.#chars > OUTPUT_BYTES_MAX) return;
    const origin = known ?? (run?.working.count ? this.#findOrigin(run) : "handler");
    for (const content of this.#contentsOf(value)) {
      if (origin === "unknown") this.#send({ kind: "emitted", ...content });
      else if (origin === "handler") this.#emitOutside(content, run);
      else if (!origin.isOver) this.#send({ kind: "emitted", ...content, step: origin.call.name });
      if (this.#chars > OUTPUT_BYTES_MAX) return;
    }
  }

  /** Called when the handler makes a call, gets an outcome or is abandoned. */
  settle(): void {
    if (!this.#isSettled) this.#port.observe({ kind: "settled" });
    this.#isSettled = true;
  }

  *#contentsOf(value: unknown): Generator<Content> {
    try {
      for (const json of outputValues(value)) yield { json };
    } catch (error) {
      if (!this.#hasWarned)
        this.#port.warn(`job.emit has dropped a value: ${describeError(error).message}`);
      this.#hasWarned = true;
      yield { json: "null", isInvalid: true };
    }
  }

  #findOrigin({ task, working, isReacting, lastGiven }: HandlerRun): Origin {
    const step = working.current();
    if (step !== undefined) return step;
    if (task.awaitsCaller) return "handler";
    // This is a callback: of the outcome that has just come, or of a connection that a step shares.
    const all = working.innermost();
    if (isReacting && all.every(({ after }) => after !== lastGiven)) return "handler";
    if (all.length === 1) return all[0]!;
    this.#port.warn(
      "job.emit was called from a callback while several steps or attempts were running, so its step is unknown; " +
        "use the step's own function: job.step(name, ({ emit }) => …)",
    );
    return "unknown";
  }

  #emitOutside(content: Content, run: HandlerRun | undefined): void {
    // The next run will come to this value.
    if (run?.state === "abandoned") return;
    const call = run?.lastGiven;
    if (call !== this.#after) [this.#after, this.#count] = [call, 0];
    this.#isSettled = false;
    const isFresh = call !== undefined && (call.isFresh || call.entry.order === undefined);
    this.#send({
      kind: "emitted",
      ...content,
      place: { after: call?.key ?? "", isFresh, index: this.#count++ },
    });
  }

  #send(emission: Emission): void {
    this.#chars += emission.json.length + OUTPUT_EVENT_BYTES;
    this.#port.observe(this.#chars > OUTPUT_BYTES_MAX ? { ...emission, isExcess: true } : emission);
  }
}
