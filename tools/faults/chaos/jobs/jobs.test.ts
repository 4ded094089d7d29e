import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "vitest";
import { sample } from "../../../checks/sample.js";
import { seed } from "../../../checks/seed.js";
import { roundOptions, runAnyRound } from "./any-round.js";
import { APIS, NEIGHBOR_ROUNDS, ROUNDS, replayCommand } from "./plan.js";
import { SETBACK_ROUNDS } from "./setbacks/setback-plan.js";

const build = join(import.meta.dirname, "../../../..");

// A short version of `npm run job-faults`. The seed chooses what fills the store for each API.
const [roomy, ...filling] = ROUNDS;
// `sample` reads the last digits of the seed, so the choice of an API uses others.
const turn = Math.floor(seed / 100);
const rounds = [
  { api: "queue", round: "features" } as const,
  ...sample(APIS.map((api) => ({ api, round: roomy }))),
  ...APIS.map((api, at) => ({ api, round: filling[(seed + at) % filling.length]! })),
  ...sample(
    [
      ...NEIGHBOR_ROUNDS.map((round, at) => ({ api: APIS[(turn + at) % APIS.length]!, round })),
      ...SETBACK_ROUNDS.map((round) => ({ api: "queue" as const, round })),
    ],
    4,
  ),
];

it.concurrent.for(rounds)(
  "runs every job with its data and finishes it once, through faults ($api, $round)",
  { timeout: 300_000 },
  async ({ api, round }, { expect, onTestFinished }) => {
    const planOptions = roundOptions(seed, api, round, "quick")!;
    const folder = mkdtempSync(join(tmpdir(), "d-engine-jobs-"));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const { summary, failures } = await runAnyRound({ planOptions, build, folder });
    expect(failures.join("\n"), `${summary}\nreplay: ${replayCommand(planOptions)}\n`).toBe("");
  },
);
