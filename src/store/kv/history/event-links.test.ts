import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { applyNext, bytes, put } from "../../../../test/kv/commands.ts";
import { drawFrom, PagedMachine } from "../../../../test/kv/paged-machine.ts";
import { repeats } from "../../../../tools/checks/thorough.ts";
import { Slab } from "../../../wire/codec/slab.ts";
import { encodeKvWrite } from "../../../wire/codec/write-marks.ts";
import type { HistoryEvents } from "./history.ts";
import type { KvEvent } from "./kv-event.ts";

interface Change {
  readonly revision: number;
  readonly key: string;
  readonly value: string | undefined;
  readonly previous: string | undefined;
}

const name = (at: number): string => `key/${String(at).padStart(4, "0")}`;

function seen({ revision, key, record, previous }: KvEvent): Change {
  const [value, before] = [record, previous].map(
    (one) => one && Buffer.from(one.memory, one.from, one.to - one.from).toString(),
  );
  return { revision, key, value, previous: before };
}

function eventsOf(history: HistoryEvents): Change[] {
  const events: Change[] = [];
  history.visit(history.oldestEventRevision, 2 ** 40, (event) => events.push(seen(event)) > 0);
  return events;
}

/** A store, and the changes that were made to it. */
class Run {
  readonly paged = new PagedMachine({ pageBytes: 512, inlineBytesMax: 100, cacheBytes: 4096 });
  changes: Change[] = [];
  readonly #values = new Map<string, string | undefined>();
  #next = 0;

  /** Makes one revision: mostly new keys in order, or else changes of recent keys in any order. */
  write(draw: (below: number) => number): Change[] {
    const { store } = this.paged;
    const revision = store.revision + 1;
    const [length, oldShare] = [1 + draw(30), Math.max(0, draw(6) - 2)];
    const drawNew = () => (draw(12) === 0 ? 9_999 - this.#next++ : this.#next++);
    const drawKey = () => (draw(3) < oldShare ? Math.max(0, this.#next - draw(60)) : drawNew());
    const made = [...new Set(Array.from({ length }, drawKey))].map((at) => {
      const key = name(at);
      const previous = this.#values.get(key);
      const isDelete = previous !== undefined && draw(2) === 0;
      const valueBytes = draw(30) === 0 ? 20 + 90 * draw(2) : 32 + draw(69);
      const value = isDelete ? undefined : `${revision} ${at}`.padEnd(valueBytes, ".");
      if (value === undefined) store.remove(key);
      else store.set(key, bytes(value), 0, value.length);
      this.#values.set(key, value);
      return { revision, key, value, previous };
    });
    store.commit();
    this.changes = [...this.changes, ...made];
    return made;
  }

  compact(revision: number): void {
    applyNext(this.paged.machine, encodeKvWrite(new Slab(), { kind: "compact", revision }));
    this.changes = this.changes.filter((change) => change.revision >= revision);
  }
}

describe("an event that creates a key in order", () => {
  it("does not store the value a second time", () => {
    const paged = new PagedMachine({});
    for (let at = 0; at < 2_000; at++) applyNext(paged.machine, put(name(at), "v".repeat(200)));
    paged.checkpoint();
    expect(paged.disk.bytes / (2_000 * 200)).toBeLessThan(1.5);
  });

  it("has no link if the key belongs to a job", () => {
    const paged = new PagedMachine({});
    for (let at = 0; at < 100; at++)
      applyNext(paged.machine, put(`_coordination/jobs/q/${name(at)}`, "v".repeat(900)));
    paged.checkpoint();
    expect(paged.disk.bytes / (100 * 900)).toBeGreaterThan(2);
  });

  it("keeps its value through later changes, in the store and in every view", async () => {
    await fc.assert(
      fc.property(fc.noShrink(fc.nat()), (seed) => {
        const draw = drawFrom(seed);
        const run = new Run();
        const { paged } = run;
        let checks: (() => void)[] = [];
        for (let step = 0; step < 40; step++) {
          const made = run.write(draw);
          const latest = paged.store.history.latest();
          expect([...latest].map(seen)).toEqual(made);
          expect(made.map((_, at) => latest.key(at))).toEqual(made.map(({ key }) => key));
          expect(made.map((_, at) => latest.valueBytes!(at))).toEqual(
            made.map(({ value = "", previous = "" }) => value.length + previous.length),
          );
          if (draw(6) === 0) {
            const [view, { changes }] = [paged.store.snapshot(), run];
            view.pin!.hold();
            latest.keep!();
            checks.push(() => expect(eventsOf(view.history)).toEqual(changes));
            checks.push(() => expect([...latest].map(seen)).toEqual(made));
          }
          const back = paged.store.revision - draw(8);
          if (draw(10) === 0 && back > paged.machine.oldestRevision) run.compact(back);
          paged.disturb(draw);
          if (step % 20 < 19) continue;
          for (const check of checks) check();
          checks = [];
          expect(eventsOf(paged.store.history)).toEqual(run.changes);
          if (draw(3) === 0) paged.reinstall();
          else paged.restart();
        }
        expect(eventsOf(paged.store.history)).toEqual(run.changes);
      }),
      { numRuns: repeats(40) },
    );
  });
});
