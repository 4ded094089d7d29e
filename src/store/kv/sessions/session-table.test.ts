import { describe, expect, it } from "vitest";
import type { SessionMark } from "../../../wire/codec/kv-command.ts";
import type { WriteOutcome } from "../write-outcome.ts";
import { SESSION_BYTES_MAX, SESSION_OUTCOMES_MAX, SESSIONS_BYTES_MAX } from "./bounds.ts";
import { SessionTable } from "./session-table.ts";
import { storeOutcome } from "./stored-outcome.ts";

const mark = (sequence: number, acknowledged = 0, id = 1): SessionMark => ({
  id,
  sequence,
  acknowledged,
});

const outcome = (revision: number): WriteOutcome => ({ succeeded: true, revision, existed: false });

/** Admits and records a write like the store, and returns the result. */
function run(table: SessionTable, at: SessionMark, answer = outcome(at.sequence)): unknown {
  const admission = table.admit(at);
  if (admission.kind === "refuse") return admission.refusal.code;
  if (admission.kind === "repeat") return ["again", admission.outcome];
  table.record(at, answer);
  return answer;
}

function withSession(): SessionTable {
  const table = new SessionTable();
  table.begin(1);
  return table;
}

describe("SessionTable", () => {
  it("executes a write once and returns the first outcome for every retry", () => {
    const table = withSession();
    expect(run(table, mark(1))).toEqual(outcome(1));
    expect(run(table, mark(1), outcome(99))).toEqual(["again", outcome(1)]);
    expect(run(table, mark(1), outcome(99))).toEqual(["again", outcome(1)]);
  });

  it.each<{ name: string; answer: WriteOutcome }>([
    { name: "a failed swap", answer: { ...outcome(4), succeeded: false } },
    { name: "a lease", answer: { ...outcome(4), detail: { kind: "lease", id: 7, ttlMs: 5 } } },
    {
      name: "a delete of no keys",
      answer: { ...outcome(4), detail: { kind: "deleted", deleted: 0 } },
    },
    {
      name: "a refusal",
      answer: { ...outcome(4), refusal: { code: "LEASE_NOT_FOUND", message: "no lease 3" } },
    },
    {
      name: "a transaction with a range",
      answer: {
        ...outcome(4),
        detail: {
          kind: "txn",
          succeeded: true,
          results: [
            { kind: "put" },
            { kind: "range", count: 1, more: false, revision: 4, entries: [pair("k", "v")] },
          ],
        },
      },
    },
  ])("replays the outcome of $name unchanged", ({ answer }) => {
    const table = withSession();
    run(table, mark(1), answer);
    expect(run(table, mark(1))).toEqual(["again", answer]);
  });

  it("keeps the outcome of every write applied out of order, not just the highest sequence number", () => {
    const table = withSession();
    run(table, mark(3));
    expect(run(table, mark(1))).toEqual(outcome(1));
    expect(run(table, mark(2))).toEqual(outcome(2));
    expect(run(table, mark(3), outcome(99))).toEqual(["again", outcome(3)]);
  });

  it("drops acknowledged outcomes and rejects retries of those writes", () => {
    const table = withSession();
    for (const sequence of [1, 2, 3, 4]) run(table, mark(sequence));
    run(table, mark(5, 3));
    expect(table.get(1)).toMatchObject({ acknowledged: 3, outcomes: 2 });
    expect(run(table, mark(3))).toBe("INVALID_REQUEST");
    expect(run(table, mark(4, 1), outcome(99))).toEqual(["again", outcome(4)]);
    expect(table.get(1)?.acknowledged).toBe(3);
  });

  it("accepts an acknowledgment that is piggybacked on a retry", () => {
    const table = withSession();
    for (const sequence of [1, 2]) run(table, mark(sequence));
    run(table, mark(2, 1));
    expect(table.get(1)).toMatchObject({ acknowledged: 1, outcomes: 1 });
  });

  it("tracks each session separately from its grant to its end", () => {
    const table = withSession();
    table.begin(2);
    run(table, mark(1));
    expect(run(table, mark(1, 0, 2), outcome(9))).toEqual(outcome(9));
    expect(run(table, mark(1, 0, 3))).toBe("SESSION_EXPIRED");
    table.end(1);
    table.end(1);
    expect(run(table, mark(1))).toBe("SESSION_EXPIRED");
    expect(run(table, mark(1, 0, 2))).toEqual(["again", outcome(9)]);
    table.end(2);
    expect([table.size, table.bytes]).toEqual([0, 0]);
    table.begin(1);
    expect(run(table, mark(1))).toEqual(outcome(1));
  });

  it("stores no outcome for a command that ends its own session", () => {
    const table = withSession();
    expect(table.admit(mark(1)).kind).toBe("execute");
    table.end(1);
    table.record(mark(1), outcome(1));
    expect([table.size, table.bytes]).toEqual([0, 0]);
  });

  it("rejects new writes, but not retries, at the limit on stored results", () => {
    const table = withSession();
    for (let sequence = 1; sequence <= SESSION_OUTCOMES_MAX; sequence++) run(table, mark(sequence));
    const next = SESSION_OUTCOMES_MAX + 1;
    expect(run(table, mark(next))).toBe("RATE_LIMITED");
    expect(run(table, mark(7))).toEqual(["again", outcome(7)]);
    expect(run(table, mark(next, 1))).toEqual(outcome(next));
    expect(table.get(1)?.outcomes).toBe(SESSION_OUTCOMES_MAX);
  });

  it("rejects new writes at the per-session and total byte limits", () => {
    const table = new SessionTable();
    const large = storeOutcome({ ...outcome(1), detail: rangeOf(SESSION_BYTES_MAX) });
    const sessions = SESSIONS_BYTES_MAX / SESSION_BYTES_MAX;
    for (let id = 1; id <= sessions; id++) {
      table.begin(id);
      table.add(id, 1, large);
      expect(run(table, mark(2, 0, id))).toBe("RATE_LIMITED");
    }
    table.begin(sessions + 1);
    expect(run(table, mark(1, 0, sessions + 1))).toBe("RATE_LIMITED");
    expect(run(table, mark(2, 1, 1))).toEqual(outcome(2));
  });

  it("never modifies an existing snapshot view", () => {
    const table = withSession();
    table.begin(2);
    for (const sequence of [1, 2, 3]) run(table, mark(sequence));
    const view = table.view();
    const before = [...view.sessions()];
    run(table, mark(4, 2));
    table.end(2);
    table.begin(3);
    expect([...view.sessions()]).toEqual(before);
    expect([...view.outcomes(1)].map(([sequence]) => sequence)).toEqual([1, 2, 3]);
    table.end(1);
    expect([...view.outcomes(1)].map(([, { revision }]) => revision)).toEqual([1, 2, 3]);
    expect([...view.outcomes(2)]).toEqual([]);
  });
});

function pair(key: string, value: string, version = 1) {
  const bytes = (text: string) => Uint8Array.from(text, (char) => char.charCodeAt(0));
  const revisions = { createRevision: 1, modRevision: 2, version, lease: 0 };
  return { key: bytes(key), value: bytes(value), ...revisions };
}

function rangeOf(valueBytes: number) {
  const entry = { ...pair("k", ""), value: new Uint8Array(valueBytes) };
  const result = { kind: "range", entries: [entry], count: 1, more: false, revision: 1 } as const;
  return { kind: "txn", succeeded: true, results: [result] } as const;
}
