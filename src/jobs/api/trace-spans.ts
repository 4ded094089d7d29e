/*
 * The spans of jobs, after OpenTelemetry's conventions for messaging. A job stores the context of its
 * `send` span. Each run is a child of that span, and links to it and to the run before. No span stays open
 * while a job waits, because the process that began it may be gone by then.
 *
 * A job may poll for months, or add its own successor, and backends refuse a trace that never ends. So a run
 * or step beyond the limits below starts a new trace, and has only the links.
 */
import { type ClaimedJob, changed } from "../store/job-record.ts";
import type { PreparedJob } from "../store/prepare-job.ts";
import { describeError, isCancellation, isRetryLater } from "./job-errors.ts";
import {
  type Context,
  contextOf,
  currentTrace,
  registered,
  type TraceCarrier,
  useOf,
  withRuns,
} from "./trace-context.ts";

type Attributes = Readonly<Record<string, string | number | undefined>>;

interface SpanContext {
  readonly traceId: string;
  readonly spanId: string;
  readonly traceFlags: number;
}

interface Span {
  spanContext(): SpanContext;
  setAttribute(name: string, value: string): void;
  setStatus(status: { code: number; message: string }): void;
  recordException(error: object): void;
  end(): void;
}

interface SpanOptions {
  readonly kind: number;
  readonly attributes: Attributes;
  readonly links?: readonly { readonly context: SpanContext }[];
  readonly root?: boolean;
}

interface Tracer {
  startSpan(name: string, options: SpanOptions, parent: Context | undefined): Span;
}

const kinds = { internal: 0, producer: 3, consumer: 4 };
const errorStatus = 2;
const spanKey = Symbol.for("OpenTelemetry Context Key SPAN");

/** The most runs that follow one another in a trace: those of a job, and of the jobs that led to it. */
const traceRunsMax = 10;
/** The most spans of steps under one run. A step that polls beside a running step never ends the run. */
const runStepsMax = 1_000;

/** Whether the program has registered a tracer provider. The rest of this module needs one. */
export function isTracing(): boolean {
  return registered().trace !== undefined;
}

export class JobSpan {
  readonly #span: Span;
  readonly #context: Context | undefined;
  readonly #run: number;

  /** @param run Which of its job's runs this span is, from 1 */
  constructor(name: string, options: SpanOptions, parent: Context | undefined, run = 0) {
    this.#run = run;
    const tracer = registered().trace!.getTracer("d-engine") as Tracer;
    this.#span = tracer.startSpan(name, options, parent);
    this.#context = parent?.setValue(spanKey, this.#span);
  }

  /** The text from which a later run links to this span, and learns its own number. */
  get link(): string {
    const { traceId, spanId, traceFlags } = this.#span.spanContext();
    return `${traceId}-${spanId}-${traceFlags}-${this.#run}`;
  }

  /** Calls `work` with this as the active span. */
  activate<T>(work: () => T): T {
    const { context } = registered();
    return context && this.#context ? context.with(this.#context, work) : work();
  }

  /** Like `activate`, and ends the span when `work` has settled. */
  async around<T>(work: () => Promise<T>): Promise<T> {
    try {
      return await this.activate(work);
    } catch (error) {
      this.fail(error);
      throw error;
    } finally {
      this.end();
    }
  }

  setJobId(id: string): void {
    this.#span.setAttribute("messaging.message.id", id);
  }

  fail(thrown: unknown): void {
    if (isRetryLater(thrown) || isCancellation(thrown)) return;
    const error = describeError(thrown);
    this.#span.recordException(error);
    this.#span.setAttribute("error.type", error.name);
    this.#span.setStatus({ code: errorStatus, message: error.message });
  }

  end(outcome?: string): void {
    if (outcome !== undefined) this.#span.setAttribute("messaging.d_engine.outcome", outcome);
    this.#span.end();
  }
}

function messaging(queue: string, operation: "send" | "process"): Attributes {
  return {
    "messaging.system": "d_engine",
    "messaging.destination.name": queue,
    "messaging.operation.name": operation,
    "messaging.operation.type": operation,
  };
}

function spanOf(context: Context | undefined): SpanContext | undefined {
  return (context?.getValue(spanKey) as Span | undefined)?.spanContext();
}

/** Reads a `link`. Older releases store no number, so their job may have run any number of times. */
function parseLink(link: string): { readonly context: SpanContext; readonly run: number } {
  const [traceId, spanId, flags, run = traceRunsMax] = link.split("-");
  const context = { traceId: traceId!, spanId: spanId!, traceFlags: Number(flags) };
  return { context, run: Number(run) };
}

/** Calls `add` in a new span, with copies of the jobs that carry its context. */
export function traceSend<T>(
  queue: string,
  jobs: readonly PreparedJob[],
  add: (stamped: readonly PreparedJob[], span: JobSpan) => Promise<T>,
  carrier?: TraceCarrier,
): Promise<T> {
  const attributes = {
    ...messaging(queue, "send"),
    ...(jobs.length > 1 && { "messaging.batch.message_count": jobs.length }),
  };
  const parent = contextOf(carrier);
  // Without `root`, Sentry puts all spans that have no parent into one trace for the whole process.
  const root = spanOf(parent) === undefined;
  const span = new JobSpan(`send ${queue}`, { kind: kinds.producer, attributes, root }, parent);
  return span.around(() => {
    const fields = { trace: currentTrace() };
    return add(
      jobs.map((job) => ({ ...job, record: changed(job.record, fields) })),
      span,
    );
  });
}

/** Must be called in the job's context. */
export function startRunSpan(queue: string, { id, record }: ClaimedJob): JobSpan {
  const parent = contextOf(undefined);
  // Any other span has nothing to do with the job.
  const sender = record.trace && spanOf(parent);
  const last = record.lastSpan === undefined ? undefined : parseLink(record.lastSpan);
  const links = [sender, last?.context].flatMap((context) => (context ? { context } : []));
  const run = (last?.run ?? 0) + 1;
  const runs = (useOf(parent)?.runs ?? 0) + run;
  const root = sender === undefined || runs > traceRunsMax;
  const attributes = {
    ...messaging(queue, "process"),
    "messaging.message.id": id,
    "messaging.message.body.size": record.bytes,
    "messaging.d_engine.attempt": record.attempts + 1,
  };
  const options = { kind: kinds.consumer, attributes, links, root };
  return new JobSpan(`process ${queue}`, options, parent && withRuns(parent, root ? 1 : runs), run);
}

/** The name of a step often contains an id, and backends keep a metric series for each name of a span. */
export function startStepSpan(
  queue: string,
  id: string,
  step: { readonly name: string; readonly attempt: number },
): JobSpan {
  const attributes = {
    "messaging.destination.name": queue,
    "messaging.message.id": id,
    "messaging.d_engine.step": step.name,
    "messaging.d_engine.attempt": step.attempt,
  };
  const parent = contextOf(undefined);
  const use = useOf(parent);
  const root = use !== undefined && ++use.steps > runStepsMax;
  const context = root ? spanOf(parent) : undefined;
  const links = context ? [{ context }] : [];
  return new JobSpan(`step ${queue}`, { kind: kinds.internal, attributes, links, root }, parent);
}
