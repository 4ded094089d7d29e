import { context, propagation, SpanKind, SpanStatusCode, trace } from "@opentelemetry/api";
import {
  InMemorySpanExporter,
  NodeTracerProvider,
  type ReadableSpan,
  SimpleSpanProcessor,
} from "@opentelemetry/sdk-trace-node";
import { expect, it, onTestFinished } from "vitest";
import { queue, RetryLater } from "../src/index.js";
import { testQueue } from "./engine-bed.js";
import { fileWith } from "./isolated-bed.js";

function startTracing() {
  const exporter = new InMemorySpanExporter();
  new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] }).register();
  onTestFinished(() => {
    for (const api of [trace, context, propagation]) api.disable();
  });
  const spans = () => exporter.getFinishedSpans();
  const pathOf = (span: ReadableSpan): string => {
    const parent = spans().find((one) => idOf(one) === span.parentSpanContext?.spanId);
    return (parent ? `${pathOf(parent)} > ` : "") + span.name;
  };
  return {
    named: (name: string) => spans().filter((span) => span.name === name),
    /** The paths of the spans that have no children. */
    leaves: () =>
      spans()
        .filter((span) => spans().every((one) => one.parentSpanContext?.spanId !== idOf(span)))
        .map(pathOf),
    inSpan: <T>(name: string, work: () => T) =>
      trace
        .getTracer("test")
        .startActiveSpan(name, (span) => Promise.resolve(work()).finally(() => span.end())),
  };
}

const idOf = (span: ReadableSpan) => span.spanContext().spanId;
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
    `${run} > step charge`,
    `${run} > step charge > fetch`,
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
  expect(runs.map(outcomeOf)).toEqual(["failed", "paused", "paused", "completed"]);
  expect(runs.map(({ links }) => links.map((link) => link.context.spanId))).toEqual(
    runs.map((_, at) => [send!, ...runs.slice(0, at).slice(-1)].map(idOf)),
  );
  for (const span of [runs[0], named("step charge")[0]]) {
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
  expect(leaves()).toContain("send q > process q > send q > process q > step a");
  expect(named("step a")).toMatchObject([{ attributes: { "error.type": "RangeError" } }]);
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
  expect(["send q", "process q", "step a"].map(errors)).toEqual([
    [true],
    [false, true],
    [false, false],
  ]);
  expect(leaves()).toContain("startup");
});
