// @group long
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { seed } from "../../checks/seed.ts";
import { runCrashTest } from "./run.ts";

let folder: string;

beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), "crash-test-"));
});

afterAll(() => rmSync(folder, { recursive: true, force: true }));

const run = (name: string, rounds: number, sabotage: boolean) =>
  runCrashTest({
    folder: join(folder, name),
    rounds,
    seed,
    callers: 24,
    sabotage,
    progress: () => undefined,
  });

// A short version of `npm run faults -- crash-test`, which kills the node a hundred times or more.
describe.concurrent("a node killed with SIGKILL under load", () => {
  it("keeps every acknowledged write, and applies no refused write, across 10 restarts", async () => {
    const report = await run("intact", 10, false);
    expect(report.violations, `seed ${report.seed}`).toEqual([]);
    expect(report.kills).toBeGreaterThanOrEqual(10);
  }, 180_000);

  it("fails the durability check when its disk loses acknowledged data", async () => {
    const report = await run("sabotage", 5, true);
    expect(report.violations.join("\n"), `seed ${report.seed}`).toMatch(
      /acknowledged after that|is missing|all acknowledged changes/,
    );
  }, 60_000);
});
