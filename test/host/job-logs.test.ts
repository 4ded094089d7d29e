// @group processes
import { join } from "node:path";
import { Writable } from "node:stream";
import { inspect } from "node:util";
import { pino } from "pino";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import winston from "winston";
import { listSchedules, runScheduleNow, schedule } from "../../src/coordination/index.ts";
import {
  EmbeddedEngine,
  type Engine,
  type Logger,
  SharedEngine,
  ThreadedEngine,
} from "../../src/index.ts";
import { queue } from "../../src/jobs/index.ts";
import { bullmqBed, emitted } from "../adapters/bullmq-bed.ts";
import { testEngine } from "../jobs/engine-bed.ts";
import { scratchFolder, small } from "./engine-processes.ts";

const libraries = {
  pino: (stream: Writable): Logger =>
    pino({ formatters: { level: (level) => ({ level }) } }, stream).child({}),
  winston: (stream: Writable): Logger =>
    winston.createLogger({ transports: [new winston.transports.Stream({ stream })] }).child({}),
};

/** A real logger, and the lines that it has written about queues and schedules. */
function collecting(library: keyof typeof libraries) {
  const lines: object[] = [];
  const stream = new Writable({
    write(chunk, _, done) {
      const line = JSON.parse(String(chunk));
      if (line.queue ?? line.schedule) lines.push(line);
      done();
    },
  });
  return { lines, logger: libraries[library](stream) };
}

function decline(): never {
  throw Object.assign(new TypeError("declined %s \u001b[2J"), { request: "secret" });
}

async function failJob(engine: Engine, options = {}): Promise<void> {
  const jobs = queue(engine.client(), "pay");
  const twice = { attempts: 2, backoff: { fixedMs: 0 } };
  await using _ = jobs.work((job) => job.step("charge", decline, twice), options);
  await jobs.add("secret", { id: "a", attempts: 1 });
  await expect(jobs.result("a")).rejects.toThrow("declined");
}

describe.each([
  { library: "pino", field: "err" },
  { library: "winston", field: "error" },
] as const)("$library", ({ library, field }) => {
  const error = { [field]: { stack: expect.stringMatching(/TypeError: declined.*\n +at /) } };

  it("gets the failures of steps and jobs beside onError, without their data", async () => {
    const { lines, logger } = collecting(library);
    const onError = vi.fn();
    await failJob((await testEngine({ logger })).engine, { onError });
    const fields = { queue: "pay", id: "a", attempt: 1, step: "charge" };
    expect(lines).toMatchObject([
      { ...fields, ...error, level: "warn", event: "attemptFailed", stepAttempt: 1 },
      { ...fields, level: "error", event: "jobFailed", stepAttempt: 2 },
    ]);
    expect(JSON.stringify(lines)).not.toMatch(/secret| \\u001b/);
    expect(onError).toHaveBeenCalled();
  });

  it("gets every failed run of a schedule, instead of a warning", async () => {
    const { lines, logger } = collecting(library);
    const { client, warnings } = await testEngine({ logger });
    await using _ = schedule(client, "report", "0 0 29 2 *", decline);
    await expect.poll(async () => (await listSchedules(client)).schedules).toHaveLength(1);
    await runScheduleNow(client, "report");
    const line = { ...error, level: "error", event: "runFailed", schedule: "report" };
    await expect.poll(() => lines).toMatchObject([line]);
    expect(warnings).toEqual([]);
  });

  it.each([0, 1])("gets the failures of BullMQ with a backoff of %i ms", async (backoff) => {
    const { lines, logger } = collecting(library);
    const { work, queue: mails } = await bullmqBed({ logger });
    const failed = emitted(await work(async () => decline()), "failed", 2);
    await Promise.all([failed, mails.add("mail", "secret", { attempts: 2, backoff })]);
    const fields = { ...error, queue: "mails", kind: "bullmq", id: "1", attemptsMax: 2 };
    expect(lines).toMatchObject([
      { ...fields, level: "warn", attempt: 1 },
      { ...fields, level: "error", attempt: 2 },
    ]);
    expect(JSON.stringify(lines)).not.toContain("secret");
  });
});

it.each(["host", "guest", "thread"])("logs in a %s", async (role) => {
  const { lines, logger } = collecting("pino");
  const config = { ...small, dataDir: join(scratchFolder(), "data") };
  await using _ = role === "guest" ? await EmbeddedEngine.start(config) : undefined;
  await using engine = await (role === "thread" ? ThreadedEngine : SharedEngine).start({
    ...config,
    logger,
  });
  await failJob(engine);
  expect(lines).toHaveLength(2);
});

it.each([
  { thrown: "an error", work: decline },
  { thrown: "an aggregated error", work: () => Promise.any([Promise.try(decline)]) },
  { thrown: "an object", work: () => Promise.reject({ request: "secret" }) },
])("keeps the secrets of $thrown from a schedule's log, warning and record", async ({ work }) => {
  const lines: unknown[] = [];
  const note = (...line: unknown[]) => void lines.push(line);
  const spy = vi.spyOn(process, "emitWarning").mockImplementation(note);
  onTestFinished(() => spy.mockRestore());
  for (const logger of [{ info: () => undefined, warn: note, error: note }, undefined]) {
    await using engine = await EmbeddedEngine.startInMemory({ logger });
    await using _ = schedule(engine.client(), "report", "0 0 1 1 *", work);
    await expect.poll(() => listSchedules(engine.client())).toMatchObject({ schedules: [{}] });
    await runScheduleNow(engine.client(), "report");
    await expect.poll(() => lines).toHaveLength(1);
    expect(JSON.stringify(await listSchedules(engine.client()))).not.toContain("secret");
    const text = inspect(lines.pop(), { depth: null });
    expect(text).not.toMatch(/secret|\\x1B/);
    expect(text).not.toContain("\u001b");
  }
});

it("logs the trouble of a worker", async () => {
  const { lines, logger } = collecting("pino");
  const { engine, warnings } = await testEngine({ logger });
  await failJob(engine, { onError: decline });
  expect(lines.at(-1)).toMatchObject({ event: "workerTrouble", queue: "pay", id: "a" });
  expect(warnings).toEqual([]);
});

it("runs jobs although the logger throws or rejects", async () => {
  const logger = { info: decline, warn: decline, error: async () => decline() };
  await using engine = await SharedEngine.start(join(scratchFolder(), "data"), {
    ...small,
    logger,
  });
  await failJob(engine);
});

it("emits a process warning without a logger", async () => {
  await failJob((await testEngine()).engine);
  const text = expect.stringContaining('queue "pay": attempt 1 of 1 at job "a" failed');
  expect(process.emitWarning).toHaveBeenCalledWith(text, { code: "D_ENGINE_JOB" });
});
