import { join } from "node:path";
import { type NodeProcess, withNode } from "../coordination/node-requests.ts";
import type { Figures } from "../judge/figures.ts";
import { describeLoad } from "../load/load.ts";
import { figuresOf } from "../load/put-load.ts";
import type { Scenario, ScenarioContext } from "./scenario.ts";

const callers = 100;

/** Compares durable puts on nodes with different numbers of keys. */
export const growth: Scenario = {
  title: "Durable puts, by the number of keys",
  beside: "a node with the fewest keys",
  run: async (context) => {
    const counts = context.scale.growthKeys;
    const results = await withNodes(context, counts, [], (nodes) => compareNodes(context, nodes));
    const what = describeLoad({ operation: "put", callers });
    const subjects = counts.map((count) => `${count} keys`);
    const measurements = subjects.map((subject, at) => ({
      ...{ what, subject, repetitions: results[at]! },
    }));
    return { references: subjects.slice(0, 1), measurements };
  },
};

/** Starts one node per key count, and calls `use` once all are running. */
async function withNodes<T>(
  context: ScenarioContext,
  [count, ...others]: readonly number[],
  opened: readonly NodeProcess[],
  use: (nodes: readonly NodeProcess[]) => Promise<T>,
): Promise<T> {
  if (count === undefined) return await use(opened);
  const { folder, valueBytes, progress } = context;
  progress(`writing ${count} keys into a node`);
  const setup = { dataDir: join(folder, `keys-${count}`), keys: count, valueBytes };
  return await withNode(setup, (node) => withNodes(context, others, [...opened, node], use));
}

async function compareNodes(
  { repetitions, durationMs, progress }: ScenarioContext,
  nodes: readonly NodeProcess[],
): Promise<readonly (readonly Figures[])[]> {
  const results = nodes.map((): Figures[] => []);
  progress(`durable puts, ${callers} at a time`);
  // The first repetition is a warm-up.
  for (let repetition = 0; repetition <= repetitions; repetition++) {
    const order = [...nodes.keys()];
    for (const at of repetition % 2 === 0 ? order : order.reverse()) {
      const { load } = await nodes[at]!.ask({ kind: "puts", callers, durationMs });
      if (repetition > 0) results[at]!.push(figuresOf(load!));
    }
  }
  return results;
}
