import { expect, it } from "vitest";
import type { KvView } from "../../src/store/kv/kv-view.ts";
import type { PageSizes } from "../../src/store/kv/pages/pager.ts";
import { prefixRange } from "../../src/store/kv/prefix-range.ts";
import { type KvRecord, recordValue } from "../../src/store/kv/records/record.ts";
import type { RecordReader } from "../../src/store/kv/records/record-reader.ts";
import { repeats } from "../../tools/checks/thorough.ts";
import { drawFrom, PagedMachine } from "./paged-machine.ts";

type Draw = ReturnType<typeof drawFrom>;
/** The revision that wrote each key. A value is derived from its revision. */
type Model = Map<string, number>;

const firstSeed = Number(process.env.SEED ?? 1);
const seeds = Array.from(
  { length: Number(process.env.SEEDS ?? repeats(60)) },
  (_, at) => firstSeed + at,
);

it.each(seeds)(
  "the trees agree with a map, whatever is stored, cached or cleaned (seed %i)",
  (seed) => {
    const run = new Run(drawFrom(seed));
    for (let phase = 0; phase < 8; phase++) run.phase();
    run.finish();
  },
);

function drawSizes(draw: Draw): Partial<PageSizes> {
  const pageBytes = [96, 200, 512, 4096][draw(4)]!;
  const inlineBytesMax = [0, 30, pageBytes / 4, 3 * pageBytes][draw(4)]!;
  return { pageBytes, inlineBytesMax, cacheBytes: pageBytes * [1, 8, 64, 100_000][draw(4)]! };
}

class Run {
  readonly #draw: Draw;
  readonly #paged: PagedMachine;
  readonly #model: Model = new Map();
  readonly #valueBytesMax: number;
  readonly #keyBytesMax: number;
  /** The key of each revision, and the revision that it replaced. */
  readonly #events: { key: string; isDelete: boolean; previous: number | undefined }[] = [];
  #views: { view: KvView; model: Model; release: () => void }[] = [];

  constructor(draw: Draw) {
    this.#draw = draw;
    this.#paged = new PagedMachine(drawSizes(draw));
    this.#valueBytesMax = [1, 60, 400, 3_000][draw(4)]!;
    this.#keyBytesMax = [1, 1, 200, 6_000][draw(4)]!;
  }

  /** Writes with one pattern of keys, and one share of deletes. */
  phase(): void {
    const draw = this.#draw;
    const [pattern, deletes, calm] = [draw(4), [0, 0, 40, 95][draw(4)]!, [2, 20, 400][draw(3)]!];
    const existing = [...this.#model.keys()].sort();
    for (let step = 0, steps = draw(500); step < steps; step++) {
      const number = [draw(700), step, 700 - step, (step % 3) * 230 + (step >> 1)][pattern]!;
      if (draw(100) >= deletes) this.#write(this.#keyOf(number), false);
      else this.#write(existing[pattern === 0 ? draw(existing.length) : step] ?? "absent", true);
      this.#read(this.#keyOf(draw(2) === 0 ? number : draw(700)));
      if (draw(calm) === 0) this.#paged.disturb(draw);
      if (draw(150) === 0) this.#takeView();
    }
    this.#compare(this.#paged.store.records, this.#model);
    this.#compareHistory();
    const { history, revision } = this.#paged.store;
    if (draw(2) === 0) history.compact(Math.max(history.oldestRevision, revision - draw(200)));
    if (draw(4) === 0) this.#restart();
    this.#paged.audit();
  }

  finish(): void {
    this.#paged.settle();
    this.#endViews();
    this.#paged.settle();
    this.#paged.audit();
    this.#compare(this.#paged.store.records, this.#model);
    const { files } = this.#paged.store.forest.space;
    expect([...this.#paged.disk.files.keys()]).toEqual([...files.keys()]);
    expect(this.#paged.machine.paged.changedBytes).toBe(0);
  }

  #keyOf(number: number): string {
    const padding = number % 7 === 0 ? (number * 31) % this.#keyBytesMax : 0;
    return `${"\xffk"[number % 2]}/${"p".repeat(padding)}${String(number).padStart(number % 5, "\0")}`;
  }

  #valueOf(revision: number): Buffer {
    return Buffer.alloc((revision * 7919) % this.#valueBytesMax, `${revision} `);
  }

  #write(key: string, isDelete: boolean): void {
    const { store } = this.#paged;
    const value = this.#valueOf(store.revision + 1);
    const previous = this.#model.get(key);
    const existed = isDelete ? store.remove(key) : store.set(key, value, 0, value.length);
    store.commit();
    if (existed !== (previous !== undefined)) expect.unreachable(`existed is ${existed}`);
    if (isDelete) this.#model.delete(key);
    else this.#model.set(key, store.revision);
    if (existed || !isDelete) this.#events[store.revision] = { key, isDelete, previous };
  }

  #read(key: string): void {
    const revision = this.#revisionOf(this.#paged.store.records.get(key));
    if (revision !== this.#model.get(key)) expect.unreachable(`read revision ${revision}`);
  }

  #takeView(): void {
    const view = this.#paged.machine.view();
    this.#views.push({ view, model: new Map(this.#model), release: view.hold() });
  }

  #endViews(): void {
    for (const { view, model, release } of this.#views) {
      this.#compare(view.state.records as never, model);
      release();
    }
    this.#views = [];
  }

  #restart(): void {
    if (this.#draw(3) === 0) return this.#paged.reinstall();
    this.#endViews();
    this.#paged.restart(drawSizes(this.#draw));
  }

  /** Returns the record's revision, or -1 if its value is not the one that was written. */
  #revisionOf(record: KvRecord | undefined): number | undefined {
    if (record === undefined) return undefined;
    return this.#valueOf(record.modRevision).equals(recordValue(record)) ? record.modRevision : -1;
  }

  #compare(records: RecordReader, model: Model): void {
    const draw = this.#draw;
    const all = [...model].sort(([a], [b]) => (a < b ? -1 : 1));
    const [from, to] = [this.#keyOf(draw(700)), this.#keyOf(draw(700))];
    for (const range of [prefixRange(""), prefixRange(from.slice(0, 3)), { from, to }]) {
      const expected = all.filter(([key]) => key >= range.from && key < range.to);
      const [forward, backward]: unknown[][] = [[], []];
      records.walk(range, (key, record) => {
        // A read within the walk may unload the walk's own pages.
        const again = this.#revisionOf(records.get(key));
        return forward!.push([key, again === this.#revisionOf(record) && again]) > 0;
      });
      records.walkBack(
        range,
        (key, record) => backward!.unshift([key, this.#revisionOf(record)]) > 0,
      );
      expect(JSON.stringify(forward)).toBe(JSON.stringify(expected));
      expect(JSON.stringify(backward)).toBe(JSON.stringify(expected));
      expect(records.count(range)).toBe(expected.length);
    }
    expect(this.#revisionOf(records.get(from))).toBe(model.get(from));
  }

  #compareHistory(): void {
    const { machine } = this.#paged;
    const found: unknown[] = [];
    machine.events(
      machine.oldestEventRevision,
      undefined,
      ({ key, record, previous, revision }) => {
        const isDelete = this.#revisionOf(record) !== revision;
        return found.push({ key, isDelete, previous: this.#revisionOf(previous) }) > 0;
      },
    );
    expect(JSON.stringify(found)).toBe(
      JSON.stringify(this.#events.slice(machine.oldestEventRevision)),
    );
  }
}
