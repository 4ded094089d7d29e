import type { SeedOutcome } from "./campaign.ts";
import type { Coverage } from "./cluster/coverage.ts";

/** With fewer seeds, a rare branch may be missed by luck. */
const coverageSeedsMin = 200;

/**
 * Each of these branches is hit about four times in 200 seeds, so requiring it would fail one run
 * in fifty.
 */
const rarest: ReadonlySet<string> = new Set([
  "snapshot resumed",
  "majority of the directories lost",
  "silent voter gave way to a learner",
]);
const rarestSeedsMin = 1000;

/** Names the rare branches that a sufficiently long campaign never reached. */
export function neverReached({ missing }: Coverage, seeds: number): string | undefined {
  if (seeds < coverageSeedsMin) return undefined;
  const due = missing.filter((name) => seeds >= rarestSeedsMin || !rarest.has(name));
  return due.length === 0 ? undefined : `never reached in ${seeds} seeds: ${due.join("; ")}`;
}

/** Compares two runs of the same seeds, and describes the first difference. */
export function findNondeterminism(
  first: readonly Pick<SeedOutcome, "seed" | "eventHash">[],
  again: readonly Pick<SeedOutcome, "seed" | "eventHash">[],
): string | undefined {
  const hashes = new Map(again.map(({ seed, eventHash }) => [seed, eventHash]));
  const other = first.find(({ seed, eventHash }) => hashes.get(seed) !== eventHash);
  if (other === undefined) return undefined;
  const { seed, eventHash } = other;
  return `seed ${seed} is not deterministic: event hash ${eventHash}, then ${hashes.get(seed)}`;
}
