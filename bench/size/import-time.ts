import { execFileSync } from "node:child_process";
import { ROOT } from "../../tools/harness/index.ts";
import type { Figures } from "../judge/figures.ts";
import type { Scenario } from "../scenarios/scenario.ts";

const entries = ["d-engine", "d-engine/jobs"];

/** Compares how long a new process takes to import the packed build of this checkout and of another. */
export const importTime: Scenario = {
  title: "Importing the package in a new process",
  beside: "the checkout given with --baseline",
  run: async ({ compare: { baseline }, repetitions }) => {
    const builds = [
      ...(baseline === undefined ? [] : [{ subject: "baseline", checkout: baseline }]),
      { subject: "this build", checkout: ROOT },
    ];
    const measurements = entries.flatMap((entry) => {
      const runs = builds.map((build) => ({ ...build, times: [] as Figures[] }));
      // The first repetition only brings the files into memory.
      for (let at = 0; at <= repetitions; at++) {
        for (const { checkout, times } of at % 2 === 0 ? runs : runs.toReversed()) {
          const ms = timeOf(entry, checkout);
          if (at > 0) times.push({ ms });
        }
      }
      return runs.map(({ subject, times }) => ({ what: entry, subject, repetitions: times }));
    });
    return { references: ["baseline"], measurements };
  },
};

/** At the root of a checkout, "d-engine" is its packed build. */
function timeOf(entry: string, checkout: string): number {
  const program = `const from = performance.now(); await import("${entry}"); console.log(String(performance.now() - from));`;
  const args = ["--input-type=module", "--eval", program];
  return Number(execFileSync(process.execPath, args, { cwd: checkout, encoding: "utf8" }));
}
