import { describe, expect, it } from "vitest";
import type { LogFields } from "../../../../base/ports/logger.ts";
import { startKvNode } from "../testing/start-kv-node.ts";

interface Line {
  readonly message: string;
  readonly fields: LogFields | undefined;
}

/** Creates a logger that collects role change lines. */
function roleLines() {
  const lines: Line[] = [];
  const keep = (message: string, fields?: LogFields): void => {
    if (fields?.event === "roleChange") lines.push({ message, fields });
  };
  return { lines, logger: { info: keep, warn: keep, error: keep } };
}

describe("RoleLog", () => {
  it("logs each role change once, with its reason as text and as fields", async () => {
    const { lines, logger } = roleLines();
    const { clock } = await startKvNode({ logger });
    await clock.advance(1_000);
    const fields = { event: "roleChange", node: 1, term: 1 };
    expect(lines).toEqual([
      {
        message:
          "candidate in term 1, no leader: no leader is known, and this node is the only voter",
        fields: { ...fields, role: "candidate", leader: null, reason: "electionTimeout" },
      },
      {
        message: "leader in term 1, leader 1: elected by a majority: 1",
        fields: { ...fields, role: "leader", leader: 1, reason: "elected" },
      },
    ]);
  });

  it("logs repeated pre-votes less and less often", async () => {
    const { lines, logger } = roleLines();
    const { clock, node } = await startKvNode({ logger, voters: ["a:1", "b:2", "c:3"] });
    await clock.advance(120_000);
    const { roleChanges } = node.driver.metrics();
    expect(roleChanges).toBeGreaterThan(60);
    expect(lines).toHaveLength(Math.floor(Math.log2(roleChanges)) + 1);
    expect(lines.slice(0, 3).map(({ message }) => message)).toEqual([
      "preCandidate in term 0, no leader: no contact with a leader for 1501 ms",
      "preCandidate in term 0, no leader: no contact with a leader for 3002 ms, and no response from 2, " +
        "3 (2 times since the last known leader)",
      "preCandidate in term 0, no leader: no contact with a leader for 6004 ms, and no response from 2, " +
        "3 (4 times since the last known leader)",
    ]);
  });
});
