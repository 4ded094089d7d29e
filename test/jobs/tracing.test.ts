import { context, propagation, SpanKind, SpanStatusCode, trace } from "@opentelemetry/api";
import { AsyncLocalStorageContextManager } from "@opentelemetry/context-async-hooks";
import { W3CTraceContextPropagator } from "@opentelemetry/core";
import { type ReadableSpan, TracerProvider } from "@opentelemetry/sdk-trace";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { type Job, queue, RetryLater } from "../../src/jobs/index.ts";
import { gate, testQueue } from "./engine-bed.ts";
import { fileWith } from "./isolated-bed.ts";

function startTracing() {
  const ended: ReadableSpan[] = [];
  const collector = {
    onStart: () => undefined,
    onEnd: (span: ReadableSpan) => void ended.push(span),
    forceFlush: () => Promise.resolve(),
    shutdown: () => Promise.resolve(),
  };
  trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors: [collector] }));
  context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
  propagation.setGlobalPropagator(new W3CTraceContextPropagator());
  onTestFinished(() => {
    for (const api of [trace, context, propagation]) api.disable();
  });
  const pathOf = (span: ReadableSpan): string => {
    const parent = ended.find((one) => idOf(one) === span.parentSpanContext?.spanId);
    return (parent ? `${pathOf(parent)} > ` : "") + span.name;
  };
  return {
    named: (name: string) => ended.filter((span) => span.name === name),
    /** The paths of the spans that have no children. */
    leaves: () =>
      ended
        .filter((span) => ended.every((one) => one.parentSpanContext?.spanId !== idOf(span)))
        .map(pathOf),
    inSpan: <T>(name: string, work: () => T) =>
      trace
        .getTracer("test")
        .startActiveSpan(name, (span) => Promise.resolve(work()).finally(() => span.end())),
  };
}

const idOf = (span: ReadableSpan) => span.spanContext().spanId;
const linksOf = (span: ReadableSpan) => span.links.map((link) => link.context.spanId);
/** How many of the spans each trace has. */
const countByTrace = (spans: readonly ReadableSpan[]) =>
  [...Map.groupBy(spans, (span) => span.spanContext().traceId).values()].map(
    ({ length }) => length,
  );
const outcomeOf = (span: ReadableSpan) => span.attributes["messaging.d_engine.outcome"];

it("traces adds, runs and steps across a failure, a sleep and children", async () => {
  const { jobs, client, engine, onError } = await testQueue();
  const { named, leaves, inSpan } = startTracing();
  jobs.work(
    async (job) => {
      await job.step("charge", () =>
        job.attempt === 1 ? Promise.reject(new TypeError("no")) : inSpan("fetch", () => 1),
      );
      await job.sleep("nap", 3_600_000);
      await job.children("mail", "mails", [{ data: 1 }, { data: 2 }]);
    },
    { onError },
  );
  const { id } = await inSpan("request", () => jobs.add(null, { backoff: { firstMs: 1 } }));
  await expect.poll(() => named("process q")).toHaveLength(2);
  await jobs.runNow(id);
  await expect.poll(() => named("process q")).toHaveLength(3);
  queue(client, "mails").work(() => undefined);
  await jobs.result(id);
  await engine.close();

  const run = "request > send q > process q";
  expect(leaves()).toEqual([
    `${run} > step q`,
    `${run} > step q > fetch`,
    `${run} > send mails > process mails`,
    `${run} > send mails > process mails`,
    run,
  ]);
  const [[send], runs] = [named("send q"), named("process q")];
  const messaging = (operation: string) => ({
    "messaging.system": "d_engine",
    "messaging.destination.name": "q",
    "messaging.message.id": id,
    "messaging.operation.name": operation,
    "messaging.operation.type": operation,
  });
  expect(send).toMatchObject({ kind: SpanKind.PRODUCER, attributes: messaging("send") });
  expect(runs[0]).toMatchObject({ kind: SpanKind.CONSUMER, attributes: messaging("process") });
  expect(named("send mails")[0]!.attributes["messaging.batch.message_count"]).toBe(2);
  expect(named("step q")[0]!.attributes["messaging.d_engine.step"]).toBe("charge");
  expect(runs.map(outcomeOf)).toEqual(["failed", "paused", "paused", "completed"]);
  expect(runs.map(linksOf)).toEqual(
    runs.map((_, at) => [send!, ...runs.slice(0, at).slice(-1)].map(idOf)),
  );
  for (const span of [runs[0], named("step q")[0]]) {
    const status = { code: SpanStatusCode.ERROR, message: "no" };
    expect(span).toMatchObject({
      status,
      attributes: { "error.type": "TypeError" },
      events: [{ name: "exception" }],
    });
  }
});

it("traces a handler in a thread that has no SDK", async () => {
  const { jobs, engine, onError } = await testQueue();
  const { named, leaves } = startTracing();
  const file = fileWith(`export default async (job) => {
    if (job.data) await job.child("child", "q", 0, { attempts: 1 });
    else await job.step("a", () => Promise.reject(new RangeError("no")));
  }`);
  jobs.work(file, { onError });
  await expect(jobs.result((await jobs.add(1)).id)).rejects.toThrow("no");
  await engine.close();
  expect(leaves()).toContain("send q > process q > send q > process q > step q");
  expect(named("step q")).toMatchObject([{ attributes: { "error.type": "RangeError" } }]);
});

