import type { Journal, State, StoreView, Write } from "./journal.ts";

/**
 * Checks the store after a restart against its state before the killed process ran (`base`) and the
 * results of the writes made in between. Returns one line per broken guarantee.
 *
 * Values are unique, so a key's state identifies the write that set it. A state is allowed if some
 * order of the writes that respects real time ends with it:
 *
 * - the value in `base`, if no change to the key was acknowledged;
 * - the value of an acknowledged write, if no acknowledged change started after it returned;
 * - the value of a write of unknown outcome.
 *
 * The revision increases by one per change, which reveals what values cannot: a lost write that was
 * overwritten anyway, and a write that was applied twice.
 */
export function findViolations(base: StoreView, journal: Journal, after: StoreView): string[] {
  const writesOf = groupByKey(journal.writes);
  const keys = new Set([...base.values.keys(), ...after.values.keys(), ...writesOf.keys()]);
  const violations = [...keys].flatMap((key) => {
    const problem = checkKey(base.values.get(key), writesOf.get(key) ?? [], after.values.get(key));
    return problem === undefined ? [] : [`key ${shorten(key)}: ${problem}`];
  });
  return [...violations, ...checkRevision(base, journal.writes, after)];
}

function groupByKey(writes: readonly Write[]): Map<string, Write[]> {
  const groups = new Map<string, Write[]>();
  for (const write of writes) {
    const group = groups.get(write.key);
    if (group === undefined) groups.set(write.key, [write]);
    else group.push(write);
  }
  return groups;
}

function checkKey(base: State, writes: readonly Write[], found: State): string | undefined {
  const changes = writes.filter(
    ({ verdict }) => verdict.kind === "acknowledged" && verdict.changed,
  );
  const possible = writes.some(({ sets, verdict }) => verdict.kind === "unknown" && sets === found);
  if (possible) return undefined;
  const last = changes.reduce((latest, { called }) => Math.max(latest, called), 0);
  const makers = changes.filter(({ sets }) => sets === found);
  // A key may be deleted several times. Accept any delete that no later change definitely followed.
  if (makers.some(({ returned }) => returned > last)) return undefined;
  if (found === base && changes.length === 0) return undefined;
  const newest = changes.find(({ called }) => called === last);
  if (makers.length > 0 || found === base) {
    return `holds ${show(found)}, but ${describe(newest!)} was acknowledged after that`;
  }
  const refused = writes.find(
    ({ sets, verdict }) => verdict.kind === "refused" && sets === found && found !== undefined,
  );
  if (refused !== undefined) return `holds ${show(found)} from the refused ${describe(refused)}`;
  if (found === undefined) return `is missing; the last acknowledged write was ${describe(newest)}`;
  return `holds ${show(found)}, which was never written in this round`;
}

function checkRevision(base: StoreView, writes: readonly Write[], after: StoreView): string[] {
  let atLeast = base.revision;
  let acknowledgedRevision = base.revision;
  let unknown = 0;
  for (const { verdict } of writes) {
    if (verdict.kind === "unknown") unknown += 1;
    if (verdict.kind !== "acknowledged" || !verdict.changed) continue;
    atLeast += 1;
    acknowledgedRevision = Math.max(acknowledgedRevision, verdict.revision ?? 0);
  }
  const violations: string[] = [];
  const { revision } = after;
  if (revision < acknowledgedRevision)
    violations.push(
      `revision ${revision} is too low: revision ${acknowledgedRevision} was acknowledged`,
    );
  if (revision < atLeast) {
    violations.push(`revision ${revision}: expected ${atLeast} with all acknowledged changes`);
  }
  if (revision > atLeast + unknown) {
    violations.push(
      `revision ${revision}: at most ${atLeast + unknown}, even if every unknown write happened once`,
    );
  }
  return violations;
}

function describe(write: Write | undefined): string {
  if (write === undefined) return "no write";
  return `${write.operation} ${show(write.sets)} (events ${write.called} to ${write.returned})`;
}

function show(state: State): string {
  return state === undefined ? "nothing" : `"${shorten(state)}"`;
}

function shorten(text: string): string {
  return text.length <= 40 ? text : `${text.slice(0, 40)}… (${text.length} characters)`;
}
