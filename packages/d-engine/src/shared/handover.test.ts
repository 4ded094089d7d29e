import { seededRandom } from "@d-engine/storage/testing";
import { describe, expect, it } from "vitest";
import { repeats } from "../../../../tools/checks/thorough.js";
import { Exploration, type Fault, type World } from "./testing/exploration.js";

/** Of the model's time, in which only what waits for a timer takes any. */
const handoverMsMax = 400;
const faults = ["kill", "freeze", "continue", "close", "fail", "exhaust", "free"] as const;

/** Processes come, and bad things happen to them; which, and who has the next turn, is chance. */
async function wander(seed: number, kind: World): Promise<void> {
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
 * Kills the host of three processes, and lets something happen to the first of the others after so many
 * steps. Gives whether both were served again before that.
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
 * Has the host of three processes end, and freezes it after so many steps until another may have taken
 * over. Gives whether it had gone before that.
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

/** At every step until the fault comes too late to matter. */
async function atEachStep(run: (afterSteps: number) => Promise<boolean>): Promise<void> {
  let steps = 0;
  while (!(await run(steps))) steps += 1;
  expect(steps).toBeGreaterThan(50);
}

describe.skipIf(process.platform === "win32")(
  "a directory whose host is followed by another",
  () => {
    it.each<World & { name: string }>([
      { name: "with a kernel lock", hasKernelLock: true },
      { name: "with sockets alone" },
      { name: "with sockets in another folder", holdsSockets: false },
      { name: "where a full backlog refuses connections", platform: "darwin" },
    ])("has one host at a time, and soon, whatever happens: $name", async (kind) => {
      for (let seed = 1; seed <= repeats(500); seed++) {
        await wander(seed, kind).catch((error: Error) => {
          throw new Error(`seed ${seed}: ${error.message}`);
        });
      }
    });

    it.each(["kill", "freeze", "close", "fail"] as const)(
      "has another when that is lost on the way, at any step: %s",
      (fault) => atEachStep((steps) => disturb(fault, steps)),
    );

    it.each(["close", "fail"] as const)(
      "is left alone by a host that is frozen while it ends, at any step: %s",
      (fault) => atEachStep((steps) => endLate(fault, steps)),
    );
  },
);
