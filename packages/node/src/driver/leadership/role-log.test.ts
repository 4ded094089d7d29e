import { describe, expect, it } from "vitest";
import type { LogFields } from "../../../../core/src/ports/logger.js";
import { startKvNode } from "../testing/start-kv-node.js";

interface Line {
  readonly message: string;
  readonly fields: LogFields | undefined;
}

/** A logger that keeps what is said of roles. */
function roleLines() {
  const lines: Line[] = [];
  const keep = (message: string, fields?: LogFields): void => {
    if (fields?.event === "roleChange") lines.push({ message, fields });
  };
  return { lines, logger: { info: keep, warn: keep, error: keep } };
}

describe("RoleLog", () => {
  it("tells each change of role once, with its reason in words and as fields", async () => {
    const { lines, logger } = roleLines();
    const { clock } = await startKvNode({ logger });
    await clock.advance(1_000);
    const fields = { event: "roleChange", node: 1, term: 1 };
    expect(lines).toEqual([
      {
        message: "candidate in term 1, no leader: nobody leads, and it votes alone",
        fields: { ...fields, role: "candidate", leader: null, reason: "electionTimeout" },
      },
      {
        message: "leader in term 1, leader 1: elected by a majority: 1",
        fields: { ...fields, role: "leader", leader: 1, reason: "elected" },
      },
    ]);
  });

  it("tells of pre-votes that go on and on ever more seldom", async () => {
    const { lines, logger } = roleLines();
    const { clock, node } = await startKvNode({ logger, voters: ["a:1", "b:2", "c:3"] });
    await clock.advance(120_000);
    const { roleChanges } = node.driver.metrics();
    expect(roleChanges).toBeGreaterThan(60);
    expect(lines).toHaveLength(Math.floor(Math.log2(roleChanges)) + 1);
    expect(lines.slice(0, 3).map(({ message }) => message)).toEqual([
      "preCandidate in term 0, no leader: no leader heard for 1501 ms",
      "preCandidate in term 0, no leader: no leader heard for 3002 ms, and no answer from 2, 3 " +
        "(2 times since a leader was known)",
      "preCandidate in term 0, no leader: no leader heard for 6004 ms, and no answer from 2, 3 " +
        "(4 times since a leader was known)",
    ]);
  });
});