it("marks a refused add and a failed commit as errors, but not RetryLater", async () => {
  const { jobs, engine, onError } = await testQueue();
  await jobs.configure({ jobsMax: 1 });
  const { id } = await jobs.add(null, { attempts: 1 });
  const { named, leaves, inSpan } = startTracing();
  await expect(jobs.add(null)).rejects.toThrow("jobsMax");
  let runs = 0;
  await inSpan("startup", () =>
    jobs.work(
      async (job) => {
        await job.step("a", () => runs++ || Promise.reject(new RetryLater(1)));
        job.onComplete(() => Promise.reject(new Error("no")));
      },
      { onError },
    ),
  );
  await expect(jobs.result(id)).rejects.toThrow("no");
  await engine.close();
  const errors = (name: string) =>
    named(name).map(({ status }) => status.code === SpanStatusCode.ERROR);
  expect(["send q", "process q", "step q"].map(errors)).toEqual([
    [true],
    [false, true],
    [false, false],
  ]);
  expect(leaves()).toContain("startup");
});

describe("a trace ends", () => {
  const again = {
    RetryLater: () => Promise.reject(new RetryLater(1)),
    "a failure": () => Promise.reject(new Error("not yet")),
  };
  it.each(Object.entries(again))("after ten runs of a job that repeats by %s", async (_, end) => {
    const { jobs, engine, onError } = await testQueue();
    const { named, inSpan } = startTracing();
    let count = 0;
    jobs.work(() => (++count < 13 ? end() : null), { onError });
    const options = { attempts: 13, backoff: { fixedMs: 1 } };
    await jobs.result((await inSpan("request", () => jobs.add(null, options))).id);
    await engine.close();
    const [[send], runs] = [named("send q"), named("process q")];
    expect(countByTrace([send!, ...runs])).toEqual([11, 1, 1, 1]);
    expect(linksOf(runs[12]!)).toEqual([send!, runs[11]!].map(idOf));
  });

  it("after ten runs of a job that sleeps in a loop", async () => {
    const { jobs, engine } = await testQueue();
    const { named } = startTracing();
    jobs.work(async (job) => {
      for (let nap = 0; nap < 12; nap++) await job.sleep(`nap-${nap}`, 3_600_000);
    });
    const { id } = await jobs.add(null);
    for (let runs = 1; runs <= 12; runs++) {
      await expect.poll(() => named("process q").length, { interval: 2 }).toBe(runs);
      await jobs.runNow(id);
    }
    await jobs.result(id);
    await engine.close();
    expect(countByTrace(named("process q"))).toEqual([10, 1, 1, 1]);
  });

  it("after ten jobs that each add the next, and the next trace links to it", async () => {
    const { jobs, engine } = await testQueue();
    const { named } = startTracing();
    const last = gate();
    jobs.work((job) => (job.data < 25 ? jobs.add(job.data + 1) : last.open()));
    await jobs.add(1);
    await last.opened;
    await engine.close();
    const runs = named("process q");
    expect(countByTrace(runs)).toEqual([10, 10, 5]);
    expect(linksOf(runs[10]!)).toEqual([idOf(named("send q")[10]!)]);
  });

  it("after ten generations of children, whose handler is in a thread", async () => {
    const { jobs, engine } = await testQueue();
    const { named } = startTracing();
    const file = `export default (job) => job.data < 12 ? job.child("next", "q", job.data + 1) : 0`;
    jobs.work(fileWith(file));
    await jobs.result((await jobs.add(1)).id);
    await engine.close();
    expect(countByTrace(named("process q").slice(0, 12))).toEqual([10, 2]);
  });

  it("at the next run, if an older release has stored no number of runs", async () => {
    const { jobs, client, engine, until } = await testQueue();
    const { named } = startTracing();
    jobs.work((job) => job.waitFor("go"));
    const { id } = await jobs.add(null);
    await until(id, "delayed");
    const key = `_coordination/jobs/q/job/${id}`;
    const record = JSON.parse((await client.getString(key))!);
    await client.put(key, JSON.stringify({ ...record, lastSpan: record.lastSpan.slice(0, -2) }));
    await jobs.send(id, "go", null);
    await jobs.result(id);
    await engine.close();
    expect(countByTrace(named("process q"))).toEqual([1, 1]);
  });

  it("after 1,000 steps of one run, and later steps link to the run", async () => {
    const { jobs, engine } = await testQueue();
    const { named } = startTracing();
    const steps = Array.from({ length: 1_002 }, (_, at) => `item-${at}`);
    jobs.work((job: Job) => Promise.all(steps.map((name) => job.step(name, () => null))));
    await jobs.result((await jobs.add(null)).id);
    await engine.close();
    expect(countByTrace(named("step q"))).toEqual([1_000, 1, 1]);
    expect(linksOf(named("step q").at(-1)!)).toEqual(named("process q").map(idOf));
  });
});

it("asks for a new trace if an add has no parent span, as Sentry needs", async () => {
  const { jobs } = await testQueue();
  const { inSpan } = startTracing();
  const startSpan = vi.spyOn(trace.getTracer("d-engine"), "startSpan");
  await jobs.add(null);
  await inSpan("request", () => jobs.add(null));
  expect(startSpan.mock.calls.map(([, options]) => options!.root)).toEqual([true, false]);
});
