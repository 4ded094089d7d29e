// @group processes quick
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { runCampaign } from "./campaign.ts";

it("runs every seed once, and at most 500 per process", async () => {
  const folder = mkdtempSync(join(tmpdir(), "d-engine-campaign-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const workerScript = join(folder, "worker.mjs");
  const answer = "process.send({ seed, eventHash: String(process.pid) })";
  writeFileSync(workerScript, `process.on("message", (seed) => ${answer});`);
  const wanted = Array.from({ length: 1_200 }, (_, at) => at);
  const left = [...wanted];
  const ofProcess = new Map<string, number[]>();
  await runCampaign({
    jobs: 2,
    workerScript,
    signal: new AbortController().signal,
    next: () => left.shift(),
    onOutcome: ({ seed, eventHash: pid }) => {
      ofProcess.set(pid, [...(ofProcess.get(pid) ?? []), seed]);
    },
  });
  const seeds = [...ofProcess.values()];
  expect(seeds.flat().sort((a, b) => a - b)).toEqual(wanted);
  expect(Math.max(...seeds.map(({ length }) => length))).toBe(500);
});
