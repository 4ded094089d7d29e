import { beforeEach, describe, expect, it } from "vitest";
import {
  listSchedules,
  runScheduleNow,
  type ScheduledRun,
  schedule,
} from "../../src/coordination/index.ts";
import { type BedClient, follow, StoreBed } from "./bed/index.ts";

const minute = 60_000;
const requestKey = "_coordination/schedule/job/request";

let bed: StoreBed;
let operator: BedClient;
let startMs: number;
/** The runs so far: `manual`, or the minute of the test at which they were due. */
let runs: (number | "manual")[];
let tokens: number[];
let missed: Date[];
let overlaps: number;
let running: number;

beforeEach(async () => {
  bed = new StoreBed();
  operator = bed.client();
  [runs, tokens, missed, overlaps, running] = [[], [], [], 0, 0];
  startMs = Math.ceil(bed.clock.wallMs() / minute) * minute;
  await until(1_000);
});

const until = (ms: number) => bed.clock.advance(startMs + ms - bed.clock.wallMs());

function start({ manualMs = 1_000, regularMs = 1_000, cron = "* * * * *", ...options } = {}) {
  const client = bed.client();
  const work = async ({ at, token, isManual }: ScheduledRun) => {
    runs.push(isManual ? "manual" : (at.getTime() - startMs) / minute);
    tokens.push(token);
    if (++running > 1) overlaps += 1;
    await new Promise<void>((done) => client.clock.setTimer(isManual ? manualMs : regularMs, done));
    running -= 1;
  };
  const reports = { onMissed: (at: Date) => missed.push(at), onError: () => undefined };
  const settings = { ttlMs: 2_000, graceMs: 5_000, ...reports, ...options };
  return { client, job: schedule(client, "job", cron, work, settings) };
}

async function settled<T>(promise: Promise<T>): Promise<T> {
  const followed = follow(promise);
  while (!followed.isSettled) await bed.clock.advance(10);
  return await promise;
}

const runNow = (options = {}) => settled(runScheduleNow(operator, "job", options));
const listed = async () => (await settled(listSchedules(operator))).schedules[0];

async function startAndClose(): Promise<void> {
  const { job } = start();
  await until(2_000);
  await settled(job.close());
}

