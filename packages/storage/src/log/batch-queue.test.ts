import type { LogIndex, Term } from "@d-engine/core";
import { describe, expect, it } from "vitest";
import { commandEntry } from "../testing/log-session.js";
import { SimulatedStorage } from "../testing/simulated-storage.js";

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
