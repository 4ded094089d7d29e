import { describe, expect, it } from "vitest";
import { applyChanges, changesBetween, complaints, findLosses, LISTS } from "./frozen-list.ts";

const released = {
  "d-engine get": "command",
  "get, choices": ["lease", "eventual"],
  "--ttl": "a time",
};

describe("findLosses", () => {
  it("allows any addition", () => {
    const today = {
      ...released,
      "get, choices": ["eventual", "lease", "fresh"],
      "--new": "a flag",
    };
    expect(findLosses(released, today)).toEqual([]);
  });

  it("reports removed entries, changed entries and missing list items", () => {
    const today = { "get, choices": ["lease"], "--ttl": "a number" };
    expect(findLosses(released, today)).toEqual([
      'd-engine get: was "command", is gone',
      'get, choices: lost "eventual"',
      '--ttl: was "a time", is now "a number"',
    ]);
  });

  it("allows dropped constraints, and reports new ones that break valid commands", () => {
    const was = { "d-engine get": "command", "d-engine get --raw": ["not with --json"] };
    const [json, hex] = [
      { "d-engine get --json": [] },
      { "d-engine get --hex": ["not with --raw"] },
    ];
    expect(findLosses(was, { ...was, ...hex, "d-engine get --raw": ["not with --hex"] })).toEqual(
      [],
    );
    const strict = { ...was, ...json, "d-engine get --raw": ["not with --json", "must be given"] };
    const newer = {
      ...was,
      "d-engine get --at": ["must be given"],
      "d-engine new --x": ["must be given"],
    };
    expect(findLosses(was, strict)).toEqual(['d-engine get --raw: is now "must be given"']);
    expect(findLosses(was, newer)).toEqual(['d-engine get --at: is now "must be given"']);
    const apart = { ...was, "d-engine get --json": ["not with --raw"] };
    expect(findLosses({ ...was, ...json }, apart)).toEqual([
      'd-engine get --json: is now "not with --raw"',
    ]);
  });

  it("matches a null field with any type, but reports its removal", () => {
    const was = { a: ["leader: null", "term: number", "lag: number"] };
    expect(findLosses(was, { a: ["leader: number", "term: null", "lag: number"] })).toEqual([]);
    expect(findLosses(was, { a: ["term: string"] })).toEqual([
      'a: lost "leader: null", "term: number", "lag: number"',
    ]);
  });
});

describe("complaints", () => {
  const losses = ["--ttl is gone"];
  const removal = {
    list: "commands",
    loss: "--ttl is gone",
    reason: "it never had an effect",
  } as const;

  it("reports a loss's effect on users unless it is deliberate", () => {
    expect(complaints("commands", losses, [])).toEqual([`--ttl is gone; ${LISTS.commands}`]);
    expect(complaints("commands", losses, [removal])).toEqual([]);
    expect(complaints("settings", losses, [removal])).toHaveLength(1);
  });

  it("rejects a removal that matches nothing or has no reason", () => {
    expect(complaints("commands", [], [removal])).toEqual([
      "removed-on-purpose.ts has an entry that matches no loss of commands: --ttl is gone",
    ]);
    expect(complaints("commands", losses, [{ ...removal, reason: " " }])).toEqual([
      "removed-on-purpose.ts gives no reason for this loss of commands: --ttl is gone",
    ]);
  });
});

it("stores only what a release changed, and rebuilds its complete list from that", () => {
  const next = { "d-engine get": "command", "get, choices": ["lease"], "--new": "a flag" };
  const changes = changesBetween(released, next);
  expect(changes).toEqual({ "--new": "a flag", "--ttl": null, "get, choices": ["lease"] });
  expect(applyChanges([released, changes])).toEqual(next);
});
