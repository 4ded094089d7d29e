import { describe, expect, it } from "vitest";
import { checkLeases } from "./check-leases.ts";
import { checkLocks } from "./check-locks.ts";
import { WatchChecker } from "./check-watches.ts";
import type { HeldLock, SeenEvent } from "./sighting.ts";

const put = (revision: number, key = "k", value = `v${revision}`): SeenEvent => ({
  revision,
  kind: "put",
  key,
  value,
});

/** Feeds the checker a watch that starts after `after`, delivers `batches` and ends at `until`. */
function feedWatch(
  checker: WatchChecker,
  watch: string,
  after: number,
  batches: readonly SeenEvent[][],
  until?: number,
): void {
  checker.began({ kind: "watch began", watch, afterRevision: after });
  let last = after;
  for (const events of batches) {
    last = events.at(-1)?.revision ?? last;
    checker.batch({ kind: "batch", watch, revision: last, events });
  }
  checker.ended({ kind: "watch ended", watch, untilRevision: until ?? last });
}

describe("WatchChecker", () => {
  const history = [[put(1)], [put(2, "a"), put(2, "b")], [put(3), put(4)]];

  it("accepts watches that deliver the same history from different starting points", () => {
    const checker = new WatchChecker();
    feedWatch(checker, "one", 0, history);
    feedWatch(checker, "two", 1, history.slice(1));
    feedWatch(checker, "three", 0, [[put(1), put(2, "a"), put(2, "b"), put(3)]]);
    feedWatch(checker, "four", 2, [[put(3)], [put(4)]], 9);
    expect(checker.verdict()).toEqual([]);
    expect(checker.events).toBe(5 + 4 + 4 + 2);
  });

  it("finds gaps both before and after the settled revision", () => {
    const checker = new WatchChecker();
    const begun = (watch: string, afterRevision: number) =>
      checker.began({ kind: "watch began", watch, afterRevision });
    const deliver = (watch: string, ...events: SeenEvent[]) =>
      checker.batch({ kind: "batch", watch, revision: events.at(-1)!.revision, events });
    for (const watch of ["whole", "early gap", "late gap"]) begun(watch, 0);
    deliver("whole", put(1), put(2), put(3));
    deliver("early gap", put(1), put(3));
    deliver("late gap", put(1), put(2));
    checker.settle();
    begun("behind", 0);
    deliver("behind", put(1), put(2), put(3));
    for (const watch of ["whole", "early gap", "behind"]) deliver(watch, put(4));
    deliver("late gap", put(4));
    expect(checker.verdict()).toEqual([
      expect.stringMatching(/^watch early gap skipped 1 revisions, starting with 2/),
      expect.stringMatching(/^watch late gap skipped 1 revisions, starting with 3/),
    ]);
  });

  it.each([
    { what: "a gap", batches: [[put(1)], [put(3), put(4)]], problem: /skipped 1 revisions/ },
    { what: "a repeat", batches: [...history, [put(4)]], problem: /delivered revision 4 again/ },
    { what: "revisions out of order", batches: [[put(3)], [put(1)]], problem: /revision 1 late/ },
    {
      what: "a revision split across batches",
      batches: [[put(1)], [put(2, "a")], [put(2, "b")]],
      problem: /revision 2 again, or split in two/,
    },
    {
      what: "a different value",
      batches: [[put(1, "k", "x")]],
      problem: /differs between watches/,
    },
    {
      what: "an incomplete revision",
      batches: [[put(1)], [put(2, "a")]],
      problem: /differs between watches/,
    },
  ])("finds $what", ({ batches, problem }) => {
    const checker = new WatchChecker();
    feedWatch(checker, "one", 0, history);
    feedWatch(checker, "two", 0, batches);
    expect(checker.verdict().join("\n")).toMatch(problem);
  });

  it("finds a progress notification that skips past undelivered events", () => {
    const checker = new WatchChecker();
    feedWatch(checker, "one", 0, history);
    feedWatch(checker, "two", 0, [[put(1)]], 3);
    expect(checker.verdict()).toEqual([
      "watch two skipped 2 revisions, starting with 2, which one saw; it covers revisions 1 to 3",
    ]);
  });
});

describe("checkLocks", () => {
  const hold = (
    token: number,
    fromNs: number,
    untilNs: number,
    writes: number[] = [],
  ): HeldLock => ({
    kind: "held",
    lock: "l",
    who: `w${token}`,
    token,
    fromNs,
    untilNs,
    end: "released",
    writes,
  });

  it("accepts consecutive holders", () => {
    expect(checkLocks([hold(7, 20, 30, [8, 9]), hold(3, 0, 20, [4, 6]), hold(9, 31, 40)])).toEqual(
      [],
    );
  });

  it.each([
    {
      what: "overlapping holders",
      holds: [hold(3, 0, 20), hold(7, 19, 30)],
      problem: /at the same time/,
    },
    {
      what: "tokens that decrease over time",
      holds: [hold(7, 0, 20), hold(3, 21, 30)],
      problem: /same time/,
    },
    {
      what: "a duplicate token",
      holds: [hold(3, 0, 20), hold(3, 21, 30)],
      problem: /the same token/,
    },
    {
      what: "a late write by the previous holder",
      holds: [hold(3, 0, 20, [4, 9]), hold(7, 21, 30, [8])],
      problem: /first wrote at 9, the second at 8/,
    },
  ])("finds $what", ({ holds, problem }) => {
    expect(checkLocks(holds).join("\n")).toMatch(problem);
  });

  it("checks each lock separately", () => {
    expect(checkLocks([hold(3, 0, 20), { ...hold(7, 1, 30), lock: "other" }])).toEqual([]);
  });
});

it("checkLeases reports a key that expired early, but not one that expired on time", () => {
  const key = (goneNs: number) =>
    ({ kind: "leased", who: "w", key: "k", ttlMs: 10, renewedNs: 1e9, goneNs }) as const;
  expect(checkLeases([key(1e9 + 10e6)])).toEqual([]);
  expect(checkLeases([key(1e9 + 9.9e6)])).toEqual([
    "w: k was gone 9.9 ms after it was renewed for 10 ms",
  ]);
});
