import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { configurationOf } from "../../../test/raft/support/driven-node.ts";
import { id } from "../../../test/raft/support/messages.ts";
import type { NodeId } from "../../base/ids.ts";
import {
  allVoters,
  isLoneVoter,
  isVoter,
  quorumValue,
  quorumVote,
  type VoterSets,
  voterSetsOf,
} from "./voter-sets.ts";

const setsOf = (incoming: readonly number[], outgoing: readonly number[] = []): VoterSets => ({
  incoming: incoming.map(id),
  outgoing: outgoing.map(id),
});

/** Enumerates every quorum by brute force. */
function deciding(sets: VoterSets): ReadonlySet<NodeId>[] {
  const members = [...new Set([...sets.incoming, ...sets.outgoing])];
  const halves = [sets.incoming, sets.outgoing].filter((half) => half.length > 0);
  const found: ReadonlySet<NodeId>[] = [];
  for (let mask = 0; mask < 1 << members.length; mask++) {
    const chosen = new Set(members.filter((_, at) => mask & (1 << at)));
    const decides = (half: readonly NodeId[]) =>
      half.filter((n) => chosen.has(n)).length * 2 > half.length;
    if (halves.length > 0 && halves.every(decides)) found.push(chosen);
  }
  return found;
}

const half = fc.uniqueArray(fc.integer({ min: 1, max: 5 }), { maxLength: 4 });
const anySets = fc.tuple(half, half).map(([a, b]) => setsOf(a, b));

describe("voterSetsOf", () => {
  it("uses active members as incoming voters and copies the outgoing half", () => {
    const arranged = { voters: [1, 2], learners: [3], outgoing: [2, 4] };
    expect(voterSetsOf(configurationOf(arranged))).toEqual(setsOf([1, 2], [2, 4]));
  });

  it("lists each voter in a joint configuration once", () => {
    expect(allVoters(setsOf([1, 2, 3], [3, 4]))).toEqual([1, 2, 3, 4]);
  });

  it.each([
    { sets: setsOf([1]), lone: true },
    { sets: setsOf([1], [1]), lone: true },
    { sets: setsOf([], [1]), lone: true },
    { sets: setsOf([1], [1, 2]), lone: false },
    { sets: setsOf([2]), lone: false },
    { sets: setsOf([]), lone: false },
  ])("makes isLoneVoter return $lone for $sets", ({ sets, lone }) => {
    expect(isLoneVoter(sets, id(1))).toBe(lone);
  });

  it("treats a member of either half as a voter", () => {
    const sets = setsOf([1], [2]);
    expect([1, 2, 3].map((n) => isVoter(sets, id(n)))).toEqual([true, true, false]);
  });
});

describe("quorumValue", () => {
  it("returns the highest value that some quorum has reached (§6)", async () => {
    await fc.assert(
      fc.property(anySets, fc.array(fc.nat(9), { minLength: 5, maxLength: 5 }), (sets, values) => {
        const reached = (n: NodeId) => values[n - 1]!;
        const slow = deciding(sets).map((set) => Math.min(...[...set].map(reached)));
        expect(quorumValue(sets, reached)).toBe(Math.max(Number.NEGATIVE_INFINITY, ...slow));
      }),
    );
  });

  it("returns -Infinity without voters", () => {
    expect(quorumValue(setsOf([]), () => 5)).toBe(Number.NEGATIVE_INFINITY);
  });
});

describe("quorumVote", () => {
  it("is won by a quorum, and lost once no quorum is possible (§6)", async () => {
    const ballots = fc.array(fc.constantFrom(true, false, undefined), {
      minLength: 5,
      maxLength: 5,
    });
    await fc.assert(
      fc.property(anySets, ballots, (sets, votes) => {
        const vote = (n: NodeId) => votes[n - 1];
        const sure = deciding(sets).some((set) => [...set].every((n) => vote(n) === true));
        const possible = deciding(sets).some((set) => [...set].every((n) => vote(n) !== false));
        expect(quorumVote(sets, vote)).toBe(sure ? "won" : possible ? "pending" : "lost");
      }),
    );
  });

  it("never lets two candidates win the same election", async () => {
    const ballots = fc.array(fc.constantFrom("a", "b", undefined), { minLength: 5, maxLength: 5 });
    await fc.assert(
      fc.property(anySets, ballots, (sets, votes) => {
        const result = (name: string) =>
          quorumVote(sets, (n) => (votes[n - 1] === undefined ? undefined : votes[n - 1] === name));
        expect([result("a"), result("b")]).not.toEqual(["won", "won"]);
      }),
    );
  });
});
