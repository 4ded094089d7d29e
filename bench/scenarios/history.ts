import { type StoreProcess, storeProcess } from "../history/store-requests.js";
import type { Figures, Measurement } from "../judge/figures.js";
import type { Scenario, ScenarioContext } from "./scenario.js";

const putsOfRepetition = 200_000;

/** Measures the store alone, with history and with history compacted away. */
export const history: Scenario = {
  title: "Applying a put, with and without history",
  beside: "the same store without history",
  run: async (context) => {
    const { scale, valueBytes, progress } = context;
    const measurements: Measurement[] = [];
    for (const keys of scale.growthKeys) {
      progress(`applying puts of ${keys} keys, with and without history`);
      measurements.push(...(await compareStores(keys, context)));
    }
    progress("measuring memory per event");
    const keys = Math.min(...scale.growthKeys);
    const { events, heapBytes, arrayBytes } = await withStore("memory", async (store) => {
      await store.ask({ kind: "fill", setup: { keys, valueBytes, history: true } });
      return (await store.ask({ kind: "memory" })).memory!;
    });
    const all = (heapBytes + arrayBytes).toFixed(0);
    const notes = [
      `An event takes ${all} bytes of memory, ${heapBytes.toFixed(0)} of them on the heap (${events} events with equal-sized values).`,
    ];
    return { references: ["without history"], measurements, notes };
  },
};

async function compareStores(
  keys: number,
  { repetitions, valueBytes }: ScenarioContext,
): Promise<Measurement[]> {
  return await withStore("with", async (withIt) =>
    withStore("without", async (without) => {
      await withIt.ask({ kind: "fill", setup: { keys, valueBytes, history: true } });
      await without.ask({ kind: "fill", setup: { keys, valueBytes, history: false } });
      const costs: Figures[] = [];
      const references: Figures[] = [];
      // The first repetition is a warm-up.
      for (let repetition = 0; repetition <= repetitions; repetition++) {
        const cost = await applyCost(withIt);
        const reference = await applyCost(without);
        if (repetition === 0) continue;
        costs.push(cost);
        references.push(reference);
      }
      const what = `apply a put among ${keys} keys`;
      return [
        { what, subject: "without history", repetitions: references },
        { what, subject: "with history", repetitions: costs },
      ];
    }),
  );
}

async function applyCost(store: StoreProcess): Promise<Figures> {
  const { cost } = await store.ask({ kind: "puts", count: putsOfRepetition });
  return { cpuMicros: cost!.cpuNanos / 1000 };
}

async function withStore<T>(name: string, use: (store: StoreProcess) => Promise<T>): Promise<T> {
  const store = storeProcess(name);
  try {
    return await use(store);
  } finally {
    store.kill();
  }
}
