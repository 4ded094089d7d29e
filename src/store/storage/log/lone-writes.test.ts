import { expect, it, vi } from "vitest";
import type { BatchId, LogIndex, Term } from "../../../base/ids.ts";
import { SimulatedStorage } from "../testing/simulated-storage.ts";

it("lets a write block only while the node has no peers", async () => {
  const storage = new SimulatedStorage(1);
  const { fileSystem } = storage.disk;
  const open = fileSystem.open.bind(fileSystem);
  let loneWrites = 0;
  vi.spyOn(fileSystem, "open").mockImplementation(async (path, options) => {
    const file = await open(path, options);
    file.writeLone = (source, end, position) => {
      loneWrites += 1;
      return file.write(source, 0, end, position);
    };
    return file;
  });
  const session = await storage.open();
  const counts: number[] = [];
  for (const isAlone of [false, true, false]) {
    const number = counts.length + 1;
    const hardState = { term: number as Term, votedFor: undefined, minElectionTimeoutMs: 1_000 };
    session.log.write({
      batch: number as BatchId,
      hardState,
      reset: undefined,
      entries: [],
      commitIndex: 0 as LogIndex,
      isAlone,
    });
    await session.until(number);
    counts.push(loneWrites);
  }
  expect(counts).toEqual([0, 1, 1]);
});
