import type { ScaleRow } from "./scale-rows.ts";
import type { Cost } from "./scale-store.ts";

/** The cost of one kind of call at each store size, smallest first. */
export interface RowCosts extends Pick<ScaleRow, "name" | "grows" | "isTimed"> {
  readonly sizes: readonly number[];
  readonly costs: readonly Cost[];
}

export interface RowGrowth extends RowCosts {
  /** The worst factor by which the cost grew per tenfold increase in keys. */
  readonly cpuGrowth: number;
  readonly stepGrowth: number;
  readonly isFine: boolean;
}

/** The allowed cost growth per tenfold increase in keys. */
export const GROWTH_MAX = { not: 1.3, slowly: 3, "with the keys": 13 } as const satisfies Record<
  ScaleRow["grows"],
  number
>;

export function growthOf(row: RowCosts): RowGrowth {
  const cpuGrowth = worstGrowth(row, ({ cpuMicros }) => Math.max(cpuMicros, cheapMicros));
  // The allowance keeps a few extra steps from looking like growth.
  const stepGrowth = worstGrowth(row, ({ steps }) => steps + stepAllowance);
  const max = GROWTH_MAX[row.grows];
  const isFine = stepGrowth <= max && (row.isTimed === false || cpuGrowth <= max);
  return { ...row, cpuGrowth, stepGrowth, isFine };
}

const stepAllowance = 20;
/** Below this, call overhead and CPU cache effects dominate. */
const cheapMicros = 50;

function worstGrowth({ sizes, costs }: RowCosts, of: (cost: Cost) => number): number {
  const growths = costs.slice(1).map((cost, before) => {
    const tenfolds = Math.log10(sizes[before + 1]! / sizes[before]!);
    return (of(cost) / of(costs[before]!)) ** (1 / tenfolds);
  });
  return Math.max(...growths);
}
