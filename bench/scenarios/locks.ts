import { join } from "node:path";
import { withNode } from "../coordination/node-requests.js";
import type { Measurement } from "../judge/figures.js";
import { median } from "../judge/statistics.js";
import type { Scenario } from "./scenario.js";

const roundsOfRepetition = 300;
const keys = 1000;

/** Measures an uncontended lock, embedded and over the network. */
export const locks: Scenario = {
  title: "Acquiring and releasing an uncontended lock",
  beside: "two sequential puts",
  run: async ({ folder, valueBytes, repetitions, progress }) =>
    await withNode({ dataDir: join(folder, "node"), keys, valueBytes }, async (node) => {
      const measurements: Measurement[] = [];
      for (const remote of [false, true]) {
        const lock: { ms: number }[] = [];
        const puts: { ms: number }[] = [];
        for (let repetition = 1; repetition <= repetitions; repetition++) {
          progress(`locks and puts, ${repetition} of ${repetitions}`);
          const answer = await node.ask({ kind: "locks", remote, rounds: roundsOfRepetition });
          lock.push({ ms: median(answer.locks!.lockMs) });
          puts.push({ ms: median(answer.locks!.putsMs) });
        }
        const what = remote ? "over the network" : "in the process";
        measurements.push({ what, subject: "two puts", repetitions: puts });
        measurements.push({ what, subject: "a lock", repetitions: lock });
      }
      return { references: ["two puts"], measurements };
    }),
};
