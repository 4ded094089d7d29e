// @group processes
import { randomInt } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, describe, expect, it, onTestFinished, vi } from "vitest";
import type { Clock } from "../../src/base/ports/clock.ts";
import { AbstractKvClient } from "../../src/client/api/kv/abstract-kv-client.ts";
import { schedule } from "../../src/coordination/index.ts";
import { atDate } from "../../src/coordination/internal/date-alarm.ts";
import { TestDate } from "../../src/coordination/internal/test-date.ts";
import { skipTime } from "../../src/host/skip-time.ts";
import { EmbeddedEngine } from "../../src/index.ts";
import { queue } from "../../src/jobs/index.ts";
import { nodeClock } from "../../src/store/storage/node/node-clock.ts";

const hourMs = 3_600_000;
const dayMs = 24 * hourMs;
/** Less than the 10 s after which a production engine notices a jump. */
const soon = { timeoutMs: 5_000 };

afterEach(() => void vi.useRealTimers());

async function inMemory(): Promise<EmbeddedEngine> {
  const engine = await EmbeddedEngine.startInMemory();
  onTestFinished(() => engine.close());
  return engine;
}

async function onDisk(): Promise<EmbeddedEngine> {
  const directory = mkdtempSync(join(tmpdir(), "skip-time-"));
  const engine = await EmbeddedEngine.start(directory);
  onTestFinished(() => engine.close().then(() => rmSync(directory, { recursive: true })));
  return engine;
}

/** A queue whose worker records the data of each job that it starts. */
function working(engine: EmbeddedEngine) {
  const jobs = queue<number>(engine.client(), "jobs");
  const started: number[] = [];
  jobs.work(({ data }) => void started.push(data));
  return { jobs, started };
}

describe("skipTime", () => {
  it("starts exactly the jobs that become due, and only on its own engine", async () => {
    const [engine, other] = [await inMemory(), await inMemory()];
    const [own, others] = [working(engine), working(other)];
    const days = Array.from({ length: randomInt(1, 20) }, () => randomInt(1, 400));
    await others.jobs.add(0, { delayMs: hourMs });
    await own.jobs.addMany(days.map((data) => ({ data, delayMs: data * dayMs })));
    for (let today = 0; today < 400;) {
      const step = randomInt(1, 200);
      today += step;
      await engine.skipTime(step * dayMs);
      expect(own.started.sort()).toEqual(days.filter((day) => day <= today).sort());
    }
    await other.skipTime(0);
    expect(others.started).toEqual([]);
  });

  it("skips one backoff with each call, even if the attempt has not begun yet", async () => {
    const engine = await inMemory();
    const jobs = queue(engine.client(), "jobs");
    const attempts = randomInt(2, 6);
    const handler = vi.fn(() => Promise.reject(new Error("not yet")));
    const { id } = await jobs.add(1, { attempts, backoff: { firstMs: hourMs, maxMs: hourMs } });
    jobs.work(handler, { onError: () => undefined });
    for (let count = 2; count <= attempts; count++) {
      await engine.skipTime(2 * hourMs);
      expect(handler).toHaveBeenCalledTimes(count);
    }
    expect((await jobs.get(id))?.state).toBe("failed");
  });

  it("leaves running jobs, their timeouts and the expiry of keys alone", async () => {
    const engine = await inMemory();
    const client = engine.client();
    const jobs = queue(client, "jobs");
    let finish = (): void => undefined;
    const handler = vi.fn(async ({ signal }: { signal: AbortSignal }) => {
      await new Promise<void>((resolve) => (finish = resolve));
      return signal.aborted;
    });
    jobs.work(handler);
    const { id } = await jobs.add(1, { timeoutMs: hourMs });
    await client.put("ttl", "1", { ttlMs: hourMs });
    await engine.skipTime(365 * dayMs);
    await client.put("date", "1", { expiresAt: Date.now() + hourMs });
    finish();
    expect(await jobs.result(id, soon)).toBe(false);
    expect(handler).toHaveBeenCalledOnce();
    expect(await client.getMulti(["ttl", "date"])).not.toContain(undefined);
  });

  it("runs a schedule whose time has come", async () => {
    const engine = await inMemory();
    const runs: Date[] = [];
    const yearly = schedule(engine.client(), "s", "0 3 1 1 *", ({ at }) => void runs.push(at));
    const next = yearly.next!;
    await engine.skipTime(Number(next) - Date.now());
    expect(runs).toEqual([next]);
  });

  it("returns although the program never stops writing", async () => {
    let writes = 0;
    const busy = {
      get revision() {
        return ++writes;
      },
    };
    await expect(skipTime(TestDate.attach({ ...nodeClock }), busy, 1)).resolves.toBeUndefined();
  });

  it("refuses an engine on disk, and anything but a duration", async () => {
    await expect((await onDisk()).skipTime(1)).rejects.toThrow("use EmbeddedEngine.startInMemory");
    const engine = await inMemory();
    for (const ms of [-1, Number.NaN, Number.POSITIVE_INFINITY, "1", undefined]) {
      await expect(engine.skipTime(ms as number)).rejects.toThrow("skipTime: ms must be a number");
    }
  });
});

const moves: Record<string, (ms: number) => unknown> = {
  advanceTimersByTime: (ms) => vi.advanceTimersByTime(ms),
  advanceTimersByTimeAsync: (ms) => vi.advanceTimersByTimeAsync(ms),
  setSystemTime: (ms) => vi.setSystemTime(Date.now() + ms),
};

describe.each(Object.keys(moves))("vi.%s starts a due job", (move) => {
  it.each(["start", "add", "move"])("with fake timers installed before the %s", async (when) => {
    if (when === "start") vi.useFakeTimers();
    const engine = await inMemory();
    const { jobs, started } = working(engine);
    if (when === "add") vi.useFakeTimers();
    await jobs.add(2, { delayMs: 2 * dayMs });
    const { id } = await jobs.add(1, { delayMs: dayMs });
    // Let the worker begin to wait.
    await engine.skipTime(0);
    if (when === "move") vi.useFakeTimers();
    await moves[move]!(dayMs);
    await jobs.result(id, soon);
    expect(started).toEqual([1]);
  });
});

it("an engine on disk polls the date only under fake timers", async () => {
  const real = AbstractKvClient.clockOf((await onDisk()).client());
  expect(TestDate.of(real)).toBeUndefined();
  const setTimer = vi.fn(real.setTimer);
  const clock: Clock = { ...real, setTimer };
  atDate(clock, Date.now() + dayMs, () => undefined).cancel();
  expect(setTimer.mock.calls.map(([delayMs]) => delayMs)).toEqual([10_000]);

  vi.useFakeTimers({ now: 0 });
  const calledMs = clock.nowMs();
  await new Promise<void>((resolve) => {
    atDate(clock, dayMs, resolve);
    vi.setSystemTime(dayMs);
  });
  expect(clock.nowMs() - calledMs).toBeLessThan(soon.timeoutMs);
});
