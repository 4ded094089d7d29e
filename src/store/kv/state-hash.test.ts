import { describe, expect, it } from "vitest";
import { cas, del, machineWith, put } from "../../../test/kv/commands.ts";

describe("stateHash", () => {
  it("returns the same hash for the same state, across machines and versions", () => {
    const commands = [put("a", "1"), put("b", "\xff\0"), del("a"), cas("c", undefined, "")];
    expect(machineWith(...commands).stateHash()).toBe(machineWith(...commands).stateHash());
    expect(machineWith(...commands).stateHash()).toBe("3df28db9b38f6365");
  });

  it.each([
    { name: "a value", one: [put("a", "1")], other: [put("a", "2")] },
    { name: "a key", one: [put("a", "1")], other: [put("b", "1")] },
    { name: "the boundary between key and value", one: [put("ab", "c")], other: [put("a", "bc")] },
    { name: "an empty value", one: [], other: [put("a", "")] },
    { name: "the number of zero bytes", one: [put("a", "\0")], other: [put("a", "\0\0")] },
    { name: "the store revision alone", one: [], other: [put("a", ""), del("a")] },
    {
      name: "the order of writes",
      one: [put("a", ""), put("b", "")],
      other: [put("b", ""), put("a", "")],
    },
    {
      name: "a create revision and version",
      one: [put("a", ""), put("a", ""), put("a", "")],
      other: [put("a", ""), del("a"), put("a", "")],
    },
  ])("changes with $name", ({ one, other }) => {
    expect(machineWith(...one).stateHash()).not.toBe(machineWith(...other).stateHash());
  });
});
