import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { AskedProcess } from "../asked-process.ts";
import { median } from "../judge/statistics.ts";
import { printTable } from "../report/print.ts";
import { createWorkspace } from "../workspace.ts";
import { growthOf, type RowGrowth } from "./growth-of.ts";
import type { ScaleRequest } from "./scale-process.ts";
import { SCALE_ROWS } from "./scale-rows.ts";
import type { Cost } from "./scale-store.ts";

type StoreProcess = AskedProcess<ScaleRequest, Cost | undefined>;

/**
 * Measures call costs in stores of several sizes, and prints their growth per tenfold increase in
 * keys. Returns exit code 1 if any row exceeds its limit.
 */
export async function scale(args: readonly string[]): Promise<number> {
  const { values } = parseArgs({
    args: [...args],
    options: {
      keys: { type: "string", default: "10000,100000,1000000" },
      repetitions: { type: "string", default: "5" },
      dir: { type: "string", default: ".bench" },
    },
  });
  const sizes = values.keys.split(",").map((text) => wholeNumber("--keys", text));
  const repetitions = wholeNumber("--repetitions", values.repetitions);
  using workspace = createWorkspace(values.dir);
  const stores = sizes.map((keys) => startStore(keys));
  try {
    for (const [at, store] of stores.entries()) {
      const keys = sizes[at]!;
      console.error(`writing ${keys} keys`);
      await store.ask({ kind: "open", dataDir: join(workspace.path, String(keys)), keys });
    }
    const rows = await measureRows(stores, sizes, repetitions);
    printTable({
      header: ["processor time of a call, µs", ...sizes.map(counted), "for ten times the keys", ""],
      rows: rows.map(lineOf),
    });
    return rows.every(({ isFine }) => isFine) ? 0 : 1;
  } finally {
    for (const store of stores) store.kill();
  }
}

function startStore(keys: number): StoreProcess {
  const program = fileURLToPath(new URL("./scale-process.ts", import.meta.url));
  const flags = ["--max-old-space-size=8192", "--expose-gc"];
  return new AskedProcess(`the store of ${keys} keys`, program, flags);
}

async function measureRows(
  stores: readonly StoreProcess[],
  sizes: readonly number[],
  repetitions: number,
): Promise<readonly RowGrowth[]> {
  const rows: RowGrowth[] = [];
  for (const [
    row,
    { name, grows, isTimed, repetitionsMax = repetitions },
  ] of SCALE_ROWS.entries()) {
    console.error(name);
    const costs = stores.map((): Cost[] => []);
    // The first repetition is a warm-up.
    for (let repetition = 0; repetition <= Math.min(repetitions, repetitionsMax); repetition++) {
      for (const [at, store] of stores.entries()) {
        const cost = await store.ask({ kind: "measure", row });
        if (repetition > 0 && cost !== undefined) costs[at]!.push(cost);
      }
    }
    const medians = costs.map((each) => ({
      cpuMicros: median(each.map(({ cpuMicros }) => cpuMicros)),
      steps: median(each.map(({ steps }) => steps)),
    }));
    rows.push(growthOf({ name, grows, isTimed, sizes, costs: medians }));
  }
  return rows;
}

function lineOf({ name, costs, cpuGrowth, stepGrowth, isFine, isTimed }: RowGrowth): string[] {
  const grown = `${cpuGrowth.toFixed(2)}x, steps ${stepGrowth.toFixed(2)}x`;
  const figures = costs.map(({ cpuMicros }) => cpuMicros.toFixed(0));
  const remark = isTimed === false ? "judged by steps" : "";
  return [name, ...figures, grown, isFine ? remark : "TOO MUCH"];
}

function counted(keys: number): string {
  return `${keys.toLocaleString("en")} keys`;
}

function wholeNumber(name: string, text: string): number {
  const number = Number(text);
  if (Number.isSafeInteger(number) && number > 0) return number;
  throw new RangeError(`${name} must be a positive integer, got "${text}"`);
}
