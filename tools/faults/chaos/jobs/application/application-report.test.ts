import { describe, expect, it } from "vitest";
import { times } from "../draws.ts";
import { ACCOUNTS, type Order } from "./application-plan.ts";
import { applicationReport } from "./application-report.ts";
import { judgeBooks } from "./judge-books.ts";
import { judgeUsage, type Sample } from "./judge-usage.ts";
import { emptyAccount, type ShopEvent } from "./shop-events.ts";

/** Each event's time is its position. */
const stamped = (events: ShopEvent[]) => events.map((event, atMs) => ({ ...event, pid: 1, atMs }));

describe("the books", () => {
  const order: Order = {
    id: "a",
    kind: "plain",
    buyer: 0,
    seller: 1,
    cents: 5,
    sleepMs: 0,
    isAwaited: false,
  };
  const broken = (...events: ShopEvent[]) => [
    ...new Set(judgeBooks(stamped(events)).map(({ rule }) => rule)),
  ];
  const ran = (step: string): ShopEvent => ({ kind: "ran", job: "a", step });
  const recorded = (step: string): ShopEvent => ({ kind: "recorded", job: "a", step });
  function books(booked: number): ShopEvent {
    const accounts = times(ACCOUNTS, emptyAccount);
    Object.assign(accounts[0]!, { cents: -5 * booked, booked, completed: 1 });
    accounts[1]!.cents = 5 * booked;
    return { kind: "books", of: "store", accounts };
  }

  it("need each order to be booked once, and to reach its last step", () => {
    const ordered = { kind: "ordered", order } as const;
    const once = ["each order is booked and ended exactly once"];
    expect(
      [0, 1, 2].map((booked) => broken(ordered, recorded("notify"), books(1), books(booked))),
    ).toEqual([once, [], once]);
    expect(broken(ordered, books(1))).toEqual(["every job ends"]);
  });

  it.each([
    ["charge", "no recorded step runs again"],
    ["add", "an acknowledged job stays"],
    ["tick", "a schedule runs at most once for each time"],
  ])("let a recorded %s repeat only if the backup was allowed to lack it", (step, rule) => {
    const lost = (savedBeforeMs: number): ShopEvent => ({ kind: "lost", savedBeforeMs });
    expect(broken(ran(step), ran(step), recorded(step))).toEqual([]);
    expect(broken(recorded(step), ran(step))).toEqual([rule]);
    expect(broken(recorded(step), lost(0), ran(step))).toEqual([]);
    expect(broken(recorded(step), recorded(step), lost(1), ran(step))).toEqual([rule]);
  });
});

describe("the usage of an hour", () => {
  type Change = (hours: number) => Partial<Sample>;
  const life = (change: Change) =>
    times(360, (at) => ({ atS: at * 10, ...change(at / 360) }) as Sample);
  const host = (change?: Change) =>
    life((hours) => ({
      keys: 1,
      pageFileBytes: 2,
      pageLiveBytes: 1,
      cleanings: hours,
      ...change?.(hours),
    }));
  const guest = life(() => ({}));
  const found = (...lives: Sample[][]) => {
    const { violations, missed } = judgeUsage(lives, 60, 7_200);
    return [...violations.map(({ message }) => message), ...missed].join();
  };

  it("may grow in the first half", () => {
    expect(
      found(
        host((hours) => ({ heapBytes: Math.min(hours, 0.45) * 1e9 })),
        guest,
      ),
    ).toBe("");
  });

  it("may have higher and higher peaks", () => {
    const peaks: Change = (hours) => ({ dataBytes: (Math.round(hours * 360) % 6) * hours * 1e8 });
    expect(found(host(peaks), guest)).toBe("");
  });

  it.each<[string, Change]>([
    ["nativeBytes of the host", (hours) => ({ nativeBytes: Math.max(0, hours - 0.75) * 200e6 })],
    ["heapBytes of the host", (hours) => ({ heapBytes: hours * 4e6 })],
    ["heapBytes of the host", (hours) => ({ heapBytes: hours < 0.9 ? 1e7 : 3e7 })],
    ["bufferBytes of the host", (hours) => ({ bufferBytes: hours * 7e6 })],
    ["keys of the host", (hours) => ({ keys: hours * 1_800 })],
    ["dataBytes of the host", (hours) => ({ dataBytes: hours * 30e6 })],
    ["backupBytes of the host", (hours) => ({ backupBytes: hours * 30e6 })],
    ["4.0 times the size", () => ({ pageFileBytes: 4 })],
    ["no cleaning", () => ({ cleanings: 1 })],
  ])("fails with: %s", (message, change) => {
    expect(found(host(change), guest)).toContain(message);
  });

  it("needs a guest that lives through the second half without a leak", () => {
    expect(
      found(
        host(),
        life((hours) => ({ descriptors: hours * 10 })),
      ),
    ).toContain("descriptors of the guest");
    expect(found(host(), guest.slice(0, 300), guest.slice(300))).toContain("must be sampled");
  });
});

it("fails a run that has done nothing, and says what it has left out", () => {
  const { summary, failures } = applicationReport(
    stamped([{ kind: "began", minutes: 1, upgrades: false }]),
  );
  expect(failures[0]).toContain("proves too little: 0 orders");
  expect(summary).toMatch(/growth is not judged.*\nSKIPPED the upgrade/);
});
