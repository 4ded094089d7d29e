import { describe, expect, it } from "vitest";
import { disturbances, usedByOthers } from "./machine-watch.ts";
import { parseProcessorTicks } from "./processor-use.ts";

const before = "cpu  100 10 50 1000 40 5 5 20 7 0\ncpu0 1 1 1 1 1 1 1 1\n";
const after = "cpu  200 10 90 1040 40 5 15 30 7 0\ncpu0 1 1 1 1 1 1 1 1\n";

it("CPU use by other processes is computed as the total minus our own", () => {
  const [from, to] = [before, after].map(parseProcessorTicks);
  expect(from).toEqual({ busy: 170, stolen: 20, all: 1230 });
  // Of 200 ticks, 150 were busy (130 of them ours) and 10 were stolen.
  expect(usedByOthers(from!, to!, 130)).toEqual({ others: 0.1, stolen: 0.05 });
});

describe("a run", () => {
  const quiet = { loadBefore: 0.1, loadAfter: 3, others: 0.01, stolen: 0, calibrationSpread: 0.02 };

  it("is not flagged as disturbed on a quiet machine, however high the benchmark's own load", () => {
    expect(disturbances(quiet, 2)).toEqual([]);
  });

  it("is judged by the initial load average if CPU use is unavailable", () => {
    const { others: _, stolen: __, ...unknown } = quiet;
    expect(disturbances({ ...unknown, loadBefore: 1.5 }, 2)).toHaveLength(1);
    expect(disturbances({ ...quiet, loadBefore: 1.5 }, 2)).toEqual([]);
  });

  it.each([{ others: 0.1 }, { stolen: 0.02 }, { calibrationSpread: 0.4 }])(
    "is flagged as disturbed when machine use is %o",
    (use) => {
      expect(disturbances({ ...quiet, ...use }, 2)).toHaveLength(1);
    },
  );
});
