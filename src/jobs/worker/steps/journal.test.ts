import { setImmediate as nextTurn } from "node:timers/promises";
import { describe, expect, it } from "vitest";
import type { EntryWrite } from "../../store/journal-entry.ts";
import { Journal } from "./journal.ts";

/** A journal whose writes end when the test says so. */
function slowJournal() {
  const writes: { keys: string[]; resolve(): void; reject(error: Error): void }[] = [];
  const write = (entries: readonly EntryWrite[]) =>
    new Promise<void>((resolve, reject) => {
      writes.push({ keys: entries.map(([key]) => key), resolve, reject });
    });
  const journal = new Journal({ steps: new Map(), entries: new Map() }, { write }, 10);
  const flushed: string[] = [];
  async function store(key: string): Promise<void> {
    journal.set(key, { order: journal.nextOrder() });
    journal.flush().then(
      () => flushed.push(key),
      ({ message }) => flushed.push(`${key}: ${message}`),
    );
    await nextTurn();
  }
  return { journal, writes, flushed, store };
}

describe("Journal.flush", () => {
  it("waits for the next write if its entry came during a write", async () => {
    const { journal, writes, flushed, store } = slowJournal();
    for (const key of ["a", "b", "c"]) await store(key);
    writes[0]!.resolve();
    await nextTurn();
    expect([writes.map(({ keys }) => keys), flushed]).toEqual([[["a"], ["b", "c"]], ["a"]]);
    expect(journal.isSaved).toBe(false);
    writes[1]!.resolve();
    await nextTurn();
    expect([flushed, journal.isSaved]).toEqual([["a", "b", "c"], true]);
  });

  it("rejects from the first failed write on, so that no entry is stored after a gap", async () => {
    const { writes, flushed, store } = slowJournal();
    await store("a");
    await store("b");
    writes[0]!.reject(new Error("lost"));
    await nextTurn();
    await store("c");
    expect([writes.length, flushed.sort()]).toEqual([1, ["a: lost", "b: lost", "c: lost"]]);
  });
});
