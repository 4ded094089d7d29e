import { describe, expect, it } from "vitest";
import { workDone, workSince } from "../../../base/work.ts";
import type { LocalWatch, WatchSpec } from "./local-watch.ts";
import type { Change } from "./testing/event-log.ts";
import { endOf, type HubParts, oneKey, prefixed, startHub, takeAll } from "./testing/watched.ts";

const many = 5_000;

describe("A revision with many events", () => {
  it.each([
    { name: "watches on the same keys", spec: () => prefixed("k") },
    {
      name: "watches on different subranges",
      spec: (at: number) => prefixed(`k${10 + (at % 40)}`),
    },
    { name: "watches that start in the past", spec: () => prefixed("k", { startRevision: 1 }) },
  ])("costs O(events + watches), not O(events * watches): $name", async ({ spec }) => {
    const alone = await stepsWith(1, spec);
    const together = await stepsWith(200, spec);
    expect(alone).toBeGreaterThanOrEqual(many);
    expect(together).toBeLessThan(1.2 * alone + 20 * 200);
  });

  it("gives each of many ranges its events in their order, without a scan of all events for each", () => {
    const { log, hub } = startHub();
    const ranges = Array.from({ length: 500 }, (_, at) => `${(at * 7) % 500}/`);
    const watches = ranges.map((prefix) => hub.watch(prefixed(prefix)));
    const before = workDone();
    log.change(
      ...["b", "a"].flatMap((name) => ranges.map((prefix): Change => [prefix + name, "v"])),
    );
    expect(watches.map((watch) => takeAll(watch))).toEqual(
      ranges.map((prefix) => [[`1 ${prefix}b=v`, `1 ${prefix}a=v`]]),
    );
    expect(workSince(before).reduce((sum, [, steps]) => sum + steps, 0)).toBeLessThan(5_000);
  });

  it("shares one event list among watches that match the same events, even with different ranges", async () => {
    const { clock, log, hub } = startHub();
    const specs = [prefixed("k"), prefixed("k"), prefixed("")];
    const watches = specs.map((spec) => hub.watch(spec));
    changeMany(log, "1");
    await clock.turn();
    const lists = watches.map(eventsOf);
    expect(lists[0]).toHaveLength(many);
    expect(new Set(lists).size).toBe(1);
  });

  it("shares its event list with a watch that catches up while other watches have not read it yet", async () => {
    const { clock, log, hub } = startHub();
    log.put("k");
    const first = hub.watch(prefixed("k"));
    changeMany(log, "1");
    await clock.turn();
    const { visited } = log;
    const second = hub.watch(prefixed("k", { startRevision: 1 }));
    const third = hub.watch(prefixed("k", { startRevision: 2 }));
    await clock.turn();
    expect(log.visited).toBeLessThan(visited + 10);
    expect(eventsOf(second)).toHaveLength(1);
    const list = eventsOf(first);
    expect(list).toHaveLength(many);
    expect([eventsOf(second) === list, eventsOf(third) === list]).toEqual([true, true]);
    expect(hub.metrics().watchUnreadBytes).toBe(0);
  });

  it("holds the store's files until it is read, but only for seconds if its reader stalls", async () => {
    const { clock, log, hub } = startHub();
    const watch = hub.watch(prefixed("k"));
    changeMany(log, "1");
    await clock.turn();
    expect(log.fileHolds).toBe(1);
    eventsOf(watch);
    expect([log.fileHolds, clock.pending]).toEqual([0, 0]);
    changeMany(log, "2");
    await clock.advance(5_000);
    expect(log.fileHolds).toBe(0);
    changeMany(log, "3");
    hub.close(new Error("closed"));
    expect(log.fileHolds).toBe(0);
  });

  it("holds the store's files for as long as filtering takes", async () => {
    const { clock, log, hub } = startHub();
    hub.watch(prefixed("k"));
    changeMany(log, "1");
    // The first of several slices runs, and then the timer, which is overdue.
    clock.stall(6_000);
    let holds: number | undefined;
    clock.defer(() => {
      holds = log.fileHolds;
    });
    await clock.advance(6_000);
    expect([holds, log.fileHolds]).toEqual([1, 0]);
  });

  it("is delivered despite compaction, a snapshot install and other watches closing", async () => {
    const { clock, log, hub } = startHub({ watchEventsMax: 100 });
    const closed = hub.watch(prefixed("k"));
    const watch = hub.watch(prefixed("k"));
    changeMany(log, "1");
    closed.close();
    log.compact(log.revision);
    log.put("k", "2");
    log.install([[["k", "3"]]], log.revision);
    await clock.turn();
    expect(eventsOf(watch)).toHaveLength(many);
    const next = takeAll(watch);
    await clock.turn();
    expect([...next, ...takeAll(watch)].flat()).toEqual(["2 k=2", "3 k=3"]);
    expect(takeAll(closed)).toEqual([]);
  });

  it("counts as only half of a watch's buffer limit, leaving space for later events", async () => {
    const { clock, log, hub } = startHub({ watchEventsMax: 100 });
    const watch = hub.watch(prefixed("k"));
    changeMany(log, "1");
    await clock.turn();
    for (let at = 0; at < 50; at += 1) log.put("k");
    expect(hub.metrics().watchesOverflowed).toBe(0);
    log.put("k");
    expect(endOf(watch)).toMatchObject({ code: "WATCH_BUFFER_OVERFLOW" });
  });

  it("delivers nothing to a watch whose keys it does not touch", async () => {
    const { clock, log, hub } = startHub();
    const watch = hub.watch(prefixed("k1x"));
    changeMany(log, "1");
    await clock.turn();
    expect(takeAll(watch)).toEqual([]);
    expect(hub.metrics().watchUnreadBytes).toBe(0);
  });
});

