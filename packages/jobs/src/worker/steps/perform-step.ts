import { LazySignal } from "@d-engine/coordination/internal";
import { EngineError } from "@d-engine/core";
import type { StepContext, StepOptions } from "../../api/handler-types.js";
import { isTracing, startStepSpan } from "../../api/trace-spans.js";
import type { StepCall } from "./call.js";
import { trackingCallbacks } from "./callback-origin.js";
import type { HandlerRun } from "./handler-run.js";
import { LazyStepContext } from "./step-context.js";
import type { StepAttempt } from "./working-steps.js";

/** The arguments of `step`. */
export interface StepArguments {
  readonly work: (context: StepContext) => unknown;
  readonly options: StepOptions<unknown> | undefined;
}

/** Matches the source of a function whose first parameter has a default other than `{}`. */
const firstHasDefault = /^[^(]*\(\s*[\w$]+\s*=\s*(?!\{\s*\})\S/;

/** Calls the step's function once. */
export async function perform(
  run: HandlerRun,
  call: StepCall,
  step: StepArguments,
): Promise<unknown> {
  const { port, journal } = run;
  const { name } = call;
  const hasAttempts = step.options?.attempts ?? port.settings.stepDefaults?.attempts;
  const first = hasAttempts ? 1 : port.attempt.attempt + journal.failedUses(name);
  const attempt = {
    call,
    number: first + (call.entry.failures ?? 0),
    after: run.lastGiven,
    isOver: false,
  };
  const started = {
    kind: "started",
    name,
    attempt: attempt.number,
    isTraced: isTracing(),
  } as const;
  port.observe(started);
  try {
    const returned = await (started.isTraced
      ? startStepSpan(port.queue, port.attempt.id, started).around(() =>
          withinTimeout(run, attempt, step),
        )
      : withinTimeout(run, attempt, step));
    port.observe({ kind: "returned", name, attempt: attempt.number });
    return returned;
  } catch (error) {
    port.observe({ kind: "threw", name, error });
    throw error;
  } finally {
    attempt.isOver = true;
  }
}

function withinTimeout(
  run: HandlerRun,
  attempt: StepAttempt,
  step: StepArguments,
): Promise<unknown> {
  const { call } = attempt;
  const { port } = run;
  const timeoutMs = step.options?.timeoutMs ?? port.settings.stepDefaults?.timeoutMs;
  const own = new LazySignal();
  const context = hasDefaultArgument(step) ? undefined! : new LazyStepContext(run, attempt, own);
  call.signal = own;
  run.isStale = true;
  const working =
    timeoutMs || run.open.size > 1
      ? trackingCallbacks(attempt, () => run.working.run(attempt, step.work, context))
      : run.working.run(attempt, step.work, context);
  if (!timeoutMs) return working;
  return new Promise((resolve, reject) => {
    const timer = port.clock.setTimer(timeoutMs, () => {
      const message = `step ${JSON.stringify(call.name)} did not finish in ${timeoutMs} ms`;
      const error = new EngineError("WAIT_TIMEOUT", message);
      reject(error);
      own.abort(() => error);
    });
    working.finally(() => timer.cancel()).then(resolve, reject);
  });
}

/** 0.4.0 passed no argument, so a function like `(limit = 10) => …` must still get its default. */
function hasDefaultArgument({ work }: StepArguments): boolean {
  return work.length === 0 && firstHasDefault.test(Function.prototype.toString.call(work));
}
