import { describe, expect, it } from "vitest";
import { type LogIndex, nodeId, type Term } from "../../../base/ids.ts";
import { encodeGreeting, type Greet } from "./introduction.ts";
import { checkReleases } from "./old-release.ts";

const joiner = { nodeId: nodeId(4), instanceId: "4".repeat(32) };

/** Responds with the level that the address names. Releases before 0.4.0 name none. */
const greet: Greet = async (address) => {
  if (address === "down") return "no answer";
  const from = {
    ...{ clusterId: "c".repeat(32), nodeId: nodeId(1), instanceId: "1".repeat(32) },
    ...{ hasData: true, term: 1 as Term, featureLevel: Number(address) || undefined },
  };
  const rest = { reason: "", knownAs: undefined, mustJoin: false, lastApplied: 1 as LogIndex };
  return {
    body: encodeGreeting({ from, standing: "foreign", ...rest }),
    headers: { get: () => [] },
  };
};

describe("checkReleases", () => {
  it.each(["11", "none"])("refuses to join a member that announces level %s", async (old) => {
    await expect(checkReleases(["12", old], joiner, { greet })).rejects.toMatchObject({
      code: "VERSION_MISMATCH",
      message: expect.stringContaining("upgrade all members to 0.6.0 first"),
    });
  });

  it("accepts members of 0.6.0 and later, and does not wait for one that is down", async () => {
    await expect(checkReleases(["12", "13", "down"], joiner, { greet })).resolves.toBeUndefined();
  });
});
