// @group long
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { parseHistory } from "../../../src/simulator/checkers/history-file.ts";
import { seed } from "../../checks/seed.ts";
import { isBeforeRelease } from "../../checks/thorough.ts";
import { FAULT_NAMES } from "./faults/fault-deck.ts";
import { type ChaosOptions, type ChaosReport, runChaos } from "./run-chaos.ts";

const root = join(import.meta.dirname, "..", "..", "..");

let folder: string;

beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), "d-engine-chaos-"));
});

afterAll(() => rmSync(folder, { recursive: true, force: true }));

const run = (name: string, more: Partial<ChaosOptions>): Promise<ChaosReport> =>
  runChaos({
    root,
    folder: join(folder, name),
    history: join(folder, `${name}.jsonl`),
    // Shorter than one full round of all fault classes.
    minutes: 0.1,
    nodes: 3,
    membership: false,
    nodesMax: 5,
    coordination: false,
    etcd: false,
    seed,
    network: "proxy",
    electionTimeoutMs: 400,
    sabotage: false,
    progress: () => undefined,
    ...more,
  });

// A short version of `npm run faults -- chaos`.
describe("three nodes that are killed, paused, partitioned and restarted under load", () => {
  it("lose no acknowledged write and stay linearizable", async () => {
    // Membership changes take most of the time, and the simulator covers them in every run.
    const more = { membership: isBeforeRelease, coordination: true, etcd: true };
    const report = await run("chaos", more);
    expect(report.violations, `seed ${report.seed}`).toEqual([]);
    for (const name of FAULT_NAMES) expect(report.faults[name], name).toBeGreaterThan(0);
    const written = parseHistory(readFileSync(join(folder, "chaos.jsonl"), "utf8"));
    expect(written).toHaveLength(report.answered + report.unknown + report.refused);
  }, 300_000);

  it("fail the linearizability check when one read in ten is deliberately falsified", async () => {
    const report = await run("sabotage", {
      // Allow time for dozens of reads even on a slow machine, as not every falsified read is
      // detectable.
      minutes: 0.15,
      sabotage: true,
      faults: ["pause leader", "kill leader"],
    });
    expect(report.violations.join("\n"), `seed ${report.seed}`).toMatch(/^violation: /m);
  }, 300_000);
});
