import cron from "node-cron";
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { type BedClient, follow, StoreBed } from "../../../coordination/test/bed/index.js";
import { runCoordinator } from "./index.js";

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