describe("runScheduleNow", () => {
  it("runs once in one of the processes, between the regular times", async () => {
    for (let count = 0; count < 3; count++) start();
    await until(minute + 10_000);
    expect(await runNow()).toMatchObject({ started: true });
    expect(await listed()).toMatchObject({ state: "running", isManual: true });
    await until(minute + 30_000);
    expect(await listed()).toMatchObject({ state: "done", isManual: true });
    expect(bed.keys()).not.toContain(requestKey);
    await until(3 * minute + 10_000);
    expect(runs).toEqual([1, "manual", 2, 3]);
    expect(await listed()).toMatchObject({ isManual: false, lastAt: startMs + 3 * minute });
  });

  it("starts one run for callers that ask at the same time", async () => {
    start({ manualMs: 0 });
    await until(2_000);
    const results = await settled(Promise.all([1, 2].map(() => runScheduleNow(operator, "job"))));
    expect(results).toMatchObject([{ started: true }, { reason: "requested" }]);
    expect(runs).toEqual(["manual"]);
  });

  it("runs a regular time that it has delayed beyond graceMs", async () => {
    for (let count = 0; count < 3; count++) start({ manualMs: 80_000 });
    await until(10_000);
    await runNow();
    await until(2 * minute + 10_000);
    expect({ runs, missed, overlaps }).toEqual({ runs: ["manual", 1, 2], missed: [], overlaps: 0 });
    expect(tokens).toEqual([...new Set(tokens)].sort((a, b) => a - b));
  });

  it("starts nothing during a run, or for an unknown name", async () => {
    expect(await runNow()).toMatchObject({ started: false, reason: "notFound" });
    start({ regularMs: 3_000 });
    await until(minute + 1_000);
    expect(await runNow()).toMatchObject({ started: false, reason: "running" });
    await until(minute + 50_000);
    expect(runs).toEqual([1]);
  });

  it("waits for a regular run that starts before the request is taken", async () => {
    const { client } = start({ regularMs: 20_000 });
    await until(minute - 200);
    client.stop();
    const result = runScheduleNow(operator, "job");
    await until(minute + 200);
    client.resume();
    expect(await settled(result)).toMatchObject({ started: false, reason: "running" });
    await until(minute + 50_000);
    expect(runs).toEqual([1]);
    const calls = client.calls.filter((kind) => kind === "txn");
    expect(calls).toHaveLength(3);
  });

  it("leaves a request alone while another process runs a regular time", async () => {
    const [first, second] = [start({ regularMs: 20_000 }), start()];
    await until(minute - 200);
    for (const { client } of [first, second]) client.stop();
    const result = runScheduleNow(operator, "job");
    await until(minute + 200);
    first.client.resume();
    await until(minute + 400);
    second.client.resume();
    expect(await settled(result)).toMatchObject({ started: false, reason: "running" });
    expect({ runs, overlaps }).toEqual({ runs: [1], overlaps: 0 });
  });

  it.each([
    { how: "in time", abort: false },
    { how: "before an abort", abort: true },
  ])("withdraws a request that no process takes $how", async ({ abort }) => {
    await startAndClose();
    const stop = new AbortController();
    const result = runNow({ signal: stop.signal });
    if (abort) stop.abort("stop");
    if (abort) await expect(result).rejects.toBe("stop");
    else expect(await result).toMatchObject({ started: false, reason: "noProcess" });
    start();
    await until(50_000);
    expect(runs).toEqual([]);
  });

  it("does not run a withdrawn request whose claim arrives late, and keeps the times", async () => {
    const { client } = start();
    await until(2_000);
    client.fate = (kind) => ({ thereMs: kind === "txn" ? 1_000 : 1, backMs: 1 });
    expect(await runNow({ timeoutMs: 500 })).toMatchObject({ reason: "noProcess" });
    // The lost claim now returns a revision that the schedule's watch never reports.
    await settled(operator.put("unrelated", ""));
    await until(minute + 10_000);
    expect(runs).toEqual([1]);
  });

  it("reports a run that is taken after its last poll", async () => {
    start();
    await until(2_000);
    operator.fate = (kind) => ({ thereMs: kind === "txn" ? 100 : 1, backMs: 1 });
    expect(await runNow({ timeoutMs: 1 })).toMatchObject({ started: true });
    expect(runs).toEqual(["manual"]);
  });

  it("ignores and replaces the request of a caller that died before an outage", async () => {
    await startAndClose();
    const result = runScheduleNow(operator, "job");
    await until(3_000);
    bed.goDown();
    await expect(settled(result)).rejects.toMatchObject({ outcome: "unknown" });
    await until(10 * minute + 10_000);
    bed.comeUp();
    start();
    await until(10 * minute + 15_000);
    expect([runs, bed.keys(requestKey)]).toEqual([[], [requestKey]]);
    expect(await runNow()).toMatchObject({ started: true });
  });

  it('does not repeat the run if its process dies, even with missed: "run"', async () => {
    const options = { missed: "run", manualMs: 20_000 };
    const { client } = start(options);
    await until(2_000);
    await runNow();
    client.cut();
    client.stop();
    start(options);
    await until(50_000);
    expect(runs).toEqual(["manual"]);
    expect(await listed()).toMatchObject({ state: "stopped", isManual: true });
  });

  it.each([0, 1.5, Number.POSITIVE_INFINITY])("refuses a timeoutMs of %s", async (timeoutMs) => {
    await expect(runNow({ timeoutMs })).rejects.toThrow("timeoutMs must be an integer from 1");
  });
});

describe("listSchedules", () => {
  it("reports the first missed time after a minute, until a run makes up for it", async () => {
    await startAndClose();
    await until(2 * minute - 1_000);
    expect((await listed())?.missedAt).toBeUndefined();
    await until(5 * minute + 10_000);
    expect((await listed())?.missedAt).toBe(startMs + minute);
    start();
    await until(5 * minute + 15_000);
    expect([missed.length, (await listed())?.missedAt]).toEqual([1, startMs + minute]);
    await runNow();
    expect((await listed())?.missedAt).toBeUndefined();
  });

  it("does not report times from before a change of the expression", async () => {
    const { job } = start({ cron: "0 0 1 1 *" });
    await until(5 * minute + 10_000);
    await settled(job.close());
    start();
    await until(5 * minute + 15_000);
    expect(await listed()).toMatchObject({ cron: "* * * * *", missedAt: undefined });
  });
});
