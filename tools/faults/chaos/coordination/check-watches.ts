import type { SeenEvent, WatchBegan, WatchEnded, WatchedBatch } from "./sighting.ts";

interface WatchState {
  readonly afterRevision: number;
  untilRevision: number;
  readonly revisions: Set<number>;
  hasEnded: boolean;
}

const problemsMax = 20;

/**
 * Checks that all watches deliver the same history across nodes and faults: each revision complete,
 * once and in order, with no gap between a watch's start and end.
 */
export class WatchChecker {
  readonly #problems: string[] = [];
  readonly #watches = new Map<string, WatchState>();
  /** Each revision's events, as delivered by the first watch that saw it. */
  readonly #history = new Map<number, { readonly events: string; readonly watch: string }>();
  #events = 0;
  /** Revisions up to this one have been checked and discarded. */
  #settledRevision = 0;

  /** The total number of events delivered by all watches. */
  get events(): number {
    return this.#events;
  }

  get watches(): number {
    return this.#watches.size;
  }

  began({ watch, afterRevision }: WatchBegan): void {
    if (this.#watches.has(watch)) this.#report(`watch ${watch} began twice`);
    this.#watches.set(watch, {
      afterRevision,
      untilRevision: afterRevision,
      revisions: new Set(),
      hasEnded: false,
    });
  }

  batch({ watch, revision, events }: WatchedBatch): void {
    const state = this.#stateOf(watch);
    if (state === undefined) return;
    for (const [at, group] of byRevision(events)) {
      this.#events += group.length;
      if (at <= state.untilRevision) {
        const before = state.revisions.has(at) ? "again, or split in two," : "late,";
        this.#report(
          `watch ${watch} delivered revision ${at} ${before} after ${state.untilRevision}`,
        );
      }
      state.untilRevision = Math.max(state.untilRevision, at);
      if (at <= this.#settledRevision) continue;
      this.#compare(watch, at, group);
      state.revisions.add(at);
    }
    if (revision < state.untilRevision) {
      this.#report(
        `watch ${watch} reported revision ${revision} after delivering ${state.untilRevision}`,
      );
    }
    state.untilRevision = Math.max(state.untilRevision, revision);
  }

  ended({ watch, untilRevision }: WatchEnded): void {
    const state = this.#stateOf(watch);
    if (state === undefined) return;
    if (untilRevision < state.untilRevision) {
      this.#report(
        `watch ${watch} ended at revision ${untilRevision} after delivering ${state.untilRevision}`,
      );
    }
    state.untilRevision = Math.max(state.untilRevision, untilRevision);
    state.hasEnded = true;
  }

  /** Returns the violations. Call after all watches have ended. */
  verdict(): string[] {
    this.#checkGaps([...this.#history.keys()]);
    return this.#problems;
  }

  /**
   * Checks and discards the revisions that all running watches have passed, to bound memory in long
   * runs. A later watch that starts further back is checked only from there on.
   */
  settle(): void {
    const running = [...this.#watches.values()].filter(({ hasEnded }) => !hasEnded);
    if (running.length === 0) return;
    const upTo = Math.min(...running.map(({ untilRevision }) => untilRevision));
    const settled = [...this.#history.keys()].filter((revision) => revision <= upTo);
    this.#checkGaps(settled);
    for (const revision of settled) {
      this.#history.delete(revision);
      for (const { revisions } of this.#watches.values()) revisions.delete(revision);
    }
    this.#settledRevision = Math.max(this.#settledRevision, upTo);
  }

  /** Checks that every watch that has passed these revisions delivered them. */
  #checkGaps(unsorted: readonly number[]): void {
    const revisions = [...unsorted].sort((a, b) => a - b);
    for (const [watch, state] of this.#watches) {
      const missing = revisions.filter(
        (at) => at > state.afterRevision && at <= state.untilRevision && !state.revisions.has(at),
      );
      if (missing.length === 0) continue;
      const first = missing[0]!;
      const by = this.#history.get(first)?.watch;
      const range = `it covers revisions ${state.afterRevision + 1} to ${state.untilRevision}`;
      const what = `${missing.length} revisions, starting with ${first}, which ${by} saw`;
      this.#report(`watch ${watch} skipped ${what}; ${range}`);
    }
  }

  #compare(watch: string, revision: number, group: readonly SeenEvent[]): void {
    const events = JSON.stringify(group.map(({ kind, key, value }) => [kind, key, value]));
    const known = this.#history.get(revision);
    if (known === undefined) this.#history.set(revision, { events, watch });
    else if (known.events !== events) {
      const what = `${watch} saw ${events}, ${known.watch} saw ${known.events}`;
      this.#report(`revision ${revision} differs between watches: ${what}`);
    }
  }

  #stateOf(watch: string): WatchState | undefined {
    const state = this.#watches.get(watch);
    if (state === undefined) this.#report(`watch ${watch} reported activity before it began`);
    return state;
  }

  #report(problem: string): void {
    if (this.#problems.length < problemsMax) this.#problems.push(problem);
  }
}

function byRevision(events: readonly SeenEvent[]): readonly (readonly [number, SeenEvent[]])[] {
  const groups: [number, SeenEvent[]][] = [];
  for (const event of events) {
    const last = groups.at(-1);
    if (last?.[0] === event.revision) last[1].push(event);
    else groups.push([event.revision, [event]]);
  }
  return groups;
}
