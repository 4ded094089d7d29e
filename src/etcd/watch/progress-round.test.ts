import { expect, it, vi } from "vitest";
import { ProgressRound } from "./progress-round.ts";

it("asks a watch again until it has reached the revision of the progress request", () => {
  const watch = { requestedStart: 2, requestProgress: vi.fn() };
  const report = vi.fn();
  const round = new ProgressRound({ watches: () => [watch], revision: () => 9, report });
  round.begin();
  round.told(watch, 5);
  expect(watch.requestProgress).toHaveBeenCalledTimes(2);
  expect(report).not.toHaveBeenCalled();
  round.told(watch, 9);
  expect(report.mock.calls).toEqual([[9]]);
});
