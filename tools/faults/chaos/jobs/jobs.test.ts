// @group long
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "vitest";
import { seed } from "../../../checks/seed.ts";
import { isBeforeRelease } from "../../../checks/thorough.ts";
import { ALL_ROUNDS, roundOptions, runAnyRound } from "./any-round.ts";
import { APIS, replayCommand } from "./plan.ts";

const build = join(import.meta.dirname, "../../../..");

/** These faults hit the engine, which is the same for both APIs. */
const repeated = ["bullmq pool", "bullmq expiry"];

// A short version of `npm run faults -- job-faults`.
const rounds = APIS.flatMap((api) =>
  ALL_ROUNDS.filter((round) => roundOptions(seed, api, round, "quick")).map((round) => ({
    api,
    round,
  })),
).filter(({ api, round }) => isBeforeRelease || !repeated.includes(`${api} ${round}`));

it.concurrent.for(rounds)(
  "runs every job with its data and finishes it once, through faults ($api, $round)",
  { timeout: 300_000 },
  async ({ api, round }, { expect, onTestFinished }) => {
    const planOptions = roundOptions(seed, api, round, "quick")!;
    const folder = mkdtempSync(join(tmpdir(), "d-engine-jobs-"));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const { summary, failures } = await runAnyRound({ planOptions, build, folder });
    // The summary of CI quotes only the start of the message.
    const report = [...failures, summary, `replay: ${replayCommand(planOptions)}`];
    expect(failures, report.join("\n")).toEqual([]);
  },
);
