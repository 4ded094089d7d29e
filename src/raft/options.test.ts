import { describe, expect, it } from "vitest";
import { isEngineError } from "../base/errors.ts";
import { RAFT_DEFAULTS, type RaftOptionsInput, resolveRaftOptions } from "./options.ts";

function problemsOf(input: object): string {
  try {
    resolveRaftOptions(input as RaftOptionsInput);
  } catch (error) {
    if (isEngineError(error, "INVALID_REQUEST")) return error.message;
    throw error;
  }
  return "";
}

describe("resolveRaftOptions", () => {
  it("returns frozen defaults when given no options", () => {
    const options = resolveRaftOptions();
    expect(options).toEqual(RAFT_DEFAULTS);
    expect(Object.isFrozen(options)).toBe(true);
  });

  it("treats an undefined option as absent", () => {
    expect(resolveRaftOptions({ electionTimeoutMs: undefined })).toEqual(RAFT_DEFAULTS);
  });

  it.each([
    { electionTimeoutMs: 300, clockDriftMax: 0.1 },
    { electionTimeoutMs: 10_000, clockDriftMax: 0.4 },
    { electionTimeoutMs: 333, clockDriftMax: 0 },
  ])("derives the lease duration from an election timeout of $electionTimeoutMs ms", (input) => {
    const options = resolveRaftOptions({ ...input, heartbeatIntervalMs: 50 });
    const limit = input.electionTimeoutMs * (1 - input.clockDriftMax);
    expect(options.leaseDurationMs).toBeLessThan(limit);
    expect(options.leaseDurationMs).toBeGreaterThan(limit * 0.8);
  });

  it.each([
    { electionTimeoutMs: 9 },
    { electionTimeoutMs: 600_001 },
    { electionTimeoutMs: Number.NaN },
    { electionTimeoutMs: "1000" },
    { heartbeatIntervalMs: 0 },
    { leaseDurationMs: -1 },
    { clockDriftMax: 0.5 },
    { appendEntriesMax: 0 },
    { appendEntriesMax: 1.5 },
    { appendBytesMax: 1023 },
    { appendBytesMax: 4 * 1024 * 1024 },
    { inflightMessagesMax: 0 },
    { inflightBytesMax: 0 },
    { uncommittedBytesMax: 0 },
    { pendingReadsMax: 0 },
    { logCacheBytes: -1 },
    { logCacheBytes: Number.POSITIVE_INFINITY },
    { electionTimoutMs: 1000 },
  ])("rejects $0 and names the option", (input) => {
    expect(problemsOf(input)).toContain(Object.keys(input)[0]);
  });

  it("reports every invalid option and its range in one error", () => {
    const message = problemsOf({ electionTimeoutMs: 1, appendEntriesMax: 0, nonsense: 1 });
    expect(message).toContain("electionTimeoutMs must be a number from 10 to 600000, got 1");
    expect(message).toContain("appendEntriesMax must be an integer from 1 to 1000000, got 0");
    expect(message).toContain("nonsense is not an option");
    expect(message).not.toContain("\n");
  });

  it("requires an election timeout of at least three heartbeats", () => {
    expect(problemsOf({ electionTimeoutMs: 300, heartbeatIntervalMs: 101 })).toContain(
      "electionTimeoutMs (300) must be at least three times heartbeatIntervalMs (101)",
    );
    expect(problemsOf({ electionTimeoutMs: 300, heartbeatIntervalMs: 100 })).toBe("");
  });

  it("requires a lease shorter than the election timeout minus clock drift", () => {
    expect(problemsOf({ leaseDurationMs: 900 })).toContain("leaseDurationMs (900) must be below");
    expect(problemsOf({ leaseDurationMs: 899 })).toBe("");
  });
});
