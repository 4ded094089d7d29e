import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { isEngineError } from "../../src/base/errors.ts";
import type { LogIndex } from "../../src/base/ids.ts";
import type { TwinEvent } from "../../src/simulator/twin/twin-record.ts";
import { TwinStore } from "../../src/simulator/twin/twin-store.ts";
import type { KvEvent } from "../../src/store/kv/history/kv-event.ts";
import { KvStateMachine } from "../../src/store/kv/kv-state-machine.ts";
import type { KvView } from "../../src/store/kv/kv-view.ts";
import type { KvQueryResult, RangeQuery, RangeSelection } from "../../src/wire/codec/kv-command.ts";
import { repeats } from "../../tools/checks/thorough.ts";
import { bytes, text } from "./commands.ts";
import { encoded, type FullStep, spans, steps } from "./full-operations.ts";
import { drawFrom, PagedMachine } from "./paged-machine.ts";
import { type ShownRecord, seenOutcome, seenRecord, shownRecord, shownRecords } from "./seen.ts";

describe("KvStateMachine against the full reference model", () => {
  it("matches the model's outcomes and history, including after a restore", async () => {
    const sequences = fc.array(steps, { maxLength: 120, size: "max" });
    await fc.assert(
      fc.property(sequences, fc.array(spans, { minLength: 1, maxLength: 3 }), (all, some) => {
        const pair = new Pair();
        for (const step of all) pair.perform(step);
        pair.look();
        for (const span of some) pair.compareRanges(span);
        pair.compareViews();
      }),
      { numRuns: repeats(250) },
    );
  });

  it("matches it on tiny pages in files, through checkpoints, cleaning and restarts", async () => {
    await fc.assert(
      fc.property(fc.array(steps, { maxLength: 120, size: "max" }), fc.nat(), (all, seed) => {
        const draw = drawFrom(seed);
        const paged = new PagedMachine({ pageBytes: 96, inlineBytesMax: draw(3), cacheBytes: 768 });
        const pair = new Pair();
        for (const step of all) {
          if (step.kind !== "restore") paged.disturb(draw);
          else if (draw(2) === 0) paged.reinstall();
          else {
            pair.compareViews();
            pair.views.length = 0;
            paged.restart();
          }
          pair.machine = listening(paged.machine, pair);
          if (step.kind !== "restore") pair.perform(step);
          pair.views.at(-1)?.view.hold();
        }
        paged.settle();
        pair.machine = paged.machine;
        pair.look();
        pair.compareViews();
        paged.audit();
      }),
      { numRuns: repeats(150) },
    );
  });
});

/** A machine, its reference model, and the views taken along the way. */
class Pair {
  machine = listening(new KvStateMachine(), this);
  readonly twin = new TwinStore();
  readonly views: { view: KvView; revision: number; oldest: number; hash: string }[] = [];
  /** The events that the machine emitted for the last command. */
  told: KvEvent[][] = [];

  perform(step: FullStep): void {
    switch (step.kind) {
      case "command": {
        const stampMs = this.machine.lastStampMs + step.passedMs;
        return this.apply(step, stampMs);
      }
      case "expire": {
        const nowMs = this.machine.lastStampMs + step.passedMs;
        const command = this.machine.expiredAt(nowMs);
        if (command !== undefined) this.apply({ command, mark: undefined }, nowMs);
        return;
      }
      case "compact": {
        const revision = Math.max(1, this.twin.revision - step.back);
        return this.apply({ command: { kind: "compact", revision }, mark: undefined }, undefined);
      }
      case "restore":
        return this.restore();
      case "view": {
        const { revision, oldestRevision: oldest } = this.twin;
        const view = this.machine.view();
        this.views.push({ view, revision, oldest, hash: this.machine.stateHash() });
        return;
      }
      case "look":
        return this.look();
    }
  }

