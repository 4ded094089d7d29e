import { EngineError } from "../../../base/errors.ts";
import { LazySignal } from "../../../coordination/internal/lazy-signal.ts";
import { settlesWithin } from "../../../coordination/internal/waiting.ts";
import type { StepContext, StepOptions } from "../../api/handler-types.ts";
import { isTracing, startStepSpan } from "../../api/trace-spans.ts";
import { type EntryWrite, entryJson } from "../../store/journal-entry.ts";
import { STOP_GRACE_MS, type Write } from "./attempt-port.ts";
import type { StepCall } from "./call.ts";
import type { HandlerRun } from "./handler-run.ts";
import { LazyStepContext } from "./step-context.ts";
import type { StepAttempt } from "./working-steps.ts";

/** The arguments of `step`. */
export interface StepArguments {
  readonly work: (context: StepContext) => unknown;
  readonly options: StepOptions<unknown> | undefined;
}

/** The return value of a step's function, and the writes that it has given to `job.onComplete`. */
export interface Performed {
  readonly value: unknown;
  readonly writes: readonly Write[];
}

/** Matches the source of a function whose first parameter has a default other than `{}`. */
const firstHasDefault = /^[^(]*\(\s*[\w$]+\s*=\s*(?!\{\s*\})\S/;
/** Matches the source of an arrow function without parameters, which cannot see an argument. */
const takesNothing = /^(?:async\s*)?\(\)\s*=>/;
const noWrites: readonly Write[] = [];

/** Calls the step's function once. */
export async function perform(
  run: HandlerRun,
  call: StepCall,
  step: StepArguments,
): Promise<Performed> {
  const { port, journal } = run;
  const { name } = call;
  const hasAttempts = step.options?.attempts ?? port.settings.stepDefaults?.attempts;
  const timeoutMs = step.options?.timeoutMs ?? port.settings.stepDefaults?.timeoutMs;
  const first = hasAttempts ? 1 : port.attempt.attempt + journal.failedUses(name);
  const attempt: StepAttempt = {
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
    timeout: timeoutMs ? { ms: timeoutMs, note: timeoutNote(call) } : undefined,
  } as const;
  port.observe(started);
  try {
    if (call.entry.isTimedOut) {
      call.update({ isTimedOut: undefined });
      if (timeoutMs) throw stepTimeout(name, timeoutMs);
    }
    const value = await (started.isTraced
      ? startStepSpan(port.queue, port.attempt.id, started).around(() =>
          withinTimeout(run, attempt, step, timeoutMs),
        )
      : withinTimeout(run, attempt, step, timeoutMs));
    throwIfCutShort(run, attempt);
    port.observe({ kind: "returned", name, attempt: attempt.number });
    return { value, writes: attempt.writes ?? noWrites };
  } catch (error) {
    port.observe({ kind: "threw", name, error });
    throw error;
  } finally {
    attempt.isOver = true;
  }
}

/**
 * Libraries end a stream quietly at an abort, so a value that is returned after one may be half of the result.
 * The function can also see the signals of the job and of the steps around it.
 */
function throwIfCutShort({ port }: HandlerRun, attempt: StepAttempt): void {
  port.throwIfAborted();
  for (let one: StepAttempt | undefined = attempt; one !== undefined; one = one.call.outer)
    one.signal?.throwIfGivenAndAborted();
}

export function inSequence(writes: readonly Write[]): Write | undefined {
  if (writes.length === 0) return undefined;
  return async (tx) => {
    for (const write of writes) await write(tx);
  };
}

export function stepTimeout(name: string, timeoutMs: number): EngineError {
  const message = `step ${JSON.stringify(name)} did not finish in ${timeoutMs} ms`;
  return new EngineError("WAIT_TIMEOUT", message);
}

/** Returns the entry that tells the next run of a timeout, for a worker that has to kill this one. */
function timeoutNote({ key, entry }: StepCall): EntryWrite | undefined {
  if (!key.startsWith("step/")) return undefined;
  return [key, entryJson({ ...entry, until: undefined, isTimedOut: true })];
}

function withinTimeout(
  run: HandlerRun,
  attempt: StepAttempt,
  step: StepArguments,
  timeoutMs: number | undefined,
): Promise<unknown> {
  const { call } = attempt;
  const { port } = run;
  const own = takesContext(step) ? new LazySignal() : undefined;
  const context = own ? new LazyStepContext(run, attempt, own) : undefined!;
  call.signal = attempt.signal = own;
  run.isStale = true;
  const working = run.working.run(attempt, step.work, context);
  if (!timeoutMs) return working;
  return new Promise((resolve, reject) => {
    const timer = port.clock.setTimer(timeoutMs, () => {
      const error = stepTimeout(call.name, timeoutMs);
      attempt.isOver = true;
      own?.abort(() => error);
      port.observe({ kind: "timedOut", name: call.name });
      // A retry or a refund must not overtake a request that is still on its way.
      const stopped = Promise.allSettled([working]);
      void settlesWithin(port.clock, stopped, STOP_GRACE_MS).then(() => reject(error));
    });
    working
      .finally(() => timer.cancel())
      .then(
        (value) => attempt.isOver || resolve(value),
        (error: unknown) => attempt.isOver || reject(error),
      );
  });
}

/** 0.4.0 passed no argument, so a function like `(limit = 10) => …` must still get its default. */
function takesContext({ work }: StepArguments): boolean {
  if (work.length > 0) return true;
  const source = Function.prototype.toString.call(work);
  return !takesNothing.test(source) && !firstHasDefault.test(source);
}
