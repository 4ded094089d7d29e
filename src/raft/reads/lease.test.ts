import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { id } from "../../../test/raft/support/messages.ts";
import type { VoterSets } from "../quorum/voter-sets.ts";
import { type LeaseGrant, leaseUntilMs } from "./lease.ts";

const limits = { leaseDurationMs: 800, clockDriftMax: 0.1 };
const never = Number.NEGATIVE_INFINITY;

type Grants = Readonly<Record<number, readonly [sentMs: number, promisedTimeoutMs: number]>>;

function leaseOf(voters: readonly number[], grants: Grants, outgoing: readonly number[] = []) {
  const sets: VoterSets = { incoming: voters.map(id), outgoing: outgoing.map(id) };
  const grantOf = (n: number): LeaseGrant | undefined => {
    const [sentMs, promisedTimeoutMs] = grants[n] ?? [];
    if (sentMs === undefined || promisedTimeoutMs === undefined) return undefined;
    return { sentMs, promisedTimeoutMs };
  };
  return leaseUntilMs(sets, id(1), grantOf, limits);
}

describe("leaseUntilMs", () => {
  it.each<{ name: string; voters: number[]; grants: Grants; until: number }>([
    {
      name: "never expires for a single voter",
      voters: [1],
      grants: {},
      until: Number.POSITIVE_INFINITY,
    },
    { name: "grants no lease without a response", voters: [1, 2, 3], grants: {}, until: never },
    {
      name: "starts when the round that a majority acknowledged was sent",
      voters: [1, 2, 3],
      grants: { 2: [100, 1000] },
      until: 900,
    },
    {
      name: "starts at the older of two rounds if both are needed",
      voters: [1, 2, 3, 4, 5],
      grants: { 2: [100, 1000], 3: [300, 1000] },
      until: 900,
    },
    {
      name: "is limited by the shortest promise in the quorum, minus clock drift",
      voters: [1, 2, 3, 4, 5],
      grants: { 2: [100, 1000], 3: [100, 500] },
      until: 550,
    },
    {
      name: "grants no time for a response that promises nothing",
      voters: [1, 2, 3],
      grants: { 2: [100, 0] },
      until: 100,
    },
    {
      name: "ignores a promise from an older round",
      voters: [1, 2, 3],
      grants: { 2: [100, 1000], 3: [50, 10] },
      until: 900,
    },
  ])("$name", ({ voters, grants, until }) => {
    expect(leaseOf(voters, grants)).toBe(until);
  });

  it("requires a majority in each half of a joint configuration", () => {
    expect(leaseOf([1, 2, 3], { 2: [100, 1000] }, [1, 4, 5])).toBe(never);
    expect(leaseOf([1, 2, 3], { 2: [100, 1000], 4: [50, 1000] }, [1, 4, 5])).toBe(850);
  });

  it("counts only the other nodes if the leader is not a voter", () => {
    expect(leaseOf([2, 3], { 2: [100, 1000] })).toBe(never);
    expect(leaseOf([2, 3], { 2: [100, 1000], 3: [80, 1000] })).toBe(880);
  });

  it("never outlasts the election timeouts that a majority has promised", async () => {
    const grant = fc.option(fc.tuple(fc.nat(1000), fc.nat(2000)), { nil: undefined });
    await fc.assert(
      fc.property(fc.array(grant, { minLength: 1, maxLength: 6 }), (grants) => {
        const voters = [1, ...grants.map((_, at) => at + 2)];
        const given = Object.fromEntries(
          grants.flatMap((g, at) => (g === undefined ? [] : [[at + 2, g] as const])),
        );
        const until = leaseOf(voters, given);
        // While the lease holds, the leader and the voters still bound by a promise must form a
        // majority, so that no other leader can be elected.
        const bound = Object.values(given).filter(
          ([sentMs, promisedMs]) => sentMs + promisedMs * (1 - limits.clockDriftMax) >= until,
        ).length;
        if (until !== never) expect((bound + 1) * 2).toBeGreaterThan(voters.length);
        const newest = Math.max(never, ...Object.values(given).map(([sentMs]) => sentMs));
        expect(until).toBeLessThanOrEqual(newest + limits.leaseDurationMs);
      }),
    );
  });
});