  apply(
    { command, mark }: Pick<Extract<FullStep, { kind: "command" }>, "command" | "mark">,
    stampMs: number | undefined,
  ): void {
    const { machine, twin } = this;
    const bytesOfCommand = encoded(command, stampMs, mark);
    try {
      machine.validate(bytesOfCommand);
    } catch (error) {
      // The only invalid command that the generators produce is a transaction that changes a key
      // twice.
      if (!isEngineError(error, "INVALID_REQUEST") || !error.message.includes("twice")) throw error;
      return;
    }
    const index = machine.lastApplied + 1;
    const before = twin.revision;
    this.told = [];
    const outcome = machine.apply(index as LogIndex, bytesOfCommand);
    expect(seenOutcome(outcome)).toEqual(twin.apply(index, bytesOfCommand));
    expect([machine.revision, machine.lastStampMs]).toEqual([twin.revision, twin.nowMs]);
    const made = twin.events.filter(({ revision }) => revision > before).map(shownEvent);
    expect(this.told.map((events) => events.map(seenEvent))).toEqual(made.length > 0 ? [made] : []);
  }

  restore(): void {
    const restored = listening(new KvStateMachine(), this);
    const snapshot = this.machine.snapshot();
    const restoration = restored.restore();
    for (let next = snapshot.next(150); next.length > 0; next = snapshot.next(150)) {
      for (const record of next) restoration.add(record);
    }
    restoration.finish(snapshot.lastApplied);
    expect(restored.stateHash()).toBe(this.machine.stateHash());
    expect([restored.keys, restored.bytes]).toEqual([this.machine.keys, this.machine.bytes]);
    this.machine = restored;
  }

  look(): void {
    const { machine, twin } = this;
    expect([machine.oldestRevision, machine.leaseCount]).toEqual([
      twin.oldestRevision,
      twin.leases.size,
    ]);
    this.compareRanges({ key: bytes(""), rangeEnd: bytes("") });
    // The revision created by `begin` has no events.
    const hasBegun = twin.events[0]?.revision !== 1;
    const first = hasBegun && twin.oldestRevision === 1 ? 2 : Math.max(1, twin.oldestRevision);
    expect(machine.oldestEventRevision).toBe(first);
    const events: unknown[] = [];
    machine.events(first, undefined, (event) => events.push(seenEvent(event)) > 0);
    const made = twin.events.filter(({ revision }) => revision >= first);
    expect(events).toEqual(made.map(shownEvent));
    const { leases } = machine.readSource;
    const aliases: bigint[] = [];
    machine.events(first, undefined, ({ record, previous }) => {
      for (const one of [record, previous]) if (one) aliases.push(leases.aliasOf(one.lease));
      return true;
    });
    const versions = made.flatMap(({ record, previous }) => [record, previous]);
    expect(aliases).toEqual(versions.flatMap((one) => (one ? [twin.aliasOf(one.lease)] : [])));
    for (const id of [1, 2, 3]) {
      const lease = twin.leases.get(id);
      expect(machine.query({ kind: "leaseTimeToLive", id, keys: true }, 1e6)).toEqual({
        kind: "lease",
        id,
        ttlMs: lease?.ttlMs ?? 0,
        remainingMs: Math.max(0, (lease?.deadlineMs ?? 0) - twin.nowMs),
        keys: twin.keysOf(id).map(bytes),
      });
    }
  }

  /** Compares a range at every readable revision, in both directions, whole and paged. */
  compareRanges({ key, rangeEnd }: Pick<RangeQuery, "key" | "rangeEnd">): void {
    const { machine, twin } = this;
    if (key.length === 0 && rangeEnd === undefined) return;
    for (let revision = Math.max(1, twin.oldestRevision); revision <= twin.revision; revision++) {
      const expected = shownRecords(twin.recordsAt(revision), { key, rangeEnd });
      for (const descending of [false, true]) {
        const query = { ...wholeRange, key, rangeEnd, revision, descending };
        const records = descending ? [...expected].reverse() : expected;
        const all = rangeOf(machine.query(query, 1e6));
        expect(all).toEqual({ count: records.length, more: false, revision, records });
        const cut = rangeOf(machine.query({ ...query, limit: 2 }, 1e6));
        expect(cut.records).toEqual(records.slice(0, 2));
        expect(cut.more).toBe(records.length > 2);
        const small = rangeOf(machine.query(query, 1));
        expect(small.records).toEqual(records.slice(0, 1));
        expect(small.count).toBe(records.length);
        const pages = pagesOf(machine, { ...query, limit: 2 });
        expect(pages.flatMap((page) => page.records)).toEqual(records);
        expect(pages.map((page) => page.count)).toEqual(
          pages.map((_, at) => records.length - 2 * at),
        );
        const selection = selectionAt(revision);
        const selected = selectedRecords(expected, selection, descending);
        for (const limit of [0, 1, 2]) {
          const answer = machine.query({ ...query, limit, selection }, 1e6);
          expect(answer).toMatchObject({ selected: true });
          expect(rangeOf(answer)).toEqual({
            count: records.length,
            more: limit > 0 && selected.length > limit,
            revision,
            records: selected.slice(0, limit || undefined),
          });
        }
      }
    }
    if (twin.oldestRevision > 1) {
      const query = { ...wholeRange, key, rangeEnd, revision: twin.oldestRevision - 1 };
      expect(() => machine.query(query, 1e6)).toThrow(
        `the oldest one left is ${twin.oldestRevision}`,
      );
    }
    const future = { ...wholeRange, key, rangeEnd, revision: twin.revision + 1 };
    expect(() => machine.query(future, 1e6)).toThrow(`the newest one is ${twin.revision}`);
  }

