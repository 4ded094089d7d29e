// @group long
import { expect, it, onTestFinished, vi } from "vitest";
import { simulate } from "../../../src/testing/index.ts";
import { seed as firstSeed } from "../../../tools/checks/seed.ts";
import { slowRepeats } from "../../../tools/checks/thorough.ts";
import { CLUSTER_FAULTS, numbers } from "../queue-bed.ts";
import { Trial } from "./trial.ts";

/** The simulator's checks scan all keys, so many small trials are faster than a few large ones. */
const handlersPerSeed = 4;
const handlers = Number(process.env.HANDLERS ?? slowRepeats(600));

const seeds = numbers(Math.ceil(handlers / handlersPerSeed)).map((at) => firstSeed + at);

/** These have found bugs. */
const pinned = process.env.HANDLERS ? [] : [103, 6009, 30195, 100376, 200342, 202267, 202359];

it.each([...pinned, ...seeds])(
  `takes the path of a straight run, with SEED=%i HANDLERS=${handlersPerSeed}`,
  async (seed) => {
    const warnings = vi.spyOn(process, "emitWarning").mockImplementation(() => undefined);
    onTestFinished(() => warnings.mockRestore());
    const shape = seed % 10 === 0 ? { nodes: 3, faults: CLUSTER_FAULTS } : { nodes: 1 };
    let problems: string[] | undefined;
    await simulate(
      { seed, electionTimeoutMs: 400, virtualMsMax: 900_000, ...shape },
      async (cluster) => {
        problems = await new Trial(cluster).run(handlersPerSeed);
      },
    );
    expect(problems).toEqual([]);
  },
);
