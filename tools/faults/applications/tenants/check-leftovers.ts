import type { Evidence } from "./evidence.ts";

/** Reports the keys that an empty queue has kept. `leftovers` has their values. */
export function checkLeftovers(
  { journal, judge }: Evidence,
  leftovers: ReadonlyMap<string, string>,
): void {
  const isMixed = journal.sites.some(({ site }) => site.isOld);
  for (const [key, value] of leftovers) {
    // A process of 0.5.0 ends or removes a job without deleting this key.
    if (isMixed && key.startsWith("starting/")) judge.count("starting keys left by 0.5.0");
    else judge.report("leftovers", `the empty queue keeps ${key} = ${value}`);
  }
}
