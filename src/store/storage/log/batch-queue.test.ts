import { describe, expect, it } from "vitest";
import type { BatchId, LogId, LogIndex, Term } from "../../../base/ids.ts";
import { commandEntry } from "../testing/log-session.ts";
import { SimulatedStorage } from "../testing/simulated-storage.ts";
import { BatchQueue } from "./batch-queue.ts";
import { PendingWrites } from "./pending-writes.ts";
import { TermRuns } from "./term-runs.ts";

const batchBytesMax = 2048;

describe("a log reset that does not fit in the previous batch", () => {
  // These entry sizes leave every possible amount of free space in the previous batch.
  const sizes = Array.from({ length: 160 }, (_, at) => batchBytesMax - 240 + at);

  it.each([
    { name: "is written when nothing else follows", entries: [] },
    { name: "is written with its entries", entries: [commandEntry(101, 8, "x".repeat(2000))] },
  ])("$name", async ({ entries }) => {
    for (const bytes of sizes) {
      const storage = new SimulatedStorage(1, { segmentBytes: 8192, batchBytesMax });
      const session = await storage.open();
      // in flight while the next writes are batched
      session.write({ entries: [commandEntry(1, 1)] });
      session.write({ entries: [commandEntry(2, 1, "x".repeat(bytes))] });
      const reset = { index: 100 as LogIndex, term: 7 as Term };
      const batch = session.write({ reset, entries });
      await session.opened.close();
      expect(session.persistedTo, `after ${bytes} bytes`).toBe(batch);
    }
  });
});

it("never splits joined commands, even if they exceed the size of a batch", () => {
  const entries = [1, 2, 3].map((index) => commandEntry(index, 1, "x".repeat(1_500)));
  const commands = entries.flatMap(({ payload }) =>
    "command" in payload ? [payload.command] : [],
  );
  const [pending, terms] = [
    new PendingWrites(0 as LogIndex),
    new TermRuns({ index: 0, term: 0 } as LogId, []),
  ];
  const limits = { batchBytesMax, batchBytesLimit: 1 << 20, roomAfter: () => batchBytesMax };
  const queue = new BatchQueue({ pending, terms, commitIndex: 0 as LogIndex, ...limits });
  const write = { batch: 1 as BatchId, hardState: undefined, commitIndex: 0 as LogIndex };
  queue.push({ ...write, entries, joined: new Set(commands.slice(1)) });
  expect(queue.take()?.batch).toBe(1);
});
