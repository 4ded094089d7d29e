import { describe, expect, it } from "vitest";
import { silentLogger } from "../../../base/ports/logger.ts";
import { PeerWarnings } from "./peer-warnings.ts";

function setUp() {
  const lines: string[] = [];
  const clock = { nowMs: 0 };
  const logger = { ...silentLogger, warn: (line: string) => void lines.push(line) };
  return { lines, clock, warnings: new PeerWarnings(logger, () => clock.nowMs) };
}

describe("PeerWarnings", () => {
  it("logs at most 20 lines a minute, then reports how many lines it suppressed", () => {
    const { lines, clock, warnings } = setUp();
    for (let peer = 0; peer < 1_000; peer++) warnings.warn(peer, `refused ${peer}`);
    expect(lines).toHaveLength(20);
    clock.nowMs += 60_000;
    warnings.warn(999, "refused 999");
    expect(lines.at(-1)).toBe("refused 999 (980 similar warnings suppressed)");
  });

  it("remembers only the most recent peers", () => {
    const { lines, clock, warnings } = setUp();
    for (const peer of [...Array(100).keys(), 99, 0]) {
      clock.nowMs += 60_000;
      warnings.warn(peer, `refused ${peer}`);
    }
    expect(lines.slice(99)).toEqual(["refused 99", "refused 0"]);
  });
});
