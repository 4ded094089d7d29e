import { seededRandom } from "@d-engine/storage/testing";
import { describe, expect, it } from "vitest";
import { isWindows, skipAllIf } from "../../../../tools/checks/platforms/skips.js";
import { repeats } from "../../../../tools/checks/thorough.js";
import { Exploration, type Fault, type World } from "./testing/exploration.js";

/** In model time, which advances only while processes wait for timers. */
const handoverMsMax = 400;
const faults = ["kill", "freeze", "continue", "close", "fail", "exhaust", "free"] as const;

/** Starts processes and injects faults at random, under a random schedule. */
async function runRandomFaults(seed: number, kind: World): Promise<void> {
  const random = seededRandom(seed);
  const draw = (choices: number): number => Math.floor(random.next() * choices);
  const world = new Exploration(() => random.next(), kind);
  world.start();
  world.start();
  for (let left = 50 + draw(250); left > 0; left--) {
    if (draw(50) === 0)
      world.inflict(faults[draw(faults.length)]!, world.users[draw(world.users.length)]!);
    if (draw(100) === 0 && world.users.length < 6) world.start();
    if (draw(50) === 0) world.machine.pass();
    await world.step(draw);
  }
  await world.recover(handoverMsMax);
}

/**
 * Starts three processes, kills the host, then injects `fault` into one guest after `afterSteps`.
 * Returns whether the takeover had already finished.
 */
async function disturb(fault: Fault, afterSteps: number): Promise<boolean> {
  const random = seededRandom(afterSteps);
  const world = new Exploration(() => random.next());
  const users = [1, 2, 3].map(() => world.start());
  await world.settle("a start", () => users.every(({ added }) => added > 0), handoverMsMax);
  const host = users.find(({ place }) => place?.hosted !== undefined)!;
  const others = users.filter((user) => user !== host);
  const before = others.map(({ added }) => added);
  world.inflict("kill", host);
  for (let left = afterSteps; left > 0; left--) await world.step();
  const wasOver = others.every(({ added }, at) => added > before[at]!);
  world.inflict(fault, others[0]!);
  // Longer than any timeout in the code.
  if (fault === "freeze") await world.watch(12_000);
  await world.recover(handoverMsMax);
  return wasOver;
}

/**
 * Starts three processes and stops the host. After `afterSteps`, freezes the host long enough for a
 * takeover. Returns whether it had already finished stopping.
 */
async function endLate(fault: Fault, afterSteps: number): Promise<boolean> {
  const random = seededRandom(afterSteps);
  const world = new Exploration(() => random.next());
  const host = world.start();
  await world.settle("a start", () => host.added > 0, handoverMsMax);
  const others = [world.start(), world.start()];
  await world.settle("visits", () => others.every(({ added }) => added > 0), handoverMsMax);
  world.inflict(fault, host);
  for (let left = afterSteps; left > 0; left--) await world.step();
  const wasOver = others.some(({ place }) => place?.hosted !== undefined);
  world.inflict("freeze", host);
  await world.watch(1_000);
  await world.recover(handoverMsMax);
  return wasOver;
}

/** Repeats `run` with the fault at every step, until the fault comes too late to matter. */
async function atEachStep(run: (afterSteps: number) => Promise<boolean>): Promise<void> {
  let steps = 0;
  while (!(await run(steps))) steps += 1;
  expect(steps).toBeGreaterThan(50);
}

describe("host takeover in a shared directory", () => {
  skipAllIf(isWindows, "the model has Unix paths and sockets");

  it.each<World & { name: string }>([
    { name: "with a kernel lock", hasKernelLock: true },
    { name: "with sockets only" },
    { name: "with sockets in another folder", holdsSockets: false },
    { name: "when a full backlog refuses connections", platform: "darwin" },
  ])("never results in two hosts, and recovers quickly from random faults: $name", async (kind) => {
    for (let seed = 1; seed <= repeats(500); seed++) {
      await runRandomFaults(seed, kind).catch((error: Error) => {
        throw new Error(`seed ${seed}: ${error.message}`);
      });
    }
  });

  it.each(["kill", "freeze", "close", "fail"] as const)(
    "recovers if the successor is lost at any step of the takeover: %s",
    (fault) => atEachStep((steps) => disturb(fault, steps)),
  );

  it.each(["close", "fail"] as const)(
    "tolerates a host that freezes at any step of its shutdown: %s",
    (fault) => atEachStep((steps) => endLate(fault, steps)),
  );
});
