import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "vitest";
import { seed } from "../../../checks/seed.js";
import { APIS, ROUNDS, replayCommand } from "./plan.js";
import { runRound } from "./run-round.js";

const build = join(import.meta.dirname, "../../../..");

// A short version of `npm run job-faults`. The seed chooses what fills the store for each API.
const [roomy, ...filling] = ROUNDS;
const rounds = [
  ...APIS.map((api) => ({ api, round: roomy })),
  ...APIS.map((api, at) => ({ api, round: filling[(seed + at) % filling.length]! })),
];

it.concurrent.for(rounds)(
  "runs every job with its data and finishes it once, through kills and blocks ($api, $round)",
  { timeout: 300_000 },
  async (choice, { expect, onTestFinished }) => {
    const folder = mkdtempSync(join(tmpdir(), "d-engine-jobs-"));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const options = { ...choice, seed, hasLongBlock: false };
    const { summary, failures } = await runRound({ ...options, build, folder });
    expect(failures.join("\n"), `${summary}\nreplay: ${replayCommand(options)}\n`).toBe("");
  },
);
