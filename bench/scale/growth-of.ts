import type { ScaleRow } from "./scale-rows.js";
import type { Cost } from "./scale-store.js";

/** What one kind of call costs in stores of several sizes, smallest first. */
export interface RowCosts extends Pick<ScaleRow, "name" | "grows" | "isTimed"> {
  readonly sizes: readonly number[];
  readonly costs: readonly Cost[];
}

export interface RowGrowth extends RowCosts {
  /** By what a cost was multiplied for ten times the keys, at the worst of all steps. */
  readonly cpuGrowth: number;
  readonly stepGrowth: number;
  readonly isFine: boolean;
}

/** What ten times the keys may do to a cost. */
export const GROWTH_MAX = { not: 1.3, "with the keys": 13 } as const satisfies Record<
  ScaleRow["grows"],
  number
>;

export function growthOf(row: RowCosts): RowGrowth {
  const cpuGrowth = worstGrowth(row, ({ cpuMicros }) => Math.max(cpuMicros, cheapMicros));
  // One step more among a few is no growth.
  const stepGrowth = worstGrowth(row, ({ steps }) => steps + stepAllowance);
  const max = GROWTH_MAX[row.grows];
  const isFine = stepGrowth <= max && (row.isTimed === false || cpuGrowth <= max);
  return { ...row, cpuGrowth, stepGrowth, isFine };
}

const stepAllowance = 20;
/** Below this it is the call itself that costs, and whether the processor has its memory at hand. */
const cheapMicros = 50;

function worstGrowth({ sizes, costs }: RowCosts, of: (cost: Cost) => number): number {
  const growths = costs.slice(1).map((cost, before) => {
    const tenfolds = Math.log10(sizes[before + 1]! / sizes[before]!);
    return (of(cost) / of(costs[before]!)) ** (1 / tenfolds);
  });
  return Math.max(...growths);
}
