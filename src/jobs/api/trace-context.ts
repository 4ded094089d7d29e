/*
 * Carries the OpenTelemetry context from `add` to the handler. `@opentelemetry/api` 1.x registers
 * its propagator, context manager and tracer provider on a global, so this needs no dependency, and
 * does nothing in a program that does not trace.
 */
import { AsyncResource } from "node:async_hooks";

/** Headers such as `traceparent`. */
export type TraceCarrier = Readonly<Record<string, string>>;

export interface Context {
  getValue(key: symbol): unknown;
  setValue(key: symbol, value: unknown): Context;
}

interface Registered {
  readonly context?: { active(): Context; with<T>(context: Context, run: () => T): T };
  readonly propagation?: {
    inject(context: Context, carrier: object, setter: object): void;
    extract(context: Context, carrier: object, getter: object): Context;
  };
  readonly trace?: { getTracer(name: string): unknown };
}

const registry = Symbol.for("opentelemetry.js.api.1");
/** Larger headers, such as a long `baggage`, are not stored. */
const carrierCharsMax = 1_024;

/** The carrier's entry for `TraceUse.runs`. Propagators and older releases ignore it. */
const runsHeader = "d-engine-runs";
const useKey = Symbol.for("d-engine.trace-use");

/** How much of its trace the running job has used. `trace-spans.ts` sets the limits. */
export interface TraceUse {
  /** The runs in this trace that have led to the current one, which is included. */
  readonly runs: number;
  /** The spans of steps in the current run. */
  steps: number;
}

const getter = {
  get: (carrier: TraceCarrier, name: string) => carrier[name],
  keys: (carrier: TraceCarrier) => Object.keys(carrier),
};

export function registered(): Registered {
  return (globalThis as { [registry]?: Registered })[registry] ?? {};
}

/** Outside of a job, and in a program that makes no spans, there is none. */
export function useOf(context: Context | undefined): TraceUse | undefined {
  return registered().trace && (context?.getValue(useKey) as TraceUse | undefined);
}

export function withRuns(context: Context, runs: number): Context {
  return context.setValue(useKey, { runs, steps: 0 } satisfies TraceUse);
}

/** Returns the caller's trace context, if it has one. */
export function currentTrace(): TraceCarrier | undefined {
  const { context, propagation } = registered();
  if (context === undefined || propagation === undefined) return undefined;
  const carrier: Record<string, string> = {};
  let chars = 0;
  const set = (_: unknown, name: string, value: string): void => {
    if (chars + name.length + value.length > carrierCharsMax) return;
    chars += name.length + value.length;
    carrier[name] = value;
  };
  const active = context.active();
  propagation.inject(active, carrier, { set });
  if (chars === 0) return undefined;
  const use = useOf(active);
  if (use !== undefined) carrier[runsHeader] = String(use.runs);
  return carrier;
}

/** Returns the caller's context with the trace of `carrier`, if the program has a context manager. */
export function contextOf(carrier: TraceCarrier | undefined): Context | undefined {
  const { context, propagation } = registered();
  const active = context?.active();
  if (!(active && carrier && propagation)) return active;
  const extracted = propagation.extract(active, carrier, getter);
  const runs = carrier[runsHeader];
  return runs === undefined ? extracted : withRuns(extracted, Number(runs));
}

export type JobContexts = <T>(carrier: TraceCarrier | undefined, run: () => T) => T;

/**
 * Returns a function that runs its argument in the given trace, in a copy of the caller's async context.
 * A handler starts from whichever callback woke the worker, whose context must not leak into it.
 */
export function jobContexts(): JobContexts {
  const base = newScope();
  return (carrier, run) => {
    // `enterWith` changes the current scope, so each run gets its own.
    const scope = base.runInAsyncScope(newScope);
    const { context, propagation } = registered();
    if (context === undefined || propagation === undefined) return scope.runInAsyncScope(run);
    return scope.runInAsyncScope(() => context.with(contextOf(carrier)!, run));
  };
}

function newScope(): AsyncResource {
  return new AsyncResource("d-engine.job");
}
