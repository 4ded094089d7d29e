import { describe, expect, it } from "vitest";
import { id } from "../../../test/raft/support/messages.ts";
import { quorumsMeet } from "./quorums-meet.ts";

const setsOf = (incoming: number[], outgoing: number[] = []) => {
  return { incoming: incoming.map(id), outgoing: outgoing.map(id) };
};

describe("quorumsMeet", () => {
  it.each([
    { name: "identical voters overlap", a: [1, 2, 3], b: [1, 2, 3], meet: true },
    { name: "adding one voter keeps the overlap", a: [1, 2, 3], b: [1, 2, 3, 4], meet: true },
    { name: "replacing one voter breaks the overlap", a: [1, 2, 3], b: [1, 2, 4], meet: false },
    { name: "adding two voters breaks the overlap", a: [1, 2, 3], b: [1, 2, 3, 4, 5], meet: false },
    { name: "removing one voter keeps the overlap", a: [1, 2, 3], b: [1, 2], meet: true },
    {
      name: "removing a different voter on each side breaks the overlap",
      a: [2, 3, 4],
      b: [1, 2, 3],
      meet: false,
    },
    {
      name: "adding on one side and removing on the other breaks the overlap",
      a: [1, 2, 3, 4, 5],
      b: [3, 4],
      meet: false,
    },
    { name: "disjoint voters do not overlap", a: [1], b: [2], meet: false },
  ])("$name", ({ a, b, meet }) => {
    expect(quorumsMeet(setsOf(a), setsOf(b))).toBe(meet);
    expect(quorumsMeet(setsOf(b), setsOf(a))).toBe(meet);
  });

  it("a joint configuration overlaps with both of its halves (§6)", () => {
    const joint = setsOf([1, 2, 3], [3, 4, 5]);
    expect(quorumsMeet(joint, setsOf([1, 2, 3]))).toBe(true);
    expect(quorumsMeet(joint, setsOf([3, 4, 5]))).toBe(true);
    expect(quorumsMeet(joint, setsOf([1, 4]))).toBe(false);
  });
});
