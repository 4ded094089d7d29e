import { join } from "node:path";
import { type FanOut, type NodeProcess, withNode } from "../coordination/node-requests.ts";
import type { Figures, Measurement } from "../judge/figures.ts";
import { median } from "../judge/statistics.ts";
import { describeLoad } from "../load/load.ts";
import { figuresOf } from "../load/put-load.ts";
import type { Scenario, ScenarioContext } from "./scenario.ts";

const callers = 100;

/** The written keys have no watchers, only unrelated watchers, or their own watchers. */
const watched = [
  { subject: "no watchers", keys: undefined },
  { subject: "watchers of other keys", keys: "others" },
  { subject: "watchers of the keys put", keys: "put" },
] as const;

/** Measures the overhead of watchers on puts, and the fan-out time of an event. */
export const watch: Scenario = {
  title: "Durable puts with many single-key watchers",
  beside: "the same node without watchers; bare promises",
  run: async (context) => {
    const { watchers } = context.scale;
    const setup = { keys: watchers, valueBytes: context.valueBytes };
    return await withNode({ dataDir: join(context.folder, "node"), ...setup }, async (node) => {
      context.progress(`puts with and without ${watchers} watchers`);
      const { measurements, bytes } = await compareWatched(node, context);
      context.progress(`one key with ${watchers} watchers`);
      const fans: Measurement[] = [];
      for (const remote of [false, true]) {
        const { fanOut } = await node.ask({ kind: "fanOut", remote, readers: watchers });
        fans.push(...measurementsOf(fanOut!, remote, watchers));
      }
      const notes = [`A watcher takes ${median(bytes).toFixed(0)} bytes of memory.`];
      const all = [...measurements, ...fans];
      return { references: ["no watchers"], measurements: all, notes };
    });
  },
};

async function compareWatched(node: NodeProcess, context: ScenarioContext) {
  const { scale, durationMs, repetitions } = context;
  const results = new Map<string, Figures[]>(watched.map(({ subject }) => [subject, []]));
  const bytes: number[] = [];
  // The first repetition is a warm-up.
  for (let repetition = 0; repetition <= repetitions; repetition++) {
    for (const { subject, keys } of repetition % 2 === 0 ? watched : [...watched].reverse()) {
      // Send the request even for zero watchers, so that all subjects get the same setup.
      const wanted = keys === undefined ? { count: 0 } : { count: scale.watchers, keys };
      const { bytesPerWatcher } = await node.ask({ kind: "watch", ...wanted });
      const { load } = await node.ask({ kind: "puts", callers, durationMs });
      await node.ask({ kind: "unwatch" });
      if (repetition === 0) continue;
      if (keys !== undefined) bytes.push(bytesPerWatcher!);
      results.get(subject)!.push(figuresOf(load!));
    }
  }
  const what = describeLoad({ operation: "put", callers });
  const measurements = [...results].map(([subject, repetitions]) => ({
    ...{ what, subject, repetitions },
  }));
  return { measurements, bytes };
}

function measurementsOf(fanOut: FanOut, remote: boolean, watchers: number): Measurement[] {
  const where = remote ? "over the network" : "in the process";
  const what = `an event to ${watchers} watchers of its key, ${where}`;
  const reached = fanOut.rounds.map(({ reachedMs }) => ({ ms: reachedMs }));
  const bare = fanOut.rounds.map(() => ({ ms: fanOut.promisesMs }));
  return [
    { what, subject: "bare promises", repetitions: bare },
    { what, subject: "watchers", repetitions: reached },
  ];
}
