// @group long
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { seed } from "../../../checks/seed.ts";
import { type FailoverReport, runFailover } from "./run-failover.ts";

const root = join(import.meta.dirname, "..", "..", "..", "..");
const electionTimeoutMs = 500;

let folder: string;

beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), "d-engine-failover-"));
});

afterAll(() => rmSync(folder, { recursive: true, force: true }));

const run = (how: "kill" | "stop", times: number): Promise<FailoverReport> =>
  runFailover({
    root,
    folder: join(folder, how),
    times,
    how,
    electionTimeoutMs,
    clients: 2,
    writersPerClient: 2,
    seed,
    progress: () => undefined,
  });

// A short version of `npm run faults -- failover`, which forces 200 failovers and enforces the time limits.
describe.concurrent("a cluster that loses its leader under load", () => {
  it("recovers from kill -9 within a few election timeouts and loses no acknowledged write", async () => {
    const report = await run("kill", 3);
    expect(report.violations, `seed ${report.seed}`).toEqual([]);
    expect(report.acknowledged).toBeGreaterThan(100);
    expect(report.outage.max).toBeLessThan(10);
  }, 120_000);

  it("transfers leadership on SIGTERM without failing any client call", async () => {
    const report = await run("stop", 3);
    expect(report.violations, `seed ${report.seed}`).toEqual([]);
    expect(report.failed).toBe(0);
    expect(report.outage.max).toBeLessThan(10);
  }, 120_000);
});
