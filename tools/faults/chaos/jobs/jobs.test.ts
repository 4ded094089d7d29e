import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "vitest";
import { seed } from "../../../checks/seed.js";
import { runFeatureRound } from "./features/process-stage.js";
import { APIS, ROUNDS, replayCommand } from "./plan.js";
import type { RoundReport } from "./round-report.js";
import { runRound } from "./run-round.js";

const build = join(import.meta.dirname, "../../../..");

// A short version of `npm run job-faults`. The seed chooses what fills the store for each API.
const [roomy, ...filling] = ROUNDS;
const rounds = [
  ...APIS.map((api) => ({ api, round: roomy })),
  ...APIS.map((api, at) => ({ api, round: filling[(seed + at) % filling.length]! })),
];

async function inFolder(run: (folder: string) => Promise<RoundReport>): Promise<RoundReport> {
  const folder = mkdtempSync(join(tmpdir(), "d-engine-jobs-"));
  return await run(folder).finally(() => rmSync(folder, { recursive: true }));
}

it.concurrent("keeps steps, signals, children and hooks exact, through kills, freezes and restarts", {
  timeout: 300_000,
}, async ({ expect }) => {
  const planOptions = { seed, round: "features", scale: "quick" } as const;
  const { summary, failures } = await inFolder((folder) =>
    runFeatureRound({ planOptions, build, folder }),
  );
  expect(failures.join("\n"), `${summary}\nreplay: ${replayCommand(planOptions)}\n`).toBe("");
});

it.concurrent.for(rounds)(
  "runs every job with its data and finishes it once, through kills and blocks ($api, $round)",
  { timeout: 300_000 },
  async (choice, { expect }) => {
    const planOptions = { ...choice, seed, hasLongBlock: false };
    const { summary, failures } = await inFolder((folder) =>
      runRound({ planOptions, build, folder }),
    );
    expect(failures.join("\n"), `${summary}\nreplay: ${replayCommand(planOptions)}\n`).toBe("");
  },
);
