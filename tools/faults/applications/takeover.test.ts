// @group long
import { describe, expect, it } from "vitest";
import { Prng } from "../../../src/simulator/prng.ts";
import { isWindows, skipAllIf } from "../../checks/platforms/skips.ts";
import { seed } from "../../checks/seed.ts";
import { slowRepeats } from "../../checks/thorough.ts";
import type { Ambush, Fault, Plan, Program } from "./plan.ts";
import { runPlan } from "./run.ts";
import { EMPTY_PLAN, LIB } from "./stage.ts";

skipAllIf(isWindows, "the simulated machine has Unix paths");

const programsOf = (startsMs: readonly number[]): Program[] =>
  startsMs.map((startMs) => ({ settings: { mayHost: true }, tasks: ["writes"], startMs }));

/** A takeover and a stop each make fewer system calls. */
const callsMax = 120;

/** Ends the first process, which hosts, and repeats that with the ambush at each system call. */
async function atEachCall(
  ending: Fault["kind"],
  ambush: Omit<Ambush, "afterCalls">,
  platform = EMPTY_PLAN.traits.platform,
): Promise<void> {
  const action = { kind: ending, target: 0, durationMs: 3_000 };
  const step = Math.floor(callsMax / slowRepeats(callsMax));
  for (let afterCalls = 1 + (seed % step); afterCalls <= callsMax; afterCalls += step) {
    const plan: Plan = {
      ...EMPTY_PLAN,
      traits: { ...EMPTY_PLAN.traits, platform, hasFlock: afterCalls % 2 === 0 },
      programs: programsOf([0, 100, 200]).map((one, at) =>
        at === 2 ? one : { ...one, tasks: [] },
      ),
      events: [{ atMs: 400, leadMs: 1, action, ambush: { ...ambush, afterCalls } }],
    };
    const { findings, counts } = await runPlan(plan, [LIB]);
    expect(findings, `after ${afterCalls} calls`).toEqual([]);
    if (afterCalls <= 10) expect(counts.ambushes).toBe(1);
  }
}

describe("a takeover", () => {
  it.each(["kill", "stop", "suspend"] as const)(
    "survives a %s of the successor at each system call",
    (kind) => atEachCall("kill", { kind, target: 1, durationMs: 12_000 }),
  );

  it("survives a block of the successor at each system call, where a refusal proves no death", () =>
    atEachCall("kill", { kind: "block", target: 1, durationMs: 30_000 }, "darwin"));

  it("survives a suspension of the closing host at each system call", () =>
    atEachCall("stop", { kind: "suspend", target: 0, durationMs: 2_000 }));
});

it.each([
  { hasFlock: true },
  { hasFlock: false, sharesNetwork: false },
  { hasFlock: false, sharesNetwork: false, holdsSockets: false },
  { hasFlock: false, platform: "darwin" },
] as const)("processes that start together elect one host on a machine with %j", async (traits) => {
  for (let round = 0; round < slowRepeats(90); round++) {
    const random = new Prng(seed + round);
    const startsMs = Array.from({ length: round === 0 ? 16 : 4 }, () => random.uniform(0, 2));
    const plan: Plan = {
      ...EMPTY_PLAN,
      seed: seed + round,
      traits: { ...EMPTY_PLAN.traits, ...traits, preemption: 0.05 },
      programs: programsOf(startsMs).map((program) => ({ ...program, tasks: [] })),
      events: [
        { atMs: 3_000, leadMs: 1, action: { kind: "killAll", durationMs: 1 }, ambush: undefined },
      ],
    };
    expect((await runPlan(plan, [LIB])).findings, `round ${round}`).toEqual([]);
  }
});
