import { type Claimed, type Evidence, nameOf } from "./evidence.ts";
import type { Run } from "./journal.ts";

/** A job of a group, as far as its first time in the queue goes. A retry puts it at the back. */
interface Entrant {
  readonly claimed: Claimed;
  readonly run: Run | undefined;
}

/** Checks that the jobs of a group are first claimed, and first start, in the order of their adds. */
export function checkSequence(evidence: Evidence): void {
  const { journal, judge } = evidence;
  const entrants = entrantsOf(evidence);
  const added = journal.adds.flatMap((call) =>
    call.subject.flatMap(({ script, options: { group, delayMs } }) => {
      const entrant = entrants.get(script.name);
      return entrant && group !== undefined && !delayMs ? [{ ...entrant, call, group }] : [];
    }),
  );
  for (const [group, jobs] of Map.groupBy(added, (one) => one.group)) {
    for (const [at, first] of jobs.entries()) {
      const { end } = first.call;
      for (const second of jobs.slice(at + 1)) {
        const isLater = end?.outcome === "done" && end.step < second.call.sentStep;
        if (!isLater && second.call !== first.call) continue;
        const what = `${nameOf(second.claimed.job)} of group ${group} passes ${nameOf(first.claimed.job)}`;
        if (second.claimed.moment.revision < first.claimed.moment.revision)
          judge.report("sequence", `the claim of ${what}`);
        if (!first.run || !second.run || first.run.step < second.run.step) continue;
        // Such a claim leaves no `starting` key, which a higher limit would need.
        const wasAlone = first.claimed.moment.after.config.groupConcurrency === 1;
        if (wasAlone && wasRaised(evidence, first, second)) judge.count("starts passed at a raise");
        else judge.report("sequence", `the start of ${what}`);
      }
    }
  }
}

/** Returns the jobs that have been claimed before they first finished, by name. */
function entrantsOf(evidence: Evidence): Map<string, Entrant> {
  const finishes = new Map<string, number>();
  for (const { moment, after } of evidence.finishes())
    if (!finishes.has(after.id)) finishes.set(after.id, moment.revision);
  const entrants = new Map<string, Entrant>();
  for (const claimed of evidence.claims) {
    const { job, moment, run } = claimed;
    if (moment.revision > (finishes.get(job.id) ?? Number.POSITIVE_INFINITY)) continue;
    const known = entrants.get(job.script.name) ?? { claimed, run };
    const isEarlier = run !== undefined && run.step < (known.run?.step ?? Number.POSITIVE_INFINITY);
    entrants.set(job.script.name, isEarlier ? { ...known, run } : known);
  }
  return entrants;
}

function wasRaised({ moments }: Evidence, first: Entrant, second: Entrant): boolean {
  const [from, to] = [first.claimed.moment.revision, second.claimed.moment.revision];
  return moments.some(({ revision, after }) => {
    return from < revision && revision < to && after.config.groupConcurrency > 1;
  });
}