describe("the limit on unread events across all watches", () => {
  const value = "v".repeat(1_000);

  it("counts an event once, however many watches hold it", () => {
    const { log, hub } = startHub();
    const watches = Array.from({ length: 10 }, () => hub.watch(prefixed("k")));
    const other = hub.watch(oneKey("other"));
    log.put("k", value);
    const { watchUnreadBytes } = hub.metrics();
    expect(watchUnreadBytes).toBeGreaterThan(value.length);
    expect(watchUnreadBytes).toBeLessThan(1.2 * value.length);
    for (const watch of watches.slice(1)) takeAll(watch);
    expect(hub.metrics().watchUnreadBytes).toBe(watchUnreadBytes);
    watches[0]?.close();
    other.close();
    expect(hub.metrics().watchUnreadBytes).toBe(0);
  });

  it("ends the watch that is furthest behind, but never because of the latest revision alone", () => {
    const { log, hub } = startHub({}, 4_000);
    const far = hub.watch(oneKey("a"));
    const near = hub.watch(oneKey("b"));
    const reading = hub.watch(prefixed(""));
    for (const key of ["a", "b", "c", "d"]) {
      log.put(key, value);
      takeAll(reading);
    }
    expect(hub.metrics().watchesOverflowed).toBe(0);
    log.put("b", "v".repeat(10_000));
    expect(endOf(far)).toMatchObject({ code: "WATCH_BUFFER_OVERFLOW" });
    expect(endOf(near)).toMatchObject({ code: "WATCH_BUFFER_OVERFLOW" });
    expect(eventsOf(reading)).toHaveLength(1);
  });
});

/** Writes or deletes the keys `k0000`, `k0001`, ... in one command. */
function changeMany(log: HubParts["log"], value: string | undefined): void {
  const changes = Array.from({ length: many }, (_, at): Change => {
    return [`k${String(at).padStart(4, "0")}`, value];
  });
  log.change(...changes);
}

async function stepsWith(watches: number, spec: (at: number) => WatchSpec): Promise<number> {
  const { clock, log, hub } = startHub({ watchEventsMax: 2 * many });
  const behind = spec(0).startRevision !== undefined;
  if (behind) changeMany(log, "1");
  const open = Array.from({ length: watches }, (_, at) => hub.watch(spec(at)));
  const before = workDone();
  if (!behind) changeMany(log, "1");
  await clock.advanceUntil(() => hub.metrics().watchesBehind === 0);
  await clock.advance(1);
  for (const watch of open) expect(eventsOf(watch).length).toBeGreaterThan(0);
  return workSince(before).reduce((sum, [, steps]) => sum + steps, 0);
}

function eventsOf(watch: LocalWatch): readonly unknown[] {
  const message = watch.take(1);
  return message?.kind === "events" ? message.events : [];
}
