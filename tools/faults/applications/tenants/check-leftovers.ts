import type { Evidence } from "./evidence.ts";

/** Reports the keys that an empty queue has kept. `leftovers` has their values. */
export function checkLeftovers({ judge }: Evidence, leftovers: ReadonlyMap<string, string>): void {
  for (const [key, value] of leftovers)
    judge.report("leftovers", `the empty queue keeps ${key} = ${value}`);
}
