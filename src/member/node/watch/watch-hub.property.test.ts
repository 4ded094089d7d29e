import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { type EngineError, isEngineError } from "../../../base/errors.ts";
import type { KvEvent } from "../../../store/kv/history/kv-event.ts";
import type { LocalWatch, WatchSpec } from "./local-watch.ts";
import type { Change } from "./testing/event-log.ts";
import {
  between,
  eventText,
  type HubParts,
  oneKey,
  prefixed,
  startHub,
} from "./testing/watched.ts";

/**
 * The reference model is a filter over the list of all events. A reader's events are compared with
 * it after every message, and none may be missing at the end.
 */
describe("WatchHub", () => {
  it("delivers the same events as a filter over the full history", async () => {
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 100, size: "max" }), async (plan) => {
        const parts = startHub({ watchEventsMax: 12, watchBytesMax: 2_000, watchSliceEvents: 4 });
        const readers: Reader[] = [];
        for (const one of plan) await run(one, parts, readers);
        for (let at = 0; at < 200 && parts.hub.metrics().watchesBehind > 0; at += 1) {
          for (const reader of readers) reader.readAll();
          await parts.clock.turn();
        }
        await parts.clock.turn();
        for (const reader of readers) reader.checkComplete();
      }),
      { numRuns: 300 },
    );
  });
});

const key = fc.constantFrom("a", "ab", "abc", "b", "c", "ca", "cb", "d");
const change = fc.tuple(key, fc.option(fc.constantFrom("1", "22"), { nil: undefined }));
const changes: fc.Arbitrary<Change[]> = fc.uniqueArray(change, {
  minLength: 1,
  // A revision with more than 4 events counts as large and is filtered lazily.
  maxLength: 8,
  selector: ([name]) => name,
});
const rest = fc.record({
  startRevision: fc.oneof(fc.nat(4), fc.nat(30)),
  prevKv: fc.boolean(),
  noPut: fc.boolean(),
  noDelete: fc.boolean(),
});
const spec = fc.oneof(
  fc.tuple(key, rest).map(([name, more]) => oneKey(name, more)),
  fc.tuple(fc.constantFrom("", "a", "ab"), rest).map(([name, more]) => prefixed(name, more)),
  rest.map((more) => between("ab", "c", more)),
);
const step = fc.oneof(
  { weight: 6, arbitrary: fc.record({ kind: fc.constant("write" as const), changes }) },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant("watch" as const), spec }) },
  {
    weight: 4,
    arbitrary: fc.record({
      kind: fc.constant("read" as const),
      reader: fc.nat(5),
      bytesMax: fc.constantFrom(1, 200, 10_000),
    }),
  },
  { weight: 4, arbitrary: fc.record({ kind: fc.constant("turn" as const) }) },
  {
    weight: 1,
    arbitrary: fc.record({ kind: fc.constant("progress" as const), reader: fc.nat(5) }),
  },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant("close" as const), reader: fc.nat(5) }) },
  {
    weight: 1,
    arbitrary: fc.record({ kind: fc.constant("compact" as const), back: fc.nat(10) }),
  },
  {
    weight: 1,
    arbitrary: fc.record({
      kind: fc.constant("install" as const),
      commands: fc.array(changes, { maxLength: 4 }),
      back: fc.nat(10),
    }),
  },
);
type Step = typeof step extends fc.Arbitrary<infer T> ? T : never;

async function run(one: Step, { clock, log, hub }: HubParts, readers: Reader[]): Promise<void> {
  const compactTo = (back: number): number =>
    Math.max(log.oldestEventRevision, log.revision - back);
  switch (one.kind) {
    case "write":
      log.change(...one.changes);
      break;
    case "watch":
      try {
        readers.push(new Reader(hub.watch(one.spec), one.spec, log));
      } catch (error) {
        expect(error).toMatchObject({ code: "COMPACTED", oldestRevision: log.oldestEventRevision });
        expect(one.spec.startRevision).toBeLessThan(log.oldestEventRevision);
      }
      break;
    case "read":
      readers[one.reader]?.read(one.bytesMax);
      break;
    case "progress":
      readers[one.reader]?.watch.requestProgress();
      break;
    case "close":
      readers[one.reader]?.close();
      break;
    case "turn":
      await clock.turn();
      break;
    case "compact":
      log.compact(compactTo(one.back));
      break;
    case "install":
      log.install(one.commands, compactTo(one.back));
      break;
  }
}

class Reader {
  readonly watch: LocalWatch;
  readonly #spec: WatchSpec;
  readonly #all: readonly KvEvent[];
  readonly #start: number;
  readonly #received: string[] = [];
  #reached = 0;
  #ended: EngineError | "closed" | undefined;

  constructor(watch: LocalWatch, spec: WatchSpec, log: { all: KvEvent[]; revision: number }) {
    this.watch = watch;
    this.#spec = spec;
    this.#all = log.all;
    this.#start = spec.startRevision || log.revision + 1;
  }

  read(bytesMax?: number): boolean {
    if (this.#ended !== undefined) return false;
    try {
      const message = this.watch.take(bytesMax);
      if (message === undefined) return false;
      if (message.kind === "events") {
        this.#received.push(...message.events.map(eventText));
        expect(message.revision).toBeGreaterThan(this.#reached);
      }
      expect(message.revision).toBeGreaterThanOrEqual(this.#reached);
      this.#reached = message.revision;
      // The reader must have exactly the events up to this revision.
      expect(this.#received).toEqual(this.#expected(this.#reached));
      return true;
    } catch (error) {
      if (!isEngineError(error)) throw error;
      this.#ended = error;
      return false;
    }
  }

  close(): void {
    this.watch.close();
    this.#ended ??= "closed";
  }

  readAll(): void {
    while (this.read());
  }

  checkComplete(): void {
    this.readAll();
    if (this.#ended === "closed") expect(() => expect(this.watch.take()).toBeDefined()).toThrow();
    else if (this.#ended === undefined) expect(this.#received).toEqual(this.#expected(Infinity));
    else expect(["COMPACTED", "WATCH_BUFFER_OVERFLOW"]).toContain(this.#ended.code);
  }

  #expected(upTo: number): string[] {
    const { rangeEnd, prevKv, noPut, noDelete } = this.#spec;
    const from = Buffer.from(this.#spec.key);
    return this.#all.flatMap((event) => {
      const bytes = Buffer.from(event.key, "latin1");
      const isAt = Buffer.compare(bytes, from);
      const within =
        rangeEnd === undefined
          ? isAt === 0
          : isAt >= 0 && (rangeEnd.length === 0 || Buffer.compare(bytes, rangeEnd) < 0);
      const filtered = event.record === undefined ? noDelete : noPut;
      if (!within || filtered || event.revision < this.#start || event.revision > upTo) return [];
      return [eventText(prevKv ? event : { ...event, previous: undefined })];
    });
  }
}
