import { expect, it } from "vitest";
import { type Candidate, ReadyWindow } from "./ready-window.js";

/** Counts the workers, of four, that would claim a job that was listed at `readsMs`. */
function takers(readsMs: number[], nowMs: number): number {
  return [0, 1, 2, 3].filter((rank) => {
    const window = new ReadyWindow<Candidate>();
    for (const ms of readsMs)
      window.fill([{ key: "a", priority: 0 }], { revision: 1, more: false }, ms);
    return window.take(1, { rank, workers: 4 }, nowMs).length > 0;
  }).length;
}

it("offers a job to its preferred worker, then to a second one, then to all", () => {
  expect([takers([0], 0), takers([0, 20], 20), takers([0, 80], 80)]).toEqual([1, 2, 4]);
});

it("does not take another worker's job on the strength of an old read", () => {
  expect([takers([0, 10], 25), takers([0, 80], 100)]).toEqual([1, 1]);
});
