// @group long
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { repeats } from "../../../tools/checks/thorough.ts";
import { Prng } from "../prng.ts";
import { isLinearizableByBruteForce } from "../testing/brute-force.ts";
import { randomHistory } from "../testing/random-history.ts";
import type { HistoryOperation } from "./history.ts";
import { checkHistory } from "./linearizability.ts";

type Shape = Partial<HistoryOperation> & Pick<HistoryOperation, "op" | "call">;

/** Builds a history with defaults. An operation without `return` has an unknown outcome. */
function history(...shapes: Shape[]): HistoryOperation[] {
  return shapes.map((shape, index) => ({
    client: String(index),
    key: "k",
    status: shape.return === undefined ? "unknown" : "ok",
    ...shape,
  }));
}

describe("checkHistory", () => {
  it.each([
    {
      name: "rejects a read that misses an acknowledged write",
      operations: history(
        { op: "put", value: "a", call: 0, return: 1 },
        { op: "get", call: 2, return: 3 },
      ),
      kind: "violation",
    },
    {
      name: "allows a read during a write to see either value",
      operations: history(
        { op: "put", value: "a", call: 0, return: 10 },
        { op: "get", call: 2, return: 3 },
        { op: "get", value: "a", call: 4, return: 5 },
      ),
      kind: "ok",
    },
    {
      name: "rejects a value that disappears after it was read",
      operations: history(
        { op: "put", value: "a", call: 0, return: 10 },
        { op: "get", value: "a", call: 2, return: 3 },
        { op: "get", call: 4, return: 5 },
      ),
      kind: "violation",
    },
    {
      name: "allows a write with an unknown outcome to take effect late",
      operations: history(
        { op: "put", value: "a", call: 0 },
        { op: "put", value: "b", call: 1, return: 2 },
        { op: "get", value: "b", call: 3, return: 4 },
        { op: "get", value: "a", call: 5, return: 6 },
      ),
      kind: "ok",
    },
    {
      name: "rejects a write with an unknown outcome that takes effect twice",
      operations: history(
        { op: "put", value: "a", call: 0 },
        { op: "get", value: "a", call: 1, return: 2 },
        { op: "put", value: "b", call: 3, return: 4 },
        { op: "get", value: "a", call: 5, return: 6 },
      ),
      kind: "violation",
    },
    {
      name: "rejects a failed write that takes effect",
      operations: history(
        { op: "put", value: "a", call: 0, return: 1, status: "fail" },
        { op: "get", value: "a", call: 2, return: 3 },
      ),
      kind: "violation",
    },
    {
      name: "rejects two successful compare-and-swaps from the same value",
      operations: history(
        { op: "cas", value: "a", call: 0, return: 5, done: true },
        { op: "cas", value: "b", call: 0, return: 5, done: true },
      ),
      kind: "violation",
    },
    {
      name: "allows a chain of unknown compare-and-swaps to explain a value",
      operations: history(
        { op: "put", value: "a", call: 0 },
        { op: "cas", expect: "a", value: "b", call: 1 },
        { op: "cas", expect: "b", value: "c", call: 2 },
        { op: "get", value: "c", call: 3, return: 4 },
      ),
      kind: "ok",
    },
    {
      name: "allows an unread, unknown write to make a compare-and-swap fail",
      operations: history(
        { op: "put", value: "a", call: 0, return: 1 },
        { op: "put", value: "b", call: 2 },
        { op: "cas", expect: "a", value: "c", call: 3, return: 4, done: false },
      ),
      kind: "ok",
    },
    {
      name: "rejects a delete that misses an existing key",
      operations: history(
        { op: "put", value: "a", call: 0, return: 1 },
        { op: "delete", call: 2, return: 3, done: false },
      ),
      kind: "violation",
    },
    {
      name: "distinguishes an empty value from a missing key",
      operations: history(
        { op: "put", value: "", call: 0, return: 1 },
        { op: "get", call: 2, return: 3 },
      ),
      kind: "violation",
    },
    {
      name: "rejects revisions that contradict real-time order across keys",
      operations: history(
        { op: "put", key: "x", value: "a", rev: 8, call: 0, return: 1 },
        { op: "put", key: "y", value: "b", rev: 7, call: 2, return: 3 },
      ),
      kind: "violation",
    },
    {
      name: "rejects duplicate revisions",
      operations: history(
        { op: "put", key: "x", value: "a", rev: 8, call: 0, return: 3 },
        { op: "put", key: "y", value: "b", rev: 8, call: 0, return: 3 },
      ),
      kind: "violation",
    },
    {
      name: "rejects a read that contradicts the revision order",
      operations: history(
        { op: "put", value: "a", rev: 8, call: 0, return: 3 },
        { op: "put", value: "b", rev: 7, call: 0, return: 3 },
        { op: "get", value: "b", call: 4, return: 5 },
      ),
      kind: "violation",
    },
    {
      name: "allows an eventual read to be stale",
      operations: history(
        { op: "put", value: "a", call: 0, return: 1 },
        { op: "get", stale: true, call: 2, return: 3 },
      ),
      kind: "ok",
    },
    {
      name: "rejects eventual reads that go backward for one client on one node",
      operations: history(
        { op: "put", value: "a", call: 0, return: 1 },
        { op: "put", value: "b", call: 2, return: 3 },
        { op: "get", value: "b", stale: true, client: "c", node: "1", call: 4, return: 5 },
        { op: "get", value: "a", stale: true, client: "c", node: "1", call: 6, return: 7 },
      ),
      kind: "violation",
    },
    {
      name: "allows an eventual read to see a timed-out write after a later write",
      operations: history(
        { op: "put", value: "a", call: 0, return: 1, status: "unknown" },
        { op: "put", value: "b", call: 2, return: 3 },
        { op: "get", value: "b", stale: true, client: "c", node: "1", call: 4, return: 5 },
        { op: "get", value: "a", stale: true, client: "c", node: "1", call: 6, return: 7 },
      ),
      kind: "ok",
    },
    {
      name: "treats an initial empty read as the key's initial state",
      operations: history(
        { op: "put", value: "a", call: 0, return: 1, rev: 1 },
        { op: "delete", done: true, call: 2, return: 9, rev: 2 },
        { op: "get", stale: true, client: "c", node: "1", call: 4, return: 5 },
        { op: "get", value: "a", stale: true, client: "c", node: "1", call: 6, return: 7 },
      ),
      kind: "ok",
    },
    {
      name: "rejects an eventual read that sees a value again after its deletion",
      operations: history(
        { op: "put", value: "a", call: 0, return: 1, rev: 1 },
        { op: "delete", done: true, call: 2, return: 9, rev: 2 },
        { op: "get", value: "a", stale: true, client: "c", node: "1", call: 3, return: 4 },
        { op: "get", stale: true, client: "c", node: "1", call: 5, return: 6 },
        { op: "get", value: "a", stale: true, client: "c", node: "1", call: 7, return: 8 },
      ),
      kind: "violation",
    },
    {
      name: "allows eventual reads on different nodes to go backward",
      operations: history(
        { op: "put", value: "a", call: 0, return: 1 },
        { op: "put", value: "b", call: 2, return: 3 },
        { op: "get", value: "b", stale: true, client: "c", node: "1", call: 4, return: 5 },
        { op: "get", value: "a", stale: true, client: "c", node: "2", call: 6, return: 7 },
      ),
      kind: "ok",
    },
    {
      name: "rejects an eventual read of a value that was never written",
      operations: history({ op: "get", value: "a", stale: true, call: 2, return: 3 }),
      kind: "violation",
    },
  ])("$name", ({ operations, kind }) => {
    expect(checkHistory(operations).kind).toBe(kind);
  });

  it("agrees with brute force on small valid and invalid histories", async () => {
    const seen = { ok: 0, violation: 0 };
    await fc.assert(
      fc.property(fc.integer({ min: 0 }), fc.boolean(), (seed, mutate) => {
        const random = new Prng(seed);
        const operations = randomHistory(random, {
          operations: random.between(2, 8),
          clients: random.between(1, 4),
          keys: 1,
          values: random.pick([1, 2, undefined]),
          unknown: random.pick([0, 0.3, 0.6]),
          revisions: random.chance(0.4),
        });
        const tried = mutate ? mutateAnswer(random, operations) : operations;
        const verdict = checkHistory(tried, { answeredMin: 0 });
        if (verdict.kind !== "ok" && verdict.kind !== "violation") throw new Error(verdict.kind);
        seen[verdict.kind] += 1;
        // Brute force checks only one key, so the revision check may find more violations.
        const expected = isLinearizableByBruteForce(tried) ? "ok" : "violation";
        if (verdict.kind !== expected && !isRevisionBreach(verdict)) {
          throw new Error(`brute force says ${expected}, search says ${JSON.stringify(verdict)}`);
        }
        if (!mutate) expect(verdict.kind).toBe("ok");
      }),
      { numRuns: repeats(6_000) },
    );
    expect(Math.min(seen.ok, seen.violation)).toBeGreaterThan(repeats(500));
  });

  it("checks 100,000 operations with many unknown outcomes in seconds", () => {
    const options = { clients: 40, keys: 50, values: undefined, unknown: 0.1, revisions: false };
    const operations = randomHistory(new Prng(1), { ...options, operations: 100_000 });
    const verdict = checkHistory(operations, { answeredMin: 80_000 });
    expect(verdict).toMatchObject({ kind: "ok", counts: { operations: 100_000, keys: 50 } });
  });

  it("pinpoints one wrong result among 20,000", () => {
    const options = { clients: 20, keys: 10, values: undefined, unknown: 0.1, revisions: true };
    const operations = randomHistory(new Prng(2), { ...options, operations: 20_000 });
    const at = operations.findIndex(
      ({ op, status, value }, index) =>
        index > 15_000 && op === "get" && status === "ok" && value !== undefined,
    );
    const wrong = { ...operations[at]!, value: "v17" };
    const verdict = checkHistory(operations.map((each, index) => (index === at ? wrong : each)));
    expect(verdict.kind).toBe("violation");
    if (verdict.kind === "violation") {
      expect(verdict.explanation).toContain(`get ${wrong.key} -> "v17"`);
    }
  });

  it("reports its progress when it hits the step limit", () => {
    const operations = randomHistory(new Prng(3), {
      operations: 2_000,
      clients: 30,
      keys: 1,
      values: 3,
      unknown: 0.2,
      revisions: false,
    });
    const verdict = checkHistory(operations, { stepsMaxPerKey: 20 });
    expect(verdict).toMatchObject({ kind: "undecided" });
    if (verdict.kind === "undecided") expect(verdict.explanation).toMatch(/\d+ of \d+ operations/);
  });

  it("does not accept a history with too few completed operations", () => {
    const operations = history({ op: "put", value: "a", call: 0, return: 1 });
    expect(checkHistory(operations, { answeredMin: 2 }).kind).toBe("tooFew");
    expect(checkHistory(operations, { readsMin: 1 }).kind).toBe("tooFew");
    expect(checkHistory(operations, { writesMin: 1 }).kind).toBe("ok");
  });
});

function isRevisionBreach(verdict: { kind: string; explanation?: string }): boolean {
  return verdict.explanation?.includes("revision") === true && verdict.kind === "violation";
}

/** Corrupts one operation's value, success flag, timing or status. */
function mutateAnswer(random: Prng, operations: readonly HistoryOperation[]): HistoryOperation[] {
  const answered = operations.filter(({ status }) => status === "ok");
  if (answered.length === 0) return [...operations];
  const target = random.pick(answered);
  const values = operations.flatMap(({ value }) => (value === undefined ? [] : [value]));
  const changed = ((): HistoryOperation => {
    if (target.op === "get") return { ...target, value: random.pick([undefined, ...values]) };
    if (target.op === "cas") return { ...target, done: target.done !== true, rev: undefined };
    if (target.op === "delete") return { ...target, done: !target.done, rev: undefined };
    return { ...target, status: "fail" };
  })();
  return operations.map((operation) => (operation === target ? changed : operation));
}