  /** Checks that each view is unchanged by later writes, compactions and sweeps. */
  compareViews(): void {
    for (const { view, revision, oldest, hash } of this.views) {
      expect(view.stateHash()).toBe(hash);
      const events: unknown[] = [];
      const from = Math.max(1, oldest);
      view.state.history.visit(from, revision + 1, (event) => events.push(seenEvent(event)) > 0);
      const { twin } = this;
      const within = twin.events.filter((event) => event.revision >= from);
      expect(events).toEqual(within.filter((event) => event.revision <= revision).map(shownEvent));
    }
  }
}

function listening(machine: KvStateMachine, pair: Pair): KvStateMachine {
  machine.onEvents = (events) => pair.told.push([...events]);
  return machine;
}

const wholeRange = {
  kind: "range",
  limit: 0,
  keysOnly: false,
  countOnly: false,
  descending: false,
} as const;

function rangeOf(result: KvQueryResult) {
  if (result.kind !== "range") throw new Error(`expected a range result, got ${result.kind}`);
  const { count, more, revision, entries } = result;
  const records = entries.map((pair) => ({
    ...pair,
    key: text(pair.key),
    value: text(pair.value),
  }));
  return { count, more, revision, records };
}

/** Pages through a range like a client. */
function pagesOf(machine: KvStateMachine, query: RangeQuery): ReturnType<typeof rangeOf>[] {
  const page = rangeOf(machine.query(query, 1e6));
  const last = page.records.at(-1);
  if (!page.more || last === undefined) return [page];
  const rest = query.descending
    ? { ...query, rangeEnd: bytes(last.key) }
    : { ...query, key: bytes(`${last.key}\0`) };
  return [page, ...pagesOf(machine, rest)];
}

/** Picks a different sort order and filter for each revision. */
function selectionAt(revision: number): RangeSelection {
  const targets = ["createRevision", "modRevision", "version", "key", "value"] as const;
  const bounds = [
    {},
    { maxCreateRevision: revision - 1 },
    { minModRevision: 2, maxModRevision: revision - 1 },
    { minCreateRevision: 3 },
  ] as const;
  return {
    sortTarget: targets[revision % targets.length]!,
    ...bounds[Math.floor(revision / 2) % bounds.length],
  };
}

function selectedRecords(
  all: readonly ShownRecord[],
  { sortTarget, ...bounds }: RangeSelection,
  descending: boolean,
): ShownRecord[] {
  const { minModRevision = 0, maxModRevision = 1e9 } = bounds;
  const { minCreateRevision = 0, maxCreateRevision = 1e9 } = bounds;
  const selected = all
    .filter(({ modRevision: mod }) => mod >= minModRevision && mod <= maxModRevision)
    .filter(({ createRevision: made }) => made >= minCreateRevision && made <= maxCreateRevision)
    // The sort is stable, so ties stay in key order.
    .sort((a, b) => (a[sortTarget] < b[sortTarget] ? -1 : a[sortTarget] > b[sortTarget] ? 1 : 0));
  return descending ? selected.reverse() : selected;
}

function seenEvent({ revision, key, record, previous }: KvEvent) {
  return { revision, key, versions: [record, previous].map((one) => one && seenRecord(key, one)) };
}

function shownEvent({ revision, key, record, previous }: TwinEvent) {
  return { revision, key, versions: [record, previous].map((one) => one && shownRecord(key, one)) };
}
