import cron from "node-cron";
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { centuryMs } from "../../../test/adapters/differential.ts";
import { type BedClient, follow, StoreBed } from "../../../test/coordination/bed/index.ts";
import { runCoordinator } from "./index.ts";

let bed: StoreBed;
/** The scheduled times at which each process ran the task, in order. */
let runs: string[][];

beforeEach(() => {
  vi.useFakeTimers({
    now: Date.parse("2026-05-01T12:00:00.500Z"),
    toFake: ["Date", "setTimeout", "clearTimeout"],
  });
  bed = new StoreBed();
  runs = [];
});

afterEach(async () => {
  await cron.shutdown();
  vi.useRealTimers();
});

/** Simulates a process that schedules the shared task with its own client. */
function start(client: BedClient, name = "a task/with: anything ä"): void {
  const seconds: string[] = [];
  runs.push(seconds);
  const coordinator = runCoordinator(client);
  const run = ({ date }: { readonly date: Date }) => void seconds.push(date.toISOString());
  const task = cron.createTask("* * * * * *", run, {
    name,
    distributed: true,
    runCoordinator: coordinator,
  });
  void task.start();
}

async function pass(seconds: number): Promise<void> {
  for (let step = 0; step < seconds * 20; step += 1) {
    await vi.advanceTimersByTimeAsync(50);
    await bed.clock.advance(50);
  }
}

const secondsFrom = (first: number, count: number) =>
  Array.from({ length: count }, (_, at) => `2026-05-01T12:00:0${first + at}.000Z`);

it("executes each scheduled run once across processes, even after one of the processes dies", async () => {
  const clients = [bed.client(), bed.client(), bed.client()];
  for (const client of clients) start(client);
  await pass(3);
  clients[0]!.cut();
  await pass(3);
  expect(runs.flat().sort()).toEqual(secondsFrom(1, 6));
});

it("runs tasks with different names independently", async () => {
  start(bed.client(), "one");
  start(bed.client(), "another");
  await pass(2);
  expect(runs).toEqual([secondsFrom(1, 2), secondsFrom(1, 2)]);
});

it("remembers a run for longer than node-cron requests, to tolerate clock skew", async () => {
  const [first, late] = [bed.client(), bed.client()].map((client) => runCoordinator(client));
  const asked = follow(first!.shouldRun("cleanup:3", 30_000));
  await bed.clock.advance(60_000);
  const again = follow(late!.shouldRun("cleanup:3", 30_000));
  await bed.clock.advance(100);
  expect([asked.value, again.value]).toEqual([true, false]);
});

it.each([
  { keepMs: undefined, distributedLease: "30000", name: "x".repeat(5_000) },
  { keepMs: null, distributedLease: Number.NaN, name: "\ud800" },
  { keepMs: 0, distributedLease: 0, name: "a" },
  { keepMs: -1, distributedLease: 60_000.5, name: "a" },
  { keepMs: centuryMs, distributedLease: undefined, name: "a" },
  { keepMs: 60_000, distributedLease: Number.POSITIVE_INFINITY, name: "a" },
])(
  "runs as often as a single process with keepMs $keepMs and a lease of $distributedLease",
  async ({ keepMs, ...settings }) => {
    const [alone, together]: [string[], string[]] = [[], []];
    const record =
      (into: string[]) =>
      ({ date }: { readonly date: Date }) =>
        void into.push(date.toISOString());
    cron.schedule("* * * * * *", record(alone));
    for (const thereMs of [1, 40]) {
      const client = Object.assign(bed.client(), { fate: () => ({ thereMs, backMs: 1 }) });
      const coordinator = runCoordinator(client, { keepMs: keepMs as number });
      cron.schedule("* * * * * *", record(together), {
        ...(settings as object),
        distributed: true,
        runCoordinator: coordinator,
      });
    }
    await pass(2);
    expect([alone.length, together]).toEqual([2, alone]);
  },
);

it("rejects a keepMs that is not a number at startup", () => {
  expect(() => runCoordinator(bed.client(), { keepMs: Number.NaN })).toThrow(
    "keepMs must be a number",
  );
});
