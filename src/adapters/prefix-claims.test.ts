import { describe, expect, it } from "vitest";
import { collectWarnings } from "../../test/adapters/differential.ts";
import { StoreBed } from "../../test/coordination/bed/index.ts";
import { claimPrefix } from "./prefix-claims.ts";

describe("claimPrefix", () => {
  it.each([
    { prefix: "app/", owner: "one", warning: undefined },
    { prefix: "api/", owner: "two", warning: undefined },
    { prefix: "app/", owner: "two", warning: 'one and two both use the prefix "app/"' },
    { prefix: "app/x/", owner: "two", warning: '"app/x/" of two starts with the prefix "app/"' },
    { prefix: "app", owner: "two", warning: '"app/" of one starts with the prefix "app" of two' },
  ])("warns only of an overlap: $prefix of $owner", ({ prefix, owner, warning }) => {
    const warnings = collectWarnings();
    const client = new StoreBed().client();
    claimPrefix(client, "app/", "one");
    claimPrefix(client, prefix, owner);
    expect(warnings).toEqual(warning === undefined ? [] : [expect.stringContaining(warning)]);
  });

  it("keeps the keys of locks and schedules out of an empty prefix", () => {
    collectWarnings();
    expect(claimPrefix(new StoreBed().client(), "", "one").nested).toEqual(["_coordination/"]);
  });
});
