import { describe, expect, it } from "vitest";
import { benchResult, type ScenarioResult } from "../bench-result.ts";
import type { Figures } from "./figures.ts";
import { judge } from "./judge.ts";
import { compareResults } from "./regress.ts";
import type { Target } from "./targets.ts";

const what = "put, 1000 callers";
const quiet = { loadBefore: 0, loadAfter: 1, calibrationSpread: 0 };

/** Builds a result whose raw limit varies by 50% between repetitions, as does the engine. */
function singleNode(ofLimit: readonly number[], speed = 1, disturbances: string[] = []) {
  const limits = [100, 150, 120, 90, 140].map((each) => each * speed);
  const of = (subject: string, repetitions: readonly Figures[]) => ({ what, subject, repetitions });
  const scenario: ScenarioResult = {
    title: "",
    references: ["raw limit"],
    measurements: [
      of(
        "raw limit",
        limits.map((perSecond) => ({ perSecond })),
      ),
      of(
        "embedded",
        ofLimit.map((ratio, at) => ({ perSecond: ratio * limits[at]! })),
      ),
    ],
    notes: [],
    seconds: 1,
    use: quiet,
    disturbances,
  };
  const machine = { node: "", system: "", processor: "", processors: 2, memoryGiB: 8 };
  const scenarios = { "single-node": scenario };
  return benchResult({ at: "", machine, isQuick: false, scenarios, failures: {} });
}

const target: Target = {
  row: "puts",
  scenario: "single-node",
  what,
  subject: "embedded",
  to: "raw limit",
  figure: "perSecond",
  bound: { atLeast: 0.6 },
};

describe("a performance target", () => {
  it.each([
    { name: "the median meets it", ratios: [0.5, 0.61, 0.62, 0.7, 0.65], verdict: "reached" },
    {
      name: "only one repetition meets it",
      ratios: [0.5, 0.5, 0.62, 0.5, 0.5],
      verdict: "missed, within noise",
    },
    { name: "no repetition meets it", ratios: [0.5, 0.55, 0.52, 0.5, 0.59], verdict: "missed" },
  ])("is $verdict when $name", ({ ratios, verdict }) => {
    expect(judge(singleNode(ratios), [target])[0]).toMatchObject({ verdict, isDisturbed: false });
  });

  it("is not measured when its reference is missing", () => {
    const [judged] = judge(singleNode([1, 1, 1, 1, 1]), [{ ...target, to: "etcd, own client" }]);
    expect(judged?.verdict).toBe("not measured");
  });

  it("is flagged as disturbed when other processes used the machine", () => {
    const busy = singleNode([0.7, 0.7, 0.7, 0.7, 0.7], 1, ["others used 40%"]);
    expect(judge(busy, [target])[0]).toMatchObject({ verdict: "reached", isDisturbed: true });
  });
});

describe("comparing a run with an older one", () => {
  const before = singleNode([0.6, 0.62, 0.61, 0.63, 0.6]);

  it.each([
    { name: "the machine is half as fast", ratios: [0.62, 0.6, 0.61, 0.6, 0.6], verdict: "same" },
    { name: "one repetition is slower", ratios: [0.5, 0.62, 0.61, 0.6, 0.6], verdict: "same" },
    {
      name: "all repetitions are slightly slower",
      ratios: [0.58, 0.58, 0.58, 0.57, 0.58],
      verdict: "same",
    },
    {
      name: "all repetitions are much slower",
      ratios: [0.5, 0.49, 0.52, 0.5, 0.51],
      verdict: "slower",
    },
    {
      name: "all repetitions are much faster",
      ratios: [0.8, 0.79, 0.82, 0.8, 0.81],
      verdict: "faster",
    },
  ])("reports $verdict when $name", ({ ratios, verdict }) => {
    const changes = compareResults(before, singleNode(ratios, 0.5));
    expect(changes.map((change) => [change.subject, change.verdict])).toEqual([
      ["embedded", verdict],
    ]);
  });

  it("skips a scenario whose reference was measured in only one of the runs", () => {
    const scenario = before.scenarios["single-node"]!;
    const measurements = scenario.measurements.filter(({ subject }) => subject !== "raw limit");
    const after = { ...before, scenarios: { "single-node": { ...scenario, measurements } } };
    expect(compareResults(before, after)).toEqual([]);
  });
});
